//! Indexes on columns and expressions, unique and partial, and queries that they can answer.

use super::tables::stored_scope;
use crate::generate::schema::Kind;
use crate::generate::{Feature, Generator, feature};
use crate::history::Effect;
use crate::template::{Dialect, Template, list};

pub const FEATURES: &[Feature] = &[feature("indexes", 40, index)];

const INDEXES_MAX: usize = 3;

fn index(g: &mut Generator) {
    let position = g.table_index();
    let mut table = g.schema.tables[position].clone();
    if table.indexes.len() >= INDEXES_MAX {
        g.define(&format!("DROP INDEX IF EXISTS public.{}", table.indexes.remove(0)));
        table.conflict_targets.clear();
        g.schema.tables[position] = table;
        return;
    }
    let (name, scope) = (g.name("i"), stored_scope(g, &table));
    // Statements use an index only if they spell its expressions with the same literals.
    let fixed = |text: &str| Template::parse(text).text(Dialect::Cambium);
    let kind = if g.chance(25) { Kind::Text } else { g.kind_in(&scope) };
    let first = format!("({})", fixed(&g.expression(&scope, kind, 1)));
    let is_unique = table.has_key && g.chance(35);
    let mut keys = vec![first.clone()];
    keys.extend((0..g.number(0..=1)).map(|_| g.pick(&scope.columns).0));
    if is_unique && table.is_partitioned {
        keys.push("id".into());
    }
    let predicate = g.chance(35).then(|| fixed(&g.test(&scope)));
    let only = predicate.as_ref().map(|it| format!(" WHERE {it}")).unwrap_or_default();
    let ordered = keys
        .iter()
        .map(|key| format!("{key}{}", g.maybe(25, || g.pick(&[" DESC", " NULLS FIRST"]).into())));
    let (unique, ordered) = (if is_unique { "UNIQUE " } else { "" }, list(ordered));
    g.define(&format!(
        "CREATE {unique}INDEX {name} ON public.{} ({ordered}){only}",
        table.name
    ));
    if is_unique {
        let target = format!("({}){only}", keys.join(", "));
        table.mark_unique(&target);
        table.conflict_targets.push(target);
        g.recent.retain(|statement| statement.effect.is_read());
    }
    let and = predicate.map(|it| format!(" AND {it}")).unwrap_or_default();
    for operator in ["=", g.pick(&["<", "<=", ">", ">="])] {
        let condition = format!("{first} {operator} {}{and}", g.literal(kind));
        g.emit(
            Effect::Read,
            &format!("SELECT id FROM {} WHERE {condition}", table.name),
        );
    }
    table.indexes.push(name);
    g.schema.tables[position] = table;
}
