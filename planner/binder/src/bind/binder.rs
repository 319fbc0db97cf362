//! Binder: what one statement's binding shares: catalog, session, parameters, column ids, the stack of scopes.

use std::collections::HashMap;
use std::collections::HashSet;
use std::sync::Arc;

use crate::bound::{ColumnId, CteId, OutputColumn};
use crate::catalog::Catalog;
use crate::eval::SessionView;
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState, Type};

use super::cte::CteEntry;
use super::meaning::Meanings;
use super::permission::Need;
use super::position::Source;
use super::routine::Arguments;
use super::scope::Scope;
pub(super) use crate::depth::grow;

/// Most columns of a row, as in PostgreSQL.
pub(super) const TARGETS_MAX: usize = 1664;

/// Binds one statement.
pub struct Binder<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) session: &'a dyn SessionView,
    /// The text positions are counted in; another one while a view's query is bound.
    pub(super) source: Source,
    /// Types of parameters: given by the client, or inferred.
    parameters: Vec<Option<Type>>,
    /// Facts about every column id given out.
    columns: Vec<ColumnFacts>,
    /// Columns that only say whether an outer join found a row.
    pub(super) presence_columns: HashSet<ColumnId>,
    /// Positions of the values of domains that a cast made plain values.
    pub(super) casts_to_base: HashSet<u32>,
    /// Parameters that are text only because they are fields of `ROW(…)`; a cast of the row may give them another type.
    pub(super) row_parameters: HashSet<usize>,
    next_cte: u32,
    /// Query levels from the outermost to the innermost.
    pub(super) scopes: Vec<Scope>,
    /// WITH items in reach, innermost last.
    pub(super) ctes: Vec<CteEntry>,
    /// Whether a WITH item is being bound: what it has in a WITH of its own may not modify data.
    pub(super) is_in_cte: bool,
    /// References to each WITH item.
    pub(super) cte_references: HashMap<u32, u32>,
    /// Views being expanded, against endless recursion.
    pub(super) views: Vec<u32>,
    /// Schema of the view being expanded: its names are looked up there first.
    pub(super) home_schema: Option<u32>,
    /// Names outside of a view's text are out of its reach: scopes below this one.
    pub(super) scope_floor: usize,
    /// Arguments of the function whose body is bound.
    pub(super) arguments: Option<Arguments>,
    /// What the statement needs privileges for.
    pub(super) needs: Vec<Need>,
    /// What the names of the text mean, if somebody wants to know.
    pub(super) meanings: Option<Box<Meanings>>,
    /// Functions whose bodies are being put in place of their calls, against endless recursion.
    pub(super) inlining: Vec<u32>,
    /// The variables of the PL/pgSQL function whose statement is bound.
    pub(super) variables: Option<Arc<super::Variables>>,
    /// What each parameter stands for then.
    pub(super) used_variables: Vec<super::VariableUse>,
    /// The columns that are read or written, for column privileges.
    pub(super) column_uses: Vec<super::permission::ColumnUse>,
    /// Tables whose policies are being bound, against endless recursion.
    pub(super) securing: Vec<u32>,
    /// Whether the statement is only looked at, so that neither privileges nor policies count.
    pub(super) is_inspected: bool,
    /// Whether the next call that is resolved is that of CALL.
    pub(super) expects_procedure: bool,
}

/// What is known of a column id.
#[derive(Clone, Debug)]
pub(super) struct ColumnFacts {
    /// Query level that produces it.
    pub level: usize,
    /// Alias of its table, for messages.
    pub table: Option<Arc<str>>,
    /// Name, for messages.
    pub name: Arc<str>,
    /// Table and attnum it is stored in, or zeros.
    pub origin: (u32, i16),
    /// Type.
    pub ty: Type,
    /// The domain that its values are declared to be of.
    pub domain: Option<u32>,
}

impl<'a> Binder<'a> {
    /// A binder for one statement. `parameter_types` are the client's hints: 0 and missing ones are inferred.
    pub fn new(catalog: &'a Catalog, session: &'a dyn SessionView, parameter_types: &[u32]) -> Self {
        let hints = parameter_types.iter().map(|&hint| {
            let known = hint != 0 && hint != oid::UNKNOWN;
            known.then(|| Type::new(hint))
        });
        Self {
            catalog,
            session,
            source: Source::default(),
            parameters: hints.collect(),
            columns: Vec::new(),
            presence_columns: HashSet::new(),
            casts_to_base: HashSet::new(),
            row_parameters: HashSet::new(),
            next_cte: 0,
            scopes: Vec::new(),
            ctes: Vec::new(),
            is_in_cte: false,
            cte_references: HashMap::new(),
            views: Vec::new(),
            home_schema: None,
            scope_floor: 0,
            arguments: None,
            needs: Vec::new(),
            meanings: None,
            inlining: Vec::new(),
            variables: None,
            used_variables: Vec::new(),
            column_uses: Vec::new(),
            securing: Vec::new(),
            is_inspected: false,
            expects_procedure: false,
        }
    }

    /// Reads with the rights of a view's owner.
    pub fn for_owner_of(mut self, view: u32) -> Self {
        self.views.push(view);
        self
    }

    /// Binds without privileges and policies, for a statement that will not run.
    pub fn inspecting(mut self) -> Self {
        self.is_inspected = true;
        self
    }

    /// Types of the parameters used so far.
    ///
    /// # Errors
    /// 42P18 if no context told the type of one.
    pub fn parameter_types(&self) -> SqlResult<Vec<Type>> {
        self.parameters
            .iter()
            .enumerate()
            .map(|(i, ty)| {
                ty.ok_or_else(|| {
                    SqlError::new(
                        SqlState::INDETERMINATE_DATATYPE,
                        format!("could not determine data type of parameter ${}", i + 1),
                    )
                })
            })
            .collect()
    }

    /// The type of a parameter as far as it is known.
    pub(super) fn parameter(&mut self, index: usize) -> Option<Type> {
        if self.parameters.len() <= index {
            self.parameters.resize(index + 1, None);
        }
        self.parameters[index]
    }

    /// Fixes the type of a parameter that had none.
    pub(super) fn set_parameter(&mut self, index: usize, ty: Type) {
        if self.parameters.len() <= index {
            self.parameters.resize(index + 1, None);
        }
        self.parameters[index] = Some(Type::new(ty.oid));
    }

    /// Puts other parameters in the place of the statement's.
    pub(super) fn swap_parameters(&mut self, parameters: &mut Vec<Option<Type>>) {
        std::mem::swap(&mut self.parameters, parameters);
    }

    /// The current query level.
    pub(super) fn level(&self) -> usize {
        self.scopes.len().saturating_sub(1)
    }

    /// A fresh column of the current level.
    pub(super) fn new_column(&mut self, name: &str, ty: Type) -> OutputColumn {
        self.new_column_of(None, name, ty, (0, 0))
    }

    /// A fresh column of a table or alias.
    pub(super) fn new_column_of(
        &mut self,
        table: Option<&Arc<str>>,
        name: &str,
        ty: Type,
        origin: (u32, i16),
    ) -> OutputColumn {
        let id = ColumnId(self.columns.len() as u32);
        let level = self.level();
        self.columns.push(ColumnFacts {
            level,
            table: table.cloned(),
            name: name.into(),
            origin,
            ty,
            domain: None,
        });
        OutputColumn {
            id,
            name: name.to_owned(),
            ty,
        }
    }

    /// Facts about a column id.
    pub(super) fn facts(&self, id: ColumnId) -> &ColumnFacts {
        &self.columns[id.0 as usize]
    }

    /// Remembers where a column's values come from.
    pub(super) fn set_origin(&mut self, id: ColumnId, origin: (u32, i16)) {
        self.columns[id.0 as usize].origin = origin;
    }

    /// Remembers the domain of a column's values.
    pub(super) fn set_domain(&mut self, id: ColumnId, domain: Option<u32>) {
        self.columns[id.0 as usize].domain = domain;
    }

    pub(super) fn new_cte(&mut self) -> CteId {
        self.next_cte += 1;
        CteId(self.next_cte)
    }

    /// The innermost scope.
    pub(super) fn scope(&mut self) -> &mut Scope {
        if self.scopes.is_empty() {
            self.scopes.push(Scope::default());
        }
        let last = self.scopes.len() - 1;
        &mut self.scopes[last]
    }

    /// Runs `f` one query level deeper, and gives its scope back.
    pub(super) fn with_scope<T>(&mut self, f: impl FnOnce(&mut Self) -> SqlResult<T>) -> SqlResult<T> {
        self.scopes.push(Scope::default());
        let depth = self.scopes.len();
        let result = grow(|| f(self));
        self.scopes.truncate(depth - 1);
        result
    }
}

impl Binder<'_> {
    /// A fresh column of an outer level.
    pub(super) fn new_column_at(&mut self, level: usize, name: &str, ty: Type) -> OutputColumn {
        let column = self.new_column(name, ty);
        self.columns[column.id.0 as usize].level = level;
        column
    }
}

impl Binder<'_> {
    /// The id the next new column gets.
    pub(super) fn next_column_id(&self) -> u32 {
        self.columns.len() as u32
    }

    /// Names a column for messages.
    pub(super) fn set_names(&mut self, id: ColumnId, table: &Arc<str>, name: &str) {
        let facts = &mut self.columns[id.0 as usize];
        facts.table = Some(table.clone());
        facts.name = name.into();
        // Subqueries produce their columns one level deeper than the FROM that shows them.
        facts.level = self.scopes.len().saturating_sub(1);
    }
}
