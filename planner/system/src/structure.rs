//! The rows of pg_depend that follow from how objects are put together: what is in a schema, and what is part of a table.
//! Those for the types and functions that a definition names are in `definitions`. Also pg_shdepend.

use std::collections::BTreeSet;

use storage::Datum;

use super::SystemContext;
use super::attributes::has_default;
use super::builder::{Builder, id, letter};
use super::constraints::{columns_read, constrained_columns, key_columns, supporting_index};
use super::routines::own_routines;
use super::schema::{own_types, part_oid, user};
use crate::catalog::acl::PUBLIC_ROLE;
use crate::catalog::{Acl, BOOTSTRAP_ROLE, ConstraintKind, Index, IndexSource, Relation, RelationKind, UserTypeKind};
use crate::types;

/// The catalog of an object, its OID, and the number of a column or 0.
type Address = (u32, u32, i32);

// OIDs of catalog tables.
const TYPE: u32 = 1247;
const PROC: u32 = 1255;
const CLASS: u32 = 1259;
const AUTHID: u32 = 1260;
const DATABASE: u32 = 1262;
const ATTRDEF: u32 = 2604;
const CONSTRAINT: u32 = 2606;
const NAMESPACE: u32 = 2615;
const TRIGGER: u32 = 2620;
const POLICY: u32 = 3256;

/// The referenced object is dropped only with CASCADE.
const NORMAL: u8 = b'n';
/// The dependent object goes with the referenced one.
const AUTO: u8 = b'a';
/// The dependent object is a part of the referenced one.
const INTERNAL: u8 = b'i';
/// An index or a key of a partition, on that of the parent.
const PARTITION_PRIMARY: u8 = b'P';
/// The same, on the partition.
const PARTITION_SECONDARY: u8 = b'S';

/// Dependencies, each once.
#[derive(Default)]
struct Edges(BTreeSet<(Address, Address, u8)>);

/// Adds the rows.
pub(super) fn fill(rows: &mut Builder, context: &SystemContext<'_>) {
    let mut edges = Edges::default();
    for relation in user(context) {
        edges.relation(relation);
        let triggers = relation.triggers.own.iter().map(|own| (TRIGGER, own.id, 0));
        for part in triggers.chain(relation.row_security.policies.iter().map(|own| (POLICY, own.id, 0))) {
            edges.add(part, (CLASS, relation.id, 0), AUTO);
        }
        edges.constraints(context, relation);
        relation
            .indexes
            .iter()
            .for_each(|index| edges.index(context, relation, index));
    }
    for user in own_types(context) {
        edges.named_type(user.id);
        edges.add((TYPE, user.id, 0), (NAMESPACE, user.schema, 0), NORMAL);
        if let UserTypeKind::Domain(domain) = &user.kind {
            for (_, at) in domain.checks.iter().zip(0..) {
                edges.add((CONSTRAINT, part_oid(user.id, at), 0), (TYPE, user.id, 0), AUTO);
            }
        }
    }
    for routine in own_routines(context) {
        edges.add((PROC, routine.id, 0), (NAMESPACE, routine.schema, 0), NORMAL);
    }
    for (dependent, referenced, kind) in edges.0 {
        rows.row([
            ("classid", id(dependent.0)),
            ("objid", id(dependent.1)),
            ("objsubid", Datum::Int4(dependent.2)),
            ("refclassid", id(referenced.0)),
            ("refobjid", id(referenced.1)),
            ("refobjsubid", Datum::Int4(referenced.2)),
            ("deptype", letter(kind)),
        ]);
    }
}

/// pg_shdepend: the roles that own an object or are named in its access control list. The first superuser is left out, as
/// PostgreSQL leaves it out.
pub(super) fn on_roles(rows: &mut Builder, context: &SystemContext<'_>) {
    let catalog = context.catalog;
    let mut add = |schema: Option<u32>, (class, object): (u32, u32), owner: u32, acl: Option<&Acl>| {
        let database = schema
            .and_then(|schema| catalog.schemas.get(&schema))
            .map_or(0, |schema| schema.database);
        let named = acl
            .iter()
            .flat_map(|acl| &acl.0)
            .flat_map(|item| [item.grantee, item.grantor]);
        let roles: BTreeSet<u32> = named.chain([owner]).collect();
        for role in roles
            .into_iter()
            .filter(|role| ![PUBLIC_ROLE, BOOTSTRAP_ROLE].contains(role))
        {
            rows.row([
                ("dbid", id(database)),
                ("classid", id(class)),
                ("objid", id(object)),
                ("refclassid", id(AUTHID)),
                ("refobjid", id(role)),
                ("deptype", letter(if role == owner { b'o' } else { b'a' })),
            ]);
        }
    };
    for own in catalog.databases.values() {
        add(None, (DATABASE, own.id), own.owner, own.acl.as_ref());
    }
    for own in catalog.schemas.values() {
        add(Some(own.id), (NAMESPACE, own.id), own.owner, own.acl.as_ref());
    }
    for own in catalog.relations.values() {
        let class = if own.kind == RelationKind::Composite {
            TYPE
        } else {
            CLASS
        };
        add(Some(own.schema), (class, own.id), own.owner, own.acl.as_ref());
    }
    for own in catalog.types.values() {
        add(Some(own.schema), (TYPE, own.id), own.owner, None);
    }
    for own in catalog.routines.values() {
        add(Some(own.schema), (PROC, own.id), own.owner, own.acl.as_ref());
    }
}

fn column(table: u32, position: u16) -> Address {
    (CLASS, table, i32::from(position) + 1)
}

impl Edges {
    fn add(&mut self, dependent: Address, referenced: Address, kind: u8) {
        self.0.insert((dependent, referenced, kind));
    }

    /// Every named type has an array type.
    fn named_type(&mut self, type_oid: u32) {
        if let Some(array) = types::array_of(type_oid) {
            self.add((TYPE, array, 0), (TYPE, type_oid, 0), INTERNAL);
        }
    }

    /// Depends on some columns of a table, or on the table if there are none.
    fn uses_columns(&mut self, dependent: Address, table: u32, positions: &[u16], kind: u8) {
        positions
            .iter()
            .for_each(|at| self.add(dependent, column(table, *at), kind));
        if positions.is_empty() {
            self.add(dependent, (CLASS, table, 0), kind);
        }
    }

    fn relation(&mut self, relation: &Relation) {
        let (itself, row_type) = ((CLASS, relation.id, 0), (TYPE, relation.id, 0));
        // The type of CREATE TYPE … AS owns its relation; any other relation owns its type.
        let (whole, part) = match relation.kind == RelationKind::Composite {
            true => (row_type, itself),
            false => (itself, row_type),
        };
        self.add(whole, (NAMESPACE, relation.schema, 0), NORMAL);
        if relation.kind != RelationKind::Sequence {
            self.add(part, whole, INTERNAL);
            self.named_type(relation.id);
        }
        for parent in &relation.family.parents {
            self.add(
                itself,
                (CLASS, *parent, 0),
                if relation.is_partition() { AUTO } else { NORMAL },
            );
        }
        for at in relation.family.key.iter().flat_map(|key| key.columns()) {
            self.add(column(relation.id, at), itself, INTERNAL);
        }
        for (at, own) in relation.live_columns() {
            if has_default(own) {
                let kind = if own.generated { INTERNAL } else { AUTO };
                self.add((ATTRDEF, part_oid(relation.id, at), 0), column(relation.id, at), kind);
            }
        }
    }

    fn constraints(&mut self, context: &SystemContext<'_>, table: &Relation) {
        for constraint in &table.constraints {
            let itself = (CONSTRAINT, constraint.id, 0);
            self.uses_columns(
                itself,
                table.id,
                &constrained_columns(context, table, &constraint.kind),
                AUTO,
            );
            match &constraint.kind {
                ConstraintKind::PrimaryKey { index }
                | ConstraintKind::Unique { index }
                | ConstraintKind::Exclusion { index } => {
                    self.add((CLASS, *index, 0), itself, INTERNAL);
                }
                ConstraintKind::Foreign {
                    table: parent,
                    referenced,
                    ..
                } => {
                    self.uses_columns(itself, *parent, referenced, NORMAL);
                    if let Some(index) = supporting_index(context.catalog, *parent, referenced) {
                        self.add(itself, (CLASS, index.id, 0), NORMAL);
                    }
                }
                ConstraintKind::Check { .. } => continue,
            }
            if let Some(parent) = constraint.origin.parent {
                self.add(itself, (CONSTRAINT, parent, 0), PARTITION_PRIMARY);
                self.add(itself, (CLASS, table.id, 0), PARTITION_SECONDARY);
            }
        }
    }

    /// To be called after [`Self::constraints`]: the index of a key depends on that constraint instead of the columns.
    fn index(&mut self, context: &SystemContext<'_>, table: &Relation, index: &Index) {
        let itself = (CLASS, index.id, 0);
        let is_of_key = |constraint: u32| self.0.contains(&(itself, (CONSTRAINT, constraint, 0), INTERNAL));
        if !table.constraints.iter().any(|constraint| is_of_key(constraint.id)) {
            let expressions = index.keys.iter().filter_map(|key| match &key.source {
                IndexSource::Expression(text) => Some(text),
                IndexSource::Column(_) => None,
            });
            let mut columns = key_columns(index);
            columns.extend(&index.include);
            columns.extend(
                expressions
                    .chain(&index.predicate)
                    .flat_map(|text| columns_read(context, table, text)),
            );
            self.uses_columns(itself, table.id, &columns, AUTO);
        }
        if let Some(parent) = index.origin.parent {
            self.add(itself, (CLASS, parent, 0), PARTITION_PRIMARY);
            self.add(itself, (CLASS, table.id, 0), PARTITION_SECONDARY);
        }
    }
}
