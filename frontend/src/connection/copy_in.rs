//! COPY FROM STDIN: the client's data, decoded, converted and inserted in batches.

use std::sync::Arc;

use planner::CopyIn;
use planner::catalog::{Relation, RelationKind, acl};
use planner::eval::SessionFacts;
use planner::statement::StatementContext;
use planner::types::encoding::Encoding;
use planner::{SqlError, SqlResult, SqlState, Type, types};
use storage::Datum;
use tokio::time::Instant;
use txn::RowNumber;

use super::guard::{guard, receive};
use super::serve::Connection;
use super::turns::paced;
use super::{Stopped, Work};
use crate::copy::csv::Forced;
use crate::copy::{CopyOptions, Decoder, Field, Format, Line, Record};
use crate::session::Statement;
use crate::session::block::{Block, aborted};
use crate::session::rows::Complete;
use crate::session::shared::Shared;
use crate::wire::body::violation;
use crate::wire::{Frame, Message};
use planner::parse::command::{CopySource, CopyStatement, CopyTarget};

/// Rows handed to the planner at a time.
const BATCH_ROWS: usize = 1000;
/// Bytes of data after which a batch is handed over, however few its rows.
const BATCH_SIZE: usize = 1 << 20;

/// Where the rows go.
pub(super) struct Target {
    relation: Arc<Relation>,
    /// Columns in the order of the data: position (attnum - 1), name, type.
    columns: Vec<(u16, String, Type)>,
}

/// Rows waiting to be inserted, with the lines they came from.
#[derive(Default)]
struct Batch {
    rows: Vec<Vec<Datum>>,
    lines: Vec<Line>,
    size: usize,
}

impl Connection {
    /// Runs COPY in either direction; the tag is the caller's to send.
    pub(super) async fn copy(&mut self, copy: &CopyStatement, statement: &Statement) -> Work<Complete> {
        if self.session.block() == Block::Failed {
            return Err(aborted().into());
        }
        if copy.target != CopyTarget::Client {
            return Err(server_side(copy).into());
        }
        let options = CopyOptions::new(&copy.options, copy.is_from, self.outbox.output.encoding)
            .map_err(|error| error.shift(statement.offset))?;
        if copy.is_from {
            // As a whole: each of its batches is short.
            let (shared, deadline) = (self.shared.clone(), self.deadline());
            let mut work = Box::pin(self.copy_in(copy, statement, options));
            paced(&shared, deadline, work.as_mut()).await
        } else {
            self.copy_out(copy, statement, options).await
        }
    }

    async fn copy_in(&mut self, copy: &CopyStatement, statement: &Statement, options: CopyOptions) -> Work<Complete> {
        if copy.condition.is_some() {
            return Err(SqlError::unsupported("COPY FROM with WHERE")
                .hint("Copy into a staging table and INSERT … SELECT.")
                .into());
        }
        if self.session.is_read_only() {
            let message = "cannot execute COPY FROM in a read-only transaction";
            return Err(SqlError::new(SqlState::READ_ONLY_SQL_TRANSACTION, message).into());
        }
        let deadline = self.deadline();
        let mut held = None;
        let target = loop {
            let target = self.copy_target(&copy.source).await;
            let target = target.map_err(|error| error.shift(statement.offset))?;
            let table = target.relation.id;
            if held.replace(table) == Some(table) {
                break target;
            }
            let Connection {
                reader,
                session,
                shared,
                ..
            } = self;
            let work = Box::pin(async { Ok(session.hold_table(table).await?) });
            guard(reader, shared, deadline, work).await?;
        };
        let forced = target.forced(&options)?;
        let context = self.session.context([].into()).await?;
        let planner = self.session.services().planner.clone();
        let positions: Vec<u16> = target.columns.iter().map(|(position, ..)| *position).collect();
        let mut running = planner.begin_copy(&context, target.relation.id, &positions)?;
        let is_binary = options.format == Format::Binary;
        self.outbox.output.copy_response(b'G', is_binary, target.columns.len());
        self.outbox.flush().await?;
        let names = target.columns.iter().map(|(_, name, _)| name.clone()).collect();
        let mut decoder = Decoder::new(options, forced, target.relation.name.clone(), names);
        let mut batch = Batch::default();
        let mut count = 0;
        loop {
            let frame = self.copy_frame(deadline).await?;
            let is_last = match copy_message(frame, self.outbox.output.encoding)? {
                Some(data) => {
                    decoder.push(&data)?;
                    false
                }
                None => true,
            };
            while let Some(record) = decoder.next(is_last)? {
                batch.add(record, &decoder, &target, &self.shared)?;
                if batch.is_full() {
                    count += self
                        .insert(&context, &decoder, &mut batch, &mut running, deadline)
                        .await?;
                }
            }
            if is_last {
                count += self
                    .insert(&context, &decoder, &mut batch, &mut running, deadline)
                    .await?;
                let finish = Box::pin(async { Ok(planner.finish_copy(&context, &mut running).await?) });
                let finished = guard(&mut self.reader, &self.shared, deadline, finish).await;
                finished.map_err(|stopped| name_line(stopped, &running, &decoder, &[]))?;
                self.settle(deadline).await?;
                return Ok(Complete::Counted("COPY", count));
            }
        }
    }

    /// The next message of the client, unless the statement must stop.
    async fn copy_frame(&mut self, deadline: Option<Instant>) -> Work<Frame> {
        loop {
            let frame = receive(&self.shared, deadline, self.reader.frame()).await?;
            // Flush and Sync mean nothing while data is coming.
            if !matches!(frame.tag, b'H' | b'S') {
                return Ok(frame);
            }
        }
    }

    async fn copy_target(&mut self, source: &CopySource) -> SqlResult<Target> {
        let CopySource::Table { schema, name, columns } = source else {
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, "COPY FROM needs a table"));
        };
        let catalog = self.session.catalog().await?;
        let relation = catalog.relation(&*self.shared, schema.as_deref(), name).cloned();
        let relation = relation.ok_or_else(|| no_relation(schema.as_deref(), name))?;
        if let Some(schema) = catalog.schemas.get(&relation.schema)
            && !catalog.may_look_into(&*self.shared, schema)
        {
            return Err(acl::denied("schema", &schema.name));
        }
        check_kind(&relation)?;
        let columns: Vec<_> = match columns {
            Some(names) => named_columns(&relation, names)?,
            None => relation
                .live_columns()
                .filter(|(_, column)| !column.generated)
                .map(|(position, column)| (position, column.name.clone(), column.ty))
                .collect(),
        };
        let role = self.shared.current_user_oid();
        let may_insert = catalog.may(role, relation.guarded(), acl::INSERT)
            || (!columns.is_empty()
                && columns
                    .iter()
                    .all(|(at, ..)| catalog.may_use_column(role, &relation, *at, acl::INSERT)));
        if !may_insert {
            return Err(acl::denied(relation.word(), &relation.name));
        }
        if catalog.has_row_security(role, &relation) {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "COPY FROM not supported with row-level security",
            )
            .hint("Use INSERT statements instead."));
        }
        Ok(Target { relation, columns })
    }

    async fn insert(
        &mut self,
        context: &StatementContext,
        decoder: &Decoder,
        batch: &mut Batch,
        running: &mut CopyIn,
        deadline: Option<Instant>,
    ) -> Work<u64> {
        let Batch { rows, lines, .. } = std::mem::take(batch);
        if rows.is_empty() {
            return Ok(0);
        }
        let planner = self.session.services().planner.clone();
        let numbers = lines.iter().map(|line| RowNumber(line.number)).collect();
        let work = Box::pin(async { Ok(planner.copy_in(context, running, rows, numbers).await?) });
        let inserted = guard(&mut self.reader, &self.shared, deadline, work).await;
        inserted.map_err(|stopped| name_line(stopped, running, decoder, &lines))
    }
}

/// Adds the line that an error is about to its context. The text of a line is known only during its batch.
fn name_line(stopped: Stopped, running: &CopyIn, decoder: &Decoder, lines: &[Line]) -> Stopped {
    match (stopped, running.failed_row()) {
        (Stopped::Error(error), Some(number)) if is_about_a_row(&error) => {
            let line = lines.iter().find(|line| line.number == number);
            let context = decoder.row_context(line.unwrap_or(&Line { number, text: None }), &error);
            Stopped::Error(error.within(context))
        }
        (stopped, _) => stopped,
    }
}

impl Target {
    fn forced(&self, options: &CopyOptions) -> SqlResult<Forced> {
        let names: Vec<&str> = self.columns.iter().map(|(_, name, _)| name.as_str()).collect();
        let missing = |name: &str| missing_column(&self.relation, name);
        Ok(Forced {
            not_null: options.force_not_null.flags("FORCE_NOT_NULL", &names, missing)?,
            null: options.force_null.flags("FORCE_NULL", &names, missing)?,
        })
    }
}

impl Batch {
    fn add(&mut self, record: Record, decoder: &Decoder, target: &Target, shared: &Shared) -> SqlResult<()> {
        let mut row = Vec::with_capacity(record.fields.len());
        for (position, (field, (_, _, ty))) in record.fields.iter().zip(&target.columns).enumerate() {
            let value = match field {
                Field::Null => Ok(Datum::Null),
                Field::Text(text) => {
                    self.size += text.len();
                    types::input(*ty, text, shared)
                }
                Field::Binary(bytes) => {
                    self.size += bytes.len();
                    types::binary_input(*ty, bytes, shared)
                }
            };
            row.push(value.map_err(|error| error.within(decoder.value_context(record.line.number, position, field)))?);
        }
        decoder.check_complete(&record)?;
        self.rows.push(row);
        self.lines.push(record.line);
        Ok(())
    }

    fn is_full(&self) -> bool {
        self.rows.len() >= BATCH_ROWS || self.size >= BATCH_SIZE
    }
}

/// Data, or `None` at the end.
fn copy_message(frame: Frame, encoding: Encoding) -> Work<Option<bytes::Bytes>> {
    let tag = frame.tag;
    match Message::decode(frame, encoding)? {
        Message::CopyData(data) => Ok(Some(data)),
        Message::CopyDone => Ok(None),
        Message::CopyFail(reason) => {
            Err(SqlError::new(SqlState::QUERY_CANCELED, format!("COPY from stdin failed: {reason}")).into())
        }
        Message::Terminate => Err(Stopped::Lost),
        _ => Err(Stopped::Fatal(violation(format!(
            "unexpected message type 0x{tag:02X} during COPY from stdin"
        )))),
    }
}

/// Whether an error is about a row's values, not about the transaction or the machine.
fn is_about_a_row(error: &SqlError) -> bool {
    matches!(&error.code().0[..2], "22" | "23" | "42" | "44" | "21" | "54")
}

fn check_kind(relation: &Relation) -> SqlResult<()> {
    let name = &relation.name;
    let wrong = |message: String| Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message));
    match relation.kind {
        RelationKind::Table if relation.is_materialized() => {
            wrong(format!("cannot change materialized view \"{name}\""))
        }
        RelationKind::Table => Ok(()),
        RelationKind::View if relation.has_instead_trigger(planner::catalog::TriggerEvent::Insert) => Ok(()),
        RelationKind::View => wrong(format!("cannot copy to view \"{name}\"")),
        RelationKind::Composite => wrong(format!("cannot open relation \"{name}\"")),
        RelationKind::Sequence => wrong(format!("cannot copy to sequence \"{name}\"")),
        RelationKind::System => wrong(format!("cannot copy to system relation \"{name}\"")),
    }
}

fn named_columns(relation: &Relation, names: &[String]) -> SqlResult<Vec<(u16, String, Type)>> {
    let mut columns: Vec<(u16, String, Type)> = Vec::with_capacity(names.len());
    for name in names {
        let Some((position, column)) = relation.live_columns().find(|(_, column)| column.name == *name) else {
            let message = missing_column(relation, name).unwrap_or_default();
            return Err(SqlError::new(SqlState::UNDEFINED_COLUMN, message));
        };
        if column.generated {
            return Err(SqlError::new(
                SqlState::INVALID_COLUMN_REFERENCE,
                format!("column \"{name}\" is a generated column"),
            )
            .detail("Generated columns cannot be used in COPY."));
        }
        if columns.iter().any(|(taken, ..)| *taken == position) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_COLUMN,
                format!("column \"{name}\" specified more than once"),
            ));
        }
        columns.push((position, name.clone(), column.ty));
    }
    Ok(columns)
}

pub(super) fn missing_column(relation: &Relation, name: &str) -> Option<String> {
    let exists = relation.live_columns().any(|(_, column)| column.name == name);
    (!exists).then(|| format!("column \"{name}\" of relation \"{}\" does not exist", relation.name))
}

/// 42P01
pub(super) fn no_relation(schema: Option<&str>, name: &str) -> SqlError {
    let name = schema.map_or_else(|| name.to_owned(), |schema| format!("{schema}.{name}"));
    SqlError::new(SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist"))
}

fn server_side(copy: &CopyStatement) -> SqlError {
    let direction = if copy.is_from {
        "COPY FROM a file or program"
    } else {
        "COPY TO a file or program"
    };
    let hint = if copy.is_from {
        "Use COPY FROM STDIN, or psql's \\copy."
    } else {
        "Use COPY TO STDOUT, or psql's \\copy."
    };
    SqlError::new(
        SqlState::FEATURE_NOT_SUPPORTED,
        format!("{direction} on the server is not supported"),
    )
    .hint(hint)
}
