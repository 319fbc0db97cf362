//! New constraints of a table: keys with their indexes, checks and foreign keys.

use sqlparser::ast::Ident;
use storage::{Datum, Jsonb};
use txn::Mode;

use super::Ddl;
use super::index_method::check_key_type;
use super::inherit_rules::check_no_inherit;
use super::key_parts::{columns_among, label_of, places_in_key};
use super::names::{fold, ident_position};
use super::references::{check_actions, check_comparable};
use super::storage_parameters::{self, Holder};
use crate::bind::Purpose;
use crate::bound::visit::for_each_expr;
use crate::bound::{Expr, ExprKind};
use crate::catalog::{
    Constraint, ConstraintKind, Deferral, Index, IndexKey, IndexSource, Origin, ReferentialAction, Relation,
    RelationKind, acl,
};
use crate::eval::SessionView;
use crate::modify::derive;
use crate::parse::ddl::{self, CheckConstraint, ForeignKeyConstraint, KeyConstraint, KeyPart, TableConstraint};
use crate::types::function::{Body, CallContext, CallTypes};
use crate::{SqlError, SqlResult, SqlState, Type};

impl Ddl<'_> {
    /// Adds constraints: the primary key first, then unique ones, checks and foreign keys, as PostgreSQL names them.
    pub(super) async fn add_constraints(
        &self,
        table: &mut Relation,
        mut pending: Vec<TableConstraint>,
    ) -> SqlResult<()> {
        pending.sort_by_key(|pending| match pending {
            TableConstraint::Check(_) => 0,
            TableConstraint::PrimaryKey(_) => 1,
            TableConstraint::Unique(_) | TableConstraint::Exclusion(_) => 2,
            TableConstraint::ForeignKey(_) => 3,
        });
        for constraint in &without_repeated_keys(pending) {
            match constraint {
                TableConstraint::PrimaryKey(key) => self.add_primary_key(table, key).await?,
                TableConstraint::Unique(key) => self.add_unique(table, key).await?,
                TableConstraint::Exclusion(exclusion) => self.add_exclusion(table, exclusion).await?,
                TableConstraint::Check(check) => self.add_check(table, check).await?,
                TableConstraint::ForeignKey(key) => self.add_foreign_key(table, key).await?,
            }
        }
        Ok(())
    }

    async fn add_primary_key(&self, table: &mut Relation, constraint: &KeyConstraint) -> SqlResult<()> {
        storage_parameters::check(Holder::BtreeIndex, &constraint.parameters)?;
        let columns = columns_among(&constraint.columns);
        if columns.len() < constraint.columns.len() {
            return Err(SqlError::unsupported("a primary key on an expression"));
        }
        check_no_primary_key(table).map_err(|error| error.at(columns.first().and_then(ident_position)))?;
        let positions = self.key_columns(table, &columns)?;
        check_distinct(table, &positions, "primary key")?;
        for position in &positions {
            table.columns[*position as usize].not_null = true;
        }
        let name = self.constraint_name(table, constraint.name.as_ref().map(fold), "", "pkey")?;
        let include = self.key_columns(table, &constraint.include)?;
        let deferral = deferral_of(constraint.deferral);
        let is_key = deferral == Deferral::Never;
        let (keys, _) = self.unique_keys(table, &constraint.columns)?;
        let index = self.add_index(table, &name, keys, is_key, false, include).await?;
        mark_deferrable(table, index, deferral);
        table.constraints.push(Constraint {
            id: self.allocate_oid().await?,
            name,
            kind: ConstraintKind::PrimaryKey { index },
            deferral,
            is_unproven: false,
            comment: None,
            origin: Origin::default(),
        });
        super::shard_key::follow(table)
    }

    async fn add_unique(&self, table: &mut Relation, constraint: &KeyConstraint) -> SqlResult<()> {
        storage_parameters::check(Holder::BtreeIndex, &constraint.parameters)?;
        let positions = self.key_columns(table, &columns_among(&constraint.columns))?;
        check_distinct(table, &positions, "unique")?;
        let (keys, mut names) = self.unique_keys(table, &constraint.columns)?;
        names.extend(constraint.include.iter().map(fold));
        let name = self.constraint_name(table, constraint.name.as_ref().map(fold), &names.join("_"), "key")?;
        let include = self.key_columns(table, &constraint.include)?;
        let index = self
            .add_index(table, &name, keys, false, constraint.nulls_not_distinct, include)
            .await?;
        let deferral = deferral_of(constraint.deferral);
        mark_deferrable(table, index, deferral);
        table.constraints.push(Constraint {
            id: self.allocate_oid().await?,
            name,
            kind: ConstraintKind::Unique { index },
            deferral,
            is_unproven: false,
            comment: None,
            origin: Origin::default(),
        });
        Ok(())
    }

    pub(super) async fn add_check(&self, table: &mut Relation, constraint: &CheckConstraint) -> SqlResult<()> {
        check_no_inherit(table, constraint.no_inherit)?;
        let expression = self.text_over(table, &constraint.expr);
        let used = {
            let bound = self.expression_over(table, &expression, Purpose::Check)?;
            let mut used: Vec<u16> = derive::reads(&bound.expr, &bound.columns)
                .iter()
                .map(|path| path.column)
                .collect();
            used.dedup();
            check_schemas(&bound.expr, &*self.context.session)?;
            used
        };
        let second = match used.as_slice() {
            [column] => table.columns[*column as usize].name.clone(),
            _ => String::new(),
        };
        let name = self.constraint_name(table, constraint.name.as_ref().map(fold), &second, "check")?;
        let id = self.allocate_oid().await?;
        table.constraints.push(Constraint {
            id,
            name,
            kind: ConstraintKind::Check { expression },
            deferral: Deferral::Never,
            is_unproven: false,
            comment: None,
            origin: Origin {
                no_inherit: constraint.no_inherit,
                ..Origin::default()
            },
        });
        Ok(())
    }

    async fn add_foreign_key(&self, table: &mut Relation, constraint: &ForeignKeyConstraint) -> SqlResult<()> {
        let parts = self.referencing_parts(table, &constraint.columns)?;
        let set_on_delete = places_in_key(
            table,
            &parts,
            &self.referencing_parts(table, &constraint.set_on_delete)?,
        )?;
        let positions: Vec<u16> = parts.iter().map(|(at, _)| *at).collect();
        let own_name = super::names::parts(&constraint.table)?;
        let is_self = own_name.last() == Some(&table.name) && self.find(&constraint.table).is_err();
        let parent = if is_self {
            table.clone()
        } else {
            let parent = self.find(&constraint.table)?;
            self.check_not_system(parent)?;
            if parent.kind != RelationKind::Table || parent.is_materialized() {
                let message = format!("referenced relation \"{}\" is not a table", parent.name);
                return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message));
            }
            // Whoever refers to a table finds out which keys it has.
            let may_refer = |name| {
                super::alter_table::find_column(parent, &fold(name))
                    .is_some_and(|at| self.catalog().may_use_column(self.owner(), parent, at, acl::REFERENCES))
            };
            let key = parent.primary_key().filter(|_| constraint.referenced.is_empty());
            let has_columns = match key {
                Some(key) => (0..parent.columns.len() as u16).all(|at| {
                    !key.uses_column(at) || self.catalog().may_use_column(self.owner(), parent, at, acl::REFERENCES)
                }),
                None => !constraint.referenced.is_empty() && constraint.referenced.iter().all(may_refer),
            };
            if !has_columns {
                self.check_privilege(parent.guarded(), &parent.name, acl::REFERENCES)?;
            }
            match parent.id == table.id {
                true => table.clone(),
                false => Relation::clone(parent),
            }
        };
        self.check_persistence(table, &parent)?;
        if !is_self && parent.id != table.id {
            self.lock_table(&parent, Mode::ShareRowExclusive).await?;
        }
        let referenced = if constraint.referenced.is_empty() {
            let Some(primary) = parent.indexes.iter().find(|index| parent.is_primary(index)) else {
                return Err(SqlError::new(
                    SqlState::UNDEFINED_OBJECT,
                    format!("there is no primary key for referenced table \"{}\"", parent.name),
                ));
            };
            if primary.deferrable {
                return Err(SqlError::new(
                    SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                    format!(
                        "cannot use a deferrable primary key for referenced table \"{}\"",
                        parent.name
                    ),
                ));
            }
            column_positions(primary)
        } else {
            self.referenced_columns(&parent, constraint)?
        };
        if repeated(&referenced).is_some() {
            return Err(SqlError::new(
                SqlState::INVALID_FOREIGN_KEY,
                "foreign key referenced-columns list must not contain duplicates",
            ));
        }
        check_actions(table, &positions, constraint)?;
        if referenced.len() != positions.len() {
            return Err(SqlError::new(
                SqlState::INVALID_FOREIGN_KEY,
                "number of referencing and referenced columns for foreign key disagree",
            ));
        }
        // An index that this statement adds reaches the partitions later.
        let known = self.catalog().relations.get(&parent.id);
        let is_known = |index: &Index| known.is_some_and(|known| known.indexes.iter().any(|own| own.id == index.id));
        let is_valid = |index: &Index| !is_known(index) || self.catalog().is_valid_index(&parent, index);
        let mut keys = parent
            .indexes
            .iter()
            .filter(|index| index.unique && is_key_of(index, &referenced) && is_valid(index));
        let has_deferrable = keys.clone().any(|index| index.deferrable);
        if !keys.any(|index| !index.deferrable) {
            if has_deferrable {
                return Err(SqlError::new(
                    SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                    format!(
                        "cannot use a deferrable unique constraint for referenced table \"{}\"",
                        parent.name
                    ),
                ));
            }
            return Err(SqlError::new(
                SqlState::INVALID_FOREIGN_KEY,
                format!(
                    "there is no unique constraint matching given keys for referenced table \"{}\"",
                    parent.name
                ),
            ));
        }
        let columns: Vec<String> = parts.iter().map(|part| label_of(table, part)).collect();
        let has_paths = parts.iter().any(|(_, path)| path.is_some());
        let name = self.constraint_name(table, constraint.name.as_ref().map(fold), &columns.join("_"), "fkey")?;
        let kind = ConstraintKind::Foreign {
            columns: positions,
            key_paths: parts.into_iter().filter(|_| has_paths).map(|(_, path)| path).collect(),
            table: parent.id,
            referenced,
            on_delete: referential_action(constraint.on_delete),
            set_on_delete,
            on_update: referential_action(constraint.on_update),
            match_full: constraint.match_full,
        };
        check_comparable(&name, &kind, table, &parent)?;
        let id = self.allocate_oid().await?;
        table.constraints.push(Constraint {
            id,
            name,
            kind,
            deferral: deferral_of(constraint.deferral),
            is_unproven: false,
            comment: None,
            origin: Origin::default(),
        });
        Ok(())
    }

    fn referenced_columns(&self, parent: &Relation, constraint: &ForeignKeyConstraint) -> SqlResult<Vec<u16>> {
        constraint
            .referenced
            .iter()
            .map(|ident| {
                let name = fold(ident);
                parent
                    .live_columns()
                    .find(|(_, column)| column.name == name)
                    .map(|(position, _)| position)
                    .ok_or_else(|| {
                        SqlError::new(
                            SqlState::UNDEFINED_COLUMN,
                            format!("column \"{name}\" referenced in foreign key constraint does not exist"),
                        )
                    })
            })
            .collect()
    }

    /// Positions of key columns by name, or 42703 as constraints say it.
    pub(super) fn key_columns(&self, table: &Relation, names: &[Ident]) -> SqlResult<Vec<u16>> {
        let mut positions = Vec::with_capacity(names.len());
        for name in names.iter().map(fold) {
            let position = table
                .live_columns()
                .find(|(_, column)| column.name == name)
                .map(|(position, _)| position)
                .ok_or_else(|| {
                    SqlError::new(
                        SqlState::UNDEFINED_COLUMN,
                        format!("column \"{name}\" named in key does not exist"),
                    )
                })?;
            positions.push(position);
        }
        Ok(positions)
    }

    /// The name a constraint was given, checked for duplicates, or the one PostgreSQL would choose.
    pub(super) fn constraint_name(
        &self,
        table: &Relation,
        given: Option<String>,
        second: &str,
        label: &str,
    ) -> SqlResult<String> {
        let taken: Vec<String> = table
            .constraints
            .iter()
            .map(|constraint| constraint.name.clone())
            .chain(table.indexes.iter().map(|index| index.name.clone()))
            .chain([table.name.clone()])
            .collect();
        match given {
            Some(name) if table.constraints.iter().any(|constraint| constraint.name == name) => Err(SqlError::new(
                SqlState::DUPLICATE_OBJECT,
                format!("constraint \"{name}\" for relation \"{}\" already exists", table.name),
            )),
            Some(name) => Ok(name),
            None => Ok(self.choose_name(table.schema, &table.name, second, label, &taken)),
        }
    }

    /// 42P07 unless the index of a constraint may have a name.
    pub(super) fn check_index_name(&self, table: &Relation, name: &str) -> SqlResult<()> {
        match self.is_taken(table.schema, name) || name == table.name {
            true => Err(SqlError::new(
                SqlState::DUPLICATE_TABLE,
                format!("relation \"{name}\" already exists"),
            )),
            false => Ok(()),
        }
    }

    async fn add_index(
        &self,
        table: &mut Relation,
        name: &str,
        keys: Vec<IndexKey>,
        primary: bool,
        nulls_not_distinct: bool,
        include: Vec<u16>,
    ) -> SqlResult<u32> {
        self.check_index_name(table, name)?;
        keys.iter().try_for_each(|key| check_key_type(key.ty))?;
        let id = self.allocate_oid().await?;
        table.indexes.push(Index {
            id,
            name: name.to_string(),
            unique: true,
            method: Default::default(),
            is_building: false,
            declared: Default::default(),
            primary,
            nulls_not_distinct,
            deferrable: false,
            keys,
            include,
            predicate: None,
            comment: None,
            origin: Origin::default(),
        });
        self.check_index_immutable(table, &table.indexes[table.indexes.len() - 1])?;
        table.mark_shard_key();
        Ok(id)
    }
}

/// Compiles the constant JSON Schemas of a check, so that a wrong one is refused now and not with the first row.
fn check_schemas(check: &Expr, session: &dyn SessionView) -> SqlResult<()> {
    let mut outcome = Ok(());
    for_each_expr(check, &mut |part| {
        if let ExprKind::Call { function, args } = &part.kind
            && let ("jsonb_matches_schema", Body::Scalar(body)) = (function.name, function.body)
            && let Some(ExprKind::Literal(schema @ Datum::Jsonb(_))) = args.first().map(|schema| &schema.kind)
            && outcome.is_ok()
        {
            let types = CallTypes {
                args: &[Type::JSONB; 2],
                result: Type::BOOL,
            };
            outcome = body(
                &mut CallContext { types, session },
                &[schema.clone(), Datum::Jsonb(Jsonb::null())],
            )
            .map(drop);
        }
    });
    outcome
}

/// Leaves out each UNIQUE that repeats an earlier key. That key takes its name, unless it has one.
fn without_repeated_keys(constraints: Vec<TableConstraint>) -> Vec<TableConstraint> {
    let definition = |key: &KeyConstraint| {
        let names = |columns: &[Ident]| columns.iter().map(fold).collect::<Vec<_>>();
        let part = |part: &KeyPart| match part {
            KeyPart::Column(name) => (fold(name), false),
            KeyPart::Expression(expr) => (expr.to_string(), true),
        };
        (
            key.columns.iter().map(part).collect::<Vec<_>>(),
            names(&key.include),
            key.nulls_not_distinct,
            key.deferral,
        )
    };
    let mut kept: Vec<TableConstraint> = Vec::with_capacity(constraints.len());
    for constraint in constraints {
        if let TableConstraint::Unique(key) = &constraint {
            let mut earlier = kept.iter_mut().filter_map(|known| match known {
                TableConstraint::PrimaryKey(key) | TableConstraint::Unique(key) => Some(key),
                TableConstraint::Check(_) | TableConstraint::ForeignKey(_) | TableConstraint::Exclusion(_) => None,
            });
            if let Some(earlier) = earlier.find(|known| definition(known) == definition(key)) {
                earlier.name = earlier.name.take().or_else(|| key.name.clone());
                continue;
            }
        }
        kept.push(constraint);
    }
    kept
}

/// 42P16 if a table has a primary key already.
pub(super) fn check_no_primary_key(table: &Relation) -> SqlResult<()> {
    if !table.indexes.iter().any(|index| table.is_primary(index)) {
        return Ok(());
    }
    let message = format!("multiple primary keys for table \"{}\" are not allowed", table.name);
    Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message))
}

/// 42701 if a key of this kind names a column twice.
fn check_distinct(table: &Relation, columns: &[u16], kind: &str) -> SqlResult<()> {
    let Some(at) = repeated(columns) else { return Ok(()) };
    let name = &table.columns[usize::from(at)].name;
    let message = format!("column \"{name}\" appears twice in {kind} constraint");
    Err(SqlError::new(SqlState::DUPLICATE_COLUMN, message))
}

fn repeated(columns: &[u16]) -> Option<u16> {
    let mut places = columns.iter().enumerate();
    places.find_map(|(place, at)| columns[..place].contains(at).then_some(*at))
}

/// Columns of an index whose keys are all columns.
pub(super) fn column_positions(index: &Index) -> Vec<u16> {
    index
        .keys
        .iter()
        .filter_map(|key| match key.source {
            IndexSource::Column(position) => Some(position),
            IndexSource::Expression(_) => None,
        })
        .collect()
}

/// Whether an index's keys are exactly these columns, in any order.
pub(super) fn is_key_of(index: &Index, columns: &[u16]) -> bool {
    let mut keys = column_positions(index);
    let mut wanted = columns.to_vec();
    keys.sort_unstable();
    wanted.sort_unstable();
    index.is_complete_btree() && index.predicate.is_none() && keys.len() == index.keys.len() && keys == wanted
}

pub(super) fn deferral_of(written: ddl::Deferral) -> Deferral {
    match written {
        ddl::Deferral::Never => Deferral::Never,
        ddl::Deferral::Immediate => Deferral::Immediate,
        ddl::Deferral::Deferred => Deferral::Deferred,
    }
}

/// An index whose constraint is deferrable lets a value have several rows until the constraint is looked at.
fn mark_deferrable(table: &mut Relation, index: u32, deferral: Deferral) {
    if let Some(index) = table.indexes.iter_mut().find(|candidate| candidate.id == index) {
        index.deferrable = deferral != Deferral::Never;
    }
}

fn referential_action(written: ddl::ReferentialAction) -> ReferentialAction {
    match written {
        ddl::ReferentialAction::NoAction => ReferentialAction::NoAction,
        ddl::ReferentialAction::Restrict => ReferentialAction::Restrict,
        ddl::ReferentialAction::Cascade => ReferentialAction::Cascade,
        ddl::ReferentialAction::SetNull => ReferentialAction::SetNull,
        ddl::ReferentialAction::SetDefault => ReferentialAction::SetDefault,
    }
}
