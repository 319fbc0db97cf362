//! The privileges that a statement needs, collected while it is bound and checked at the end.
//!
//! A plan is bound for one role and one version of the catalog, which GRANT and REVOKE change, so what was allowed when it was
//! made is allowed whenever it runs. A view reads and writes with the privileges of its owner, a function with its caller's.
//! What a role lacks on a table it must have on each column that it uses, and on at least one.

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
    /// Whether the columns that it is for are noted, so that privileges on them are enough.
    has_columns: bool,
}

/// A column that a role reads or writes.
#[derive(Clone, Copy, Debug)]
pub(super) struct ColumnUse {
    role: Option<u32>,
    relation: u32,
    at: u16,
    privilege: Privileges,
}

impl Need {
    /// What the owner of a view needs on the relation that the view selects from.
    pub(super) fn of_view(view: &Relation, relation: &Arc<Relation>, wanted: Privileges) -> Need {
        Need {
            relation: relation.clone(),
            wanted,
            role: view.reader(),
            if_locked: None,
            has_columns: wanted == acl::SELECT,
        }
    }
}

impl Binder<'_> {
    /// What the text that is being bound needs in order to use a relation.
    pub(super) fn need_of(&self, relation: &Arc<Relation>, wanted: Privileges) -> Need {
        Need {
            relation: relation.clone(),
            wanted,
            role: self.reader(),
            if_locked: None,
            has_columns: true,
        }
    }

    /// The role whose privileges count for the text that is being bound; `None` is the current one.
    pub(super) fn reader(&self) -> Option<u32> {
        self.catalog.relations.get(self.views.last()?)?.reader()
    }

    /// Notes that the statement needs a privilege on a column.
    pub(super) fn note_column(&mut self, relation: u32, at: u16, privilege: Privileges) {
        self.column_uses.push(ColumnUse {
            role: self.reader(),
            relation,
            at,
            privilege,
        });
    }

    /// Notes the columns of tables and views that a value is made of.
    pub(super) fn note_read(&mut self, value: &crate::bound::Expr) {
        crate::bound::columns::for_each_column(value, &mut |id| {
            if let (relation, number @ 1..) = self.facts(id).origin {
                self.note_column(relation, number as u16 - 1, acl::SELECT);
            }
        });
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

    /// Notes that the statement refers to a row of an item.
    pub(super) fn need_row(&mut self, found: Found) {
        let item = &mut self.scopes[found.level].items[found.item];
        self.needs.append(&mut item.needs_if_read);
    }

    /// Notes that the statement refers to one column of an item, or to all.
    pub(super) fn need_columns(&mut self, found: Found, column: Option<usize>) {
        self.need_row(found);
        let item = &self.scopes[found.level].items[found.item];
        let range = column.map_or(0..item.columns.len(), |column| column..column + 1);
        match item.relation.clone() {
            Some(relation) => {
                for (at, _) in relation.live_columns().take(range.end).skip(range.start) {
                    self.note_column(relation.id, at, acl::SELECT);
                }
            }
            None if item.is_join => item.columns[range]
                .to_vec()
                .iter()
                .for_each(|column| self.note_read(&column.expr)),
            None => {}
        }
    }

    /// Whether a role has a privilege on all columns that it uses with it, and on at least one.
    fn has_columns(&self, need: &Need, role: u32, privilege: Privileges) -> bool {
        let may = |at| self.catalog.may_use_column(role, &need.relation, at, privilege);
        let is_its =
            |used: &&ColumnUse| (used.role, used.relation, used.privilege) == (need.role, need.relation.id, privilege);
        need.has_columns
            && need.relation.live_columns().any(|(at, _)| may(at))
            && self.column_uses.iter().filter(is_its).all(|used| may(used.at))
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
        if self.meanings.is_some() || self.is_inspected {
            self.needs.clear();
        }
        let me = self.session.current_user_oid();
        for need in std::mem::take(&mut self.needs)
            .into_iter()
            .filter(|need| need.if_locked.is_none())
        {
            let role = need.role.unwrap_or(me);
            let lacking = need.wanted & !self.catalog.privileges(role, need.relation.guarded()).0;
            let mut each = (0..Privileges::BITS)
                .map(|bit| lacking & (1 << bit))
                .filter(|privilege| *privilege != 0);
            if !each.all(|privilege| self.has_columns(&need, role, privilege)) {
                return Err(acl::denied(need.relation.word(), &need.relation.name));
            }
        }
        Ok(())
    }
}
