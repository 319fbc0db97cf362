//! A compiled PL/pgSQL function: variables, embedded SQL and instructions.

use std::sync::Arc;

use planner_types::{Severity, SqlState, Type};
use sqlparser::ast::DataType;

use crate::{Parsed, SqlResult};

/// A compiled body. The first variables are the parameters, `FOUND`, `$0`, and those of a trigger function.
#[derive(Debug, Default)]
pub struct Program {
    /// By [`VariableId`].
    pub variables: Vec<Variable>,
    /// By [`SqlId`].
    pub sql: Vec<Sql>,
    /// By [`Address`].
    pub instructions: Vec<Instruction>,
    /// `#variable_conflict`
    pub conflict: Option<Conflict>,
    /// `#print_strict_params`
    pub prints_strict_parameters: Option<bool>,
    /// The last part of each name that is followed by a parenthesis.
    pub called_names: Vec<String>,
    /// Whether it has any statement or subquery.
    pub runs_queries: bool,
    pub(super) names: Vec<Name>,
}

/// A variable of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct VariableId(pub usize);

/// An embedded statement or expression of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SqlId(pub usize);

/// An instruction of a program.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Address(pub usize);

/// The names that are visible at some place.
#[derive(Clone, Copy, Debug, Default)]
pub struct Names(pub(super) Option<usize>);

/// A link in the chain of names. A block's label precedes its variables.
#[derive(Debug)]
pub(super) struct Name {
    pub(super) name: String,
    /// `None` for the start of a block.
    pub(super) variable: Option<VariableId>,
    pub(super) previous: Names,
}

impl Program {
    fn chain(&self, names: Names) -> impl Iterator<Item = &Name> {
        let link = |names: Names| names.0.map(|at| &self.names[at]);
        std::iter::successors(link(names), move |name| link(name.previous))
    }

    /// The variable that a dotted name begins with, and the number of parts that name it.
    pub fn resolve(&self, names: Names, parts: &[&str]) -> Option<(VariableId, usize)> {
        let (mut plain, mut labelled) = (None, None);
        for link in self.chain(names) {
            match link.variable {
                Some(id) => {
                    plain = plain.or((link.name == parts[0]).then_some(id));
                    labelled = labelled.or((parts.get(1) == Some(&link.name.as_str())).then_some(id));
                }
                None => {
                    let by_label = labelled.take().filter(|_| link.name == parts[0]);
                    match (plain, by_label) {
                        (_, Some(id)) => return Some((id, 2)),
                        (Some(id), None) => return Some((id, 1)),
                        (None, None) => {}
                    }
                }
            }
        }
        None
    }

    /// Whether the innermost block has declared a name.
    pub(super) fn is_local(&self, names: Names, name: &str) -> bool {
        let mut own = self.chain(names).take_while(|link| link.variable.is_some());
        own.any(|link| link.name == name)
    }
}

/// What a name means that is both a variable and a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the values of plpgsql.variable_conflict")]
pub enum Conflict {
    Error,
    UseVariable,
    UseColumn,
}

impl Conflict {
    /// The value that is spelled so.
    pub fn named(name: &str) -> Option<Conflict> {
        match name {
            "error" => Some(Conflict::Error),
            "use_variable" => Some(Conflict::UseVariable),
            "use_column" => Some(Conflict::UseColumn),
            _ => None,
        }
    }
}

/// A variable.
#[derive(Debug)]
pub struct Variable {
    /// Its name in messages.
    pub name: String,
    /// Its type.
    pub ty: TypeName,
    /// CONSTANT
    pub is_constant: bool,
    /// NOT NULL
    pub not_null: bool,
    /// The initial value.
    pub default: Option<SqlId>,
    /// The query of a bound cursor.
    pub cursor: Option<BoundCursor>,
}

/// How the type of a variable is given.
#[derive(Debug)]
pub enum TypeName {
    /// By the caller.
    Given,
    /// By each value that is assigned.
    Any,
    /// By the language.
    Fixed(Type),
    /// By name.
    Named(DataType),
    /// `variable%TYPE`, `variable.field%TYPE`
    Like(Target),
    /// `table.column%TYPE`
    Column(Vec<String>),
    /// `table%ROWTYPE`
    Row(Vec<String>),
}

/// `name CURSOR (arguments) FOR query`
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "the clauses of their names")]
pub struct BoundCursor {
    pub arguments: Vec<VariableId>,
    pub query: SqlId,
    pub scroll: Option<bool>,
}

/// Embedded SQL.
#[derive(Debug)]
pub struct Sql {
    /// As messages show it.
    pub text: Arc<str>,
    /// What it is.
    pub kind: SqlKind,
    /// A statement. What is valid but not supported fails only when it is reached.
    pub parsed: SqlResult<Parsed>,
    /// Characters of the statement before `text`.
    pub prefix: u32,
    /// The names that it sees.
    pub names: Names,
}

/// What embedded SQL is.
#[derive(Clone, Debug)]
pub enum SqlKind {
    /// A whole statement.
    Statement,
    /// An expression, parsed behind SELECT.
    Expression,
    /// The value of an assignment, likewise. Messages show the whole assignment.
    Assigned(Arc<str>),
    /// An assignment to a part of a target, parsed as an UPDATE. It gives the target's new value.
    PartOf(Target),
}

/// A variable, or a field of one.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "as the type says")]
pub struct Target {
    pub variable: VariableId,
    pub field: Option<String>,
}

/// `INTO [STRICT] targets`
#[derive(Debug)]
#[allow(missing_docs, reason = "the clauses of their names")]
pub struct Into {
    pub targets: Vec<Target>,
    pub is_strict: bool,
}

/// A statement that is written out, or computed.
#[derive(Debug)]
pub enum Source {
    /// Written out.
    Static(SqlId),
    /// `EXECUTE text USING arguments`
    Dynamic(SqlId, Vec<SqlId>),
}

/// An operation and where it comes from.
#[derive(Debug)]
pub struct Instruction {
    /// What it does.
    pub op: Op,
    /// The line of the body, from one.
    pub line: u32,
    /// The statement, as the context of an error names it.
    pub statement: &'static str,
}

/// What an instruction does.
#[derive(Debug)]
#[allow(missing_docs, reason = "fields are the clauses of their names")]
pub enum Op {
    /// Gives a variable its type and its initial value.
    Declare(VariableId),
    /// Begins a block, which is a subtransaction if it has handlers.
    Enter(Vec<Handler>),
    /// Fills SQLSTATE and the variable after it, SQLERRM.
    Caught(VariableId),
    /// Continues elsewhere, with only so many scopes.
    Jump {
        to: Address,
        depth: usize,
    },
    /// Continues elsewhere unless a condition is true.
    JumpUnless {
        condition: SqlId,
        to: Address,
    },
    Assign {
        target: Target,
        value: SqlId,
    },
    /// `variable[index] := value`, in place for an array. `general` is the same for any other type.
    AssignElement {
        variable: VariableId,
        index: SqlId,
        value: SqlId,
        general: SqlId,
    },
    /// Begins a loop over integers.
    Count {
        from: SqlId,
        to: SqlId,
        step: Option<SqlId>,
        is_reverse: bool,
    },
    /// Begins a loop over the rows of a query.
    Rows(Source),
    /// Begins a loop over a cursor that was just opened, and is closed at the end.
    CursorRows(VariableId),
    /// Begins a loop over an array.
    Elements {
        array: SqlId,
        slice: usize,
    },
    /// Assigns the next value of the innermost loop, or continues at `end`.
    Next {
        targets: Vec<Target>,
        end: Address,
    },
    /// A CASE without ELSE has found no branch.
    CaseNotFound,
    Perform(SqlId),
    Execute {
        source: Source,
        into: Option<Into>,
    },
    Return(Option<SqlId>),
    ReturnNext(Option<SqlId>),
    ReturnQuery(Source),
    Raise(Raise),
    /// RAISE without arguments.
    Reraise,
    Assert {
        condition: SqlId,
        message: Option<SqlId>,
    },
    Diagnostics {
        is_stacked: bool,
        items: Vec<(Target, Diagnostic)>,
    },
    Open {
        cursor: VariableId,
        source: Source,
        scroll: Option<bool>,
    },
    /// FETCH, or MOVE if there are no targets.
    Fetch {
        cursor: VariableId,
        direction: fn(i64) -> crate::command::Direction,
        count: Count,
        targets: Vec<Target>,
    },
    Close(VariableId),
    /// COMMIT or ROLLBACK.
    End {
        commits: bool,
        chain: bool,
    },
}

/// How far FETCH goes.
#[derive(Debug)]
#[allow(missing_docs, reason = "as the names say")]
pub enum Count {
    Fixed(i64),
    Computed(SqlId),
}

/// `WHEN conditions THEN …`
#[derive(Debug)]
pub struct Handler {
    /// Codes and classes of codes; `None` is OTHERS.
    pub conditions: Vec<Option<SqlState>>,
    /// Its first instruction.
    pub start: Address,
}

/// RAISE with arguments.
#[derive(Debug)]
pub struct Raise {
    /// The level.
    pub severity: Severity,
    /// The condition as it is written, and its code.
    pub condition: Option<(String, SqlState)>,
    /// The text around the placeholders of the format; empty if there is none.
    pub pieces: Vec<String>,
    /// One for each placeholder.
    pub arguments: Vec<SqlId>,
    /// USING
    pub options: Vec<(Diagnostic, SqlId)>,
}

/// An item of GET DIAGNOSTICS, or an option of RAISE.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the items of their names")]
pub enum Diagnostic {
    RowCount,
    Context,
    Errcode,
    Message,
    Detail,
    Hint,
    ErrorContext,
    Column,
    Constraint,
    Datatype,
    Table,
    Schema,
}
