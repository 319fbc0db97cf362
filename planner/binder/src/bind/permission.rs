//! Permission: what a statement needs the right to, found while it is bound, and looked at when all of it was.
//!
//! Plans are bound for a role and for a version of the catalog, which GRANT and REVOKE change: what was allowed when a plan was
//! made is allowed whenever it runs. What a view reads is read with the rights of its owner.

use std::sync::Arc;

use crate::SqlResult;
use crate::catalog::acl::{self, Privileges};
use crate::catalog::{Relation, RelationKind};

use super::Binder;

/// A privilege that a statement needs.
#[derive(Clone, Debug)]
pub(super) struct Need {
    relation: Arc<Relation>,
    wanted: Privileges,
    /// The owner of the view that reads it; none is the current role.
    role: Option<u32>,
}

impl Binder<'_> {
    /// Notes that the statement reads or changes a relation.
    pub(super) fn need(&mut self, relation: &Arc<Relation>, wanted: Privileges) {
        let is_open = relation.kind == RelationKind::System && !matches!(&*relation.name, "pg_authid" | "pg_shadow");
        if is_open {
            return;
        }
        let view = self.views.last().and_then(|view| self.catalog.relations.get(view));
        self.needs.push(Need {
            relation: relation.clone(),
            wanted,
            role: view.map(|view| view.owner),
        });
    }

    /// As [`Self::need`], for what is changed through a view.
    pub(super) fn need_through(&mut self, view: &Relation, relation: &Arc<Relation>, wanted: Privileges) {
        self.needs.push(Need {
            relation: relation.clone(),
            wanted,
            role: Some(view.owner),
        });
    }

    /// 42501 for the first relation that may not be used so.
    pub(super) fn check_needs(&mut self) -> SqlResult<()> {
        let needs = std::mem::take(&mut self.needs);
        if needs.is_empty() {
            return Ok(());
        }
        let me = self.catalog.role_id(&self.session.current_user());
        for need in needs {
            let role = need.role.unwrap_or(me);
            let mut wanted = need.wanted;
            // Each of them, where `may` asks for any.
            while wanted != 0 {
                let one = wanted & wanted.wrapping_neg();
                wanted &= !one;
                if !self.catalog.may(role, need.relation.guarded(), one) {
                    return Err(acl::denied(need.relation.word(), &need.relation.name));
                }
            }
        }
        Ok(())
    }
}
