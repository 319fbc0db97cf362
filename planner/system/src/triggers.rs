//! Triggers in the catalogs. As in PostgreSQL, a partition has a row of its own for each trigger that it inherits.

use std::sync::Arc;

use storage::Datum;

use super::builder::{Builder, id, maybe, text, vector};
use super::schema::{schema_name, user};
use super::{SystemContext, deparse, expression, signature};
use crate::catalog::{
    AppliedTrigger, Catalog, Deferral, Relation, Trigger, TriggerEvent, TriggerMode, TriggerTiming, acl,
};
use crate::eval::SessionView;
use crate::types::quote_ident;

/// The OID of a trigger on a table that it applies to.
fn oid_on(table: u32, applied: &AppliedTrigger<'_>) -> u32 {
    match table == applied.origin.id {
        true => applied.trigger.id,
        false => applied.trigger.id ^ table.rotate_left(16),
    }
}

fn all<'a>(context: &'a SystemContext<'_>) -> impl Iterator<Item = (&'a Arc<Relation>, AppliedTrigger<'a>)> {
    let tables = user(context).filter_map(|table| context.catalog.relations.get(&table.id));
    tables.flat_map(|table| {
        context
            .catalog
            .triggers_of(table)
            .into_iter()
            .map(move |applied| (table, applied))
    })
}

fn column_names<'a>(applied: &AppliedTrigger<'a>) -> impl Iterator<Item = &'a str> {
    let origin = applied.origin;
    applied
        .trigger
        .columns
        .iter()
        .map(|at| origin.columns[usize::from(*at)].name.as_str())
}

fn condition(
    catalog: &Catalog,
    session: &dyn SessionView,
    applied: &AppliedTrigger<'_>,
    is_pretty: bool,
) -> Option<String> {
    Some(expression::trigger_condition(
        catalog,
        session,
        applied.origin,
        applied.trigger.condition.as_ref()?,
        is_pretty,
    ))
}

/// `EXECUTE FUNCTION f('a')`
fn action(catalog: &Catalog, session: &dyn SessionView, trigger: &Trigger) -> String {
    let name = match catalog.routines.get(&trigger.function) {
        Some(routine) => signature::name(catalog, session, routine),
        None => catalog
            .any_function(trigger.function)
            .map_or("", |function| function.name)
            .to_owned(),
    };
    let arguments: Vec<String> = trigger
        .arguments
        .iter()
        .map(|text| format!("'{}'", text.replace('\'', "''")))
        .collect();
    format!("EXECUTE FUNCTION {name}({})", arguments.join(", "))
}

pub(super) fn pg_trigger(rows: &mut Builder, context: &SystemContext<'_>) {
    for (table, applied) in all(context) {
        let trigger = applied.trigger;
        let timing = match trigger.timing {
            TriggerTiming::Before => 2,
            TriggerTiming::After => 0,
            TriggerTiming::InsteadOf => 64,
        };
        let events: i16 = trigger.events.iter().map(|event| 4 << *event as u8).sum();
        let mode = match applied.mode {
            TriggerMode::Origin => "O",
            TriggerMode::Replica => "R",
            TriggerMode::Always => "A",
            TriggerMode::Disabled => "D",
        };
        let parent = table.family.parents.first().filter(|_| table.id != applied.origin.id);
        let (deferral, from) = trigger.constraint.unwrap_or_default();
        let number = |name| {
            table
                .live_columns()
                .find(|(_, column)| column.name == name)
                .map(|(at, _)| at as i16 + 1)
        };
        let arguments: Vec<u8> = trigger
            .arguments
            .iter()
            .flat_map(|text| text.bytes().chain([0]))
            .collect();
        rows.row([
            ("oid", id(oid_on(table.id, &applied))),
            ("tgrelid", id(table.id)),
            ("tgparentid", id(parent.map_or(0, |parent| oid_on(*parent, &applied)))),
            ("tgname", text(&trigger.name)),
            ("tgfoid", id(trigger.function)),
            ("tgtype", Datum::Int2(i16::from(trigger.is_row) + timing + events)),
            ("tgenabled", text(mode)),
            (
                "tgconstrrelid",
                id(from
                    .filter(|from| context.catalog.relations.contains_key(from))
                    .unwrap_or(0)),
            ),
            (
                "tgconstraint",
                id(trigger.constraint.map_or(0, |_| oid_on(table.id, &applied))),
            ),
            ("tgdeferrable", Datum::Bool(deferral != Deferral::Never)),
            ("tginitdeferred", Datum::Bool(deferral == Deferral::Deferred)),
            ("tgnargs", Datum::Int2(trigger.arguments.len() as i16)),
            ("tgattr", vector(column_names(&applied).filter_map(number))),
            ("tgargs", Datum::Bytea(arguments.into())),
            (
                "tgqual",
                maybe(condition(context.catalog, context.session, &applied, false)),
            ),
            ("tgoldtable", maybe(trigger.old_table.as_ref())),
            ("tgnewtable", maybe(trigger.new_table.as_ref())),
        ]);
    }
}

/// The rows of pg_constraint for constraint triggers.
pub(super) fn constraints(rows: &mut Builder, context: &SystemContext<'_>) {
    for (table, applied) in all(context) {
        let Some((deferral, _)) = applied.trigger.constraint else {
            continue;
        };
        rows.row([
            ("oid", id(oid_on(table.id, &applied))),
            ("conname", text(&applied.trigger.name)),
            ("connamespace", id(table.schema)),
            ("contype", text("t")),
            ("condeferrable", Datum::Bool(deferral != Deferral::Never)),
            ("condeferred", Datum::Bool(deferral == Deferral::Deferred)),
            ("convalidated", Datum::Bool(true)),
            ("conrelid", id(table.id)),
            ("conislocal", Datum::Bool(true)),
            ("connoinherit", Datum::Bool(true)),
        ]);
    }
}

/// `pg_get_triggerdef`
pub(super) fn definition(catalog: &Catalog, session: &dyn SessionView, oid: u32, is_pretty: bool) -> Option<String> {
    let (table, applied) = catalog.relations.values().find_map(|table| {
        Some((
            table,
            catalog
                .triggers_of(table)
                .into_iter()
                .find(|applied| oid_on(table.id, applied) == oid)?,
        ))
    })?;
    let trigger = applied.trigger;
    let columns: Vec<String> = column_names(&applied).map(quote_ident).collect();
    let event = |event: &TriggerEvent| match event {
        TriggerEvent::Update if !columns.is_empty() => format!("UPDATE OF {}", columns.join(", ")),
        event => event.word().to_owned(),
    };
    let mut words = vec![
        format!(
            "CREATE {}TRIGGER {}",
            if trigger.constraint.is_some() {
                "CONSTRAINT "
            } else {
                ""
            },
            quote_ident(&trigger.name)
        ),
        trigger.timing.words().to_owned(),
        trigger.events.iter().map(event).collect::<Vec<_>>().join(" OR "),
        match is_pretty {
            true => format!("ON {}", deparse::relation_name(catalog, session, table)),
            false => format!(
                "ON {}.{}",
                quote_ident(&catalog.schemas.get(&table.schema)?.name),
                quote_ident(&table.name)
            ),
        },
    ];
    if let Some((deferral, from)) = trigger.constraint {
        let from = from.and_then(|from| catalog.relations.get(&from));
        words.extend(from.map(|from| format!("FROM {}", deparse::relation_name(catalog, session, from))));
        words.push(
            match deferral {
                Deferral::Never => "NOT DEFERRABLE INITIALLY IMMEDIATE",
                Deferral::Immediate => "DEFERRABLE INITIALLY IMMEDIATE",
                Deferral::Deferred => "DEFERRABLE INITIALLY DEFERRED",
            }
            .to_owned(),
        );
    }
    words.extend(
        trigger
            .old_table
            .as_ref()
            .or(trigger.new_table.as_ref())
            .map(|_| "REFERENCING".to_owned()),
    );
    words.extend(
        trigger
            .old_table
            .iter()
            .map(|name| format!("OLD TABLE AS {}", quote_ident(name))),
    );
    words.extend(
        trigger
            .new_table
            .iter()
            .map(|name| format!("NEW TABLE AS {}", quote_ident(name))),
    );
    words.push(format!("FOR EACH {}", level(trigger)));
    words.extend(condition(catalog, session, &applied, is_pretty).map(|condition| format!("WHEN ({condition})")));
    words.push(action(catalog, session, trigger));
    Some(words.join(" "))
}

fn level(trigger: &Trigger) -> &'static str {
    if trigger.is_row { "ROW" } else { "STATEMENT" }
}

/// The triggers of the tables that the asking role may do more with than read, and the columns that name them.
fn visible<'a>(
    context: &'a SystemContext<'_>,
) -> impl Iterator<Item = (&'a Arc<Relation>, AppliedTrigger<'a>, [(&'static str, Datum); 6])> {
    let role = context.session.current_user_oid();
    let usable = all(context).filter(move |(table, _)| {
        context.catalog.has_role(role, table.owner) || context.catalog.may(role, table.guarded(), !acl::SELECT)
    });
    usable.map(|(table, applied)| {
        let (database, schema) = (
            text(context.session.current_database()),
            schema_name(context, table.schema),
        );
        let names = [
            ("trigger_catalog", database.clone()),
            ("trigger_schema", schema.clone()),
            ("trigger_name", text(&applied.trigger.name)),
            ("event_object_catalog", database),
            ("event_object_schema", schema),
            ("event_object_table", text(&table.name)),
        ];
        (table, applied, names)
    })
}

/// `information_schema.triggers`
pub(super) fn standard(rows: &mut Builder, context: &SystemContext<'_>) {
    let mut counts = std::collections::HashMap::new();
    for (table, applied, names) in visible(context) {
        let trigger = applied.trigger;
        for event in trigger.events.iter().filter(|event| **event != TriggerEvent::Truncate) {
            let order = counts
                .entry((table.id, event.word(), trigger.timing.words(), trigger.is_row))
                .or_insert(0);
            *order += 1;
            rows.row(names.iter().cloned().chain([
                ("event_manipulation", text(event.word())),
                ("action_order", Datum::Int4(*order)),
                (
                    "action_condition",
                    maybe(condition(context.catalog, context.session, &applied, false)),
                ),
                (
                    "action_statement",
                    text(action(context.catalog, context.session, trigger)),
                ),
                ("action_orientation", text(level(trigger))),
                ("action_timing", text(trigger.timing.words())),
                ("action_reference_old_table", maybe(trigger.old_table.as_ref())),
                ("action_reference_new_table", maybe(trigger.new_table.as_ref())),
            ]));
        }
    }
}

/// `information_schema.triggered_update_columns`
pub(super) fn update_columns(rows: &mut Builder, context: &SystemContext<'_>) {
    for (_, applied, names) in visible(context) {
        column_names(&applied)
            .for_each(|name| rows.row(names.iter().cloned().chain([("event_object_column", text(name))])));
    }
}
