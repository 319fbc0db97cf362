//! CREATE TABLE: columns, then constraints, then the sequences of serial and identity columns.

use std::collections::HashSet;

use sqlparser::ast::DataType;

use super::Ddl;
use super::identity::{identity, identity_builder};
use super::names::{fold, ident_position, position};
use super::sequence::SequenceBuilder;
use super::storage_parameters::{self, Holder};
use crate::bound::Query;
use crate::catalog::acl::ObjectClass;
use crate::catalog::registry::Object;
use crate::catalog::{Column, Family, OnCommit, Relation, RelationKind, Schema};
use crate::parse::ddl::{self, ColumnDef, ColumnOption, CreateTable, CreateTableAs, TableConstraint, TableElement};
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState, Type, stored};

/// Most columns of a table, as in PostgreSQL.
const COLUMNS_MAX: usize = 1600;

impl Ddl<'_> {
    pub(super) async fn create_table(&self, create: &CreateTable) -> SqlResult<()> {
        let target = self.target_of(&create.name, create.temporary).await;
        let (schema, name) = target.map_err(|error| error.at(position(&create.name)))?;
        if !self.check_free(schema.id, &name, create.if_not_exists)? {
            return Ok(());
        }
        let mut table = self.new_relation(&schema, name, RelationKind::Table).await?;
        table.on_commit = on_commit(create.on_commit, &schema)?;
        let (shard_key, parameters) = super::shard_key::take(&create.parameters)?;
        let parameters = super::granularity::set(&mut table, &parameters)?;
        storage_parameters::check_new_table(Holder::table(create.partition_by.is_some()), &parameters)?;
        let mut pending = Vec::new();
        let mut likes = Vec::new();
        let parents = self.parents_of(create).await?;
        for parent in &parents {
            self.check_parent_persistence(&table, parent, "create")?;
        }
        self.inherit_columns(&mut table, &parents, create.partition_of.is_some())?;
        let mut table_constraints = Vec::new();
        let mut named = HashSet::new();
        for element in &create.elements {
            match element {
                TableElement::Column(definition) => {
                    if let Some(name) = named.replace(fold(&definition.name)) {
                        self.check_column_name(&table, &name)?;
                    }
                    self.add_own_column(&mut table, definition, &parents, &mut pending)
                        .await?
                }
                TableElement::Like(source, options) => likes.push(self.copy_like(&mut table, source, *options).await?),
                TableElement::Constraint(constraint) => table_constraints.push(constraint.clone()),
            }
        }
        for at in 0..table.columns.len() {
            if table.columns[at].origin.inherited == 0 {
                self.resolve_generated(&mut table, at)?;
            }
        }
        if let Some(by) = &create.partition_by {
            table.family.key = Some(self.partition_key(&table, by)?);
        }
        self.check_inherited_defaults(&table, &parents, create)?;
        pending.append(&mut table_constraints);
        self.inherit_checks(&mut table, &parents, &mut pending).await?;
        // A foreign key may reference a key that LIKE copies.
        let is_foreign = |constraint: &TableConstraint| matches!(constraint, TableConstraint::ForeignKey(_));
        let (foreign_keys, pending) = pending.into_iter().partition(is_foreign);
        self.add_constraints(&mut table, pending).await?;
        for like in likes {
            self.finish_like(&mut table, like).await?;
        }
        self.add_constraints(&mut table, foreign_keys).await?;
        if let (Some(partition), Some(parent)) = (&create.partition_of, parents.first()) {
            let bound = self.read_bound(parent, &table.name, &partition.bound)?;
            self.check_bound(parent, &table, &bound).await?;
            self.inherit_indexes(&mut table, parent).await?;
            self.inherit_foreign_keys(&mut table, parent).await?;
            table.family.bound = Some(bound);
        }
        if let Some(text) = shard_key {
            self.set_shard_key(&mut table, &text)?;
        }
        self.check_partition_keys(&table)?;
        self.check_expressions(&table)?;
        self.put_relation(&table)?;
        for parent in &parents {
            self.put_relation(parent)?;
        }
        Ok(())
    }

    /// Returns the number of rows if the table was filled.
    pub(super) async fn create_table_as(&self, create: &CreateTableAs) -> SqlResult<Option<u64>> {
        let (schema, name) = self.target_of(&create.name, create.temporary).await?;
        if !self.check_free(schema.id, &name, create.if_not_exists)? {
            return Ok(None);
        }
        let statement = self.bind_query(&create.query)?;
        let bound = statement.query;
        let names: Vec<String> = create.columns.iter().map(fold).collect();
        let mut table = self.table_of(&schema, name, &bound, &names).await?;
        table.on_commit = on_commit(create.on_commit, &schema)?;
        let (shard_key, parameters) = super::shard_key::take(&create.parameters)?;
        let parameters = super::granularity::set(&mut table, &parameters)?;
        storage_parameters::check_new_table(Holder::Table, &parameters)?;
        if let Some(text) = shard_key {
            self.set_shard_key(&mut table, &text)?;
        }
        // The rows are not checked against the domains again: an outer join may give NULL for one that forbids it.
        let mut declared = table.clone();
        for (column, domain) in declared.columns.iter_mut().zip(statement.domains) {
            column.domain = domain;
        }
        self.put_relation(&declared)?;
        let ids: Vec<_> = bound.columns.iter().map(|column| column.id).collect();
        if !create.with_data {
            return Ok(None);
        }
        let count = self.planner.fill_table(self.context, &table, &bound.rel, &ids).await?;
        Ok(Some(count))
    }

    /// A new table with the columns of a query; the first ones may be given other names.
    pub(super) async fn table_of(
        &self,
        schema: &Schema,
        name: String,
        query: &Query,
        names: &[String],
    ) -> SqlResult<Relation> {
        if names.len() > query.columns.len() {
            return Err(SqlError::new(
                SqlState::SYNTAX_ERROR,
                "too many column names were specified",
            ));
        }
        let mut table = self.new_relation(schema, name, RelationKind::Table).await?;
        for (i, output) in query.columns.iter().enumerate() {
            let name = names.get(i).unwrap_or(&output.name);
            let ty = if output.ty.oid == oid::UNKNOWN {
                Type::TEXT
            } else {
                output.ty
            };
            self.check_column_name(&table, name)?;
            table.columns.push(Column::new(name.clone(), ty));
        }
        Ok(table)
    }

    pub(super) async fn new_relation(&self, schema: &Schema, name: String, kind: RelationKind) -> SqlResult<Relation> {
        let class = match kind {
            RelationKind::Sequence => ObjectClass::Sequence,
            _ => ObjectClass::Table,
        };
        let acl = self.initial_acl(class, self.owner(), schema.id);
        Ok(Relation {
            id: match kind {
                RelationKind::Table => self.allocate_table(schema).await?,
                RelationKind::View | RelationKind::Sequence | RelationKind::Composite | RelationKind::System => {
                    self.allocate_oid().await?
                }
            },
            schema: schema.id,
            name,
            kind,
            owner: self.owner(),
            columns: Vec::new(),
            constraints: Vec::new(),
            indexes: Vec::new(),
            view: None,
            is_unpopulated: false,
            statistics: None,
            acl: acl.filter(|_| kind != RelationKind::Composite),
            check_option: None,
            sequence: None,
            comment: None,
            on_commit: OnCommit::PreserveRows,
            lock_granularity: None,
            shard_key: Vec::new(),
            family: Family::default(),
            triggers: Default::default(),
            row_security: Default::default(),
            replica_identity: None,
            version: 0,
        })
    }

    pub(super) fn check_column_name(&self, table: &Relation, name: &str) -> SqlResult<()> {
        if table.live_columns().any(|(_, column)| column.name == name) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_COLUMN,
                format!("column \"{name}\" specified more than once"),
            ));
        }
        check_not_system_column(name)?;
        if table.columns.len() >= COLUMNS_MAX {
            return Err(SqlError::new(
                SqlState::TOO_MANY_COLUMNS,
                format!("tables can have at most {COLUMNS_MAX} columns"),
            ));
        }
        Ok(())
    }

    /// Adds one column; its constraints are collected, because they may name later columns.
    pub(super) async fn add_column(
        &self,
        table: &mut Relation,
        definition: &ColumnDef,
        pending: &mut Vec<TableConstraint>,
    ) -> SqlResult<()> {
        let name = fold(&definition.name);
        let Some(data_type) = &definition.data_type else {
            // A partition has only the columns of its parent.
            let message = format!("column \"{name}\" does not exist");
            return Err(SqlError::new(SqlState::UNDEFINED_COLUMN, message));
        };
        self.check_column_name(table, &name)?;
        let serial = serial_type(data_type);
        let ty = match serial {
            Some(ty) => ty,
            None => self
                .column_type(data_type)
                .map_err(|error| error.at(ident_position(&definition.name)))?,
        };
        check_column_type(&name, ty)?;
        let mut column = Column::new(name.clone(), ty);
        column.domain = self.domain_of(data_type);
        let attribute = table.columns.len() as u16;
        if serial.is_some() {
            let sequence = self
                .owned_sequence(table, &name, SequenceBuilder::of(ty), Some((table.id, attribute)))
                .await?;
            column.default = Some(format!("nextval('{sequence}'::regclass)"));
            column.not_null = true;
        }
        let mut nullable = false;
        check_origin(definition, &name, &table.name)?;
        for option in &definition.options {
            match option {
                ColumnOption::Null => nullable = true,
                ColumnOption::NotNull => column.not_null = true,
                ColumnOption::Default(expression) => {
                    if column.default.is_some() {
                        return Err(SqlError::new(
                            SqlState::SYNTAX_ERROR,
                            format!(
                                "multiple default values specified for column \"{name}\" of table \"{}\"",
                                table.name
                            ),
                        ));
                    }
                    column.default = Some(self.default_text(expression, column.ty));
                }
                ColumnOption::Constraint(constraint) => pending.push(constraint.clone()),
                ColumnOption::Collation(collation) => stored::check_collation(collation)?,
                ColumnOption::Compression(method) => storage_parameters::check_compression(method)?,
                ColumnOption::Stored(expression) => {
                    column.default = Some(self.text_over(table, expression));
                    column.generated = true;
                }
                ColumnOption::Identity(generated, options) => {
                    let builder = identity_builder(ty, options)?;
                    let sequence = self
                        .identity_sequence(table, (&name, attribute), builder, options.name.as_ref())
                        .await?;
                    column.default = Some(format!("nextval('{sequence}'::regclass)"));
                    column.not_null = true;
                    column.identity = Some(identity(*generated));
                }
            }
        }
        if nullable && column.not_null {
            return Err(SqlError::new(
                SqlState::SYNTAX_ERROR,
                format!(
                    "conflicting NULL/NOT NULL declarations for column \"{name}\" of table \"{}\"",
                    table.name
                ),
            ));
        }
        table.columns.push(column);
        Ok(())
    }

    pub(super) async fn owned_sequence(
        &self,
        table: &Relation,
        column: &str,
        builder: SequenceBuilder,
        owner: Option<(u32, u16)>,
    ) -> SqlResult<u32> {
        let name = self.choose_name(table.schema, &table.name, column, "seq", &[]);
        self.named_sequence(table, name, builder, owner).await
    }

    pub(super) async fn named_sequence(
        &self,
        table: &Relation,
        name: String,
        builder: SequenceBuilder,
        owner: Option<(u32, u16)>,
    ) -> SqlResult<u32> {
        let mut parameters = builder.build()?;
        parameters.owned_by = owner;
        let sequence = Relation {
            id: self.allocate_oid().await?,
            schema: table.schema,
            name,
            kind: RelationKind::Sequence,
            owner: table.owner,
            columns: Vec::new(),
            constraints: Vec::new(),
            indexes: Vec::new(),
            view: None,
            is_unpopulated: false,
            statistics: None,
            acl: self.initial_acl(ObjectClass::Sequence, table.owner, table.schema),
            check_option: None,
            sequence: Some(parameters),
            comment: None,
            on_commit: OnCommit::PreserveRows,
            lock_granularity: None,
            shard_key: Vec::new(),
            family: Family::default(),
            triggers: Default::default(),
            row_security: Default::default(),
            replica_identity: None,
            version: 1,
        };
        let id = sequence.id;
        self.put(Object::Relation(Box::new(sequence)))?;
        Ok(id)
    }
}

/// 42701 for the name of a system column.
pub(super) fn check_not_system_column(name: &str) -> SqlResult<()> {
    if !matches!(name, "tableoid" | "ctid" | "xmin" | "xmax" | "cmin" | "cmax") {
        return Ok(());
    }
    let message = format!("column name \"{name}\" conflicts with a system column name");
    Err(SqlError::new(SqlState::DUPLICATE_COLUMN, message))
}

/// 42P16 for a type that no column can have.
pub(super) fn check_column_type(name: &str, ty: Type) -> SqlResult<()> {
    if !matches!(ty.oid, oid::UNKNOWN | oid::VOID | oid::RECORD | oid::RECORD_ARRAY) {
        return Ok(());
    }
    let message = format!("column \"{name}\" has pseudo-type {}", crate::types::format_type(ty));
    Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message))
}

/// 42601 for a column whose values would come from two places.
fn check_origin(definition: &ColumnDef, name: &str, table: &str) -> SqlResult<()> {
    let (mut default, mut identity, mut expression) = (None, None, None);
    for option in &definition.options {
        match option {
            ColumnOption::Default(_) => default = Some("default"),
            ColumnOption::Identity(..) => identity = Some("identity"),
            ColumnOption::Stored(_) => expression = Some("generation expression"),
            _ => {}
        }
    }
    let origins: Vec<&str> = [default, identity, expression].into_iter().flatten().collect();
    match origins.as_slice() {
        [first, second, ..] => Err(SqlError::new(
            SqlState::SYNTAX_ERROR,
            format!("both {first} and {second} specified for column \"{name}\" of table \"{table}\""),
        )),
        _ => Ok(()),
    }
}

/// serial, bigserial and smallserial are integers with a sequence.
fn serial_type(data_type: &DataType) -> Option<Type> {
    let DataType::Custom(name, arguments) = data_type else {
        return None;
    };
    if !arguments.is_empty() {
        return None;
    }
    match name.to_string().to_lowercase().as_str() {
        "serial" | "serial4" => Some(Type::INT4),
        "bigserial" | "serial8" => Some(Type::INT8),
        "smallserial" | "serial2" => Some(Type::INT2),
        _ => None,
    }
}

/// ON COMMIT, which only temporary tables have.
fn on_commit(action: Option<ddl::OnCommit>, schema: &Schema) -> SqlResult<OnCommit> {
    let Some(action) = action else {
        return Ok(OnCommit::PreserveRows);
    };
    if !schema.is_temporary() {
        return Err(SqlError::new(
            SqlState::INVALID_TABLE_DEFINITION,
            "ON COMMIT can only be used on temporary tables",
        ));
    }
    Ok(match action {
        ddl::OnCommit::PreserveRows => OnCommit::PreserveRows,
        ddl::OnCommit::DeleteRows => OnCommit::DeleteRows,
        ddl::OnCommit::Drop => OnCommit::Drop,
    })
}
