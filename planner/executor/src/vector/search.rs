//! The keys that a scan under `ORDER BY distance LIMIT n` fetches: the nearest first, and more while too few rows pass.

use ahash::AHashSet;
use storage::Datum;
use txn::Key;

use super::Definition;
use super::fanout::Question;
use crate::SqlResult;
use crate::eval::{EvalContext, Program};
use crate::relational::runtime::Runtime;

/// How many times as many keys each further search asks for.
const GROWTH: usize = 8;

/// How a scan uses an HNSW index.
#[derive(Clone, Debug)]
pub struct NearestAccess {
    /// The index.
    pub definition: Definition,
    /// The vector that distances are measured from.
    pub query: Program,
    /// LIMIT and OFFSET, whose sum is the number of rows that are wanted.
    pub counts: Vec<Program>,
}

/// One run of such a scan.
pub(crate) struct Nearest {
    definition: Definition,
    query: Vec<f32>,
    wanted: usize,
    /// The number of keys that the next search asks for.
    count: usize,
    count_max: usize,
    /// The keys of the last search that were not handed out yet.
    unread: std::vec::IntoIter<Key>,
    /// All keys that were.
    seen: AHashSet<Key>,
    /// Rows that passed, of the keys that came in the order of their distance.
    passed: usize,
    /// Whether the last keys were such ones.
    was_in_order: bool,
}

/// What the scan does next.
pub(crate) enum Next {
    Fetch(Vec<Key>),
    /// It reads the table, without these rows (HNSW3).
    ReadTable(AHashSet<Key>),
    Stop,
}

impl NearestAccess {
    /// `None` if only reading the table gives the right rows or the right error.
    pub(crate) fn start(&self, context: &EvalContext<'_>) -> Option<Nearest> {
        let Datum::Bytea(query) = self.query.eval(&[], context).ok()? else {
            return None;
        };
        let count = |program: &Program| usize::try_from(program.eval(&[], context).ok()?.as_i64()?).ok();
        let wanted = self
            .counts
            .iter()
            .try_fold(0usize, |sum, program| sum.checked_add(count(program)?))?;
        let setting = |name: &str| context.session.setting(name)?.parse::<usize>().ok();
        Some(Nearest {
            query: self.definition.elements(&query)?,
            definition: self.definition.clone(),
            wanted,
            count: wanted.max(setting("hnsw.ef_search")?),
            count_max: setting("hnsw.max_scan_tuples")?,
            unread: Vec::new().into_iter(),
            seen: AHashSet::new(),
            passed: 0,
            was_in_order: false,
        })
    }
}

impl Nearest {
    /// `passed` is the number of rows of the last keys that passed the scan's conditions.
    pub(crate) async fn next(&mut self, runtime: &Runtime, passed: usize) -> SqlResult<Next> {
        self.passed += if self.was_in_order { passed } else { 0 };
        if self.passed >= self.wanted {
            return Ok(Next::Stop);
        }
        self.was_in_order = self.unread.len() > 0;
        if self.was_in_order {
            let unseen = self.unread.by_ref().filter(|key| self.seen.insert(key.clone()));
            return Ok(Next::Fetch(unseen.take(self.wanted - self.passed).collect()));
        }
        let found = match self.count <= self.count_max {
            true => {
                runtime
                    .modify
                    .ask_graphs(&self.definition, &Question::Nearest(self.query.clone(), self.count))
                    .await?
            }
            false => None,
        };
        let Some(found) = found else {
            return Ok(Next::ReadTable(std::mem::take(&mut self.seen)));
        };
        self.count = self.count.saturating_mul(GROWTH);
        // Reading all rows is faster than fetching a large part of them.
        self.count_max = self.count_max.min(found.row_count / 4);
        self.unread = found
            .nearest
            .into_iter()
            .map(|(_, key)| key)
            .collect::<Vec<_>>()
            .into_iter();
        Ok(Next::Fetch(
            found
                .changed
                .into_iter()
                .filter(|key| self.seen.insert(key.clone()))
                .collect(),
        ))
    }
}
