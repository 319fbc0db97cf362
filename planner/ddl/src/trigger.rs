//! CREATE TRIGGER, and ENABLE and DISABLE TRIGGER.

use std::sync::Arc;

use txn::Mode;

use super::Ddl;
use super::alter_table::column_at;
use super::constraint::deferral_of;
use super::names::fold;
use super::part::{no_part, part_exists};
use crate::bind::{Binder, Site};
use crate::bound::visit::for_each_expr;
use crate::bound::{ColumnId, ExprKind};
use crate::catalog::{ConstraintKind, Relation, RelationKind, Trigger, TriggerEvent, TriggerMode, TriggerTiming, acl};
use crate::parse::ddl::{CreateTrigger, PartClass, TriggerChoice};
use crate::types::oid;
use crate::{SqlError, SqlResult, SqlState, parse};

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, message)
}

fn refused(message: &str) -> SqlError {
    SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message)
}

impl Ddl<'_> {
    pub(super) async fn create_trigger(&self, create: &CreateTrigger) -> SqlResult<()> {
        let found = self.find(&create.part.table)?;
        self.check_not_system(found)?;
        check_host(found, create)?;
        self.check_privilege(found.guarded(), &found.name, acl::TRIGGER)?;
        check_form(create)?;
        let [old_table, new_table] = transition_tables(found, create)?;
        let from = create
            .constraint
            .as_ref()
            .and_then(|(_, from)| from.as_ref())
            .map(|name| self.find(name))
            .transpose()?;
        let mut trigger = Trigger {
            id: 0,
            name: fold(&create.part.name),
            timing: create.timing,
            events: create.events.clone(),
            columns: Vec::new(),
            is_row: create.is_row,
            condition: self.trigger_condition(found, create)?,
            function: self.trigger_function(create)?,
            arguments: create.arguments.clone(),
            mode: TriggerMode::Origin,
            constraint: create
                .constraint
                .as_ref()
                .map(|(deferral, _)| (deferral_of(*deferral), from.map(|from| from.id))),
            comment: None,
            old_table,
            new_table,
        };
        trigger.events.sort();
        for name in &create.columns {
            let at = column_at(found, name)?;
            if trigger.columns.contains(&at) {
                return Err(SqlError::new(
                    SqlState::DUPLICATE_COLUMN,
                    format!("column \"{}\" specified more than once", fold(name)),
                ));
            }
            trigger.columns.push(at);
        }

        let mut table = Relation::clone(found);
        match table
            .triggers
            .own
            .iter()
            .position(|known| known.name == trigger.name)
            .filter(|_| create.or_replace)
        {
            Some(at) if table.triggers.own[at].constraint.is_some() => {
                let message = format!(
                    "trigger \"{}\" for relation \"{}\" is a constraint trigger",
                    trigger.name, table.name
                );
                return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, message));
            }
            Some(at) => {
                let replaced = table.triggers.own.remove(at);
                (trigger.id, trigger.comment) = (replaced.id, replaced.comment);
            }
            None => trigger.id = self.allocate_oid().await?,
        }
        self.check_trigger_name(found, &trigger)?;
        table.triggers.own.push(trigger);
        self.put_with_partitions(&table, Mode::ShareRowExclusive).await
    }

    /// 42710 if a table that a trigger will apply to has another one of its name.
    fn check_trigger_name(&self, table: &Relation, trigger: &Trigger) -> SqlResult<()> {
        let family = if table.is_partitioned() && trigger.is_row {
            self.catalog().family_of(table.id)
        } else {
            vec![table.id]
        };
        for member in family {
            let member = self.relation_by_id(member)?;
            if self
                .catalog()
                .triggers_of(member)
                .iter()
                .any(|other| other.trigger.name == trigger.name && other.trigger.id != trigger.id)
            {
                return Err(part_exists(PartClass::Trigger, &trigger.name, member));
            }
        }
        Ok(())
    }

    fn trigger_function(&self, create: &CreateTrigger) -> SqlResult<u32> {
        let (schema, name) = self.split(&create.function)?;
        let (function, result) =
            Binder::new(self.catalog(), &*self.context.session, &[]).support_function(schema.as_deref(), &name, &[])?;
        if let Some(routine) = self.catalog().routines.get(&function.oid) {
            self.check_privilege(routine.guarded(), &routine.name, acl::EXECUTE)?;
        }
        match result.oid {
            oid::TRIGGER => Ok(function.oid),
            _ => Err(invalid(format!("function {name} must return type trigger"))),
        }
    }

    /// WHEN, as it is stored.
    fn trigger_condition(&self, table: &Arc<Relation>, create: &CreateTrigger) -> SqlResult<Option<String>> {
        let Some(condition) = &create.condition else {
            return Ok(None);
        };
        let mut binder = Binder::new(self.catalog(), &*self.context.session, &[]);
        let bound =
            binder.bind_trigger_condition(table, condition, Some((&self.statement.text, self.statement.offset)))?;
        let mut problem = None;
        for_each_expr(&bound.expr, &mut |part| {
            let ExprKind::Column(id) = part.kind else { return };
            let new = bound
                .new
                .iter()
                .find(|(_, own)| *own == id)
                .map(|(at, _)| &table.columns[usize::from(*at)]);
            let message = match new {
                _ if !create.is_row => "statement trigger's WHEN condition cannot reference column values",
                None if create.events.contains(&TriggerEvent::Insert) => {
                    "INSERT trigger's WHEN condition cannot reference OLD values"
                }
                Some(_) if create.events.contains(&TriggerEvent::Delete) => {
                    "DELETE trigger's WHEN condition cannot reference NEW values"
                }
                Some(column) if column.generated && create.timing == TriggerTiming::Before => {
                    "BEFORE trigger's WHEN condition cannot reference NEW generated columns"
                }
                _ => return,
            };
            problem.get_or_insert_with(|| invalid(message).at(part.position));
        });
        problem.map_or_else(
            || Ok(Some(self.resolved(&parse::print(condition), Site::When(table)))),
            Err,
        )
    }

    /// Whether WHEN names a column by itself; a whole row does not count.
    pub(super) fn condition_uses(&self, table: &Relation, trigger: &Trigger, at: u16) -> bool {
        let Some(Ok(condition)) = trigger.condition.as_deref().map(parse::parse_expression) else {
            return false;
        };
        let mut binder = Binder::new(self.catalog(), &*self.context.session, &[]).inspecting();
        let Ok(bound) = binder.bind_trigger_condition(
            &Arc::new(table.clone()),
            &condition,
            Some((&trigger.condition.as_deref().unwrap_or_default().into(), 0)),
        ) else {
            return false;
        };
        let is_it = |id: ColumnId| bound.old.contains(&(at, id)) || bound.new.contains(&(at, id));
        let mut is_used = false;
        for_each_expr(&bound.expr, &mut |part| {
            is_used |= part.position.is_some() && matches!(part.kind, ExprKind::Column(id) if is_it(id))
        });
        is_used
    }

    /// ENABLE or DISABLE TRIGGER on one table. Partitions follow, unless `only`.
    pub(super) async fn set_triggers(
        &self,
        table: &mut Relation,
        (choice, mode): (&TriggerChoice, TriggerMode),
        only: bool,
    ) -> SqlResult<()> {
        let known = Arc::new(table.clone());
        let mut chosen = self.catalog().triggers_of(&known);
        if let TriggerChoice::Named(name) = choice {
            chosen.retain(|applied| applied.trigger.name == fold(name));
            if chosen.is_empty() {
                return Err(no_part(PartClass::Trigger, &fold(name), table));
            }
        }
        let family = if table.is_partitioned() {
            self.catalog().family_of(table.id)
        } else {
            Vec::new()
        };
        for partition in family
            .into_iter()
            .filter(|id| *id != table.id)
            .filter_map(|id| self.so_far(id))
        {
            let mut changed = Relation::clone(&partition);
            for applied in self
                .catalog()
                .triggers_of(&partition)
                .iter()
                .filter(|own| chosen.iter().any(|applied| applied.trigger.id == own.trigger.id))
            {
                changed
                    .triggers
                    .inherited_modes
                    .insert(applied.trigger.id, if only { applied.mode } else { mode });
            }
            if *choice == TriggerChoice::All && !only {
                self.set_key_checks(&mut changed, mode)?;
            }
            self.lock_table(&partition, Mode::ShareRowExclusive).await?;
            self.put_relation(&changed)?;
        }
        for applied in &chosen {
            match table.triggers.own.iter_mut().find(|own| own.id == applied.trigger.id) {
                Some(own) => own.mode = mode,
                None => drop(table.triggers.inherited_modes.insert(applied.trigger.id, mode)),
            }
        }
        match choice {
            TriggerChoice::All => self.set_key_checks(table, mode),
            TriggerChoice::User | TriggerChoice::Named(_) => Ok(()),
        }
    }

    /// Turns the checks and actions of foreign keys on or off, which only a superuser may.
    fn set_key_checks(&self, table: &mut Relation, mode: TriggerMode) -> SqlResult<()> {
        let has_keys = self.catalog().referencing.contains_key(&table.id)
            || table
                .constraints
                .iter()
                .any(|own| matches!(own.kind, ConstraintKind::Foreign { .. }));
        if has_keys && !self.catalog().is_superuser(self.owner()) {
            let message = format!(
                "permission denied: the foreign keys of \"{}\" are system triggers",
                table.name
            );
            return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
        }
        table.triggers.skips_foreign_keys = has_keys && mode == TriggerMode::Disabled;
        Ok(())
    }
}

/// 42809 unless a relation of its kind can have such a trigger.
fn check_host(table: &Relation, create: &CreateTrigger) -> SqlResult<()> {
    let is_instead = create.timing == TriggerTiming::InsteadOf;
    let (is, detail) = match table.word() {
        "table" if is_instead => ("is a table", "Tables cannot have INSTEAD OF triggers.".to_owned()),
        "view" if create.is_row && !is_instead => (
            "is a view",
            "Views cannot have row-level BEFORE or AFTER triggers.".to_owned(),
        ),
        "view" if create.events.contains(&TriggerEvent::Truncate) => {
            ("is a view", "Views cannot have TRUNCATE triggers.".to_owned())
        }
        "table" | "view" => return Ok(()),
        word => {
            let error = SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("relation \"{}\" cannot have triggers", table.name),
            );
            return Err(error.detail(format!("This operation is not supported for {word}s.")));
        }
    };
    Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" {is}", table.name)).detail(detail))
}

/// Refuses clauses that do not go together.
fn check_form(create: &CreateTrigger) -> SqlResult<()> {
    let is_instead = create.timing == TriggerTiming::InsteadOf;
    if (1..create.events.len()).any(|at| create.events[..at].contains(&create.events[at])) {
        return Err(SqlError::new(
            SqlState::SYNTAX_ERROR,
            "duplicate trigger events specified",
        ));
    }
    if create.constraint.is_some()
        && (create.timing != TriggerTiming::After || !create.is_row || !create.transition_tables.is_empty())
    {
        return Err(SqlError::new(
            SqlState::SYNTAX_ERROR,
            "a constraint trigger must be AFTER and FOR EACH ROW, without REFERENCING",
        ));
    }
    let problems = [
        (
            create.or_replace && create.constraint.is_some(),
            "CREATE OR REPLACE CONSTRAINT TRIGGER is not supported",
        ),
        (
            create.is_row && create.events.contains(&TriggerEvent::Truncate),
            "TRUNCATE FOR EACH ROW triggers are not supported",
        ),
        (is_instead && !create.is_row, "INSTEAD OF triggers must be FOR EACH ROW"),
        (
            is_instead && create.condition.is_some(),
            "INSTEAD OF triggers cannot have WHEN conditions",
        ),
        (
            is_instead && !create.columns.is_empty(),
            "INSTEAD OF triggers cannot have column lists",
        ),
    ];
    problems
        .into_iter()
        .find(|(is_there, _)| *is_there)
        .map_or(Ok(()), |(_, message)| Err(refused(message)))
}

/// The names of the old and the new table of REFERENCING.
fn transition_tables(table: &Relation, create: &CreateTrigger) -> SqlResult<[Option<String>; 2]> {
    let mut names = [None, None];
    for (is_new, name) in &create.transition_tables {
        if table.kind == RelationKind::View {
            let error = SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is a view", table.name));
            return Err(error.detail("Triggers on views cannot have transition tables."));
        }
        if create.timing != TriggerTiming::After {
            return Err(invalid(
                "transition table name can only be specified for an AFTER trigger",
            ));
        }
        let problems = [
            (
                create.is_row && table.is_partitioned(),
                "ROW triggers with transition tables are not supported on partitioned tables",
            ),
            (
                create.is_row && table.is_partition(),
                "ROW triggers with transition tables are not supported on partitions",
            ),
            (
                create.is_row && !table.family.parents.is_empty(),
                "ROW triggers with transition tables are not supported on inheritance children",
            ),
            (
                create.events.contains(&TriggerEvent::Truncate),
                "TRUNCATE triggers with transition tables are not supported",
            ),
            (
                create.events.len() > 1,
                "transition tables cannot be specified for triggers with more than one event",
            ),
            (
                !create.columns.is_empty(),
                "transition tables cannot be specified for triggers with column lists",
            ),
        ];
        if let Some((_, message)) = problems.into_iter().find(|(is_there, _)| *is_there) {
            return Err(refused(message));
        }
        let (word, lacking, having) = if *is_new {
            ("NEW", TriggerEvent::Delete, "an INSERT")
        } else {
            ("OLD", TriggerEvent::Insert, "a DELETE")
        };
        if create.events.contains(&lacking) {
            return Err(invalid(format!(
                "{word} TABLE can only be specified for {having} or UPDATE trigger"
            )));
        }
        if names[usize::from(*is_new)].replace(fold(name)).is_some() {
            return Err(invalid(format!("{word} TABLE cannot be specified multiple times")));
        }
    }
    match names[0].is_some() && names[0] == names[1] {
        true => Err(invalid("OLD TABLE name and NEW TABLE name cannot be the same")),
        false => Ok(names),
    }
}
