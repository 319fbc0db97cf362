//! The standard's views of privileges on functions, sequences and types.

use super::routines::specific_name;
use super::{Values, qualified, yes_no};
use crate::SystemContext;
use crate::builder::{Builder, text};
use crate::catalog::{Acl, Guarded, RelationKind, acl};
use crate::routines::own_routines;
use crate::schema::{own_types, role_name, user};

const OBJECT: [&str; 3] = ["object_catalog", "object_schema", "object_name"];

/// One row for each grant of a privilege that concerns the current role. `given` has grantor, grantee and grant option.
fn add(
    rows: &mut Builder,
    context: &SystemContext<'_>,
    (names, privilege): (&Values, &str),
    given: impl IntoIterator<Item = (u32, u32, bool)>,
) {
    let is_mine =
        |role: u32| role == acl::PUBLIC_ROLE || context.catalog.has_role(context.session.current_user_oid(), role);
    for (grantor, grantee, is_grantable) in given
        .into_iter()
        .filter(|(grantor, grantee, _)| is_mine(*grantor) || is_mine(*grantee))
    {
        let grantee = if grantee == acl::PUBLIC_ROLE {
            text("PUBLIC")
        } else {
            role_name(context, grantee)
        };
        rows.row(names.iter().cloned().chain([
            ("grantor", role_name(context, grantor)),
            ("grantee", grantee),
            ("privilege_type", text(privilege)),
            ("is_grantable", yes_no(is_grantable)),
        ]));
    }
}

fn grants_of(object: Guarded<'_>, wanted: acl::Privileges) -> Vec<(u32, u32, bool)> {
    let list = object
        .acl
        .cloned()
        .unwrap_or_else(|| Acl::default_of(object.class, object.owner));
    let items = list.0.iter().filter(|item| item.privileges & wanted != 0);
    items
        .map(|item| {
            (
                item.grantor,
                item.grantee,
                item.grantee == object.owner || item.grantable & wanted != 0,
            )
        })
        .collect()
}

/// Everybody may use every type.
fn grants_of_type(owner: u32) -> [(u32, u32, bool); 2] {
    [(owner, acl::PUBLIC_ROLE, false), (owner, owner, true)]
}

pub(super) fn routines(rows: &mut Builder, context: &SystemContext<'_>) {
    for routine in own_routines(context) {
        let names = [
            qualified(
                context,
                ["specific_catalog", "specific_schema", "specific_name"],
                routine.schema,
                &specific_name(routine),
            ),
            qualified(
                context,
                ["routine_catalog", "routine_schema", "routine_name"],
                routine.schema,
                &routine.name,
            ),
        ];
        add(
            rows,
            context,
            (&names.concat(), "EXECUTE"),
            grants_of(routine.guarded(), acl::EXECUTE),
        );
    }
}

pub(super) fn usage(rows: &mut Builder, context: &SystemContext<'_>) {
    let names = |schema, name: &str, kind: &str| {
        [
            qualified(context, OBJECT, schema, name),
            vec![("object_type", text(kind))],
        ]
        .concat()
    };
    for domain in own_types(context).filter(|own| crate::types::user::is_domain(own.id)) {
        add(
            rows,
            context,
            (&names(domain.schema, &domain.name, "DOMAIN"), "USAGE"),
            grants_of_type(domain.owner),
        );
    }
    // As in PostgreSQL, a sequence is listed only once something was granted or revoked on it.
    for sequence in user(context).filter(|relation| relation.kind == RelationKind::Sequence && relation.acl.is_some()) {
        add(
            rows,
            context,
            (&names(sequence.schema, &sequence.name, "SEQUENCE"), "USAGE"),
            grants_of(sequence.guarded(), acl::USAGE),
        );
    }
}

pub(super) fn row_types(rows: &mut Builder, context: &SystemContext<'_>) {
    for relation in user(context).filter(|relation| relation.kind != RelationKind::Sequence) {
        let names = qualified(
            context,
            ["udt_catalog", "udt_schema", "udt_name"],
            relation.schema,
            &relation.name,
        );
        add(rows, context, (&names, "TYPE USAGE"), grants_of_type(relation.owner));
    }
}
