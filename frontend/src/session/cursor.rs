//! Portals and cursors: answers that are read in parts.
//!
//! A cursor of DECLARE and a portal of Bind share one name space, as in PostgreSQL. Rows are counted from 1; a cursor stands
//! on row `at`, where 0 is before the first and one past the end is after the last. A cursor that may move backwards keeps
//! every row it has read.

use std::sync::Arc;

use planner::session::CursorInfo;
use planner::statement::{Parsed, ResultColumn};
use planner::{SqlError, SqlResult, SqlState, Type};
use storage::Datum;

use super::block::{self, Block};
use super::prepared::{PreparedStatement, no_parameter};
use super::rows::{Answer, Complete, Row, RowSet, RowTag, Rows};
use super::shared::now;
use super::{Body, Session, Statement};
use planner::parse::command::{Declare, Direction};

/// An answer that is read in parts.
pub struct Portal {
    /// What it came from.
    pub source: Source,
    /// Where it is.
    pub state: State,
    /// Savepoints that were open when it was made.
    pub depth: usize,
    info: Arc<CursorInfo>,
    /// `None` if it returns no rows.
    columns: Option<Arc<[ResultColumn]>>,
    /// Whether the transaction that made it has committed.
    is_from_earlier: bool,
    /// Formats of the result, for the protocol's portals.
    pub formats: Vec<i16>,
    /// How far its execution is counted.
    pub progress: super::statistics::Progress,
}

/// What a portal came from.
pub enum Source {
    /// Bind: a prepared statement and its parameters.
    Bound(Arc<PreparedStatement>, Arc<[Datum]>),
    /// DECLARE
    Declared,
}

/// How far a portal is.
pub enum State {
    /// Not started.
    Ready,
    /// Rows are being read.
    Open(Cursor),
    /// Finished, with the tag it gave.
    Done(Complete),
}

/// Rows and a place in them.
pub struct Cursor {
    /// Columns.
    pub columns: Arc<[ResultColumn]>,
    /// Tag.
    pub tag: RowTag,
    rows: Rows,
    /// Rows read so far, if it may move backwards.
    read: Option<Vec<Row>>,
    at: i64,
    /// Number of rows, once known.
    count: Option<i64>,
}

impl Cursor {
    /// A cursor before the first row.
    pub fn new(set: RowSet, keeps_rows: bool) -> Self {
        Self {
            columns: set.columns,
            tag: set.tag,
            rows: set.rows,
            read: keeps_rows.then(Vec::new),
            at: 0,
            count: None,
        }
    }

    /// The next row.
    ///
    /// # Errors
    /// What the query raises.
    pub async fn next(&mut self) -> SqlResult<Option<Row>> {
        if self.count.is_some_and(|count| self.at > count) {
            return Ok(None);
        }
        if let Some(row) = self.read.as_ref().and_then(|read| read.get(self.at as usize)) {
            self.at += 1;
            return Ok(Some(row.clone()));
        }
        match self.rows.next().await? {
            Some(row) => {
                self.at += 1;
                if let Some(read) = &mut self.read {
                    read.push(row.clone());
                }
                Ok(Some(row))
            }
            None => {
                self.count = Some(self.at);
                self.at += 1;
                Ok(None)
            }
        }
    }

    /// Whether no row is left, as far as is known without waiting.
    pub fn is_exhausted(&self) -> bool {
        self.rows.is_exhausted()
    }

    /// Rows in a direction.
    ///
    /// # Errors
    /// 55000 for moving a NO SCROLL cursor backwards, and what the query raises.
    pub async fn fetch(&mut self, direction: Direction) -> SqlResult<Vec<Row>> {
        match direction {
            Direction::Forward(0) | Direction::Backward(0) | Direction::Relative(0) => self.current(),
            Direction::Forward(count) => self.forward(count).await,
            Direction::Backward(count) => self.backward(count),
            Direction::Absolute(row) if row >= 0 => self.absolute(row).await,
            Direction::Absolute(row) => {
                self.check_scroll()?;
                self.read_all().await?;
                self.absolute((self.count.unwrap_or(0) + 1 + row).max(0)).await
            }
            Direction::Relative(rows) => self.absolute(self.at.saturating_add(rows).max(0)).await,
        }
    }

    async fn forward(&mut self, count: i64) -> SqlResult<Vec<Row>> {
        let mut rows = Vec::new();
        while (rows.len() as i64) < count {
            match self.next().await? {
                Some(row) => rows.push(row),
                None => break,
            }
        }
        Ok(rows)
    }

    fn backward(&mut self, count: i64) -> SqlResult<Vec<Row>> {
        self.check_scroll()?;
        let mut rows = Vec::new();
        while self.at > 0 && (rows.len() as i64) < count {
            self.at -= 1;
            match self.row_here() {
                Some(row) => rows.push(row),
                None => break,
            }
        }
        Ok(rows)
    }

    async fn absolute(&mut self, row: i64) -> SqlResult<Vec<Row>> {
        if row < self.at {
            self.check_scroll()?;
            self.at = row;
            return Ok(self.row_here().into_iter().collect());
        }
        if row == self.at {
            return self.current();
        }
        while self.at < row - 1 {
            if self.next().await?.is_none() {
                return Ok(Vec::new());
            }
        }
        Ok(self.next().await?.into_iter().collect())
    }

    /// The row the cursor stands on, again.
    fn current(&mut self) -> SqlResult<Vec<Row>> {
        if self.at > 0 && self.count.is_none_or(|count| self.at <= count) {
            self.check_scroll()?;
        }
        Ok(self.row_here().into_iter().collect())
    }

    fn row_here(&self) -> Option<Row> {
        let index = usize::try_from(self.at - 1).ok()?;
        self.read.as_ref()?.get(index).cloned()
    }

    fn check_scroll(&self) -> SqlResult<()> {
        if self.read.is_some() {
            return Ok(());
        }
        Err(SqlError::new(
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
            "cursor can only scan forward",
        )
        .hint("Declare it with SCROLL option to enable backward scan."))
    }

    /// Reads every row while standing still.
    async fn read_all(&mut self) -> SqlResult<()> {
        let at = self.at;
        while self.next().await?.is_some() {}
        self.at = at.min(self.count.unwrap_or(at) + 1);
        Ok(())
    }
}

impl Portal {
    /// A cursor that was opened inside of so many savepoints.
    pub(super) fn declared(cursor: Cursor, info: Arc<CursorInfo>, depth: usize) -> Portal {
        Portal {
            source: Source::Declared,
            columns: Some(cursor.columns.clone()),
            state: State::Open(cursor),
            depth,
            info,
            is_from_earlier: false,
            formats: Vec::new(),
            progress: Default::default(),
        }
    }

    /// Whether it outlives COMMIT. Held cursors have been read to their end by then.
    pub(super) fn survives_commit(&mut self) -> bool {
        self.is_from_earlier |= self.info.is_held;
        self.is_from_earlier
    }

    /// Whether it outlives ROLLBACK.
    pub(super) fn survives_abort(&self) -> bool {
        self.is_from_earlier
    }

    pub(super) async fn read_ahead(&mut self) {
        if let State::Open(cursor) = &mut self.state
            && cursor.rows.is_streaming()
        {
            cursor.rows.read_ahead().await;
        }
    }

    /// Its columns; `None` if it returns no rows.
    pub fn columns(&self) -> Option<Arc<[ResultColumn]>> {
        match &self.state {
            State::Open(cursor) => Some(cursor.columns.clone()),
            State::Ready | State::Done(_) => self.columns.clone(),
        }
    }
}

impl Session {
    /// A portal by name.
    ///
    /// # Errors
    /// 34000
    pub fn portal(&mut self, name: &str) -> SqlResult<&mut Portal> {
        self.reclaim_cursor(name);
        self.portals.get_mut(name).ok_or_else(|| {
            SqlError::new(
                SqlState::INVALID_CURSOR_NAME,
                format!("portal \"{name}\" does not exist"),
            )
        })
    }

    /// Makes a portal of Bind.
    ///
    /// # Errors
    /// 42P03 if the name is taken.
    pub fn store_portal(
        &mut self,
        name: &str,
        statement: Arc<PreparedStatement>,
        parameters: Arc<[Datum]>,
        formats: Vec<i16>,
    ) -> SqlResult<()> {
        self.reclaim_cursor(name);
        if !name.is_empty() && self.portals.contains_key(name) {
            return Err(taken(name));
        }
        let info = self.shared.cursors.register(CursorInfo {
            name: name.to_owned(),
            text: statement.statement.query_string(),
            is_held: false,
            is_binary: false,
            is_scrollable: false,
            created_at: now(),
        });
        let portal = Portal {
            columns: self.columns_of(&statement),
            source: Source::Bound(statement, parameters),
            state: State::Ready,
            depth: self.savepoints.len(),
            info,
            is_from_earlier: false,
            formats,
            progress: Default::default(),
        };
        self.put_portal(name, portal);
        Ok(())
    }

    /// Takes a portal out to work on it; [`put_portal`](Self::put_portal) brings it back.
    ///
    /// # Errors
    /// 34000
    pub fn take_portal(&mut self, name: &str) -> SqlResult<Portal> {
        self.portal(name)?;
        self.portals.remove(name).ok_or_else(|| no_cursor(name))
    }

    /// Brings a portal back.
    pub fn put_portal(&mut self, name: &str, portal: Portal) {
        self.portals.insert(name.to_owned(), portal);
    }

    /// Forgets a portal; a missing one is fine.
    pub fn close_portal(&mut self, name: &str) {
        self.reclaim_cursor(name);
        self.portals.remove(name);
    }

    /// DECLARE, with the types and values of its query's parameters.
    pub(super) async fn declare(
        &mut self,
        declare: &Declare,
        statement: &Statement,
        types: &[Type],
        parameters: Arc<[Datum]>,
    ) -> SqlResult<Answer> {
        if !declare.is_held && self.block == Block::Idle {
            return Err(block::needs_block("DECLARE CURSOR"));
        }
        self.reclaim_cursor(&declare.name);
        if self.portals.contains_key(&declare.name) {
            return Err(taken(&declare.name));
        }
        let info = self.shared.cursors.register(CursorInfo {
            name: declare.name.clone(),
            text: statement.query_string(),
            is_held: declare.is_held,
            is_binary: declare.is_binary,
            is_scrollable: declare.scroll != Some(false),
            created_at: now(),
        });
        let query = Statement::new(&declare.query, statement.offset);
        let set = self.open_query(&query, types, parameters).await?;
        let mut cursor = Cursor::new(set, info.is_scrollable);
        if declare.is_held && self.block == Block::Idle {
            cursor.rows.read_ahead().await;
        }
        let portal = Portal::declared(cursor, info, self.savepoints.len());
        self.put_portal(&declare.name, portal);
        Ok(Answer::Done(Complete::Fixed("DECLARE CURSOR")))
    }

    async fn open_query(&mut self, query: &Statement, types: &[Type], parameters: Arc<[Datum]>) -> SqlResult<RowSet> {
        let parsed = cursor_query(query)?;
        let types: Vec<u32> = types.iter().map(|ty| ty.oid).collect();
        let plan = self.bind(parsed, query.offset, &types).await?;
        if plan.parameters.len() > parameters.len() {
            return Err(no_parameter(plan.parameters.len() - 1));
        }
        if plan.modifies_within() {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "DECLARE CURSOR must not contain data-modifying statements in WITH",
            ));
        }
        match self.run(parsed, &plan, parameters).await? {
            Answer::Rows(set) if set.tag == RowTag::Counted("SELECT") => Ok(set),
            Answer::Rows(_) | Answer::Done(_) => Err(not_a_query()),
        }
    }

    /// FETCH, MOVE
    pub(super) async fn fetch(&mut self, name: &str, direction: Direction, is_move: bool) -> SqlResult<Answer> {
        self.reclaim_cursor(name);
        if self.portals.contains_key(name) {
            self.open_portal(name).await?;
        }
        let portal = self.portals.get_mut(name).ok_or_else(|| no_cursor(name))?;
        let is_binary = portal.info.is_binary;
        // A cursor whose FETCH is cancelled goes, and with it its place in the queue of a lock.
        let mut cursor = match std::mem::replace(&mut portal.state, State::Done(Complete::Empty)) {
            State::Open(cursor) => cursor,
            other => {
                portal.state = other;
                return Err(SqlError::new(
                    SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                    format!("portal \"{name}\" cannot be run"),
                ));
            }
        };
        let (rows, columns) = (cursor.fetch(direction).await, cursor.columns.clone());
        portal.state = State::Open(cursor);
        let rows = rows?;
        if is_move {
            return Ok(Answer::Done(Complete::Counted("MOVE", rows.len() as u64)));
        }
        Ok(Answer::Rows(RowSet {
            columns,
            rows: Rows::ready(rows),
            tag: RowTag::Counted("FETCH"),
            is_binary,
        }))
    }

    /// CLOSE
    pub(super) fn close_cursor(&mut self, name: Option<&str>) -> SqlResult<Answer> {
        match name {
            Some(name) => {
                self.all_portals().remove(name).ok_or_else(|| no_cursor(name))?;
                Ok(Answer::Done(Complete::Fixed("CLOSE CURSOR")))
            }
            None => {
                self.all_portals().clear();
                Ok(Answer::Done(Complete::Fixed("CLOSE CURSOR ALL")))
            }
        }
    }

    /// Reads held cursors to their end before COMMIT takes their transaction away.
    ///
    /// # Errors
    /// What their queries raise.
    pub(super) async fn hold_cursors(&mut self) -> SqlResult<()> {
        for portal in self.all_portals().values_mut().filter(|portal| portal.info.is_held) {
            portal.read_ahead().await;
            if let State::Open(cursor) = &mut portal.state
                && let Some(error) = cursor.rows.take_failure()
            {
                return Err(error);
            }
        }
        Ok(())
    }
}

/// The query of a DECLARE.
pub(super) fn cursor_query(query: &Statement) -> SqlResult<&Parsed> {
    match &query.body {
        Body::Query(parsed) => Ok(parsed),
        Body::Command(_) | Body::Empty | Body::Planned(_) => Err(not_a_query()),
    }
}

fn not_a_query() -> SqlError {
    SqlError::new(
        SqlState::SYNTAX_ERROR,
        "syntax error in DECLARE CURSOR: a SELECT is needed",
    )
}

pub(super) fn taken(name: &str) -> SqlError {
    SqlError::new(SqlState::DUPLICATE_CURSOR, format!("cursor \"{name}\" already exists"))
}

pub(super) fn no_cursor(name: &str) -> SqlError {
    SqlError::new(
        SqlState::INVALID_CURSOR_NAME,
        format!("cursor \"{name}\" does not exist"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use planner::parse::command::ALL;

    fn cursor(count: i32, keeps_rows: bool) -> Cursor {
        let rows = Rows::ready((1..=count).map(|row| vec![Datum::Int4(row)]).collect());
        Cursor::new(
            RowSet {
                columns: [].into(),
                rows,
                tag: RowTag::Counted("SELECT"),
                is_binary: false,
            },
            keeps_rows,
        )
    }

    fn fetch(cursor: &mut Cursor, direction: Direction) -> Result<Vec<i32>, SqlState> {
        let rows = futures::executor::block_on(cursor.fetch(direction)).map_err(|error| error.code())?;
        Ok(rows
            .into_iter()
            .map(|row| match row[0] {
                Datum::Int4(value) => value,
                ref other => panic!("{other:?}"),
            })
            .collect())
    }

    #[test]
    fn a_cursor_moves_both_ways() {
        let mut c = cursor(4, true);
        assert_eq!(fetch(&mut c, Direction::Forward(2)), Ok(vec![1, 2]));
        assert_eq!(fetch(&mut c, Direction::Backward(1)), Ok(vec![1]));
        assert_eq!(fetch(&mut c, Direction::Backward(1)), Ok(vec![]));
        assert_eq!(fetch(&mut c, Direction::Forward(ALL)), Ok(vec![1, 2, 3, 4]));
        assert_eq!(fetch(&mut c, Direction::Forward(1)), Ok(vec![]));
        assert_eq!(fetch(&mut c, Direction::Backward(ALL)), Ok(vec![4, 3, 2, 1]));
        assert_eq!(fetch(&mut c, Direction::Absolute(-1)), Ok(vec![4]));
        assert_eq!(fetch(&mut c, Direction::Relative(-2)), Ok(vec![2]));
        assert_eq!(fetch(&mut c, Direction::Forward(0)), Ok(vec![2]));
        assert_eq!(fetch(&mut c, Direction::Relative(i64::MAX)), Ok(vec![]));
        assert_eq!(fetch(&mut c, Direction::Absolute(9)), Ok(vec![]));
        assert_eq!(fetch(&mut c, Direction::Absolute(0)), Ok(vec![]));
    }

    #[test]
    fn a_cursor_without_scroll_goes_forward_only() {
        let mut c = cursor(4, false);
        assert_eq!(fetch(&mut c, Direction::Absolute(3)), Ok(vec![3]));
        assert_eq!(
            fetch(&mut c, Direction::Backward(1)),
            Err(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE)
        );
        assert_eq!(fetch(&mut c, Direction::Relative(1)), Ok(vec![4]));
    }
}
