//! CREATE TRIGGER and CREATE POLICY, and the statements that change these parts of a table.

use sqlparser::ast::{Expr, Ident, ObjectName};

use super::reader::{Parse, Reader};
use super::{Deferral, RoleSpec};

/// CREATE TRIGGER
#[derive(Clone, Debug, PartialEq)]
pub struct CreateTrigger {
    /// The trigger and its table.
    pub part: TablePart,
    /// OR REPLACE
    pub or_replace: bool,
    /// When it fires.
    pub timing: TriggerTiming,
    /// What fires it.
    pub events: Vec<TriggerEvent>,
    /// UPDATE OF
    pub columns: Vec<Ident>,
    /// For a constraint trigger: whether it is deferrable, and its FROM table.
    pub constraint: Option<(Deferral, Option<ObjectName>)>,
    /// REFERENCING: whether it is NEW, and the name.
    pub transition_tables: Vec<(bool, Ident)>,
    /// FOR EACH ROW
    pub is_row: bool,
    /// WHEN
    pub condition: Option<Expr>,
    /// The function.
    pub function: ObjectName,
    /// Its arguments.
    pub arguments: Vec<String>,
}

/// When a trigger fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[allow(missing_docs, reason = "each variant is the keyword of its name")]
pub enum TriggerTiming {
    Before,
    After,
    InsteadOf,
}

/// What fires a trigger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
#[allow(missing_docs, reason = "each variant is the keyword of its name")]
pub enum TriggerEvent {
    Insert,
    Delete,
    Update,
    Truncate,
}

/// Under which `session_replication_role` a trigger fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[allow(missing_docs, reason = "each variant is the form of ENABLE of its name")]
pub enum TriggerMode {
    Origin,
    Replica,
    Always,
    Disabled,
}

impl TriggerTiming {
    /// Its keywords.
    pub fn words(self) -> &'static str {
        match self {
            TriggerTiming::Before => "BEFORE",
            TriggerTiming::After => "AFTER",
            TriggerTiming::InsteadOf => "INSTEAD OF",
        }
    }
}

impl TriggerEvent {
    /// Its keyword.
    pub fn word(self) -> &'static str {
        match self {
            TriggerEvent::Insert => "INSERT",
            TriggerEvent::Delete => "DELETE",
            TriggerEvent::Update => "UPDATE",
            TriggerEvent::Truncate => "TRUNCATE",
        }
    }
}

/// The triggers that ENABLE or DISABLE TRIGGER names.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the keyword of its name")]
pub enum TriggerChoice {
    All,
    User,
    Named(Ident),
}

/// `TRIGGER name ON table` or `POLICY name ON table`
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "as the type says")]
pub struct TablePart {
    pub class: PartClass,
    pub name: Ident,
    pub table: ObjectName,
}

/// The kind of a [`TablePart`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the keyword of its name")]
pub enum PartClass {
    Trigger,
    Policy,
}

pub(super) const PART_CLASSES: &[(&str, PartClass)] = &[("trigger", PartClass::Trigger), ("policy", PartClass::Policy)];

/// DROP TRIGGER or DROP POLICY.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the clauses of their names")]
pub struct DropPart {
    pub part: TablePart,
    pub if_exists: bool,
}

/// CREATE POLICY, or ALTER POLICY with the clauses that change.
#[derive(Clone, Debug, PartialEq)]
pub struct DefinePolicy {
    /// The policy and its table.
    pub part: TablePart,
    /// AS RESTRICTIVE
    pub is_restrictive: bool,
    /// FOR
    pub command: PolicyCommand,
    /// TO
    pub roles: Vec<RoleSpec>,
    /// USING
    pub using: Option<Expr>,
    /// WITH CHECK
    pub check: Option<Expr>,
}

/// The commands that a policy is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[allow(missing_docs, reason = "each variant is the keyword of its name")]
pub enum PolicyCommand {
    All,
    Select,
    Insert,
    Update,
    Delete,
}

impl Reader<'_, '_> {
    pub(super) fn create_trigger(&mut self, or_replace: bool) -> Parse<CreateTrigger> {
        let is_constraint = self.eat("constraint");
        self.expect("trigger")?;
        let name = self.ident()?;
        let timings = [
            ("before", TriggerTiming::Before),
            ("after", TriggerTiming::After),
            ("instead of", TriggerTiming::InsteadOf),
        ];
        let timing = self.expect_one(&timings)?;
        let (mut events, mut columns) = (Vec::new(), Vec::new());
        while events.is_empty() || self.eat("or") {
            events.push(self.expect_one(&[
                ("insert", TriggerEvent::Insert),
                ("delete", TriggerEvent::Delete),
                ("update", TriggerEvent::Update),
                ("truncate", TriggerEvent::Truncate),
            ])?);
            columns.extend(
                self.clause("of", |reader| reader.list(Self::ident))?
                    .unwrap_or_default(),
            );
        }
        self.expect("on")?;
        let part = TablePart {
            class: PartClass::Trigger,
            name,
            table: self.name()?,
        };
        let from = self.clause("from", Self::name)?;
        let constraint = is_constraint
            .then(|| self.deferral_of("TRIGGER"))
            .transpose()?
            .map(|deferral| (deferral, from));
        self.skip("referencing");
        let mut transition_tables = Vec::new();
        while let Some(is_new) = self.choose(&[("new", true), ("old", false)]) {
            self.refuse(&[("row", "ROW variable naming in the REFERENCING clause")])?;
            self.expect("table")?;
            self.skip("as");
            transition_tables.push((is_new, self.ident()?));
        }
        self.skip("for");
        self.skip("each");
        let is_row = self.choose(&[("row", true), ("statement", false)]) == Some(true);
        let condition = self.clause("when", |reader| reader.parenthesized(Self::expr))?;
        self.expect_one(&[("execute function", ()), ("execute procedure", ())])?;
        let (function, arguments) = (self.name()?, self.parenthesized_list(Self::option_value)?);
        Ok(CreateTrigger {
            part,
            or_replace,
            timing,
            events,
            columns,
            constraint,
            transition_tables,
            is_row,
            condition,
            function,
            arguments,
        })
    }

    pub(super) fn table_part(&mut self, class: PartClass) -> Parse<TablePart> {
        let name = self.ident()?;
        self.expect("on")?;
        Ok(TablePart {
            class,
            name,
            table: self.name()?,
        })
    }

    pub(super) fn drop_part(&mut self, class: PartClass) -> Parse<DropPart> {
        let (if_exists, part) = (self.eat("if exists"), self.table_part(class)?);
        // Nothing depends on a trigger or a policy.
        self.cascade();
        Ok(DropPart { part, if_exists })
    }

    pub(super) fn policy_clauses(&mut self, part: TablePart) -> Parse<DefinePolicy> {
        let commands = [
            ("all", PolicyCommand::All),
            ("select", PolicyCommand::Select),
            ("insert", PolicyCommand::Insert),
            ("update", PolicyCommand::Update),
            ("delete", PolicyCommand::Delete),
        ];
        Ok(DefinePolicy {
            part,
            is_restrictive: self.choose(&[("as restrictive", true), ("as permissive", false)]) == Some(true),
            command: self
                .clause("for", |reader| reader.expect_one(&commands))?
                .unwrap_or(PolicyCommand::All),
            roles: self
                .clause("to", |reader| reader.list(Self::role_spec))?
                .unwrap_or_default(),
            using: self.clause("using", |reader| reader.parenthesized(Self::expr))?,
            check: self.clause("with check", |reader| reader.parenthesized(Self::expr))?,
        })
    }
}
