//! Session: what one client's statements mean, between the wire and the planner.
//!
//! ```text
//!   text ──── parser ───────┬─ Command  ─► BEGIN, SET, PREPARE, DECLARE, LISTEN …   answered here
//!                           └─ Parsed ──► Planner::prepare ─► execute ─► rows
//!                                              ▲ catalog      ▲ transaction of the block
//! ```
//!
//! A session knows nothing of sockets: it takes statements and gives [`rows::Answer`]s. The connection encodes them, watches
//! for cancel requests and lost clients, and decides when an implicit block ends.
//!
//! Invariants
//!  S1  A transaction is open exactly while a statement runs or a block other than Idle has touched data.
//!  S2  Rows still being read are read to their end before the next statement takes a new snapshot (READ COMMITTED moves it).
//!  S3  After an error nothing of the failed statement stays: the block falls back to its last savepoint, or is gone.

pub mod admission;
pub mod advisory;
pub mod block;
pub mod calls;
mod cluster;
pub mod cursor;
mod host;
mod lent;
pub mod listing;
pub mod notify;
pub mod past;
pub mod planned;
mod portal;
pub mod prepared;
mod procedure;
mod quoting;
pub mod registry;
pub mod rows;
pub mod sequences;
pub mod settings;
pub mod shared;
mod snapshot;
pub mod statistics;
mod temporary;
pub mod transaction;
pub mod variables;
pub mod view;

use std::collections::HashMap;
use std::sync::Arc;

use planner::cached::Unknown;
use planner::catalog::{Catalog, role};
use planner::parse::command::{Command, Discard};
use planner::statement::{Parsed, Planner};
use planner::{SqlError, SqlResult, SqlState};
use tokio::sync::mpsc;
use txn::Transaction;

use crate::peers::Posts;
use block::Block;
use cursor::Portal;
use notify::{Notification, Notifier, Pending};
use planned::Planned;
use registry::Registry;
use rows::{Answer, Complete};
use shared::Shared;
use transaction::Savepoint;

/// What all sessions of a node share.
pub struct Services {
    /// The planner.
    pub planner: Arc<Planner>,
    /// The sessions.
    pub registry: Arc<Registry>,
    /// Channels.
    pub notifier: Arc<Notifier>,
    /// Notifications on their way to other nodes.
    pub posts: Posts,
}

impl Services {
    /// From now on sessions can begin, and other nodes are answered.
    pub fn open(planner: Arc<Planner>, registry: Arc<Registry>) -> Arc<Services> {
        registry.open(&planner.node);
        let services = Arc::new(Services {
            planner,
            registry,
            notifier: Arc::default(),
            posts: Posts::default(),
        });
        crate::peers::start(&services);
        services
    }
}

/// One statement of a text.
#[derive(Clone, Debug)]
pub struct Statement {
    /// Its own text.
    pub text: Arc<str>,
    /// Characters of the whole text before it.
    pub offset: u32,
    /// The whole text, where `pg_prepared_statements` or `pg_cursors` may show it and it is more than this statement.
    pub query_string: Option<Arc<str>>,
    /// What it is.
    pub body: Body,
}

impl Statement {
    /// A parsed statement of a text that itself begins `base` characters into the client's text.
    pub(crate) fn new(parsed: &Parsed, base: u32) -> Statement {
        let body = match &*parsed.ast {
            planner::parse::Statement::Command(command) => Body::Command(command.clone()),
            // Plans are shared by texts that have the statement at other offsets, so errors are shifted here.
            _ => Body::Query(Parsed {
                offset: 0,
                ..parsed.clone()
            }),
        };
        Statement {
            text: parsed.text.clone(),
            offset: base + parsed.offset,
            query_string: None,
            body,
        }
    }

    /// The text that the client sent it in.
    fn query_string(&self) -> Arc<str> {
        self.query_string.as_ref().unwrap_or(&self.text).clone()
    }
}

/// What a statement is.
#[derive(Clone, Debug)]
pub enum Body {
    /// Nothing (extended protocol only).
    Empty,
    /// A session command.
    Command(Arc<Command>),
    /// A statement for the planner.
    Query(Parsed),
    /// A statement that was bound before (simple protocol only).
    Planned(Planned),
}

/// One client's session.
pub struct Session {
    /// What others may touch.
    pub shared: Arc<Shared>,
    services: Arc<Services>,
    block: Block,
    transaction: Option<Arc<Transaction>>,
    /// Whether a query ran in this transaction; its isolation can no longer change.
    has_queried: bool,
    /// Whether the transaction changed the catalog, so that it sees one of its own.
    has_catalog_changes: bool,
    /// That catalog, until the transaction changes more of it.
    own_catalog: Option<Arc<Catalog>>,
    /// Whether the session may have temporary objects: it ran DDL.
    may_have_temporary: bool,
    /// Timestamp of the newest commit of this session that wrote something.
    wrote_at: u64,
    told_of_past: past::Told,
    savepoints: Vec<Savepoint>,
    portals: HashMap<String, Portal>,
    queue: mpsc::Sender<Notification>,
    /// A simple query that has no plan yet, once it was looked for.
    unlearned: Option<(String, Unknown)>,
}

impl Session {
    /// A session that has just begun.
    pub fn new(shared: Arc<Shared>, services: Arc<Services>, queue: mpsc::Sender<Notification>) -> Self {
        shared.hosted.me.get_or_init(|| Arc::downgrade(&shared));
        Self {
            shared,
            services,
            block: Block::Idle,
            transaction: None,
            has_queried: false,
            has_catalog_changes: false,
            own_catalog: None,
            may_have_temporary: false,
            wrote_at: 0,
            told_of_past: past::Told::default(),
            savepoints: Vec::new(),
            portals: HashMap::new(),
            queue,
            unlearned: None,
        }
    }

    /// State of the transaction block.
    pub fn block(&self) -> Block {
        self.block
    }

    /// Whether statements have begun something that is not committed or rolled back yet.
    pub fn is_in_transaction(&self) -> bool {
        self.transaction.is_some() || self.block != Block::Idle
    }

    /// What the node's sessions share.
    pub fn services(&self) -> &Arc<Services> {
        &self.services
    }

    /// Splits and parses a text. Errors point into the whole text.
    ///
    /// # Errors
    /// 42601 and what else the parser raises.
    pub fn parse(&self, text: &str) -> SqlResult<Vec<Statement>> {
        let statements = planner::parse::parse_input(text)?;
        let mut statements: Vec<Statement> = statements.iter().map(|parsed| Statement::new(parsed, 0)).collect();
        let mut whole: Option<Arc<str>> = None;
        for statement in &mut statements {
            if let Body::Command(command) = &statement.body
                && matches!(**command, Command::Prepare { .. } | Command::Declare(_))
            {
                statement.query_string = Some(whole.get_or_insert_with(|| text.into()).clone());
            }
        }
        Ok(statements)
    }

    /// Runs a command that needs no more than the session. COPY is the connection's.
    ///
    /// # Errors
    /// What PostgreSQL raises; the caller then calls [`fail`](Self::fail).
    pub async fn command(&mut self, command: &Command, statement: &Statement) -> SqlResult<Answer> {
        self.check_not_failed(command)?;
        let done = |tag| Ok(Answer::Done(Complete::Fixed(tag)));
        match command {
            Command::Begin { modes, tag } => self.begin_block(modes, tag).await,
            Command::Commit { chain } => self.commit_block(*chain).await,
            Command::Rollback { chain } => self.rollback_block(*chain).await,
            Command::Savepoint(name) => self.savepoint(name),
            Command::Release(name) => self.release(name),
            Command::RollbackTo(name) => self.rollback_to(name).await,
            Command::SetTransaction(modes) => self.set_transaction(modes),
            Command::SetSnapshot(name) => self.import_snapshot(name),
            Command::SetCharacteristics(modes) => self.set_characteristics(modes).await,
            Command::TwoPhase(what) => Err(SqlError::unsupported(what)
                .hint("Cambium commits across shards by itself; there is no client-side two-phase commit.")),
            Command::Set { name, value, scope } => self.set(name, value, *scope).await,
            Command::SetRole(role, scope) => self.set_role(role.as_deref(), *scope).await,
            Command::SetAuthorization(role, scope) => self.set_authorization(role.as_deref(), *scope).await,
            Command::SetConstraints { names, is_deferred } => {
                self.set_constraints(names.as_deref(), *is_deferred).await
            }
            Command::Show(name) => self.show(name.as_deref()).await,
            Command::Reset(name) => self.reset(name.as_deref()).await,
            Command::Discard(what) => self.discard(*what).await,
            Command::Prepare {
                name,
                types,
                statement: inner,
            } => {
                let inner = Statement {
                    query_string: Some(statement.query_string()),
                    ..Statement::new(inner, statement.offset)
                };
                self.prepare_by_name(name, types, inner).await
            }
            Command::Execute { name, arguments } => self.execute_by_name(name, arguments, statement).await,
            Command::Deallocate(name) => self.deallocate(name.as_deref()),
            Command::Declare(declare) => self.declare(declare, statement, &[], [].into()).await,
            Command::Fetch {
                cursor,
                direction,
                is_move,
            } => self.fetch(cursor, *direction, *is_move).await,
            Command::Close(name) => self.close_cursor(name.as_deref()),
            Command::Listen(channel) => self.pend(Pending::Listen(channel.clone()), "LISTEN"),
            Command::Unlisten(Some(channel)) => self.pend(Pending::Unlisten(channel.clone()), "UNLISTEN"),
            Command::Unlisten(None) => self.pend(Pending::UnlistenAll, "UNLISTEN"),
            Command::Notify { channel, payload } => {
                notify::check(channel, payload)?;
                self.pend(Pending::Notify(channel.clone(), payload.clone()), "NOTIFY")
            }
            Command::Do { body, language } => Box::pin(self.run_block(body, language.as_deref())).await,
            Command::Copy(_) => Err(SqlError::unsupported("COPY in this place")),
            Command::Checkpoint => {
                let catalog = self.catalog().await?;
                if !catalog.has_role(self.shared.roles().current(), role::CHECKPOINT) {
                    let message = "must be superuser or have privileges of pg_checkpoint to do CHECKPOINT";
                    return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
                }
                let node = self.services.planner.node.clone();
                node.checkpoint().await?;
                done("CHECKPOINT")
            }
        }
    }

    /// 25P02 unless the block is fine or the command ends it.
    ///
    /// # Errors
    /// 25P02
    pub fn check_not_failed(&self, command: &Command) -> SqlResult<()> {
        let ends = matches!(
            command,
            Command::Commit { .. } | Command::Rollback { .. } | Command::RollbackTo(_)
        );
        if self.block == Block::Failed && !ends {
            Err(block::aborted())
        } else {
            Ok(())
        }
    }

    fn pend(&mut self, pending: Pending, tag: &'static str) -> SqlResult<Answer> {
        self.shared.pending.lock().push(pending);
        Ok(Answer::Done(Complete::Fixed(tag)))
    }

    async fn discard(&mut self, what: Discard) -> SqlResult<Answer> {
        let tag = match what {
            Discard::All => {
                if self.block != Block::Idle {
                    return Err(block::forbids_block("DISCARD ALL"));
                }
                self.all_portals().clear();
                self.reset(Some("session_authorization")).await?;
                self.reset(None).await?;
                advisory::call(&self.services, &self.shared, "pg_advisory_unlock_all", &[]).await?;
                self.shared.statements.clear();
                self.shared.pending.lock().push(Pending::UnlistenAll);
                *self.shared.sequences.lock() = shared::Sequences::default();
                self.discard_temporary().await?;
                "DISCARD ALL"
            }
            Discard::Plans => {
                self.shared.statements.forget_plans();
                self.shared.hosted.calls.forget_plans();
                "DISCARD PLANS"
            }
            Discard::Sequences => {
                *self.shared.sequences.lock() = shared::Sequences::default();
                "DISCARD SEQUENCES"
            }
            Discard::Temp => {
                self.discard_temporary().await?;
                "DISCARD TEMP"
            }
        };
        Ok(Answer::Done(Complete::Fixed(tag)))
    }

    /// Ends the session: what is open is rolled back.
    pub async fn close(&mut self) {
        self.all_portals().clear();
        if let Some(transaction) = self.transaction.take() {
            transaction.rollback().await;
        }
        self.shared.finish_transaction(false);
        statistics::flush(&self.shared);
        self.hear_of_definitions();
        self.drop_temporary().await;
        let session = self.shared.identity.id;
        self.services
            .registry
            .advisory
            .end_session(&self.services, session)
            .await;
        self.services.notifier.leave(self.shared.identity.id);
    }
}

/// 26000
fn no_statement(name: &str) -> SqlError {
    SqlError::new(
        SqlState::INVALID_SQL_STATEMENT_NAME,
        format!("prepared statement \"{name}\" does not exist"),
    )
}
