//! ALTER TYPE of a composite type, which is stored as a relation. Stored values follow in `row_type`.

use sqlparser::ast::Ident;

use super::Ddl;
use super::alter_table::{column_at, find_column};
use super::create_type::not_an_enum;
use super::names::fold;
use crate::bind::{Definition, Site};
use crate::catalog::{Relation, RelationKind};
use crate::parse::ddl::{AttributeChange, TypeChange};
use crate::{SqlError, SqlResult, SqlState, stored};

impl Ddl<'_> {
    pub(super) async fn alter_composite(&self, relation: &Relation, change: &TypeChange) -> SqlResult<()> {
        if relation.kind != RelationKind::Composite {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not a composite type", relation.name),
            ));
        }
        self.check_owner(relation)?;
        let mut changed = relation.clone();
        match change {
            TypeChange::RenameTo(new) => {
                changed.name = fold(new);
                self.check_type_free(relation.schema, &changed.name)?;
                self.rename_type(relation.schema, &relation.name, (relation.schema, &changed.name))?;
            }
            TypeChange::SetSchema(schema) => {
                changed.schema = self.move_type(relation.schema, &relation.name, &fold(schema))?
            }
            TypeChange::OwnerTo(role) => {
                changed.owner = self.new_owner_of(role)?;
                self.check_taker((relation.owner, changed.owner), relation.schema)?;
            }
            TypeChange::Attributes(changes) => {
                for change in changes {
                    self.alter_attribute(&mut changed, change).await?;
                }
                self.put_relation(&changed)?;
                return self.check_attributes_unused(relation, &changed);
            }
            TypeChange::AddValue { .. } | TypeChange::RenameValue { .. } | TypeChange::Domain(_) => {
                return Err(not_an_enum(&relation.name));
            }
        }
        self.put_relation(&changed)
    }

    async fn alter_attribute(&self, composite: &mut Relation, change: &AttributeChange) -> SqlResult<()> {
        match change {
            AttributeChange::Add(attribute) => {
                check_free(composite, &attribute.name)?;
                self.check_column_name(composite, &fold(&attribute.name))?;
                composite.columns.push(self.attribute(attribute)?);
            }
            AttributeChange::Drop {
                name,
                if_exists,
                cascade,
            } => self.alter_drop_column(composite, name, *if_exists, *cascade).await?,
            AttributeChange::SetType(attribute) => {
                let (at, new) = (column_at(composite, &attribute.name)?, self.attribute(attribute)?);
                self.check_row_type_unused(composite)?;
                let column = &mut composite.columns[usize::from(at)];
                (column.ty, column.domain) = (new.ty, new.domain);
            }
            AttributeChange::Rename { old, new } => self.alter_rename_column(composite, old, new)?,
        }
        Ok(())
    }

    /// 0A000 if a stored definition names an attribute that is gone, renamed or retyped, and can no longer be bound.
    fn check_attributes_unused(&self, old: &Relation, new: &Relation) -> SqlResult<()> {
        let changed = old.live_columns().filter(|(at, column)| {
            let after = &new.columns[usize::from(*at)];
            (&after.name, after.ty) != (&column.name, column.ty)
        });
        let names: Vec<String> = changed.map(|(_, column)| column.name.replace('"', "\"\"")).collect();
        let (newer, session) = (self.catalog_so_far(), &*self.context.session);
        let mut check = |text: &str, site: Site<'_>| -> SqlResult<Option<String>> {
            let is_broken = names.iter().any(|name| text.contains(name))
                && Definition::bind(self.catalog(), session, text, site).is_ok()
                && self.seeing(&newer, || Definition::bind(&newer, session, text, site).is_err());
            match is_broken {
                true => Err(SqlError::unsupported(format!(
                    "changing an attribute of type {} that a definition uses",
                    old.name
                ))
                .hint("Drop the view, index, check or default first.")),
                false => Ok(None),
            }
        };
        let database = |schema: u32| newer.schemas.get(&schema).map(|schema| schema.database);
        let is_near = |schema: u32| database(schema) == database(old.schema);
        for relation in self.relations_so_far(|relation| is_near(relation.schema)) {
            stored::rewrite_relation(&relation, &mut check)?;
        }
        for user in newer.types.values().filter(|user| is_near(user.schema)) {
            stored::rewrite_type(user, &mut check)?;
        }
        Ok(())
    }
}

fn check_free(composite: &Relation, name: &Ident) -> SqlResult<()> {
    let name = fold(name);
    match find_column(composite, &name) {
        Some(_) => Err(SqlError::new(
            SqlState::DUPLICATE_COLUMN,
            format!("column \"{name}\" of relation \"{}\" already exists", composite.name),
        )),
        None => Ok(()),
    }
}
