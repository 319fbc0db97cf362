//! The privileges that a statement needs, collected while it is bound and checked at the end.
//!
//! A plan is bound for one role and one version of the catalog, which GRANT and REVOKE change, so what was allowed when it was
//! made is allowed whenever it runs. A view reads and writes with the privileges of its owner, a function with its caller's.

use std::sync::Arc;

use crate::SqlResult;
use crate::bound::ColumnId;
use crate::catalog::acl::{self, Privileges};
use crate::catalog::{Relation, RelationKind};

use super::Binder;
use super::name::Found;

/// Privileges that a role needs on a relation.
#[derive(Clone, Debug)]
pub(super) struct Need {
    relation: Arc<Relation>,
    wanted: Privileges,
    /// The owner of the view that uses the relation; `None` is the current role.
    role: Option<u32>,
    /// The need is void unless a locking clause covers the scan with this row key.
    if_locked: Option<ColumnId>,
}

impl Need {
    /// What the owner of a view needs on the relation that the view selects from.
    pub(super) fn of_view(view: &Relation, relation: &Arc<Relation>, wanted: Privileges) -> Need {
        Need {
            relation: relation.clone(),
            wanted,
            role: Some(view.owner),
            if_locked: None,
        }
    }
}

impl Binder<'_> {
    /// What the text that is being bound needs in order to use a relation.
    pub(super) fn need_of(&self, relation: &Arc<Relation>, wanted: Privileges) -> Need {
        let view = self.views.last().and_then(|view| self.catalog.relations.get(view));
        Need {
            relation: relation.clone(),
            wanted,
            role: view.map(|view| view.owner),
            if_locked: None,
        }
    }

    /// Notes that the statement reads or changes a relation.
    pub(super) fn need(&mut self, relation: &Arc<Relation>, wanted: Privileges) {
        let is_open = relation.kind == RelationKind::System && !matches!(&*relation.name, "pg_authid" | "pg_shadow");
        if !is_open {
            self.needs.push(self.need_of(relation, wanted));
        }
    }

    /// Notes a table or view through which FOR UPDATE would reach the scan with this row key. Every strength needs UPDATE.
    pub(super) fn need_if_locked(&mut self, relation: &Arc<Relation>, row_key: ColumnId) {
        self.needs.push(Need {
            if_locked: Some(row_key),
            ..self.need_of(relation, acl::UPDATE)
        });
    }

    /// Notes that a locking clause covers the scan with this row key.
    pub(super) fn need_lock(&mut self, row_key: ColumnId) {
        for need in self.needs.iter_mut().filter(|need| need.if_locked == Some(row_key)) {
            need.if_locked = None;
        }
    }

    /// Notes that the statement refers to a column of an item.
    pub(super) fn need_columns(&mut self, found: Found) {
        let item = &mut self.scopes[found.level].items[found.item];
        self.needs.append(&mut item.needs_if_read);
    }

    /// 42501 if a function is named with a schema that the role may not use. Stored expressions were checked when they were made.
    pub(super) fn check_schema_of_call(&self, schema: &str, position: Option<u32>) -> SqlResult<()> {
        let is_in_query = self
            .scopes
            .last()
            .is_some_and(|scope| scope.context.allows_subqueries());
        let is_in_body = self.arguments.is_some() && self.views.is_empty() && is_in_query;
        match self.catalog.schema_of(self.session, schema) {
            Some(found) if (position.is_some() || is_in_body) && !self.catalog.may_look_into(self.session, found) => {
                Err(acl::denied("schema", &found.name).at(position))
            }
            _ => Ok(()),
        }
    }

    /// 42501 for the first relation that may not be used so.
    pub(super) fn check_needs(&mut self) -> SqlResult<()> {
        // A query that is only stored reads nothing yet: its owner's privileges are checked at each use.
        if self.meanings.is_some() {
            self.needs.clear();
        }
        let me = self.session.current_user_oid();
        for need in self.needs.drain(..).filter(|need| need.if_locked.is_none()) {
            let (held, _) = self
                .catalog
                .privileges(need.role.unwrap_or(me), need.relation.guarded());
            if held & need.wanted != need.wanted {
                return Err(acl::denied(need.relation.word(), &need.relation.name));
            }
        }
        Ok(())
    }
}
