//! CREATE TABLE … (LIKE source …): columns at once, and what hangs on them when the table's own constraints are there.

use std::collections::HashMap;
use std::sync::Arc;

use sqlparser::ast::ObjectName;

use super::Ddl;
use super::create_index::{distinct_label, expression_label};
use super::inherit::merge_types;
use super::inherit_rules::check_no_inherit;
use super::names::position;
use super::sequence::SequenceBuilder;
use crate::catalog::{
    Column, Constraint, ConstraintKind, Index, IndexKey, IndexSource, Origin, Relation, RelationKind, acl,
};
use crate::parse::ddl::LikeOptions;
use crate::{SqlError, SqlResult, SqlState, parse};

/// A source whose constraints and indexes are still to be copied.
pub(super) struct Like {
    source: Arc<Relation>,
    options: LikeOptions,
    /// Position in the source → position in the new table.
    places: HashMap<u16, u16>,
}

impl Like {
    /// A partition's parent, whose indexes it has.
    pub(super) fn parent(source: Arc<Relation>, places: HashMap<u16, u16>) -> Like {
        let options = LikeOptions::default();
        Like {
            source,
            options,
            places,
        }
    }
}

impl Ddl<'_> {
    /// Copies the columns of a LIKE source.
    pub(super) async fn copy_like(
        &self,
        table: &mut Relation,
        name: &ObjectName,
        options: LikeOptions,
    ) -> SqlResult<Like> {
        let source = self.find(name).map_err(|error| error.at(position(name)))?.clone();
        if source.kind == RelationKind::Sequence {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("relation \"{}\" is invalid in LIKE clause", source.name),
            )
            .detail("This operation is not supported for sequences."));
        }
        let is_guarded = matches!(source.kind, RelationKind::Table | RelationKind::View);
        if is_guarded && !self.catalog().may(self.owner(), source.guarded(), acl::SELECT) {
            return Err(acl::denied(source.word(), &source.name));
        }
        let mut places = HashMap::new();
        for (position, column) in source.live_columns() {
            let mut known = table.columns.iter();
            let inherited = known.position(|known| known.name == column.name && known.origin.is_only_inherited);
            if inherited.is_none() {
                self.check_column_name(table, &column.name)?;
            }
            let attribute = inherited.unwrap_or(table.columns.len()) as u16;
            places.insert(position, attribute);
            let mut copy = Column {
                not_null: column.not_null,
                domain: column.domain,
                ..Column::new(column.name.clone(), column.ty)
            };
            match (column.identity, column.generated) {
                (Some(identity), _) if options.identity => {
                    let owned = self.owned_sequences(source.id, Some(position));
                    let builder = match owned.first().and_then(|sequence| sequence.sequence.as_ref()) {
                        Some(parameters) => SequenceBuilder::from_existing(parameters, None),
                        None => SequenceBuilder::of(column.ty),
                    };
                    let sequence = self
                        .owned_sequence(table, &column.name, builder, Some((table.id, attribute)))
                        .await?;
                    copy.default = Some(format!("nextval('{sequence}'::regclass)"));
                    copy.identity = Some(identity);
                }
                (Some(_), _) => {}
                (None, true) if options.generated => {
                    copy.default.clone_from(&column.default);
                    copy.generated = true;
                }
                (None, true) => {}
                (None, false) if options.defaults => copy.default.clone_from(&column.default),
                (None, false) => {}
            }
            if options.comments {
                copy.comment.clone_from(&column.comment);
            }
            match inherited {
                Some(at) => self.merge_column(&mut table.columns[at], copy)?,
                None => table.columns.push(copy),
            }
        }
        Ok(Like {
            source,
            options,
            places,
        })
    }

    /// Makes an inherited column the table's own as well.
    fn merge_column(&self, inherited: &mut Column, own: Column) -> SqlResult<()> {
        let message = format!("merging column \"{}\" with inherited definition", own.name);
        self.notice(SqlState::SUCCESSFUL_COMPLETION, message);
        merge_types(inherited, &own, "column", &*self.context.session)?;
        inherited.not_null |= own.not_null;
        inherited.comment = own.comment;
        inherited.origin.is_only_inherited = false;
        if own.default.is_some() && !inherited.generated {
            (inherited.default, inherited.generated, inherited.identity) = (own.default, own.generated, own.identity);
        }
        Ok(())
    }

    /// Copies the constraints and indexes of a LIKE source. Foreign keys are never copied.
    pub(super) async fn finish_like(&self, table: &mut Relation, like: Like) -> SqlResult<()> {
        if like.options.constraints {
            for constraint in &like.source.constraints {
                let ConstraintKind::Check { expression } = &constraint.kind else {
                    continue;
                };
                if let Some(at) = table.constraints.iter().position(|known| known.name == constraint.name) {
                    let is_inherited = table.constraints[at].origin.is_only_inherited;
                    if is_inherited && self.is_same_check(table, at, (&*like.source, expression.as_str())) {
                        let message = format!("merging constraint \"{}\" with inherited definition", constraint.name);
                        self.notice(SqlState::SUCCESSFUL_COMPLETION, message);
                        table.constraints[at].origin.is_only_inherited = false;
                        continue;
                    }
                    return Err(SqlError::new(
                        SqlState::DUPLICATE_OBJECT,
                        format!("check constraint \"{}\" already exists", constraint.name),
                    ));
                }
                check_no_inherit(table, constraint.origin.no_inherit)?;
                table.constraints.push(Constraint {
                    id: self.allocate_oid().await?,
                    name: constraint.name.clone(),
                    kind: constraint.kind.clone(),
                    deferral: constraint.deferral,
                    is_unproven: false,
                    comment: constraint.comment.clone().filter(|_| like.options.comments),
                    origin: Origin {
                        no_inherit: constraint.origin.no_inherit,
                        ..Origin::default()
                    },
                });
            }
        }
        if like.options.indexes {
            for index in &like.source.indexes {
                self.copy_index(table, &like, index).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn copy_index(&self, table: &mut Relation, like: &Like, index: &Index) -> SqlResult<()> {
        let is_primary = like.source.is_primary(index);
        if is_primary && table.indexes.iter().any(|own| table.is_primary(own)) {
            return Err(SqlError::new(
                SqlState::INVALID_TABLE_DEFINITION,
                format!("multiple primary keys for table \"{}\" are not allowed", table.name),
            ));
        }
        let place = |position: &u16| like.places.get(position).copied().unwrap_or(*position);
        let keys: Vec<IndexKey> = index
            .keys
            .iter()
            .map(|key| IndexKey {
                source: match &key.source {
                    IndexSource::Column(position) => IndexSource::Column(place(position)),
                    expression => expression.clone(),
                },
                ..key.clone()
            })
            .collect();
        let mut names: Vec<String> = Vec::with_capacity(keys.len());
        for key in &keys {
            let name = match &key.source {
                IndexSource::Column(position) => table.columns[usize::from(*position)].name.clone(),
                IndexSource::Expression(text) => expression_label(&parse::parse_expression(text)?),
            };
            names.push(distinct_label(&names, name));
        }
        let constraint = like.source.constraints.iter().find(|constraint| {
            matches!(constraint.kind,
                ConstraintKind::PrimaryKey { index: id } | ConstraintKind::Unique { index: id } | ConstraintKind::Exclusion { index: id } if id == index.id)
        });
        let taken: Vec<String> = table
            .indexes
            .iter()
            .map(|known| known.name.clone())
            .chain([table.name.clone()])
            .collect();
        let name = match (is_primary, constraint) {
            (true, _) => self.choose_name(table.schema, &table.name, "", "pkey", &taken),
            (false, Some(_)) if index.is_exclusion() => {
                self.choose_name(table.schema, &table.name, &names.join("_"), "excl", &taken)
            }
            (false, Some(_)) => self.choose_name(table.schema, &table.name, &names.join("_"), "key", &taken),
            (false, None) => self.choose_name(table.schema, &table.name, &names.join("_"), "idx", &taken),
        };
        let id = self.allocate_oid().await?;
        for key in &keys {
            if let (true, IndexSource::Column(position)) = (is_primary, &key.source) {
                table.columns[*position as usize].not_null = true;
            }
        }
        table.indexes.push(Index {
            id,
            name: name.clone(),
            keys,
            include: index.include.iter().map(place).collect(),
            comment: index.comment.clone().filter(|_| like.options.comments),
            origin: Default::default(),
            is_building: false,
            ..index.clone()
        });
        if let Some(constraint) = constraint {
            let kind = match constraint.kind {
                ConstraintKind::PrimaryKey { .. } => ConstraintKind::PrimaryKey { index: id },
                ConstraintKind::Exclusion { .. } => ConstraintKind::Exclusion { index: id },
                _ => ConstraintKind::Unique { index: id },
            };
            table.constraints.push(Constraint {
                id: self.allocate_oid().await?,
                name,
                kind,
                deferral: constraint.deferral,
                is_unproven: false,
                comment: constraint.comment.clone().filter(|_| like.options.comments),
                origin: Default::default(),
            });
        }
        super::shard_key::follow(table)
    }
}
