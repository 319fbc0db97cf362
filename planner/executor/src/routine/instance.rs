//! Instance: a body with the plans of its statements, for one catalog, one role and one set of settings.

use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use storage::Datum;

use super::caller::Plan;
use crate::bind::Binder;
use crate::catalog::{Catalog, Language, Routine};
use crate::eval::{EvalContext, Layout, Program};
use crate::parse::plpgsql;
use crate::statement::{Parsed, StatementContext};
use crate::{SqlResult, Type, deparse, types};

/// A parsed body.
#[derive(Clone)]
pub(super) enum Code {
    Sql(Arc<[Parsed]>),
    Plpgsql(Arc<plpgsql::Program>),
}

/// A type as it is declared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Declared {
    pub(super) ty: Type,
    pub(super) domain: Option<u32>,
}

/// The fields of a row type.
pub(super) type Fields = Arc<[(String, Declared)]>;

/// The plans of one statement.
#[derive(Default)]
pub(super) struct Slot {
    pub(super) first: OnceLock<Arc<Plan>>,
    /// The newest plan for other types of the variables than the first one has.
    pub(super) other: Mutex<Option<Arc<Plan>>>,
}

pub(super) struct Instance {
    pub(super) routine: Arc<Routine>,
    pub(super) code: Code,
    /// The function as the context of an error names it.
    pub(super) name: Arc<str>,
    /// By statement.
    pub(super) slots: Vec<Slot>,
    /// By variable, once its declaration has run.
    pub(super) declared: Vec<OnceLock<Declared>>,
    catalog: Weak<Catalog>,
    settings: u64,
    conversions: Mutex<Vec<((Type, Type), Arc<Program>)>>,
    fields: Mutex<Vec<(Type, Fields)>>,
}

pub(super) fn settings_stamp(context: &StatementContext) -> u64 {
    let session = &context.session;
    session
        .host()
        .map_or_else(|| u64::from(session.current_user_oid()), |host| host.settings_stamp())
}

impl Code {
    pub(super) fn of(routine: &Routine) -> SqlResult<Code> {
        let code = match routine.traits.language {
            Language::Sql => routine.statements().map(|statements| Code::Sql(statements.into())),
            Language::Plpgsql => super::compile(routine).map(|program| Code::Plpgsql(Arc::new(program))),
        };
        code.map_err(|error| error.in_internal(routine.source(), 0))
    }
}

impl From<Type> for Declared {
    fn from(ty: Type) -> Declared {
        Declared { ty, domain: None }
    }
}

impl Instance {
    pub(super) fn new(context: &StatementContext, routine: Arc<Routine>, code: Code) -> Instance {
        let (statement_count, variable_count) = match &code {
            Code::Sql(statements) => (statements.len(), 0),
            Code::Plpgsql(program) => (program.sql.len(), program.variables.len()),
        };
        let name = match routine.id {
            0 => routine.name.clone(),
            _ => deparse::signature::signature(&context.catalog, &*context.session, &routine),
        };
        Instance {
            name: name.into(),
            slots: std::iter::repeat_with(Slot::default).take(statement_count).collect(),
            declared: vec![OnceLock::new(); variable_count],
            catalog: Arc::downgrade(&context.catalog),
            settings: settings_stamp(context),
            conversions: Mutex::default(),
            fields: Mutex::default(),
            routine,
            code,
        }
    }

    /// Replaces it by one without plans if a statement has changed what they were made for.
    pub(super) fn renew(self: &mut Arc<Self>, context: &StatementContext) {
        if self.catalog.as_ptr() != Arc::as_ptr(&context.catalog) || self.settings != settings_stamp(context) {
            *self = Arc::new(Instance::new(context, self.routine.clone(), self.code.clone()));
        }
    }

    /// The fields of a row type; `None` for any other type, and for a record whose fields are not known.
    pub(super) fn fields(&self, catalog: &Catalog, ty: Type) -> Option<Fields> {
        let mut known = self.fields.lock();
        if let Some((_, fields)) = known.iter().find(|(known, _)| *known == ty) {
            return Some(fields.clone());
        }
        let fields: Fields = match types::shape::fields(ty) {
            Some(shape) => shape
                .iter()
                .map(|(name, ty)| {
                    (
                        name.clone(),
                        Declared::from(if *ty == Type::UNKNOWN { Type::TEXT } else { *ty }),
                    )
                })
                .collect(),
            None => catalog
                .relations
                .get(&ty.oid)?
                .live_columns()
                .map(|(_, column)| {
                    (
                        column.name.clone(),
                        Declared {
                            ty: column.ty,
                            domain: column.domain,
                        },
                    )
                })
                .collect(),
        };
        known.push((ty, fields.clone()));
        Some(fields)
    }

    /// Converts a value as an assignment in PL/pgSQL does.
    #[inline]
    pub(super) fn convert(
        &self,
        context: &StatementContext,
        value: Datum,
        from: Type,
        to: Declared,
    ) -> SqlResult<Datum> {
        let fits = from == to.ty || (from.oid == to.ty.oid && to.ty.modifier < 0) || value.is_null();
        let value = if fits {
            value
        } else {
            self.cast(context, value, from, to.ty)?
        };
        if let Some(domain) = to.domain {
            crate::domain::check(&*context.session, domain, &value)?;
        }
        Ok(value)
    }

    fn cast(&self, context: &StatementContext, value: Datum, from: Type, to: Type) -> SqlResult<Datum> {
        let session = &*context.session;
        if let (Datum::Record(values), true) = (&value, types::is_row(to.oid)) {
            return match (self.fields(&context.catalog, from), self.fields(&context.catalog, to)) {
                (Some(given), Some(wanted)) => {
                    let given = values.iter().cloned().zip(given.iter().map(|(_, field)| field.ty));
                    Ok(Datum::Record(self.convert_row(context, given, &wanted)?.into()))
                }
                (None, Some(_)) => types::input(to, &text_of(context, &value, from)?, session),
                (_, None) => Ok(value),
            };
        }
        let known = self
            .conversions
            .lock()
            .iter()
            .find(|(types, _)| *types == (from, to))
            .map(|(_, program)| program.clone());
        let program = match known {
            Some(program) => program,
            None => {
                let expr = Binder::new(&context.catalog, session, &[from.oid]).bind_conversion(from, to)?;
                let program = Arc::new(planner_binder::row_program::compile(&expr, &Layout::default())?);
                self.conversions.lock().push(((from, to), program.clone()));
                program
            }
        };
        program.eval(
            &[],
            &EvalContext {
                session,
                parameters: &[value],
                outer: &[],
            },
        )
    }

    /// Converts values to fields by position. Those that lack are NULL, and those left over are dropped.
    pub(super) fn convert_row(
        &self,
        context: &StatementContext,
        given: impl Iterator<Item = (Datum, Type)>,
        wanted: &Fields,
    ) -> SqlResult<Vec<Datum>> {
        let given = given.chain(std::iter::repeat((Datum::Null, Type::TEXT)));
        wanted
            .iter()
            .zip(given)
            .map(|((_, field), (value, ty))| self.convert(context, value, ty, *field))
            .collect()
    }
}

/// The text form of a value that is not NULL.
pub(super) fn text_of(context: &StatementContext, value: &Datum, ty: Type) -> SqlResult<String> {
    let mut text = String::new();
    types::output(ty, value, &*context.session, &mut text)?;
    Ok(text)
}
