//! The compiler's state, and blocks with their exception handlers.

use planner_types::{Type, conditions};
use sqlparser::tokenizer::Token;

use super::program::Name;
use super::tokens::{Piece, tokenize};
use super::{Address, Conflict, Handler, Instruction, Names, Op, Program, Target, TypeName, Variable, VariableId};
use crate::{SqlResult, SqlState};

/// Statements inside of each other.
const NESTING_MAX: usize = 200;

/// The variables that a trigger function is given, in order.
pub const TRIGGER_VARIABLES: [&str; 12] = [
    "new",
    "old",
    "tg_name",
    "tg_when",
    "tg_level",
    "tg_op",
    "tg_relid",
    "tg_relname",
    "tg_table_name",
    "tg_table_schema",
    "tg_nargs",
    "tg_argv",
];

/// What the compiler must know of a function.
pub struct Signature<'a> {
    /// Its name, which labels the parameters.
    pub name: &'a str,
    /// The names of all parameters, those for output too.
    pub parameters: Vec<Option<&'a str>>,
    /// What RETURN takes.
    pub returns: Returns,
}

/// What a function returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Returns {
    /// A value.
    Value,
    /// `void`, or nothing as a DO block does.
    Void,
    /// Its output parameters.
    Outputs,
    /// Nothing or its output parameters, as a procedure.
    Procedure,
    /// A set of values.
    Set,
    /// A set of its output parameters.
    SetOfOutputs,
    /// `trigger`
    Trigger,
}

/// A block or loop that is being compiled.
pub(super) struct Construct {
    pub(super) label: Option<String>,
    /// Where CONTINUE goes, and with how many scopes; `None` for a block.
    pub(super) again: Option<(Address, usize)>,
    /// The scopes around it.
    pub(super) depth: usize,
    /// The jumps to its end.
    pub(super) exits: Vec<Address>,
}

pub(super) struct Compiler<'a> {
    pub(super) text: &'a str,
    pub(super) pieces: Vec<Piece>,
    /// The next token.
    pub(super) at: usize,
    pub(super) program: Program,
    pub(super) names: Names,
    pub(super) returns: Returns,
    pub(super) constructs: Vec<Construct>,
    /// The scopes that the interpreter has here.
    pub(super) depth: usize,
    nesting: usize,
    /// The line and the name of the statement that is being compiled.
    pub(super) place: (u32, &'static str),
}

/// Compiles a body.
///
/// # Errors
/// 42601 and others, with a position in `text` or the line as their context.
pub fn compile(text: &str, signature: &Signature<'_>) -> SqlResult<Program> {
    crate::cost::check(text)?;
    let mut compiler = Compiler {
        text,
        pieces: tokenize(text)?,
        at: 0,
        program: Program::default(),
        names: Names::default(),
        returns: signature.returns,
        constructs: Vec::new(),
        depth: 0,
        nesting: 0,
        place: (1, ""),
    };
    match compiler.function(signature) {
        Ok(()) => Ok(compiler.program),
        Err(error) if error.fields().position.is_some() => Err(error),
        Err(error) => {
            let (name, line) = (signature.name, compiler.line());
            Err(error.within(format!("compilation of PL/pgSQL function \"{name}\" near line {line}")))
        }
    }
}

impl Compiler<'_> {
    fn function(&mut self, signature: &Signature<'_>) -> SqlResult<()> {
        self.add_name(signature.name, None);
        for (at, name) in signature.parameters.iter().enumerate() {
            let number = format!("${}", at + 1);
            let id = self.add_variable(name.unwrap_or(&number), TypeName::Given);
            self.add_name(&number, Some(id));
        }
        self.add_variable("found", TypeName::Given);
        self.add_variable("$0", TypeName::Given);
        for name in TRIGGER_VARIABLES
            .iter()
            .filter(|_| signature.returns == Returns::Trigger)
        {
            self.add_variable(name, TypeName::Given);
        }
        while self.eat("#") {
            self.option()?;
        }
        let label = self.label()?;
        self.block(label)?;
        self.eat(";");
        match self.peek(0) {
            Token::EOF => Ok(()),
            _ => Err(self.near("syntax error")),
        }
    }

    fn option(&mut self) -> SqlResult<()> {
        if self.eat("variable_conflict") {
            let conflict = self.name_ahead(0).and_then(Conflict::named);
            self.program.conflict = Some(conflict.ok_or_else(|| self.near("syntax error"))?);
            self.at += 1;
            return Ok(());
        }
        if self.is_at("option") {
            return Err(crate::SqlError::unsupported("#option dump"));
        }
        self.expect("print_strict_params")?;
        let value = self.choose(&[("on", true), ("off", false)]);
        self.program.prints_strict_parameters = Some(value.ok_or_else(|| self.near("syntax error"))?);
        Ok(())
    }

    /// Adds a variable's name, or the label of a new block.
    pub(super) fn add_name(&mut self, name: &str, variable: Option<VariableId>) {
        self.program.names.push(Name {
            name: name.to_owned(),
            variable,
            previous: self.names,
        });
        self.names = Names(Some(self.program.names.len() - 1));
    }

    pub(super) fn add_variable(&mut self, name: &str, ty: TypeName) -> VariableId {
        let id = VariableId(self.program.variables.len());
        let variable = Variable {
            name: name.to_owned(),
            ty,
            is_constant: false,
            not_null: false,
            default: None,
            cursor: None,
        };
        self.program.variables.push(variable);
        self.add_name(name, Some(id));
        id
    }

    pub(super) fn here(&self) -> Address {
        Address(self.program.instructions.len())
    }

    pub(super) fn emit(&mut self, op: Op) -> Address {
        let (address, (line, statement)) = (self.here(), self.place);
        self.program.instructions.push(Instruction { op, line, statement });
        address
    }

    /// Emits a jump whose target is set by [`Self::land`].
    pub(super) fn jump(&mut self, depth: usize) -> Address {
        self.emit(Op::Jump {
            to: Address::default(),
            depth,
        })
    }

    /// Makes an earlier instruction continue at the next one that is emitted.
    pub(super) fn land(&mut self, jump: Address) {
        let here = self.here();
        match &mut self.program.instructions[jump.0].op {
            Op::Jump { to, .. } | Op::JumpUnless { to, .. } | Op::Next { end: to, .. } => *to = here,
            other => unreachable!("{other:?} does not jump"),
        }
    }

    pub(super) fn label(&mut self) -> SqlResult<Option<String>> {
        if !self.eat("<<") {
            return Ok(None);
        }
        let label = self.name()?;
        self.expect(">>")?;
        Ok(Some(label))
    }

    /// Begins a block or a loop.
    pub(super) fn open(&mut self, label: Option<String>) -> Names {
        let outer = self.names;
        self.add_name(label.as_deref().unwrap_or_default(), None);
        self.constructs.push(Construct {
            label,
            again: None,
            depth: self.depth,
            exits: Vec::new(),
        });
        outer
    }

    /// Ends it, behind its END.
    pub(super) fn close(&mut self, outer: Names) -> SqlResult<()> {
        let construct = self.constructs.pop().expect("opened before");
        if let Some(end) = self.name_ahead(0) {
            let problem = match &construct.label {
                None => Some(format!("end label \"{end}\" specified for unlabeled block")),
                Some(label) if label != end => {
                    Some(format!("end label \"{end}\" differs from block's label \"{label}\""))
                }
                Some(_) => None,
            };
            if let Some(problem) = problem {
                return Err(self.syntax(self.at, problem));
            }
            self.at += 1;
        }
        construct.exits.into_iter().for_each(|exit| self.land(exit));
        (self.names, self.depth) = (outer, construct.depth);
        Ok(())
    }

    /// Emits a jump to the end of the innermost construct.
    pub(super) fn leave(&mut self) {
        let innermost = self.constructs.len() - 1;
        let exit = self.jump(self.constructs[innermost].depth);
        self.constructs[innermost].exits.push(exit);
    }

    pub(super) fn block(&mut self, label: Option<String>) -> SqlResult<()> {
        let outer = self.open(label);
        if self.eat("declare") {
            self.declarations()?;
        }
        self.place = (self.line(), "statement block");
        self.expect("begin")?;
        let enter = self.emit(Op::Enter(Vec::new()));
        self.depth += 1;
        self.statements()?;
        self.leave();
        if self.eat("exception") {
            let handlers = self.handlers()?;
            self.program.instructions[enter.0].op = Op::Enter(handlers);
        }
        self.expect("end")?;
        self.close(outer)
    }

    fn handlers(&mut self) -> SqlResult<Vec<Handler>> {
        let ids = ["sqlstate", "sqlerrm"].map(|name| self.add_variable(name, TypeName::Fixed(Type::TEXT)));
        ids.iter()
            .for_each(|id| self.program.variables[id.0].is_constant = true);
        let mut handlers = Vec::new();
        self.expect("when")?;
        loop {
            let mut conditions = self.condition()?;
            while self.eat("or") {
                conditions.extend(self.condition()?);
            }
            self.expect("then")?;
            handlers.push(Handler {
                conditions,
                start: self.emit(Op::Caught(ids[0])),
            });
            self.statements()?;
            self.leave();
            if !self.eat("when") {
                return Ok(handlers);
            }
        }
    }

    fn condition(&mut self) -> SqlResult<Vec<Option<SqlState>>> {
        if self.eat("sqlstate") {
            return Ok(vec![Some(self.sqlstate()?)]);
        }
        let name = self.name()?;
        let codes: Vec<_> = conditions::named(&name).map(Some).collect();
        match name.as_str() {
            "others" => Ok(vec![None]),
            _ if codes.is_empty() => Err(conditions::unrecognized(&name)),
            _ => Ok(codes),
        }
    }

    /// The string after SQLSTATE.
    pub(super) fn sqlstate(&mut self) -> SqlResult<SqlState> {
        let text = self.string().ok_or_else(|| self.near("syntax error"))?;
        conditions::code(&text)?.ok_or_else(|| {
            self.at -= 1;
            self.near("invalid SQLSTATE code")
        })
    }

    /// Statements, up to a word that ends them.
    pub(super) fn statements(&mut self) -> SqlResult<()> {
        self.nesting += 1;
        if self.nesting > NESTING_MAX {
            return Err(crate::too_deep());
        }
        let ends = ["end", "else", "elsif", "elseif", "exception", "when"];
        while *self.peek(0) != Token::EOF && (self.is_at_assignment() || !ends.iter().any(|end| self.is_at(end))) {
            self.statement()?;
        }
        self.nesting -= 1;
        Ok(())
    }

    /// The variable or field that is named next.
    pub(super) fn maybe_target(&mut self) -> Option<Target> {
        let parts = self.dotted();
        let (variable, used) = self.program.resolve(self.names, parts.first().map(|_| &parts[..])?)?;
        let field = parts.get(used).map(|field| (*field).to_owned());
        self.at += 2 * (used + usize::from(field.is_some())) - 1;
        Some(Target { variable, field })
    }

    /// A target that may be assigned to.
    pub(super) fn target(&mut self) -> SqlResult<Target> {
        let first = self.at;
        let Some(target) = self.maybe_target() else {
            return Err(match self.dotted().join(".") {
                name if name.is_empty() => self.near("syntax error"),
                name => self.syntax(first, format!("\"{name}\" is not a known variable")),
            });
        };
        let variable = &self.program.variables[target.variable.0];
        if variable.is_constant {
            let message = format!("variable \"{}\" is declared CONSTANT", variable.name);
            return Err(self.error(first, SqlState::ERROR_IN_ASSIGNMENT, message));
        }
        Ok(target)
    }

    pub(super) fn targets(&mut self) -> SqlResult<Vec<Target>> {
        let mut targets = vec![self.target()?];
        while self.eat(",") {
            targets.push(self.target()?);
        }
        Ok(targets)
    }
}
