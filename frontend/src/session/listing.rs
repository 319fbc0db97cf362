//! The prepared statements and cursors of a session, kept where a running query can list them in `pg_prepared_statements` and
//! `pg_cursors`.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use planner::session::{CursorInfo, StatementInfo};

use super::prepared::PreparedStatement;

/// Prepared statements by name. The unnamed one has the empty name.
#[derive(Default)]
pub struct Statements(Mutex<HashMap<String, Arc<PreparedStatement>>>);

impl Statements {
    pub(super) fn get(&self, name: &str) -> Option<Arc<PreparedStatement>> {
        self.0.lock().get(name).cloned()
    }

    pub(super) fn insert(&self, name: &str, statement: PreparedStatement) {
        self.0.lock().insert(name.to_owned(), Arc::new(statement));
    }

    pub(super) fn remove(&self, name: &str) -> Option<Arc<PreparedStatement>> {
        self.0.lock().remove(name)
    }

    pub(super) fn clear(&self) {
        self.0.lock().clear();
    }

    pub(super) fn forget_plans(&self) {
        self.0.lock().values().for_each(|statement| statement.forget_plan());
    }

    /// The named statements, oldest first.
    pub(super) fn list(&self) -> Vec<StatementInfo> {
        let statements = self.0.lock();
        let named = statements.iter().filter(|(name, _)| !name.is_empty());
        let mut list: Vec<_> = named.map(|(name, statement)| statement.info(name)).collect();
        list.sort_by_key(|info| info.prepared_at);
        list
    }
}

/// Descriptions of the open portals. Each portal owns its own, so it is listed until it is dropped, however that happens.
#[derive(Default)]
pub struct Cursors(Mutex<Vec<Weak<CursorInfo>>>);

impl Cursors {
    /// Lists a portal for as long as the returned description lives.
    pub(super) fn register(&self, info: CursorInfo) -> Arc<CursorInfo> {
        let info = Arc::new(info);
        let mut open = self.0.lock();
        open.retain(|info| info.strong_count() > 0);
        open.push(Arc::downgrade(&info));
        info
    }

    /// The open portals, oldest first.
    pub(super) fn list(&self) -> Vec<Arc<CursorInfo>> {
        self.0.lock().iter().filter_map(Weak::upgrade).collect()
    }
}
