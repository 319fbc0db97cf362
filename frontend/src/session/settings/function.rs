//! SECURITY DEFINER and the SET clauses of a function, which hold while it runs.

use std::sync::Arc;

use planner::SqlResult;
use planner::catalog::Catalog;

use super::{Scope, Settings, Values, table};

/// What a function has changed of the settings.
pub struct FunctionScope {
    before: Arc<Values>,
    /// The values that it began with, and the lasting ones then.
    entered: (Arc<Values>, Arc<Values>),
    names: Vec<String>,
    /// The transactions that the session had ended by then.
    end_count: u64,
}

impl Values {
    /// Takes the value of one setting from others.
    fn copy(&mut self, name: &str, from: &Values) {
        match table::find(name) {
            Some(position) => self.put(position, from.known.get(&position).cloned()),
            None => drop(
                self.custom
                    .insert(name.to_owned(), from.custom.get(name).cloned().unwrap_or_default()),
            ),
        }
    }

    fn text(&self, name: &str) -> Option<&str> {
        table::find(name).map_or_else(
            || self.custom.get(name).map(|text| &**text),
            |position| Some(self.get(position)),
        )
    }
}

impl Settings {
    /// Makes `owner` the current role, if there is one, and applies settings.
    ///
    /// # Errors
    /// What SET raises; nothing is changed then.
    pub fn enter_function(
        &mut self,
        owner: Option<u32>,
        settings: &[(String, String)],
        catalog: &Catalog,
    ) -> SqlResult<FunctionScope> {
        self.begin_once();
        let before = self.current.clone();
        // The right to set them was checked when the function was defined; that to take a role is checked here.
        let applied = settings
            .iter()
            .try_for_each(|(name, value)| self.assign_as(name, Some(value), Scope::Local, catalog, true));
        applied.inspect_err(|_| self.current = before.clone())?;
        if owner.is_some() {
            Arc::make_mut(&mut self.current).roles.owner = owner;
        }
        let names = settings.iter().map(|(name, _)| name.clone()).collect();
        Ok(FunctionScope {
            before,
            entered: (self.current.clone(), self.lasting.clone()),
            names,
            end_count: self.end_count,
        })
    }

    /// Restores the role, and the function's settings unless it has set them for the session.
    pub fn leave_function(&mut self, scope: &FunctionScope) {
        if scope.end_count != self.end_count {
            return;
        }
        if Arc::ptr_eq(&self.current, &scope.entered.0) {
            self.current = scope.before.clone();
            return;
        }
        let current = Arc::make_mut(&mut self.current);
        current.roles.owner = scope.before.roles.owner;
        for name in scope
            .names
            .iter()
            .filter(|name| self.lasting.text(name) == scope.entered.1.text(name))
        {
            current.copy(name, &scope.before);
            if name == "role" {
                current.roles = scope.before.roles;
            }
        }
    }
}
