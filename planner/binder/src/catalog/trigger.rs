//! Triggers as the registry stores them. A partition has no copies of its parents' row triggers: they are found through the
//! parents, so that they come and go with ATTACH and DETACH.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Catalog, Deferral, Relation};
pub use crate::parse::ddl::{TriggerEvent, TriggerMode, TriggerTiming};

/// The triggers of a table or view.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Triggers {
    /// Its own.
    pub own: Vec<Trigger>,
    /// Modes that ALTER TABLE gave to inherited triggers on this partition, by trigger.
    pub inherited_modes: BTreeMap<u32, TriggerMode>,
    /// DISABLE TRIGGER ALL, which in PostgreSQL includes the triggers behind foreign keys.
    pub skips_foreign_keys: bool,
}

/// A trigger.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Trigger {
    /// `pg_trigger.oid`, and `pg_constraint.oid` of a constraint trigger.
    pub id: u32,
    /// Name.
    pub name: String,
    /// When it fires.
    pub timing: TriggerTiming,
    /// What fires it.
    pub events: Vec<TriggerEvent>,
    /// UPDATE OF
    pub columns: Vec<u16>,
    /// FOR EACH ROW
    pub is_row: bool,
    /// WHEN, as SQL text over `old` and `new`.
    pub condition: Option<String>,
    /// OID of the function.
    pub function: u32,
    /// Its arguments.
    pub arguments: Vec<String>,
    /// ENABLE or DISABLE.
    pub mode: TriggerMode,
    /// REFERENCING OLD TABLE
    pub old_table: Option<String>,
    /// REFERENCING NEW TABLE
    pub new_table: Option<String>,
    /// Of a constraint trigger: when it fires, and its FROM table.
    pub constraint: Option<(Deferral, Option<u32>)>,
    /// COMMENT ON TRIGGER
    pub comment: Option<String>,
}

/// A trigger as it applies to some table.
#[derive(Clone, Copy)]
pub struct AppliedTrigger<'a> {
    /// The table that it was created on.
    pub origin: &'a Arc<Relation>,
    /// Its definition.
    pub trigger: &'a Trigger,
    /// Its mode on the table that it applies to.
    pub mode: TriggerMode,
}

impl Triggers {
    /// Whether there is nothing to store.
    pub fn is_default(&self) -> bool {
        *self == Triggers::default()
    }
}

impl Relation {
    /// Whether it is a view whose INSTEAD OF trigger takes an event.
    pub fn has_instead_trigger(&self, event: TriggerEvent) -> bool {
        let mut triggers = self.triggers.own.iter();
        triggers.any(|trigger| trigger.timing == TriggerTiming::InsteadOf && trigger.events.contains(&event))
    }
}

impl Catalog {
    /// The triggers of a table and the row triggers of those that it is a partition of, in the order of their names.
    pub fn triggers_of<'a>(&'a self, table: &'a Arc<Relation>) -> Vec<AppliedTrigger<'a>> {
        let mut line = vec![table];
        while let Some(parent) = line
            .last()
            .filter(|last| last.is_partition())
            .and_then(|last| self.relations.get(last.family.parents.first()?))
        {
            line.push(parent);
        }
        let mut found = Vec::new();
        for (level, origin) in line.iter().enumerate() {
            for trigger in origin
                .triggers
                .own
                .iter()
                .filter(|trigger| level == 0 || trigger.is_row)
            {
                let set = line[..level]
                    .iter()
                    .find_map(|below| below.triggers.inherited_modes.get(&trigger.id));
                found.push(AppliedTrigger {
                    origin,
                    trigger,
                    mode: *set.unwrap_or(&trigger.mode),
                });
            }
        }
        found.sort_by_key(|applied| &applied.trigger.name);
        found
    }
}
