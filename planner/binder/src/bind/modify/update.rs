//! UPDATE: the target's scan, FROM, WHERE, and the assignments.

use std::sync::Arc;

use sqlparser::ast as sql;

use super::through::Quals;
use super::{Target, modify, named_table};
use crate::bind::Binder;
use crate::bind::context::Context;
use crate::bind::policy::guarding;
use crate::bind::scope::Item;
use crate::bound::OutputColumn;
use crate::bound::{ColumnId, Expr, ExprKind, JoinKind, Modify, ModifyKind, Rel};
use crate::catalog::{Relation, RelationKind, acl};
use crate::{SqlError, SqlResult, SqlState, Type};

/// Of the target in a source: its row key, its columns, and the OID of its table if it has several.
type TargetIds = (ColumnId, Vec<(u16, ColumnId)>, Option<ColumnId>);

/// The source of UPDATE or DELETE.
pub(super) struct ChangeSource {
    pub rel: Rel,
    pub row_key: ColumnId,
    pub old_columns: Vec<(u16, ColumnId)>,
    pub recheck: Option<Expr>,
}

impl Binder<'_> {
    pub(super) fn bind_update(&mut self, update: &sql::Update) -> SqlResult<Modify> {
        // What other databases have, and sqlparser reads.
        let foreign = [
            (update.or.is_some(), "or"),
            (!update.table.joins.is_empty(), "join"),
            (!update.order_by.is_empty(), "order"),
            (update.limit.is_some(), "limit"),
        ];
        if let Some((_, word)) = foreign.iter().find(|(is_there, _)| *is_there) {
            return Err(self.syntax_error_at(word));
        }
        let (name, alias) = named_table(&update.table.relation)?;
        let mut target = self.modify_target(name, alias.map(|alias| &alias.name), "UPDATE")?;
        let from: &[sql::TableWithJoins] = match &update.from {
            None => &[],
            Some(sql::UpdateTableFromKind::AfterSet(from)) => from,
            Some(sql::UpdateTableFromKind::BeforeSet(_)) => {
                return Err(SqlError::new(
                    SqlState::SYNTAX_ERROR,
                    "syntax error at or near \"FROM\"",
                ));
            }
        };
        let (scan, rel) = self.change_from(&mut target, from)?;
        let assignments = self.bind_assignments(&target, &update.assignments, &scan.1)?;
        let mut source = self.change_where(&target, scan.0, rel, scan.1, update.selection.as_ref())?;
        let reads = self.reads_target();
        let row = self.show_new_row(&target)?;
        let mut returning = self.bind_returning(update.returning.as_ref())?;
        let (mut check_options, demanded) = self.check_options(&target, row.2);
        returning.extend(demanded);
        let reads = reads || self.reads_target();
        self.secure_source(&target, &mut source, reads)?;
        if let Some(demand) = self.secure_updated(&target, &row.0, reads)? {
            self.add_demand((&mut check_options, &mut returning), &target, demand);
        }
        let kind = ModifyKind::Update {
            source: source.rel,
            row_key: source.row_key,
            old_columns: source.old_columns,
            assignments,
            recheck: source.recheck,
        };
        let mut modify = modify(&target, kind, row.0, row.1);
        modify.returning = returning;
        modify.check_options = check_options;
        modify.source_oid = scan.2;
        Ok(modify)
    }

    /// The target's scan joined with FROM or USING: the row key and old columns, and the relation.
    pub(super) fn change_from(
        &mut self,
        target: &mut Target,
        from: &[sql::TableWithJoins],
    ) -> SqlResult<(TargetIds, Rel)> {
        let (mut rel, mut item, (row_key, old_columns, source_oid)) = self.target_rows(target)?;
        if !target.layers.is_empty() {
            let quals;
            (item, quals, _) = self.show_through(target, item, &old_columns)?;
            let guarded = |(view, qual): (Arc<Relation>, Expr)| {
                if view.row_security.barrier == Some(true) {
                    guarding(qual)
                } else {
                    qual
                }
            };
            target.quals = quals.into_iter().map(guarded).collect();
        }
        // FROM cannot refer to the target, not even with LATERAL.
        item.lateral_only = true;
        item.lateral_ok = false;
        item.is_target = true;
        item.needs_if_read = self.needs_of_target(target, acl::SELECT);
        self.scope().items.push(item);

        if !from.is_empty() {
            let right = self.bind_from(from)?;
            rel = Rel::Join {
                kind: JoinKind::Cross,
                left: Box::new(rel),
                right: Box::new(right),
                on: None,
                lateral: false,
            };
        }
        let item = &mut self.scope().items[0];
        item.lateral_only = false;
        item.lateral_ok = true;
        Ok(((row_key, old_columns, source_oid), rel))
    }

    /// All rows of the target. A view with an INSTEAD OF trigger has the whole row in place of a key.
    fn target_rows(&mut self, target: &Target) -> SqlResult<(Rel, Item, TargetIds)> {
        let table = &target.table;
        let (alias, aliased) = match target.layers.is_empty() {
            true => (target.alias.clone(), target.aliased),
            false => (table.name.as_str().into(), false),
        };
        let (mut scan, mut item) = self.make_scan(table, &alias, aliased);
        let row_key = scan.row_key.expect("made with one");
        let old_columns = scan.columns.iter().map(|(column, at)| (*at, column.id)).collect();
        if table.kind != RelationKind::View {
            scan.members = self.members_of(table, target.is_only)?;
            let source_oid = scan.table_oid.filter(|_| scan.members.is_some());
            return Ok((Rel::Scan(scan), item, (row_key, old_columns, source_oid)));
        }
        (item.row_key, item.table_oid) = (None, None);
        let query = self.view_query(table)?;
        let values: Vec<Expr> = query.columns.iter().map(crate::bind::expr_column).collect();
        let whole = Expr {
            kind: ExprKind::Row(values.clone()),
            ty: item.row_type,
            position: None,
        };
        let mut columns: Vec<_> = scan.columns.into_iter().map(|(column, _)| column).zip(values).collect();
        columns.push((
            OutputColumn {
                id: row_key,
                name: "wholerow".into(),
                ty: whole.ty,
            },
            whole,
        ));
        Ok((
            Rel::Project {
                input: Box::new(query.rel),
                columns,
            },
            item,
            (row_key, old_columns, None),
        ))
    }

    /// WHERE over the source.
    pub(super) fn change_where(
        &mut self,
        target: &Target,
        row_key: ColumnId,
        rel: Rel,
        old_columns: Vec<(u16, ColumnId)>,
        selection: Option<&sql::Expr>,
    ) -> SqlResult<ChangeSource> {
        // What views demand comes first, as in PostgreSQL.
        let mut parts = target.quals.clone();
        if let Some(condition) = selection {
            parts.push(self.bind_condition(Context::Where, condition, "WHERE")?);
        }
        let predicate = match parts.len() {
            0 | 1 => parts.pop(),
            _ => Some(Expr {
                kind: ExprKind::And(parts),
                ty: Type::BOOL,
                position: None,
            }),
        };
        let Some(predicate) = predicate else {
            return Ok(ChangeSource {
                rel,
                row_key,
                old_columns,
                recheck: None,
            });
        };
        let rel = Rel::Filter {
            input: Box::new(rel),
            predicate: predicate.clone(),
        };
        Ok(ChangeSource {
            rel,
            row_key,
            old_columns,
            recheck: Some(predicate),
        })
    }

    /// From here on the target's name means the row as it will be (or was, for DELETE).
    #[allow(clippy::type_complexity, reason = "three facts of one row, taken apart at once")]
    pub(super) fn show_new_row(&mut self, target: &Target) -> SqlResult<(Vec<(u16, ColumnId)>, ColumnId, Quals)> {
        let alias: Arc<str> = target.alias.clone();
        let row = self.row_item(target, &alias)?;
        let item: Item = row.item;
        let items = &mut self.scope().items;
        if let Some(first) = items.first_mut() {
            *first = item;
        } else {
            items.push(item);
        }
        Ok((row.ids, row.table_oid, row.quals))
    }
}
