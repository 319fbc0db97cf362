//! TableProgram: what a table demands of its rows, compiled once per table version.

use std::sync::Arc;

use planner_binder::foreign_key::Key;
use storage::{Action, Datum, Path, PathOp};

use crate::bind::Purpose;
use crate::catalog::{Catalog, ConstraintKind, Index, IndexMethod, IndexSource, KeyPath, Relation};
use crate::eval::{EvalContext, Program, SessionView};
use crate::modify::documents::{self, DocumentColumn};
use crate::partition::Routing;
use crate::{SqlResult, types};

pub use planner_binder::row_program::{RowProgram, compile, row_layout, row_program};

/// Compiled defaults, generated columns, checks and index keys of a table. Programs run over a full row: slot = attnum - 1.
pub struct TableProgram {
    /// The table.
    pub table: Arc<Relation>,
    /// Positions of the primary key's columns; empty if rows have a hidden row id.
    pub primary_key: Vec<u16>,
    /// Generated columns in order: position, expression.
    pub generated: Vec<(u16, RowProgram)>,
    /// CHECK constraints: name, expression.
    pub checks: Vec<(String, RowProgram)>,
    /// B-tree indexes other than the primary key.
    pub indexes: Vec<IndexProgram>,
    /// GIN indexes.
    pub inverted: Vec<IndexProgram>,
    /// Whatever is computed from the row or constrains it; generated columns come first.
    pub(super) dependents: Vec<Dependent>,
    /// Columns of type jsonb.
    pub(super) documents: Vec<DocumentColumn>,
    /// Where the rows of a partitioned table belong.
    pub routing: Option<Routing>,
    /// Values of rows written before a column was added.
    missing: Vec<(u16, Datum)>,
}

/// A generated column, constraint or index: when one of its triggers is written, all that it reads must stand still.
pub(super) struct Dependent {
    /// What it is, for EXPLAIN (LOCKS).
    pub(super) name: String,
    pub(super) triggers: Vec<Path>,
    /// The same paths, unless it looks only at what is written below its triggers.
    pub(super) reads: Vec<Path>,
    /// The column that it fills, if it is a generated one.
    pub(super) generates: Option<u16>,
}

impl Dependent {
    fn new(name: String, reads: Vec<Path>) -> Self {
        Self {
            name,
            triggers: reads.clone(),
            reads,
            generates: None,
        }
    }

    pub(super) fn is_touched(&self, is_written: impl Fn(&Path) -> bool) -> bool {
        self.triggers.iter().any(is_written)
    }
}

/// Keys of an index as programs.
pub struct IndexProgram {
    /// The index.
    pub index: Index,
    /// Keys in order.
    pub keys: Vec<RowProgram>,
    /// Predicate of a partial index.
    pub predicate: Option<RowProgram>,
    /// The operators, if an exclusion constraint owns the index.
    pub exclusion: Option<super::exclusion::Exclusion>,
    /// For each key that is only a place inside a document: the column and the path.
    pub(super) paths: Vec<Option<(u16, KeyPath)>>,
}

impl IndexProgram {
    /// Of an inverted index, what every update needs: its predicate, and the keys that are computed. The entries of a key that
    /// is a column or a place in one follow from what is written alone (GIN2).
    pub(super) fn whole_reads(&self, table: &Relation) -> Vec<Path> {
        let is_computed = |(position, program): &(usize, &RowProgram)| {
            let is_place = matches!(self.index.keys[*position].source, IndexSource::Column(_))
                || self.paths[*position]
                    .as_ref()
                    .is_some_and(|(_, path)| path.cast.is_none());
            !is_place
                || program
                    .reads
                    .iter()
                    .any(|path| table.columns[usize::from(path.column)].generated)
        };
        let computed = self
            .keys
            .iter()
            .enumerate()
            .filter(is_computed)
            .map(|(_, program)| program);
        computed
            .chain(&self.predicate)
            .flat_map(|program| program.reads.clone())
            .collect()
    }

    /// Paths of the row that decide about the entry.
    pub fn reads(&self) -> impl Iterator<Item = &Path> {
        self.keys
            .iter()
            .chain(&self.predicate)
            .flat_map(|program| &program.reads)
    }
}

impl TableProgram {
    /// Compiles a table's programs.
    ///
    /// # Errors
    /// What binding the stored expressions reports, which means that the registry and this build disagree.
    pub fn new(catalog: &Catalog, session: &dyn SessionView, table: &Arc<Relation>) -> SqlResult<Self> {
        let row = |text: &str, purpose, target| row_program(catalog, session, table, text, purpose, target);
        let mut program = TableProgram {
            table: table.clone(),
            primary_key: Vec::new(),
            generated: Vec::new(),
            checks: Vec::new(),
            indexes: Vec::new(),
            inverted: Vec::new(),
            dependents: Vec::new(),
            documents: documents::columns_of(table),
            routing: Routing::new(catalog, session, table)?,
            missing: Vec::new(),
        };
        for (at, column) in table.live_columns() {
            if let (true, Some(text)) = (column.generated, &column.default) {
                program
                    .generated
                    .push((at, row(text, Purpose::Generated, Some(column.ty))?));
            }
            if let Some(text) = &column.missing {
                program.missing.push((at, types::input(column.ty, text, session)?));
            }
        }
        for constraint in &table.constraints {
            if let ConstraintKind::Check { expression } = &constraint.kind {
                program
                    .checks
                    .push((constraint.name.clone(), row(expression, Purpose::Check, None)?));
            }
        }
        // PostgreSQL evaluates checks in the order of their names.
        program.checks.sort_by(|a, b| a.0.cmp(&b.0));
        for index in &table.indexes {
            let mut keys = Vec::with_capacity(index.keys.len());
            for key in &index.keys {
                keys.push(match &key.source {
                    IndexSource::Column(at) => RowProgram {
                        program: Program::slot(*at as usize, key.ty),
                        reads: vec![Path {
                            column: *at,
                            steps: Vec::new(),
                        }],
                    },
                    IndexSource::Expression(text) => row(text, Purpose::Index, None)?,
                });
            }
            if index.primary {
                program.primary_key = keys
                    .iter()
                    .filter_map(|key| key.program.as_slot())
                    .map(|slot| slot as u16)
                    .collect();
                continue;
            }
            let predicate = index
                .predicate
                .as_deref()
                .map(|text| row(text, Purpose::IndexPredicate, None))
                .transpose()?;
            let paths = index
                .keys
                .iter()
                .map(|key| key_path(catalog, session, table, &key.source));
            let compiled = IndexProgram {
                index: index.clone(),
                keys,
                predicate,
                paths: paths.collect(),
                exclusion: super::exclusion::Exclusion::of(catalog, session, index)?,
            };
            match index.method {
                IndexMethod::Btree => program.indexes.push(compiled),
                IndexMethod::Gin => program.inverted.push(compiled),
                IndexMethod::Hnsw { .. } => {}
            }
        }
        program.dependents = program.find_dependents();
        Ok(program)
    }

    fn find_dependents(&self) -> Vec<Dependent> {
        let generated = self.generated.iter().map(|(at, generated)| Dependent {
            generates: Some(*at),
            ..Dependent::new(
                format!("generated column {}", self.table.columns[usize::from(*at)].name),
                generated.reads.clone(),
            )
        });
        let checks = self.checks.iter();
        let checks = checks.map(|(name, check)| (format!("constraint {name}"), check.reads.clone()));
        // Whatever its checks are now: adding one does not change the table's version.
        let domains = self.table.live_columns().filter(|(_, column)| column.domain.is_some());
        let domains = domains.map(|(at, column)| (format!("the domain of {}", column.name), vec![Path::column(at)]));
        let indexes = self.indexes.iter();
        let indexes = indexes.map(|index| (format!("index {}", index.index.name), index.reads().cloned().collect()));
        let others = checks
            .chain(domains)
            .chain(indexes)
            .map(|(name, reads)| Dependent::new(name, reads));
        let mut dependents: Vec<Dependent> = generated.chain(others).collect();
        for constraint in &self.table.constraints {
            // A parent is looked for by all parts of its key, those that stay too.
            let Some(key) = Key::of(&constraint.kind).filter(|key| key.columns.len() > 1 || !key.paths.is_empty())
            else {
                continue;
            };
            let mut dependent = Dependent::new(format!("constraint {}", constraint.name), key.reads());
            if key.columns.len() == 1 && !self.table.columns[usize::from(key.columns[0])].generated {
                dependent.reads.clear();
            }
            dependents.push(dependent);
        }
        for index in &self.inverted {
            let all = Dependent::new(format!("index {}", index.index.name), index.reads().cloned().collect());
            // A row that enters or leaves a partial index does so with all its entries.
            if let Some(predicate) = &index.predicate {
                let triggers = predicate.reads.clone();
                dependents.push(Dependent {
                    triggers,
                    ..Dependent::new(all.name.clone(), all.reads.clone())
                });
            }
            dependents.push(Dependent {
                reads: index.whole_reads(&self.table),
                ..all
            });
        }
        dependents
    }

    /// Completes a stored row: columns added since it was written get their missing values. Returns the number of
    /// columns that were stored.
    pub fn complete(&self, row: &mut Vec<Datum>) -> usize {
        let stored = row.len();
        if stored >= self.table.columns.len() {
            return stored;
        }
        row.resize(self.table.columns.len(), Datum::Null);
        for (at, value) in self.missing.iter().filter(|(at, _)| *at as usize >= stored) {
            row[*at as usize] = value.clone();
        }
        stored
    }

    /// Puts in front of a delta the missing values that it would otherwise replace by NULL, when it extends a row that is
    /// stored with `stored_width` columns.
    pub(super) fn backfill(&self, stored_width: usize, operations: &mut Vec<PathOp>) {
        let Some(last) = operations.iter().map(|operation| operation.path.column).max() else {
            return;
        };
        let extended = self
            .missing
            .iter()
            .filter(|(at, _)| usize::from(*at) >= stored_width && *at <= last);
        let backfills = extended.map(|(at, value)| PathOp {
            path: Path::column(*at),
            action: Action::Backfill(value.clone()),
        });
        operations.splice(0..0, backfills);
    }

    /// Computes the generated columns of a row.
    ///
    /// # Errors
    /// What the expressions raise.
    pub fn generate(&self, row: &mut [Datum], context: &EvalContext<'_>) -> SqlResult<()> {
        for (at, generated) in &self.generated {
            row[*at as usize] = generated.program.eval(row, context)?;
        }
        Ok(())
    }

    /// Checks NOT NULL and CHECK.
    ///
    /// # Errors
    /// 23502, 23514, and what the expressions raise.
    pub fn check(&self, row: &[Datum], context: &EvalContext<'_>) -> SqlResult<()> {
        for (at, column) in self.table.live_columns() {
            if let Some(domain) = column.domain {
                crate::domain::check(context.session, domain, &row[at as usize])?;
            }
            crate::domain::check_within(context.session, column.ty.oid, &row[at as usize])?;
            if column.not_null && row[at as usize].is_null() {
                return Err(super::violation::not_null(&self.table, at, row, context));
            }
        }
        for (name, check) in &self.checks {
            // NULL passes: a check must not be false.
            if let Datum::Bool(false) = check.program.eval(row, context)? {
                return Err(super::violation::check(&self.table, name, row, context));
            }
        }
        Ok(())
    }
}

/// The column and the path of an index key that is only a place inside a document.
fn key_path(
    catalog: &Catalog,
    session: &dyn SessionView,
    table: &Relation,
    source: &IndexSource,
) -> Option<(u16, KeyPath)> {
    let IndexSource::Expression(text) = source else {
        return None;
    };
    let expr = crate::parse::parse_expression(text).ok()?;
    let (name, path) = KeyPath::of(&expr, &|ty| crate::stored::column_type(catalog, session, ty)).ok()??;
    let (at, _) = table
        .live_columns()
        .find(|(_, column)| column.name == name && column.ty.oid == types::oid::JSONB)?;
    Some((at, path))
}
