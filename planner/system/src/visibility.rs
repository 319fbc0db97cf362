//! Which objects `information_schema` shows to the current role: those that it owns or has a privilege on.
//! And whose sessions and statements it sees.

use super::SystemContext;
use super::schema::visible;
use crate::catalog::acl::{self, Guarded, Privileges};
use crate::catalog::role::READ_ALL_STATS;
use crate::catalog::{Relation, RelationKind};

/// Any privilege shows a table, view, sequence or schema.
pub(super) const ANY: Privileges = Privileges::MAX;
/// The privileges that show a column.
pub(super) const ON_COLUMNS: Privileges = acl::SELECT | acl::INSERT | acl::UPDATE | acl::REFERENCES;
/// The privileges that show a table's constraints.
pub(super) const ON_CONSTRAINTS: Privileges = !acl::SELECT;
/// No privilege is enough: only the owner sees it.
pub(super) const OWNER_ONLY: Privileges = 0;

/// Whether the current role owns an object or has one of some privileges on it.
pub(super) fn is_granted(context: &SystemContext<'_>, object: Guarded<'_>, wanted: Privileges) -> bool {
    let role = context.session.current_user_oid();
    context.catalog.has_role(role, object.owner) || context.catalog.may(role, object, wanted)
}

/// Whether the current role may see what the sessions of a role do.
pub(super) fn may_watch(context: &SystemContext<'_>, role: u32) -> bool {
    let me = context.session.current_user_oid();
    context.catalog.has_role(me, role) || context.catalog.has_role(me, READ_ALL_STATS)
}

/// The relations of the session's database for which [`is_granted`] holds. Everybody may select from system relations.
pub(super) fn granted<'a>(context: &'a SystemContext<'_>, wanted: Privileges) -> impl Iterator<Item = &'a Relation> {
    visible(context).filter(move |relation| {
        (relation.kind == RelationKind::System && wanted & acl::SELECT != 0)
            || is_granted(context, relation.guarded(), wanted)
    })
}
