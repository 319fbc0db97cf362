//! Exclusion constraints: no two rows may satisfy all operators of the constraint.
//!
//! ```text
//!   EXCLUDE (room WITH =, during WITH &&)     lock (room) ─► entries that begin with room ─► test their rows
//! ```
//!
//! Invariants
//!  - X1 Whoever adds or removes an entry has locked its *group*, the values of its keys that have the operator `=`. Rows of
//!    different groups cannot conflict, so a check of the newest state stays true until the commit.
//!  - X2 Ranges of one group that must not overlap form a chain in the index. A new one that overlaps any of them overlaps
//!    a neighbour, so only two rows are read. This does not hold while a deferrable constraint is violated.

use std::sync::Arc;

use futures::StreamExt;
use storage::Datum;
use storage::key::{KeyOrder, encode_column};
use txn::{Key, KeyRange, LockName, LockRequest, Mode};

use super::index::{self, Entry, as_key};
use super::program::{IndexProgram, TableProgram, row_program};
use super::violation::{describe_values, name_table};
use super::writer::Writer;
use crate::bind::Purpose;
use crate::catalog::{Catalog, Column, Index, Relation, acl};
use crate::deparse::objects::index_keys;
use crate::eval::{EvalContext, Program, SessionView};
use crate::{SqlError, SqlResult, SqlState, types};

/// The SQLSTATE of a violation.
pub const EXCLUSION_VIOLATION: SqlState = SqlState("23P01");

/// The operators of an exclusion constraint, compiled.
pub struct Exclusion {
    /// Runs over the keys of one row, followed by those of another.
    test: Program,
    /// Number of leading keys that have the operator `=`.
    pub equal_count: usize,
    /// Whether the only other key is a range with `&&` (X2).
    pub is_chain: bool,
}

impl Exclusion {
    /// Compiles the operators of an index; `None` if it has none.
    ///
    /// # Errors
    /// 42883 for an operator that does not exist.
    pub fn of(catalog: &Catalog, session: &dyn SessionView, index: &Index) -> SqlResult<Option<Exclusion>> {
        let operators = &index.declared.operators;
        if operators.is_empty() {
            return Ok(None);
        }
        let mut pair = Relation::system_placeholder();
        for side in ["a", "b"] {
            pair.columns.extend(
                index
                    .keys
                    .iter()
                    .enumerate()
                    .map(|(at, key)| Column::new(format!("{side}{at}"), key.ty)),
            );
        }
        let tests: Vec<String> = operators
            .iter()
            .enumerate()
            .map(|(at, symbol)| format!("(a{at} {symbol} b{at})"))
            .collect();
        let test = row_program(catalog, session, &pair, &tests.join(" AND "), Purpose::Check, None)?.program;
        let equal_count = operators.iter().take_while(|symbol| *symbol == "=").count();
        let is_range = |ty: u32| types::range::element_as(types::oid::ANYRANGE, ty).is_some();
        let is_chain = operators[equal_count..] == ["&&"] && is_range(index.keys[equal_count].ty.oid);
        Ok(Some(Exclusion {
            test,
            equal_count,
            is_chain,
        }))
    }

    /// Whether the keys of two rows conflict.
    ///
    /// # Errors
    /// What an operator raises.
    pub fn holds(&self, one: &[Datum], other: &[Datum], context: &EvalContext<'_>) -> SqlResult<bool> {
        Ok(self.test.eval(&[one, other].concat(), context)?.as_bool() == Some(true))
    }
}

/// The lock on the group of an entry (X1).
pub(super) fn group_lock(table: &Relation, index: &Index, entry: &Entry) -> LockRequest {
    let mut value = Vec::new();
    // A group without keys needs a name too.
    encode_column(&mut value, &Datum::Bool(true), KeyOrder::default());
    let keys = index.keys.iter().zip(&index.declared.operators).zip(&entry.values);
    for ((key, _), datum) in keys.filter(|((_, symbol), _)| *symbol == "=") {
        encode_column(&mut value, &as_key(datum, key.ty), KeyOrder::default());
    }
    let name = LockName::IndexValue {
        table: table.id,
        index: index.id,
        global: true,
        value: value.into(),
        row: None,
    };
    LockRequest::new(name, Mode::Exclusive)
}

/// `(a, b)=(1, x)` for each of two rows, if the role may see them.
pub fn describe_pair(
    catalog: &Catalog,
    (table, index): (&Relation, &Index),
    pair: [&[Datum]; 2],
    context: &EvalContext<'_>,
) -> Option<[String; 2]> {
    let columns = index_keys(catalog, context.session, table, index);
    let describe = |values: &[Datum]| {
        format!(
            "({columns})=({})",
            describe_values(values.iter().zip(index.keys.iter().map(|key| key.ty)), context)
        )
    };
    acl::may_show(context.session, table).then(|| pair.map(describe))
}

impl Writer<'_> {
    /// The row other than `own` that conflicts with an entry whose group is locked, and the values of its keys.
    pub(super) async fn excluded_by(
        &self,
        program: &TableProgram,
        index: &IndexProgram,
        (own, entry): (&Key, &Entry),
    ) -> SqlResult<Option<(Key, Vec<Datum>)>> {
        let Some(exclusion) = index.exclusion.as_ref().filter(|_| !entry.is_distinct) else {
            return Ok(None);
        };
        let (table, transaction) = (program.table.id, &self.context.transaction);
        // Shows the statement's earlier rows to reads of the newest state, and not to its own scans.
        transaction.suspend().resume();
        let range = match exclusion.equal_count {
            0 => KeyRange::default(),
            count => {
                crate::relational::access::prefix_range(index::encode(&index.index, &entry.values[..count])?.to_vec())
            }
        };
        let is_chain = exclusion.is_chain && !index.index.deferrable;
        let (mut below, mut above): (Vec<(Key, Key)>, Vec<(Key, Key)>) = Default::default();
        let mut entries = transaction.scan_index_newest(table, index.index.id, false, range);
        while let Some(batch) = entries.next().await {
            for found in batch?.into_iter().filter(|(_, key)| key != own) {
                if found.0 < entry.value {
                    below.push(found)
                } else {
                    above.push(found)
                }
            }
            if is_chain {
                (below, above) = (
                    Vec::from_iter(below.into_iter().max()),
                    Vec::from_iter(above.into_iter().min()),
                );
            }
        }
        for (_, key) in below.into_iter().chain(above) {
            let Some(other) = self.entry_of(program, index, &key).await? else {
                continue;
            };
            if exclusion.holds(&entry.values, &other.values, &self.eval_context())? {
                return Ok(Some((key, other.values)));
            }
        }
        Ok(None)
    }

    async fn entry_of(&self, program: &TableProgram, index: &IndexProgram, key: &Key) -> SqlResult<Option<Entry>> {
        let Some(mut row) = self.context.transaction.read_newest(program.table.id, key).await? else {
            return Ok(None);
        };
        program.complete(&mut row);
        index::entry(index, &row, &self.eval_context())
    }

    /// Checks a new entry now, or queues it if the constraint is deferrable. `keys` are the row's old and new one.
    pub(super) async fn admit(
        &mut self,
        program: &Arc<TableProgram>,
        index: u32,
        keys: [&Key; 2],
        entry: &Entry,
    ) -> SqlResult<()> {
        let index = index_program(program, index);
        if index.index.deferrable {
            self.queue.entered(program, index.index.id, keys[1]);
            return Ok(());
        }
        match self.excluded_by(program, index, (keys[0], entry)).await? {
            Some((_, other)) => Err(self.exclusion_violation(&program.table, &index.index, [&entry.values, &other])),
            None => Ok(()),
        }
    }

    /// Checks the entry that a row has by now. A later change of the row has queued a check of its own.
    pub(super) async fn check_exclusion(&self, program: &TableProgram, index: u32, key: &Key) -> SqlResult<()> {
        let index = index_program(program, index);
        let Some(entry) = self.entry_of(program, index, key).await? else {
            return Ok(());
        };
        match self.excluded_by(program, index, (key, &entry)).await? {
            Some((_, other)) => Err(self.exclusion_violation(&program.table, &index.index, [&entry.values, &other])),
            None => Ok(()),
        }
    }

    fn exclusion_violation(&self, table: &Relation, index: &Index, pair: [&[Datum]; 2]) -> SqlError {
        let detail = match describe_pair(&self.context.catalog, (table, index), pair, &self.eval_context()) {
            Some([new, old]) => format!("Key {new} conflicts with existing key {old}."),
            None => "Key conflicts with existing key.".to_owned(),
        };
        let message = format!("conflicting key value violates exclusion constraint \"{}\"", index.name);
        SqlError::new(EXCLUSION_VIOLATION, message)
            .detail(detail)
            .object(|object| {
                name_table(object, table, &*self.context.session);
                object.constraint = Some(index.name.clone());
            })
    }
}

pub(super) fn index_program(program: &TableProgram, index: u32) -> &IndexProgram {
    program
        .indexes
        .iter()
        .find(|own| own.index.id == index)
        .expect("the index of an exclusion constraint is a B-tree")
}
