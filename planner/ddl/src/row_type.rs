//! Stored values of a row type follow its columns.
//!
//! A composite value holds one field for each live column of its type, in order. So when a relation gains or loses columns,
//! every table with values of its row type is rewritten, however deep in arrays and other composites they are.

use std::sync::Arc;

use storage::Datum;
use storage::datum::Array;
use txn::{Mode, RowWrite};

use super::Ddl;
use crate::bind::Binder;
use crate::catalog::{Catalog, Relation, RelationKind};
use crate::modify::deferred::check_unused;
use crate::{SqlError, SqlResult, SqlState, parse, stored, types};

impl Ddl<'_> {
    /// Refuses a change that would need new values in the columns of other tables that have a table's row type.
    pub(super) fn check_row_type_unused(&self, table: &Relation) -> SqlResult<()> {
        match self.holders_of(&[table.id]).first() {
            Some((holder, columns)) => Err(in_use(table, holder, columns[0])),
            None => Ok(()),
        }
    }

    /// Rewrites the stored values of the row types whose columns the statement has changed.
    pub(super) async fn reshape_values(&self) -> SqlResult<()> {
        let live = |relation: &Relation| {
            relation
                .live_columns()
                .map(|(at, column)| (at, column.ty))
                .collect::<Vec<_>>()
        };
        let mut changed = self.drafted();
        changed.retain(|new| {
            self.catalog()
                .relations
                .get(&new.id)
                .is_some_and(|old| live(old) != live(new))
        });
        let Some(first) = changed.first() else { return Ok(()) };
        let catalog = self.catalog_so_far();
        for relation in &changed {
            let mut columns = relation.live_columns();
            if columns.any(|(_, column)| contains(&catalog, column.ty.oid, &[relation.id], &mut Vec::new())) {
                let message = format!("composite type {} cannot be made a member of itself", relation.name);
                return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message));
            }
        }
        let ids: Vec<u32> = changed.iter().map(|relation| relation.id).collect();
        for (holder, columns) in self.holders_of(&ids) {
            let mut holder = Relation::clone(&holder);
            self.lock_table(&holder, Mode::AccessExclusive).await?;
            check_unused(self.context, &holder, "ALTER TABLE")?;
            let reshaped = self.reshape_table(&mut holder, &columns, &catalog).await;
            self.context.session.see(&self.context.catalog);
            if !reshaped? {
                return Err(in_use(first, &holder, columns[0]));
            }
            self.put_relation(&holder)?;
        }
        Ok(())
    }

    /// The tables that store values of these row types, each with the columns that do.
    fn holders_of(&self, row_types: &[u32]) -> Vec<(Arc<Relation>, Vec<u16>)> {
        let mut holders = Vec::new();
        for table in self.relations_so_far(|relation| relation.kind == RelationKind::Table) {
            let columns = table.live_columns();
            let columns =
                columns.filter(|(_, column)| contains(self.catalog(), column.ty.oid, row_types, &mut Vec::new()));
            let columns: Vec<u16> = columns.map(|(at, _)| at).collect();
            if !columns.is_empty() {
                holders.push((table, columns));
            }
        }
        holders.sort_by_key(|(table, _)| table.id);
        holders
    }

    /// Gives the values in some columns of a table the shapes that their types have in a new catalog, which the session is
    /// left with. Returns `false` if definitions depend on the old shapes.
    async fn reshape_table(&self, table: &mut Relation, columns: &[u16], new: &Arc<Catalog>) -> SqlResult<bool> {
        let key = table.family.key.iter().flat_map(|key| &key.parts);
        if key
            .map(|part| part.ty.oid)
            .any(|ty| types::is_row(types::element_of(ty).unwrap_or(ty)))
        {
            // The bounds of its partitions are texts in the old shape.
            return Ok(false);
        }
        let mut rows = Vec::new();
        self.for_each_row(table, |key, mut row| {
            for at in columns.iter().map(|at| usize::from(*at)) {
                row[at] = reshape(&row[at], table.columns[at].ty.oid, self.catalog(), new);
            }
            rows.push(row);
            Ok(self.context.transaction.write(table.id, key, RowWrite::Delete)?)
        })
        .await?;
        for at in columns {
            table.columns[usize::from(*at)].missing = None;
        }
        let mut context = self.context.clone();
        context.catalog = new.clone();
        context.session.see(new);
        let after = Ddl::new(self.planner, &context, self.statement, self.command);
        if after.check_expressions(table).is_err() || !after.views_bind(table.id)? {
            return Ok(false);
        }
        // The values may be in the primary key, and in any index.
        after.store_anew(table, rows).await?;
        Ok(true)
    }

    /// Whether the views that read a table can still be bound.
    fn views_bind(&self, table: u32) -> SqlResult<bool> {
        let (catalog, session) = (self.catalog(), &*self.context.session);
        for view in self.views() {
            let text = view.view.as_deref().unwrap_or_default();
            if !stored::relations_of(catalog, session, text)?.contains(&table) {
                continue;
            }
            for statement in parse::parse(text)? {
                let binder = Binder::new(catalog, session, &[]);
                if binder.for_owner_of(view.id).bind_statement(&statement).is_err() {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }
}

/// Whether values of a type are, or contain, values of some row types.
fn contains(catalog: &Catalog, ty: u32, row_types: &[u32], visited: &mut Vec<u32>) -> bool {
    let ty = types::element_of(ty).unwrap_or(ty);
    if !types::is_row(ty) || visited.contains(&ty) {
        return false;
    }
    visited.push(ty);
    let mut fields = catalog
        .relations
        .get(&ty)
        .into_iter()
        .flat_map(|relation| relation.live_columns());
    row_types.contains(&ty) || fields.any(|(_, field)| contains(catalog, field.ty.oid, row_types, visited))
}

/// A value of the old catalog as the new one has it: without dropped fields, and with NULL in new ones.
fn reshape(value: &Datum, ty: u32, old: &Catalog, new: &Catalog) -> Datum {
    match (value, old.relations.get(&ty).zip(new.relations.get(&ty))) {
        (Datum::Record(fields), Some((before, after))) => {
            let field = |at: u16| {
                let ((_, column), value) = before
                    .live_columns()
                    .zip(fields.iter())
                    .find(|((known, _), _)| *known == at)?;
                Some(reshape(value, column.ty.oid, old, new))
            };
            Datum::Record(
                after
                    .live_columns()
                    .map(|(at, _)| field(at).unwrap_or(Datum::Null))
                    .collect(),
            )
        }
        (Datum::Array(array), _) => {
            let element = types::element_of(ty).unwrap_or(array.element_type);
            Datum::Array(Arc::new(Array {
                element_type: array.element_type,
                dimensions: array.dimensions.clone(),
                elements: array
                    .elements
                    .iter()
                    .map(|value| reshape(value, element, old, new))
                    .collect(),
            }))
        }
        _ => value.clone(),
    }
}

fn in_use(table: &Relation, holder: &Relation, at: u16) -> SqlError {
    let (name, column) = (&table.name, &holder.columns[usize::from(at)].name);
    let (kind, what) = if table.kind == RelationKind::Composite {
        ("type", "it")
    } else {
        ("table", "its row type")
    };
    let message = format!(
        "cannot alter {kind} \"{name}\" because column \"{}.{column}\" uses {what}",
        holder.name
    );
    SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message)
}
