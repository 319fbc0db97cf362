//! Runs steps on the subject and the reference in lockstep.
//!
//! **Waits.** A statement waits once `pg_blocking_pids` names a session with an open transaction. The runner then ends
//! the other transactions one by one, on both servers, until the statement has answered on both (D3). They commit if
//! both servers are bound to see the commit alike, and roll back otherwise.
//!
//! **SERIALIZABLE** is two-phase locking in Cambium: it reads the newest state, and what it has read cannot change.
//! PostgreSQL runs such a transaction at READ COMMITTED to check the first, and the runner checks the second itself.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Result, bail};
use tests::PATIENCE;

use crate::compare::{Outcome, Rule, Situation, Verdict, compare, mismatch};
use crate::history::{Effect, Isolation, SESSIONS, SessionId, Statement, Step};
use crate::servers::Node;
use crate::template::{Dialect, dialects};
use crate::wire::{Connection, Reply, Request, Status};
use crate::writes::Writes;

/// Why a history ends early.
#[derive(Debug)]
pub enum Stop {
    /// The servers cannot be brought to the same state again, for an explained reason.
    Explained,
    /// An unexplained difference.
    Differs { kind: String, detail: String },
}

/// A lost connection, a hang or a failed tool is a finding like any other.
impl From<anyhow::Error> for Stop {
    fn from(error: anyhow::Error) -> Stop {
        let detail = format!("{error:#}");
        let words = detail.split(|letter: char| !letter.is_alphabetic() && letter != ' ' && letter != '_');
        let kind = format!("failure of {}", words.take(1).collect::<String>());
        Stop::Differs { kind, detail }
    }
}

/// Counts for the summary.
#[derive(Debug, Default)]
pub struct Tally {
    pub statements: u64,
    /// Statements that waited on both servers.
    pub waits: u64,
    /// The subject's errors, by SQLSTATE.
    pub errors: BTreeMap<String, u64>,
    pub rules: BTreeMap<Rule, u64>,
    /// Messages of 0A000.
    pub unsupported: BTreeMap<String, u64>,
}

/// One server's connections.
struct Side<'n> {
    node: &'n mut Node,
    /// The sessions, and after them one that watches. Empty until the first statement.
    connections: Vec<Connection>,
}

impl Side<'_> {
    fn status(&self, session: SessionId) -> Status {
        self.connections
            .get(session.0)
            .map_or(Status::Idle, |connection| connection.status)
    }

    fn connection(&mut self, index: usize) -> Result<&mut Connection> {
        while self.connections.len() <= index {
            self.connections.push(self.node.connect()?);
        }
        Ok(&mut self.connections[index])
    }

    /// Makes prepared statements see a new object that shadows theirs. Cambium's always do.
    fn resolve_names_again(&mut self) -> Result<()> {
        if self.node.dialect() == Dialect::Postgres {
            for connection in &mut self.connections {
                connection.execute("DISCARD PLANS")?;
            }
        }
        Ok(())
    }

    fn start(&mut self, session: SessionId, statement: &Statement) -> Result<Option<Reply>> {
        let request = statement.request(self.node.dialect());
        self.connection(session.0)?.send(&request)?;
        self.poll(session)
    }

    /// Returns the reply to the session's statement, or `None` once it waits for another session.
    fn poll(&mut self, session: SessionId) -> Result<Option<Reply>> {
        let open = session.others().filter(|other| self.status(*other) != Status::Idle);
        let pids: Vec<String> = open.map(|other| self.connections[other.0].pid.to_string()).collect();
        let mut silence = if pids.is_empty() {
            PATIENCE
        } else {
            Duration::from_millis(4)
        };
        while silence <= PATIENCE {
            let connection = self.connection(session.0)?;
            if let Some(reply) = connection.receive(silence)? {
                return Ok(Some(reply));
            }
            let question = format!("SELECT unnest(pg_blocking_pids({}))", connection.pid);
            let blockers = self.connection(SESSIONS)?.execute(&question)?.rows;
            if blockers.iter().flatten().flatten().any(|pid| pids.contains(pid)) {
                return Ok(None);
            }
            silence *= 2;
        }
        bail!("a statement that neither answers nor waits for a lock")
    }
}

/// What the runner knows of a transaction block.
struct Block {
    isolation: Isolation,
    is_stale: bool,
    writes: Writes,
    /// Whether another transaction has committed a write that may have freed a key.
    has_lost_keys: bool,
    may_reuse_key: bool,
    /// Under SERIALIZABLE, the statements since its last change, which have to give the same answer again.
    reads: Vec<(Request, Reply)>,
}

/// A history in progress.
pub struct Run<'n> {
    subject: Side<'n>,
    reference: Side<'n>,
    blocks: [Option<Block>; SESSIONS],
    /// How many transactions have committed a write.
    commits: u64,
    /// How many of them have both freed and taken keys.
    replacements: u64,
    tally: &'n mut Tally,
    /// What the subject was sent, including the runner's own statements, and notes.
    pub transcript: Vec<(Option<SessionId>, String)>,
}

impl<'n> Run<'n> {
    /// Begins a history on empty databases.
    pub fn new(subject: &'n mut Node, reference: &'n mut Node, tally: &'n mut Tally) -> Result<Run<'n>> {
        let side = |node: &'n mut Node| -> Result<Side<'n>> {
            node.reset()?;
            let connections = Vec::new();
            Ok(Side { node, connections })
        };
        Ok(Run {
            subject: side(subject)?,
            reference: side(reference)?,
            blocks: Default::default(),
            commits: 0,
            replacements: 0,
            tally,
            transcript: Vec::new(),
        })
    }

    /// Whether the session is in a transaction block.
    pub fn is_open(&self, session: SessionId) -> bool {
        self.subject.status(session) != Status::Idle
    }

    /// Runs a step. Returns whether it succeeded.
    pub fn step(&mut self, step: &Step) -> Result<bool, Stop> {
        match step {
            Step::Run(session, statement) => return self.statement(*session, statement),
            Step::Begin(session, isolation) => self.begin(*session, *isolation)?,
            Step::CompareTables => self.compare_tables()?,
            Step::Crash => {
                self.note("kill -9 and restart");
                self.subject.node.kill();
                self.subject.connections.clear();
                self.disconnect()?;
            }
            Step::Check => {
                self.note("stop, cambium check and restart");
                self.disconnect()?;
                self.subject.node.check()?;
            }
            Step::Dump => {
                self.note("pg_dump, and restore into a new database");
                self.disconnect()?;
                self.subject.node.dump_and_restore()?;
                self.reference.node.refresh_views()?;
            }
        }
        Ok(true)
    }

    fn note(&mut self, text: &str) {
        self.transcript.push((None, format!("-- {text}")));
    }

    fn disconnect(&mut self) -> Result<()> {
        self.blocks = Default::default();
        for side in [&mut self.subject, &mut self.reference] {
            for mut connection in side.connections.drain(..).filter(|it| it.status != Status::Idle) {
                connection.execute("ROLLBACK")?;
            }
        }
        Ok(())
    }

    fn begin(&mut self, session: SessionId, isolation: Isolation) -> Result<(), Stop> {
        self.end(session, "COMMIT")?;
        let level = match isolation {
            Isolation::ReadCommitted => String::new(),
            Isolation::RepeatableRead => " ISOLATION LEVEL REPEATABLE READ".into(),
            Isolation::Serializable => dialects(" ISOLATION LEVEL SERIALIZABLE", ""),
        };
        self.statement(session, &Statement::new(Effect::Control, &format!("BEGIN{level}")))?;
        self.blocks[session.0] = Some(Block {
            isolation,
            is_stale: false,
            writes: Writes::default(),
            has_lost_keys: false,
            may_reuse_key: false,
            reads: Vec::new(),
        });
        Ok(())
    }

    /// Ends the session's transaction block, if it is in one.
    fn end(&mut self, session: SessionId, command: &str) -> Result<(), Stop> {
        if self.is_open(session) {
            self.statement(session, &Statement::new(Effect::Control, command))?;
        }
        Ok(())
    }

    fn compare_tables(&mut self) -> Result<(), Stop> {
        let tables = "SELECT relnamespace::regnamespace || '.' || relname FROM pg_class \
                      WHERE relkind IN ('r', 'v', 'm') AND relname ~ '^[tv][0-9]' ORDER BY 1";
        let tables = self.reference.connection(SESSIONS)?.execute(tables)?.rows;
        for session in (0..SESSIONS).map(SessionId) {
            self.end(session, "COMMIT")?;
        }
        for table in tables.iter().flatten().flatten() {
            self.statement(
                SessionId::OWNER,
                &Statement::new(Effect::Read, &format!("SELECT * FROM {table}")),
            )?;
        }
        Ok(())
    }

    fn statement(&mut self, session: SessionId, statement: &Statement) -> Result<bool, Stop> {
        if statement.effect == Effect::Definition {
            session.others().try_for_each(|other| self.end(other, "COMMIT"))?;
        }
        let request = statement.request(Dialect::Cambium);
        self.transcript.push((Some(session), request.to_string()));
        self.tally.statements += 1;
        let situation = self.situation(session, statement.effect);
        let first = self.subject.start(session, statement)?;
        if let Some((code, message)) = first
            .iter()
            .filter(|it| !it.is_stale_plan())
            .find_map(|it| it.error.as_ref())
            && code == "0A000"
        {
            *self.tally.unsupported.entry(message.clone()).or_default() += 1;
            self.count(Rule::Unsupported);
            self.roll_back(session)?;
            return Ok(false);
        }
        let replies = (first, self.reference.start(session, statement)?);
        let (commits_before, replacements_before) = (self.commits, self.replacements);
        let (subject, reference) = self.await_replies(session, statement, replies)?;
        let has_kept_cast = match (subject.reply.code(), reference.reply.code()) {
            (None, Some("22003")) => self.has_kept_cast("integer")?,
            (ours, Some("42P10")) if ours != Some("42P10") => self.has_kept_cast("")?,
            _ => false,
        };
        let situation = Situation {
            has_kept_cast,
            is_stale: self.situation(session, statement.effect).is_stale,
            has_new_version: self.commits > commits_before && request.text.contains("UPDATE "),
            may_meet_replacement: self.replacements > replacements_before,
            skips_conflicts: request.text.contains("DO NOTHING"),
            has_branches: request.text.contains("MERGE ") || request.text.contains("ON CONFLICT"),
            ..situation
        };
        let differs = |kind: String| {
            let waited = |outcome: &Outcome| if outcome.has_waited { "waits, then " } else { "" };
            let (ours, theirs) = (waited(&subject), waited(&reference));
            let detail = format!(
                "subject:   {ours}{}\nreference: {theirs}{}",
                subject.reply, reference.reply
            );
            Stop::Differs { kind, detail }
        };
        match compare(situation, &subject, &reference) {
            Verdict::Same => {}
            Verdict::Explained(rule) => self.count(rule),
            Verdict::Diverged(rule) => {
                self.count(rule);
                if !self.is_open(session) && !statement.effect.is_read() {
                    // Only the subject has committed the write. It must at least have kept its own constraints.
                    self.step(&Step::Check)?;
                    return Err(Stop::Explained);
                }
                self.roll_back(session)?;
                return Ok(false);
            }
            Verdict::Differs(kind) => return Err(differs(kind)),
        }
        if self.subject.status(session) != self.reference.status(session) {
            return Err(differs("another transaction status".into()));
        }
        if statement.effect == Effect::Definition && request.text.contains(" side.") {
            self.reference.resolve_names_again()?;
        }
        self.record(session, statement.effect, request, &subject.reply)?;
        if subject.reply.code() == Some("25P02") {
            self.roll_back(session)?;
        }
        Ok(subject.reply.error.is_none())
    }

    /// Whether an index or a check of the reference casts a column whose type this history has changed. An empty `to` is any type.
    fn has_kept_cast(&mut self, to: &str) -> Result<bool> {
        let definitions = "SELECT pg_get_indexdef(indexrelid) FROM pg_index WHERE indexprs IS NOT NULL OR indpred IS NOT NULL \
                           UNION ALL SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'c'";
        let definitions = self.reference.connection(SESSIONS)?.execute(definitions)?.rows;
        let mut retyped = self.transcript.iter().filter_map(|(_, line)| {
            let (before, _) = line.strip_prefix("ALTER TABLE")?.split_once(" TYPE ")?;
            before.rsplit(' ').next()
        });
        Ok(retyped.any(|column| {
            let cast = format!("({column})::{to}");
            definitions.iter().flatten().flatten().any(|text| text.contains(&cast))
        }))
    }

    fn situation(&self, session: SessionId, effect: Effect) -> Situation {
        let block = self.blocks[session.0].as_ref();
        let mut blocks = self.blocks.iter().flatten();
        let others = session.others().filter_map(|other| self.blocks[other.0].as_ref());
        let others = others.fold(Writes::default(), |all, other| all.and(other.writes));
        Situation {
            effect,
            is_key_assigned: others.assigns_key,
            is_row_only_locked: others.may_only_lock,
            shares_paths: others.has_paths && block.is_some_and(|block| block.writes.has_paths),
            may_reuse_key: block.is_some_and(|block| block.may_reuse_key),
            isolation: block.map(|block| block.isolation),
            has_serializable: blocks.any(|block| block.isolation == Isolation::Serializable),
            is_self_comparison: self.reference.node.dialect() == Dialect::Cambium,
            is_stale: block.is_some_and(|block| block.is_stale),
            has_kept_cast: false,
            may_meet_replacement: false,
            has_new_version: false,
            skips_conflicts: false,
            has_branches: false,
        }
    }

    /// Ends other transactions until the statement has answered on both servers.
    fn await_replies(
        &mut self,
        session: SessionId,
        statement: &Statement,
        (mut ours, mut theirs): (Option<Reply>, Option<Reply>),
    ) -> Result<(Outcome, Outcome), Stop> {
        let waited = (ours.is_none(), theirs.is_none());
        self.tally.waits += u64::from(waited == (true, true));
        let is_serializable = self.situation(session, statement.effect).isolation == Some(Isolation::Serializable);
        for other in session.others() {
            if ours.is_some() && theirs.is_some() || !self.is_open(other) {
                continue;
            }
            // A write that passed the blocker has to commute with it. One that failed, or that the reference has already
            // run, saw the state without the blocker.
            let has_failed = ours.as_ref().is_some_and(|reply| reply.error.is_some());
            let commits = statement.commits_blockers && theirs.is_none() && !has_failed && !is_serializable;
            self.end_blocker(other, if commits { "COMMIT" } else { "ROLLBACK" })?;
            if ours.is_none() {
                ours = self.subject.poll(session)?;
            }
            if theirs.is_none() {
                theirs = self.reference.poll(session)?;
            }
        }
        let outcome = |reply: Option<Reply>, has_waited| Outcome {
            reply: reply.expect("no other transaction is open"),
            has_waited,
        };
        Ok((outcome(ours, waited.0), outcome(theirs, waited.1)))
    }

    fn end_blocker(&mut self, session: SessionId, command: &str) -> Result<(), Stop> {
        let statement = Statement::new(Effect::Control, command);
        self.transcript
            .push((Some(session), format!("{command}; -- while that waits")));
        let replies = (
            self.subject.start(session, &statement)?,
            self.reference.start(session, &statement)?,
        );
        let (Some(ours), Some(theirs)) = replies else {
            self.count(Rule::SecondWait);
            return Err(Stop::Explained);
        };
        if (ours.code(), &ours.tag) != (theirs.code(), &theirs.tag) {
            let (kind, detail) = ("another end".into(), format!("subject:   {ours}\nreference: {theirs}"));
            return Err(Stop::Differs { kind, detail });
        }
        self.record(session, Effect::Control, statement.request(Dialect::Cambium), &ours)
    }

    /// Rolls back on both servers, whatever their transaction status.
    fn roll_back(&mut self, session: SessionId) -> Result<()> {
        if self.is_open(session) {
            self.transcript.push((Some(session), "ROLLBACK;".into()));
        }
        self.blocks[session.0] = None;
        for side in [&mut self.subject, &mut self.reference] {
            if side.status(session) != Status::Idle {
                side.connection(session.0)?.execute("ROLLBACK")?;
            }
        }
        Ok(())
    }

    fn count(&mut self, rule: Rule) {
        *self.tally.rules.entry(rule).or_default() += 1;
    }

    /// Updates what is known of the transactions, and checks that a SERIALIZABLE one can repeat its reads.
    fn record(&mut self, session: SessionId, effect: Effect, request: Request, reply: &Reply) -> Result<(), Stop> {
        if let Some(code) = reply.code() {
            *self.tally.errors.entry(code.into()).or_default() += 1;
        }
        let writes = Writes::of(effect, &request, reply);
        if !self.is_open(session) {
            let written = self.blocks[session.0].take().map_or(writes, |block| block.writes);
            if written.has_rows && reply.error.is_none() && reply.tag != "ROLLBACK" {
                self.commits += 1;
                self.replacements += u64::from(written.may_replace_row());
                for block in self.blocks.iter_mut().flatten() {
                    block.is_stale = true;
                    block.has_lost_keys |= written.may_free_key;
                }
            }
        }
        let Some(block) = self.blocks[session.0].as_mut().filter(|_| reply.error.is_none()) else {
            return Ok(());
        };
        block.writes = block.writes.and(writes);
        block.may_reuse_key |= block.has_lost_keys && writes.may_take_key;
        if let Some((_, before)) = block.reads.iter().find(|(known, _)| *known == request)
            && mismatch(effect, reply, before).is_some()
        {
            let (kind, detail) = (
                "an unrepeatable read".into(),
                format!("first: {before}\nagain: {reply}"),
            );
            return Err(Stop::Differs { kind, detail });
        }
        if writes.has_rows || matches!(effect, Effect::Control | Effect::Definition) {
            block.reads.clear();
        } else if block.isolation == Isolation::Serializable {
            block.reads.push((request, reply.clone()));
        }
        Ok(())
    }
}
