//! LOCK TABLE: PostgreSQL's eight table modes, held to the end of the transaction.

use std::collections::HashSet;
use std::sync::Arc;

use txn::{LockName, LockRequest, LockWait, Mode};

use super::Ddl;
use crate::catalog::acl::{self, Privileges};
use crate::catalog::{Relation, RelationKind};
use crate::parse::ddl::{Lock, LockMode};
use crate::{SqlError, SqlResult, SqlState, stored};

impl Ddl<'_> {
    pub(super) async fn lock_tables(&self, lock: &Lock) -> SqlResult<()> {
        let mode = mode_of(lock.mode);
        for target in &lock.tables {
            let relation = self.find(&target.name)?.clone();
            for table in self.tables_below(relation, self.owner(), privileges_for(mode))? {
                let family = match target.only {
                    true => vec![table.id],
                    false => self.catalog().family_of(table.id),
                };
                for member in family {
                    let member = self.relation_by_id(member)?.clone();
                    self.lock_one(&member, mode, lock.nowait).await?;
                }
            }
        }
        Ok(())
    }

    /// A table itself; of a view, the tables it reads, as PostgreSQL locks them too. 42501 if a role has none of the wanted
    /// privileges; for what a view reads its owner is asked.
    fn tables_below(&self, relation: Arc<Relation>, role: u32, wanted: Privileges) -> SqlResult<Vec<Arc<Relation>>> {
        let (mut tables, mut open) = (Vec::new(), vec![(relation, role)]);
        // Views may name each other.
        let mut seen = HashSet::new();
        while let Some((relation, role)) = open.pop() {
            let is_lockable = matches!(relation.kind, RelationKind::Table | RelationKind::View);
            if is_lockable && !self.catalog().may(role, relation.guarded(), wanted) {
                return Err(acl::denied(relation.word(), &relation.name));
            }
            match (relation.kind, &relation.view) {
                _ if !seen.insert(relation.id) => {}
                (RelationKind::Table, _) => tables.push(relation),
                (RelationKind::View, Some(view)) => {
                    let names = stored::relations_of(self.catalog(), &*self.context.session, view)?;
                    let first = open.len();
                    for id in names {
                        open.push((self.relation_by_id(id)?.clone(), relation.owner));
                    }
                    open[first..].reverse();
                }
                _ => {
                    return Err(SqlError::new(
                        SqlState::WRONG_OBJECT_TYPE,
                        format!("\"{}\" is not a table or view", relation.name),
                    ));
                }
            }
        }
        Ok(tables)
    }

    async fn lock_one(&self, table: &Relation, mode: Mode, nowait: bool) -> SqlResult<()> {
        let wait = if nowait {
            LockWait::NoWait
        } else {
            self.context.lock_wait()
        };
        let request = LockRequest::new(LockName::Table(table.id), mode);
        let granted = self.context.transaction.lock(vec![request], wait).await;
        granted.map(drop).map_err(|error| {
            let error = SqlError::from(error);
            match nowait && error.code() == SqlState::LOCK_NOT_AVAILABLE {
                true => SqlError::new(
                    SqlState::LOCK_NOT_AVAILABLE,
                    format!("could not obtain lock on relation \"{}\"", table.name),
                ),
                false => error,
            }
        })
    }
}

/// Whoever has one of these may take such a lock.
fn privileges_for(mode: Mode) -> Privileges {
    let changes = acl::UPDATE | acl::DELETE | acl::TRUNCATE;
    if mode == Mode::AccessShare {
        acl::SELECT
    } else if mode == Mode::RowExclusive {
        acl::INSERT | changes
    } else {
        changes
    }
}

fn mode_of(mode: LockMode) -> Mode {
    match mode {
        LockMode::AccessShare => Mode::AccessShare,
        LockMode::RowShare => Mode::RowShare,
        LockMode::RowExclusive => Mode::RowExclusive,
        LockMode::ShareUpdateExclusive => Mode::ShareUpdateExclusive,
        LockMode::Share => Mode::TableShare,
        LockMode::ShareRowExclusive => Mode::ShareRowExclusive,
        LockMode::Exclusive => Mode::TableExclusive,
        LockMode::AccessExclusive => Mode::AccessExclusive,
    }
}
