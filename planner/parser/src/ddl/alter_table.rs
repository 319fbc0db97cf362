//! ALTER TABLE, and the forms of ALTER VIEW, MATERIALIZED VIEW and SEQUENCE that share its actions.

use sqlparser::ast::{DataType, Expr, Ident, ObjectName};
use sqlparser::tokenizer::Token;

use super::reader::{Parse, Reader, set_once};
use super::{
    ColumnDef, Deferral, Generated, KeyUsingIndex, Parameter, PartitionBound, RoleSpec, SequenceOptions,
    TableConstraint, TableRef, TriggerChoice, TriggerMode,
};

/// ALTER TABLE, VIEW, MATERIALIZED VIEW or SEQUENCE with a list of actions.
#[derive(Clone, Debug, PartialEq)]
pub struct AlterTable {
    /// The kind of relation that the statement names.
    pub class: RelationClass,
    /// The relation.
    pub name: ObjectName,
    /// IF EXISTS
    pub if_exists: bool,
    /// ONLY
    pub only: bool,
    /// At least one action.
    pub actions: Vec<AlterTableAction>,
}

/// The word after ALTER. `Table` accepts every kind of relation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the kind of its name")]
pub enum RelationClass {
    Table,
    View,
    MaterializedView,
    Sequence,
}

impl RelationClass {
    pub(super) fn tag(self) -> &'static str {
        match self {
            RelationClass::Table => "ALTER TABLE",
            RelationClass::View => "ALTER VIEW",
            RelationClass::MaterializedView => "ALTER MATERIALIZED VIEW",
            RelationClass::Sequence => "ALTER SEQUENCE",
        }
    }
}

/// An action of ALTER TABLE.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "variants and fields are the clauses of their names")]
pub enum AlterTableAction {
    AddColumn {
        column: ColumnDef,
        if_not_exists: bool,
    },
    DropColumn {
        name: Ident,
        if_exists: bool,
        cascade: bool,
    },
    AlterColumn {
        name: Ident,
        change: ColumnChange,
    },
    RenameColumn {
        old: Ident,
        new: Ident,
    },
    AddConstraint {
        constraint: TableConstraint,
        not_valid: bool,
    },
    /// `ADD PRIMARY KEY USING INDEX` and `ADD UNIQUE USING INDEX`
    AddKeyUsingIndex(KeyUsingIndex),
    AlterConstraint {
        name: Ident,
        deferral: Deferral,
    },
    DropConstraint {
        name: Ident,
        if_exists: bool,
        cascade: bool,
    },
    RenameConstraint {
        old: Ident,
        new: Ident,
    },
    ValidateConstraint(Ident),
    RenameTo(Ident),
    SetSchema(Ident),
    OwnerTo(RoleSpec),
    /// Changes the relation's parents or partitions.
    Hierarchy(HierarchyChange),
    /// `SET (…)`
    SetParameters(Vec<Parameter>),
    /// `RESET (…)`
    ResetParameters(Vec<Parameter>),
    /// ENABLE or DISABLE TRIGGER.
    SetTriggers(TriggerChoice, TriggerMode),
    /// ENABLE or DISABLE ROW LEVEL SECURITY.
    EnableRowSecurity(bool),
    /// FORCE or NO FORCE ROW LEVEL SECURITY.
    ForceRowSecurity(bool),
    /// `CLUSTER ON index`
    ClusterOn(Ident),
    /// What holds for every table or has no effect: SET WITHOUT CLUSTER or OIDS, SET LOGGED or UNLOGGED, and the only tablespace
    /// and access method.
    SetWithout,
    /// REPLICA IDENTITY
    ReplicaIdentity(ReplicaIdentity),
    /// A named action that is refused once the relation is found: IF EXISTS and 42P01 come first.
    Unsupported(&'static str),
}

/// The clause after REPLICA IDENTITY.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the clause of its name")]
pub enum ReplicaIdentity {
    Default,
    Full,
    Nothing,
    UsingIndex(Ident),
}

/// An action on inheritance or partitions.
#[derive(Clone, Debug, PartialEq)]
pub enum HierarchyChange {
    /// ATTACH PARTITION
    Attach(ObjectName, PartitionBound),
    /// DETACH PARTITION
    Detach(ObjectName),
    /// INHERIT
    Inherit(ObjectName),
    /// NO INHERIT
    NoInherit(ObjectName),
}

/// An action of ALTER COLUMN.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "variants and fields are the clauses of their names")]
pub enum ColumnChange {
    SetType {
        data_type: DataType,
        collation: Option<ObjectName>,
        using: Option<Box<Expr>>,
    },
    SetDefault(Box<Expr>),
    DropDefault,
    SetNotNull,
    DropNotNull,
    /// `ADD GENERATED … AS IDENTITY`
    AddIdentity(Generated, Box<SequenceOptions>),
    /// Changes an identity or generated column.
    Identity(IdentityChange),
    SetStatistics(i32),
    SetStorage(Ident),
    SetCompression(Ident),
    /// `SET (…)`
    SetOptions(Vec<Parameter>),
    /// `RESET (…)`
    ResetOptions(Vec<Parameter>),
}

/// An action on a column whose values come from a sequence or an expression.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "variants and fields are the clauses of their names")]
pub enum IdentityChange {
    DropIdentity {
        if_exists: bool,
    },
    DropExpression {
        if_exists: bool,
    },
    /// Any of SET GENERATED, SET with an option of the sequence, and RESTART.
    Set {
        generated: Option<Generated>,
        options: Box<SequenceOptions>,
    },
}

/// The actions that Cambium lacks, by their first words; a longer phrase precedes its prefix.
const UNSUPPORTED_ACTIONS: &[&str] = &[
    "DEPENDS ON EXTENSION",
    "DISABLE RULE",
    "ENABLE ALWAYS RULE",
    "ENABLE REPLICA RULE",
    "ENABLE RULE",
    "NO DEPENDS ON EXTENSION",
    "NOT OF",
    "OF",
    "OPTIONS",
];

impl Reader<'_, '_> {
    pub(super) fn alter_table(&mut self, class: RelationClass) -> Parse<AlterTable> {
        self.refuse(&[("all in tablespace", "ALL IN TABLESPACE")])?;
        let if_exists = self.eat("if exists");
        let TableRef { name, only } = self.table_ref()?;
        Ok(AlterTable {
            class,
            name,
            if_exists,
            only,
            actions: self.list(Self::alter_table_action)?,
        })
    }

    pub(super) fn alter_table_action(&mut self) -> Parse<AlterTableAction> {
        use AlterTableAction as Action;
        if let Some(action) = UNSUPPORTED_ACTIONS.iter().find(|action| self.is_at(action)) {
            // The statement fails or is skipped as a whole, so the rest of it does not matter.
            while !self.is_at_end() {
                self.parser.advance_token();
            }
            return Ok(Action::Unsupported(action));
        }
        let modes = [
            ("enable trigger", TriggerMode::Origin),
            ("enable replica trigger", TriggerMode::Replica),
            ("enable always trigger", TriggerMode::Always),
            ("disable trigger", TriggerMode::Disabled),
        ];
        Ok(if self.eat("add") {
            self.add_action()?
        } else if let Some(mode) = self.choose(&modes) {
            let choice = match self.choose(&[("all", true), ("user", false)]) {
                Some(true) => TriggerChoice::All,
                Some(false) => TriggerChoice::User,
                None => TriggerChoice::Named(self.ident()?),
            };
            Action::SetTriggers(choice, mode)
        } else if let Some(is_on) = self.choose(&[
            ("enable row level security", true),
            ("disable row level security", false),
        ]) {
            Action::EnableRowSecurity(is_on)
        } else if let Some(is_on) = self.choose(&[
            ("force row level security", true),
            ("no force row level security", false),
        ]) {
            Action::ForceRowSecurity(is_on)
        } else if self.eat("drop") {
            self.drop_action()?
        } else if self.eat("alter constraint") {
            Action::AlterConstraint {
                name: self.ident()?,
                deferral: self.deferral_of("FOREIGN KEY")?,
            }
        } else if self.eat("alter") {
            self.skip("column");
            Action::AlterColumn {
                name: self.ident()?,
                change: self.column_change()?,
            }
        } else if self.eat("rename") {
            self.rename_action()?
        } else if self.eat("validate constraint") {
            Action::ValidateConstraint(self.ident()?)
        } else if self.eat("owner to") {
            Action::OwnerTo(self.role_spec()?)
        } else if self.eat("cluster on") {
            Action::ClusterOn(self.ident()?)
        } else if self.eat("set schema") {
            Action::SetSchema(self.ident()?)
        } else if self.eat("replica identity") {
            let plain = [
                ("default", ReplicaIdentity::Default),
                ("full", ReplicaIdentity::Full),
                ("nothing", ReplicaIdentity::Nothing),
            ];
            Action::ReplicaIdentity(match plain.into_iter().find(|(word, _)| self.eat(word)) {
                Some((_, identity)) => identity,
                None => {
                    self.expect("using index")?;
                    ReplicaIdentity::UsingIndex(self.ident()?)
                }
            })
        } else if self.is_at("set tablespace") {
            self.tablespace("set tablespace")?;
            Action::SetWithout
        } else if [
            "set without cluster",
            "set without oids",
            "set logged",
            "set unlogged",
            "set access method heap",
        ]
        .iter()
        .any(|phrase| self.eat(phrase))
        {
            Action::SetWithout
        } else if self.eat("set") {
            self.refuse(&[("access method", "a table access method other than heap")])?;
            Action::SetParameters(self.parenthesized_list(Self::parameter)?)
        } else if self.eat("reset") {
            Action::ResetParameters(self.parenthesized_list(Self::parameter)?)
        } else {
            Action::Hierarchy(self.hierarchy_change()?)
        })
    }

    fn add_action(&mut self) -> Parse<AlterTableAction> {
        if self.is_at_key_using_index() {
            return Ok(AlterTableAction::AddKeyUsingIndex(self.key_using_index()?));
        }
        if self.is_at_table_constraint() {
            let (constraint, not_valid) = self.table_constraint()?;
            return Ok(AlterTableAction::AddConstraint { constraint, not_valid });
        }
        self.skip("column");
        Ok(AlterTableAction::AddColumn {
            if_not_exists: self.eat("if not exists"),
            column: self.column_def()?,
        })
    }

    fn drop_action(&mut self) -> Parse<AlterTableAction> {
        let is_constraint = self.choose(&[("constraint", true), ("column", false)]) == Some(true);
        let (if_exists, name, cascade) = (self.eat("if exists"), self.ident()?, self.cascade());
        Ok(match is_constraint {
            true => AlterTableAction::DropConstraint {
                name,
                if_exists,
                cascade,
            },
            false => AlterTableAction::DropColumn {
                name,
                if_exists,
                cascade,
            },
        })
    }

    fn rename_action(&mut self) -> Parse<AlterTableAction> {
        if self.eat("to") {
            return Ok(AlterTableAction::RenameTo(self.ident()?));
        }
        let is_constraint = self.choose(&[("constraint", true), ("column", false)]) == Some(true);
        let old = self.ident()?;
        self.expect("to")?;
        let new = self.ident()?;
        Ok(match is_constraint {
            true => AlterTableAction::RenameConstraint { old, new },
            false => AlterTableAction::RenameColumn { old, new },
        })
    }

    fn hierarchy_change(&mut self) -> Parse<HierarchyChange> {
        Ok(if self.eat("attach partition") {
            HierarchyChange::Attach(self.name()?, self.partition_bound()?)
        } else if self.eat("detach partition") {
            let partition = self.name()?;
            // CONCURRENTLY has the same result; it waits for the same locks as the plain form.
            self.skip("concurrently");
            self.refuse(&[("finalize", "DETACH PARTITION FINALIZE")])?;
            HierarchyChange::Detach(partition)
        } else if self.eat("no inherit") {
            HierarchyChange::NoInherit(self.name()?)
        } else {
            self.expect("inherit")?;
            HierarchyChange::Inherit(self.name()?)
        })
    }

    fn column_change(&mut self) -> Parse<ColumnChange> {
        self.refuse(&[("options", "ALTER COLUMN OPTIONS")])?;
        Ok(if self.eat("type") || self.eat("set data type") {
            ColumnChange::SetType {
                data_type: self.data_type()?,
                collation: self.clause("collate", Self::name)?,
                using: self.clause("using", Self::expr)?.map(Box::new),
            }
        } else if self.eat("set default") {
            ColumnChange::SetDefault(Box::new(self.expr()?))
        } else if self.eat("drop default") {
            ColumnChange::DropDefault
        } else if self.eat("set not null") {
            ColumnChange::SetNotNull
        } else if self.eat("drop not null") {
            ColumnChange::DropNotNull
        } else if self.eat("add generated") {
            let generated = self.generated()?;
            self.expect("as identity")?;
            ColumnChange::AddIdentity(generated, Box::new(self.identity_options()?))
        } else if self.eat("set statistics") {
            ColumnChange::SetStatistics(self.integer()?)
        } else if self.eat("set storage") {
            ColumnChange::SetStorage(self.ident()?)
        } else if self.eat("set compression") {
            ColumnChange::SetCompression(self.ident()?)
        } else if *self.peek(1) == Token::LParen && self.eat("set") {
            ColumnChange::SetOptions(self.parenthesized_list(Self::parameter)?)
        } else if self.eat("reset") {
            ColumnChange::ResetOptions(self.parenthesized_list(Self::parameter)?)
        } else {
            ColumnChange::Identity(self.identity_change()?)
        })
    }

    fn identity_change(&mut self) -> Parse<IdentityChange> {
        if self.eat("drop identity") {
            let if_exists = self.eat("if exists");
            return Ok(IdentityChange::DropIdentity { if_exists });
        }
        if self.eat("drop expression") {
            let if_exists = self.eat("if exists");
            return Ok(IdentityChange::DropExpression { if_exists });
        }
        let (mut generated, mut options) = (None, Box::<SequenceOptions>::default());
        loop {
            let at = self.location();
            if self.eat("set generated") {
                set_once(&mut generated, self.generated()?, at)?;
            } else {
                self.skip("set");
                self.identity_option(&mut options)?;
            }
            if matches!(self.peek(0), Token::Comma | Token::EOF) {
                return Ok(IdentityChange::Set { generated, options });
            }
        }
    }
}
