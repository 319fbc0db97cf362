//! Policies in the catalogs.

use storage::Datum;

use super::builder::{Builder, id, maybe, oids, text};
use super::schema::{role_name, schema_name, user};
use super::{SystemContext, expression};
use crate::catalog::acl::PUBLIC_ROLE;
use crate::catalog::{Policy, PolicyCommand, Relation};
use crate::types::oid;

/// Each policy with its table, its USING and its WITH CHECK.
fn all<'a>(context: &'a SystemContext<'_>) -> impl Iterator<Item = (&'a Relation, &'a Policy, [Datum; 2])> {
    user(context).flat_map(move |table| {
        let shown = move |query: &Option<String>| {
            maybe(
                query
                    .as_ref()
                    .map(|query| expression::policy(context.catalog, context.session, table, query)),
            )
        };
        table
            .row_security
            .policies
            .iter()
            .map(move |policy| (table, policy, [&policy.using, &policy.check].map(shown)))
    })
}

/// The letter and the name of a command.
fn command(policy: &Policy) -> (&'static str, &'static str) {
    match policy.command {
        PolicyCommand::All => ("*", "ALL"),
        PolicyCommand::Select => ("r", "SELECT"),
        PolicyCommand::Insert => ("a", "INSERT"),
        PolicyCommand::Update => ("w", "UPDATE"),
        PolicyCommand::Delete => ("d", "DELETE"),
    }
}

pub(super) fn pg_policy(rows: &mut Builder, context: &SystemContext<'_>) {
    for (table, policy, [using, check]) in all(context) {
        rows.row([
            ("oid", id(policy.id)),
            ("polname", text(&policy.name)),
            ("polrelid", id(table.id)),
            ("polcmd", text(command(policy).0)),
            ("polpermissive", Datum::Bool(!policy.is_restrictive)),
            ("polroles", oids(policy.roles.iter().copied())),
            ("polqual", using),
            ("polwithcheck", check),
        ]);
    }
}

pub(super) fn pg_policies(rows: &mut Builder, context: &SystemContext<'_>) {
    for (table, policy, [using, check]) in all(context) {
        let mut roles: Vec<Datum> = policy
            .roles
            .iter()
            .map(|role| {
                if *role == PUBLIC_ROLE {
                    text("public")
                } else {
                    role_name(context, *role)
                }
            })
            .collect();
        roles.sort_by(crate::eval::order::compare);
        rows.row([
            ("schemaname", schema_name(context, table.schema)),
            ("tablename", text(&table.name)),
            ("policyname", text(&policy.name)),
            (
                "permissive",
                text(if policy.is_restrictive {
                    "RESTRICTIVE"
                } else {
                    "PERMISSIVE"
                }),
            ),
            ("roles", Datum::array(oid::NAME, roles)),
            ("cmd", text(command(policy).1)),
            ("qual", using),
            ("with_check", check),
        ]);
    }
}
