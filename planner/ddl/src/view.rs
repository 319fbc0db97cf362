//! CREATE VIEW: the query's text is kept with every name qualified, and follows what is renamed (see `bind::meaning`).

use std::sync::Arc;

use txn::Mode;

use super::Ddl;
use super::names::fold;
use super::storage_parameters::check_once;
use crate::bind::{Binder, Renaming, StoredQuery};
use crate::catalog::registry::Kind;
use crate::catalog::{Claim, Column, FIRST_USER_OID, Relation, RelationKind, ViewCheck};
use crate::parse::ddl::{CreateView, Parameter};
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState, Type, stored};

impl Ddl<'_> {
    pub(super) async fn create_view(&self, create: &CreateView) -> SqlResult<()> {
        let (bound, query) = self.bind_to_store(&create.query)?;
        if bound.rel.modifies() {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "views must not contain data-modifying statements in WITH",
            ));
        }
        let uses_temporary = self.uses_temporary(&query);
        let (schema, name) = self.target_of(&create.name, create.temporary || uses_temporary).await?;
        if uses_temporary && !create.temporary {
            self.notice(
                SqlState::SUCCESSFUL_COMPLETION,
                format!("view \"{name}\" will be a temporary view"),
            );
        }
        let existing = self.catalog().names.get(&(schema.id, name.clone())).copied();
        let replaced = match existing {
            Some(id) if create.or_replace => {
                let relation = self.relation_by_id(id)?;
                self.check_owner(relation)?;
                if relation.kind != RelationKind::View {
                    return Err(SqlError::new(
                        SqlState::WRONG_OBJECT_TYPE,
                        format!("\"{name}\" is not a view"),
                    ));
                }
                Some(Relation::clone(relation))
            }
            _ => {
                self.check_free(schema.id, &name, false)?;
                None
            }
        };
        if create.columns.len() > bound.columns.len() {
            return Err(SqlError::new(
                SqlState::INVALID_TABLE_DEFINITION,
                "CREATE VIEW specifies more column names than columns",
            ));
        }
        let mut columns: Vec<Column> = Vec::with_capacity(bound.columns.len());
        for (i, output) in bound.columns.iter().enumerate() {
            let column = create.columns.get(i).map_or_else(|| output.name.clone(), fold);
            if columns.iter().any(|other| other.name == column) {
                return Err(SqlError::new(
                    SqlState::DUPLICATE_COLUMN,
                    format!("column \"{column}\" specified more than once"),
                ));
            }
            if matches!(output.ty.oid, oid::RECORD | oid::RECORD_ARRAY) {
                let ty = crate::types::format_type(output.ty);
                return Err(SqlError::new(
                    SqlState::INVALID_TABLE_DEFINITION,
                    format!("column \"{column}\" has pseudo-type {ty}"),
                ));
            }
            let ty = if output.ty.oid == oid::UNKNOWN {
                Type::TEXT
            } else {
                output.ty
            };
            columns.push(Column::new(column, ty));
        }
        let mut view = match replaced {
            Some(old) => {
                check_replaceable(&old, &columns)?;
                old
            }
            None => self.new_relation(&schema, name, RelationKind::View).await?,
        };
        // A replaced view keeps the defaults, comments and privileges of its columns.
        view.columns.extend(columns.into_iter().skip(view.columns.len()));
        view.view = Some(query.text);
        (view.check_option, view.row_security) = Default::default();
        self.alter_view_options(&mut view, &create.options, true)?;
        self.keep_read(&query.relations).await?;
        self.put_relation(&view)
    }

    /// Sets or resets options of a view. WITH CHECK OPTION is read as one too.
    pub(super) fn alter_view_options(&self, view: &mut Relation, options: &[Parameter], sets: bool) -> SqlResult<()> {
        for (at, option) in options.iter().enumerate() {
            check_once(&options[..at], option)?;
            let value = sets.then(|| option.text());
            match option.name.as_str() {
                "check_option" if option.namespace.is_none() => {
                    view.check_option = value.map(check_option).transpose()?
                }
                "security_invoker" if option.namespace.is_none() => {
                    view.row_security.invoker = value.map(|value| flag(option, value)).transpose()?
                }
                "security_barrier" if option.namespace.is_none() => {
                    view.row_security.barrier = value.map(|value| flag(option, value)).transpose()?
                }
                name if sets => {
                    return Err(SqlError::new(
                        SqlState::INVALID_PARAMETER_VALUE,
                        format!("unrecognized parameter \"{name}\""),
                    ));
                }
                _ => {}
            }
        }
        if view.check_option.is_none() {
            return Ok(());
        }
        let reason =
            match Binder::new(self.catalog(), &*self.context.session, &[]).updatability(&Arc::new(view.clone()))? {
                Ok(columns) if columns.contains(&true) => return Ok(()),
                Ok(_) => "Views that have no updatable columns are not automatically updatable.",
                Err(reason) => reason,
            };
        Err(SqlError::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            "WITH CHECK OPTION is supported only on automatically updatable views",
        )
        .hint(reason))
    }

    /// Locks what a query reads that is about to be stored: whoever drops or renames any of it waits, and finds the query then.
    pub(super) async fn keep_read(&self, relations: &[u32]) -> SqlResult<()> {
        let mut read = relations.to_vec();
        read.retain(|id| *id >= FIRST_USER_OID);
        self.lock_relations(&read, Mode::AccessShare).await?;
        let claims: Vec<Claim> = read.iter().map(|id| Claim::Changed(Kind::Relation, *id)).collect();
        self.look_again(&claims).await
    }

    pub(super) fn uses_temporary(&self, query: &StoredQuery) -> bool {
        let catalog = self.catalog();
        let mut relations = query.relations.iter().filter_map(|id| catalog.relations.get(id));
        relations.any(|relation| {
            let schema = catalog.schemas.get(&relation.schema);
            schema.is_some_and(|schema| schema.is_temporary())
        })
    }

    /// The views of this database, as the statement has left them so far; the names in others mean something else.
    pub(super) fn views(&self) -> Vec<Arc<Relation>> {
        let catalog = self.catalog();
        let here = catalog.session_database(&*self.context.session);
        self.relations_so_far(|relation| {
            let schema = catalog.schemas.get(&relation.schema);
            relation.view.is_some() && schema.is_some_and(|schema| schema.database == here)
        })
    }

    /// The views that read a column of a table.
    pub(super) fn views_of_column(&self, table: u32, column: u16) -> SqlResult<Vec<Arc<Relation>>> {
        let (catalog, session) = (self.catalog(), &*self.context.session);
        let mut found = Vec::new();
        for view in self.views() {
            let text = view.view.as_deref().unwrap_or_default();
            if stored::uses_column(catalog, session, text, table, column)? {
                found.push(view);
            }
        }
        Ok(found)
    }

    /// Writes the new name of something into the queries of the views that use it.
    pub(super) fn rename_in_views(&self, renaming: &Renaming<'_>) -> SqlResult<()> {
        let (catalog, session) = (self.catalog(), &*self.context.session);
        let renamed = match renaming {
            Renaming::Relation { id, .. } => std::slice::from_ref(id),
            Renaming::Column { of, .. } => of,
        };
        for view in self.views() {
            let read = stored::relations_of(catalog, session, view.view.as_deref().unwrap_or_default())?;
            // A column may also be a field of a value of its table's row type.
            let may_be_field = matches!(renaming, Renaming::Column { old, .. }
                if view.view.as_deref().is_some_and(|text| text.contains(old)));
            if renamed.iter().all(|id| !read.contains(id)) && !may_be_field {
                continue;
            }
            if let Some(text) = Binder::new(catalog, session, &[]).renamed_query(&view, renaming)?
                && (view.view.as_ref() != Some(&text) || !may_be_field)
            {
                let mut view = Relation::clone(&view);
                view.view = Some(text);
                // The rows of a materialized view are what they were.
                match view.kind {
                    RelationKind::Table => self.put_remark(&view)?,
                    _ => self.put_relation(&view)?,
                }
            }
        }
        self.rename_in_routines(renaming)
    }
}

fn check_option(value: &str) -> SqlResult<ViewCheck> {
    match value.to_ascii_lowercase().as_str() {
        "local" => Ok(ViewCheck::Local),
        "cascaded" => Ok(ViewCheck::Cascaded),
        _ => Err(SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("invalid value for enum option \"check_option\": {value}"),
        )
        .detail("Valid values are \"local\" and \"cascaded\".")),
    }
}

fn flag(option: &Parameter, value: &str) -> SqlResult<bool> {
    match crate::types::input(Type::BOOL, value, &crate::eval::session::FixedSession::default()) {
        Ok(storage::Datum::Bool(value)) => Ok(value),
        _ => Err(SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("invalid value for boolean option \"{}\": {value}", option.name),
        )),
    }
}

/// A view may grow columns at its end when it is replaced, nothing else.
fn check_replaceable(old: &Relation, new: &[Column]) -> SqlResult<()> {
    let refuse = |message: String| Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message));
    if new.len() < old.columns.len() {
        return refuse("cannot drop columns from view".into());
    }
    for (old, new) in old.columns.iter().zip(new) {
        if old.name != new.name {
            return refuse(format!(
                "cannot change name of view column \"{}\" to \"{}\"",
                old.name, new.name
            ));
        }
        if old.ty != new.ty {
            return refuse(format!(
                "cannot change data type of view column \"{}\" from {} to {}",
                old.name,
                crate::types::format_type(old.ty),
                crate::types::format_type(new.ty)
            ));
        }
    }
    Ok(())
}
