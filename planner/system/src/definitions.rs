//! The rows of pg_depend for what definitions name, by which pg_dump writes every object after those that it needs.

use std::collections::BTreeSet;

use storage::Datum;

use super::SystemContext;
use super::builder::{Builder, id, text};
use super::schema::{catalog_oid, part_oid, user};
use crate::bind::{Definition, Site};
use crate::catalog::{ConstraintKind, FIRST_USER_OID, IndexSource, Relation, Routine, UserType, UserTypeKind};
use crate::stored::{self, References};
use crate::types;

/// An object as pg_depend names it: its catalog, and its OID there.
type Address = (&'static str, u32);

/// Adds what the relations, domains and functions of the session's database depend on through their types and stored texts.
pub(super) fn dependencies(rows: &mut Builder, context: &SystemContext<'_>) {
    let catalog = context.catalog;
    let database = catalog.session_database(context.session);
    let is_here = |schema: u32| {
        catalog
            .schemas
            .get(&schema)
            .is_some_and(|schema| schema.database == database)
    };
    let mut found = Dependencies {
        context,
        pairs: BTreeSet::new(),
    };
    user(context).for_each(|relation| found.of_relation(relation));
    let domains = catalog.types.values().filter(|domain| is_here(domain.schema));
    domains.for_each(|domain| found.of_domain(domain));
    let routines = catalog.routines.values().filter(|routine| is_here(routine.schema));
    routines.for_each(|routine| found.of_routine(routine));
    for ((class, object), column, (referenced_class, referenced)) in found.pairs {
        rows.row([
            ("classid", id(catalog_oid(class))),
            ("objid", id(object)),
            ("objsubid", Datum::Int4(column)),
            ("refclassid", id(catalog_oid(referenced_class))),
            ("refobjid", id(referenced)),
            ("deptype", text("n")),
        ]);
    }
}

struct Dependencies<'a, 'b> {
    context: &'a SystemContext<'b>,
    /// The dependent object, the number of its column or zero, and what it depends on.
    pairs: BTreeSet<(Address, i32, Address)>,
}

impl Dependencies<'_, '_> {
    fn of_relation(&mut self, relation: &Relation) {
        for (at, column) in relation.live_columns() {
            let ty = column.domain.unwrap_or(column.ty.oid);
            self.on_type(("pg_class", relation.id), i32::from(at) + 1, ty);
            if let Some(text) = column.default.as_deref().filter(|_| column.identity.is_none()) {
                self.on_text(("pg_attrdef", part_oid(relation.id, at)), text);
            }
        }
        for constraint in &relation.constraints {
            if let ConstraintKind::Check { expression } = &constraint.kind {
                self.on_text(("pg_constraint", constraint.id), expression);
            }
        }
        for index in &relation.indexes {
            let keys = index.keys.iter().filter_map(|key| expression_of(&key.source));
            for text in keys.chain(index.predicate.as_deref()) {
                self.on_text(("pg_class", index.id), text);
            }
        }
        let parts = relation.family.key.iter().flat_map(|key| &key.parts);
        for text in parts.filter_map(|part| expression_of(&part.source)) {
            self.on_text(("pg_class", relation.id), text);
        }
        for trigger in &relation.triggers.own {
            self.on_function(("pg_trigger", trigger.id), trigger.function);
            trigger
                .condition
                .iter()
                .for_each(|text| self.on_text(("pg_trigger", trigger.id), text));
        }
        for policy in &relation.row_security.policies {
            policy
                .texts()
                .for_each(|query| self.on_query(("pg_policy", policy.id), query));
        }
        if let Some(query) = &relation.view {
            self.on_text(("pg_rewrite", relation.id), query);
            self.on_primary_keys(relation, query);
        }
    }

    /// A view that groups by a primary key can be made only after the key, which a dump adds after the rows.
    fn on_primary_keys(&mut self, view: &Relation, query: &str) {
        let (catalog, session) = (self.context.catalog, self.context.session);
        if !query.contains("GROUP BY") {
            return;
        }
        let Ok(definition) = Definition::bind(catalog, session, query, Site::Query(Some(view))) else {
            return;
        };
        let tables = definition
            .keyed_tables()
            .iter()
            .filter_map(|id| catalog.relations.get(id));
        for constraint in tables.flat_map(|table| &table.constraints) {
            if matches!(constraint.kind, ConstraintKind::PrimaryKey { .. }) {
                self.pairs
                    .insert((("pg_rewrite", view.id), 0, ("pg_constraint", constraint.id)));
            }
        }
    }

    fn of_domain(&mut self, user: &UserType) {
        let UserTypeKind::Domain(domain) = &user.kind else {
            return;
        };
        self.on_type(("pg_type", user.id), 0, domain.parent.unwrap_or(domain.base.oid));
        if let Some(text) = &domain.default {
            self.on_text(("pg_type", user.id), text);
        }
        for (check, position) in domain.checks.iter().zip(0..) {
            self.on_text(("pg_constraint", part_oid(user.id, position)), &check.expression);
        }
    }

    fn of_routine(&mut self, routine: &Routine) {
        let object = ("pg_proc", routine.id);
        self.on_type(object, 0, routine.declared_result().oid);
        for arg in &routine.args {
            self.on_type(object, 0, arg.declared().oid);
            if let Some(text) = &arg.default {
                self.on_text(object, text);
            }
        }
        routine
            .body_queries()
            .iter()
            .for_each(|query| self.on_query(object, query));
        if let Some(aggregate) = routine.aggregate() {
            self.on_type(object, 0, aggregate.state.oid);
            [aggregate.step]
                .into_iter()
                .chain(aggregate.finish)
                .for_each(|function| self.on_function(object, function));
        }
    }

    fn on_query(&mut self, object: Address, query: &str) {
        self.on_text(object, query);
        let read = stored::relations_of(self.context.catalog, self.context.session, query).unwrap_or_default();
        self.pairs
            .extend(read.into_iter().map(|relation| (object, 0, ("pg_class", relation))));
    }

    fn on_function(&mut self, object: Address, function: u32) {
        self.pairs
            .extend((function >= FIRST_USER_OID).then_some((object, 0, ("pg_proc", function))));
    }

    fn on_type(&mut self, object: Address, column: i32, ty: u32) {
        let element = types::element_of(ty).unwrap_or(ty);
        if element >= FIRST_USER_OID {
            self.pairs.insert((object, column, ("pg_type", ty)));
        }
    }

    /// A text that cannot be read any more depends on nothing; who uses its object will be told.
    fn on_text(&mut self, object: Address, text: &str) {
        let (catalog, session) = (self.context.catalog, self.context.session);
        let named = References::of(text).unwrap_or_default();
        let routines = named.routines.iter().map(|id| ("pg_proc", *id));
        let relations = named.relations.iter().map(|id| ("pg_class", *id));
        self.pairs
            .extend(routines.chain(relations).map(|referenced| (object, 0, referenced)));
        for (schema, name) in &named.types {
            let row = catalog
                .relation(session, Some(schema), name)
                .map(|relation| relation.id);
            if let Some(ty) = row.or_else(|| Some(catalog.user_type(session, Some(schema), name)?.id)) {
                self.on_type(object, 0, ty);
            }
        }
    }
}

fn expression_of(source: &IndexSource) -> Option<&str> {
    match source {
        IndexSource::Expression(text) => Some(text),
        IndexSource::Column(_) => None,
    }
}
