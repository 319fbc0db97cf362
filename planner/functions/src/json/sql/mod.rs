//! The SQL/JSON constructors and query functions of PostgreSQL 17.
//!
//! The binder turns each into a call of a function that no name finds. Its first argument is the [`Form`] as text, and the
//! others are the operands, already of the types that the form needs.

mod construct;
mod query;
mod table;

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;

use storage::Datum;

use crate::define::{scalar, set};
use crate::types::SessionFacts;
use crate::types::sql_json::{Form, Functions, Kind, OID};
use crate::value::Argument;
use crate::{CallContext, SqlError, SqlResult, SqlState, Type};

pub(super) use query::is_about_the_value;

pub(crate) static FUNCTIONS: Functions = Functions {
    immutable: scalar(OID, "sql/json", &[], 0, evaluate).lenient(),
    stable: scalar(OID + 1, "sql/json", &[], 0, evaluate).lenient().stable(),
    table: set(OID + 2, "json_table", &[], crate::types::oid::RECORD, rows)
        .lenient()
        .stable(),
    is_mutable_path: super::path::is_mutable,
    path_requirements: super::path::requirements,
};

/// Forms that a thread keeps decoded; when there are more, all are forgotten.
const CACHED_FORMS_MAX: usize = 256;

thread_local! {
    static FORMS: RefCell<HashMap<Arc<str>, Rc<Form>, ahash::RandomState>> = RefCell::default();
}

/// One evaluation of a form.
struct Call<'a> {
    form: Rc<Form>,
    operands: &'a [Datum],
    types: &'a [Type],
    session: &'a dyn SessionFacts,
}

impl<'a> Call<'a> {
    fn new(context: &CallContext<'a>, args: &'a [Datum]) -> SqlResult<Self> {
        let (Some((form, operands)), Some((_, types))) = (args.split_first(), context.types.args.split_first()) else {
            return Err(malformed());
        };
        let text = Arc::<str>::read(form)?;
        let form = FORMS.with_borrow_mut(|forms| {
            if let Some(form) = forms.get(&text) {
                return Some(form.clone());
            }
            if forms.len() >= CACHED_FORMS_MAX {
                forms.clear();
            }
            let form = Rc::new(Form::decode(&text)?);
            forms.insert(text, form.clone());
            Some(form)
        });
        Ok(Self {
            form: form.ok_or_else(malformed)?,
            operands,
            types,
            session: context.session,
        })
    }
}

fn evaluate(context: &mut CallContext<'_>, args: &[Datum]) -> SqlResult<Datum> {
    let call = Call::new(context, args)?;
    match call.form.kind {
        Kind::Exists | Kind::Value | Kind::Query => query::evaluate(&call),
        _ => construct::evaluate(&call),
    }
}

fn rows(context: &mut CallContext<'_>, args: &[Datum]) -> SqlResult<Vec<Vec<Datum>>> {
    table::rows(&Call::new(context, args)?)
}

fn malformed() -> SqlError {
    SqlError::new(
        SqlState::INTERNAL_ERROR,
        "an SQL/JSON expression was not bound completely",
    )
}
