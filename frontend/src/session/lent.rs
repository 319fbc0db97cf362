//! The cursors that functions can reach. A session lends its declared cursors while a statement runs, and takes each back, like
//! those that functions have opened, when the client names it or the transaction ends. All of their rows have been read.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::FutureExt;
use parking_lot::Mutex;
use planner::SqlResult;
use planner::parse::command::Direction;
use planner::session::CursorInfo;
use planner::statement::ResultColumn;

use super::Session;
use super::cursor::{Cursor, Portal, Source, State, no_cursor, taken};
use super::listing::Cursors;
use super::rows::{Row, RowSet, RowTag, Rows};

#[derive(Default)]
pub(super) struct Lent {
    portals: Mutex<HashMap<String, Portal>>,
    unnamed_count: AtomicU64,
}

impl Lent {
    /// Opens a cursor inside of so many savepoints, and returns its name.
    pub(super) fn open(
        &self,
        listed: &Cursors,
        mut info: CursorInfo,
        (columns, rows): (Arc<[ResultColumn]>, Vec<Row>),
        depth: usize,
    ) -> SqlResult<String> {
        if info.name.is_empty() {
            info.name = format!(
                "<unnamed portal {}>",
                self.unnamed_count.fetch_add(1, Ordering::Relaxed) + 1
            );
        }
        let (name, mut portals) = (info.name.clone(), self.portals.lock());
        if portals.contains_key(&name) {
            return Err(taken(&name).with_message(|message| message.replace("already exists", "already in use")));
        }
        let set = RowSet {
            columns,
            rows: Rows::ready(rows),
            tag: RowTag::Counted("SELECT"),
            is_binary: false,
        };
        portals.insert(
            name.clone(),
            Portal::declared(Cursor::new(set, info.is_scrollable), listed.register(info), depth),
        );
        Ok(name)
    }

    pub(super) fn fetch(&self, name: &str, direction: Direction) -> SqlResult<(Arc<[ResultColumn]>, Vec<Row>)> {
        match self.portals.lock().get_mut(name).map(|portal| &mut portal.state) {
            Some(State::Open(cursor)) => Ok((
                cursor.columns.clone(),
                cursor
                    .fetch(direction)
                    .now_or_never()
                    .expect("its rows have been read")?,
            )),
            _ => Err(no_cursor(name)),
        }
    }

    pub(super) fn columns(&self, name: &str) -> Option<Arc<[ResultColumn]>> {
        self.portals.lock().get(name)?.columns()
    }

    pub(super) fn close(&self, name: &str) -> SqlResult<()> {
        self.portals
            .lock()
            .remove(name)
            .map(drop)
            .ok_or_else(|| no_cursor(name))
    }

    /// A subtransaction inside of so many others has ended well.
    pub(super) fn release(&self, depth: usize) {
        self.portals
            .lock()
            .values_mut()
            .for_each(|portal| portal.depth = portal.depth.min(depth));
    }

    /// It has failed.
    pub(super) fn roll_back(&self, depth: usize) {
        self.portals.lock().retain(|_, portal| portal.depth <= depth);
    }
}

impl Session {
    /// Lends the declared cursors, which have been read ahead.
    pub(super) fn lend_cursors(&mut self) {
        if !self.portals.is_empty() {
            self.shared.hosted.cursors.portals.lock().extend(
                self.portals
                    .extract_if(|_, portal| matches!(portal.source, Source::Declared)),
            );
        }
    }

    /// Takes one back, if it is lent.
    pub(super) fn reclaim_cursor(&mut self, name: &str) {
        if !name.is_empty() {
            self.portals
                .extend(self.shared.hosted.cursors.portals.lock().remove_entry(name));
        }
    }

    /// All portals, for what ends some of them.
    pub(super) fn all_portals(&mut self) -> &mut HashMap<String, Portal> {
        self.portals.extend(self.shared.hosted.cursors.portals.lock().drain());
        &mut self.portals
    }
}
