//! The beginning and the end of a call: arguments, RETURN, and sets.

use storage::{Datum, Row};

use super::Frame;
use crate::parse::plpgsql::{Source, SqlId, VariableId};
use crate::routine::caller::Take;
use crate::routine::instance::{Declared, Fields};
use crate::routine::{RoutineCall, TriggerCall};
use crate::types::{self, is_row, oid};
use crate::{SqlError, SqlResult, SqlState, Type, deparse};

/// The types of the trigger variables after NEW and OLD.
const TRIGGER_TYPES: [u32; 10] = [
    oid::NAME,
    oid::TEXT,
    oid::TEXT,
    oid::TEXT,
    oid::OID,
    oid::NAME,
    oid::NAME,
    oid::NAME,
    oid::INT4,
    oid::TEXT_ARRAY,
];

fn mismatch(message: &str) -> SqlError {
    SqlError::new(SqlState::DATATYPE_MISMATCH, message)
}

impl Frame<'_> {
    pub(super) fn type_name(&self, ty: Type) -> String {
        match types::info(ty.oid) {
            Some(_) => types::format_type(ty),
            None => deparse::signature::type_name(&*self.caller.context.session, ty),
        }
    }

    fn during(&self, error: SqlError, what: &str) -> SqlError {
        error.within(format!("PL/pgSQL function {}{what}", self.instance.name))
    }

    /// Runs a function or a procedure. A set is given as it is, anything else as one row of one value.
    pub(in crate::routine) async fn call(mut self, call: RoutineCall) -> SqlResult<Vec<Row>> {
        let routine = self.instance.routine.clone();
        let mut given = call.args.into_iter().zip(&call.types);
        for (at, arg) in routine.args.iter().enumerate() {
            let ty = routine.concrete(arg.ty, &call.types);
            let input = arg.mode.is_input().then(|| given.next()).flatten();
            let (value, actual) = input.map_or((Datum::Null, ty), |(value, actual)| (value, *actual));
            self.give(
                VariableId(at),
                Declared {
                    ty,
                    domain: arg.of_domain,
                },
                value,
            );
            if ty == Type::RECORD {
                self.types[at] = actual;
            }
        }
        self.result = Declared {
            ty: call.result,
            domain: routine.traits.result_domain,
        };
        self.give(VariableId(self.found.0 + 1), self.result, Datum::Null);

        let returned = self.run().await?;
        let value = match returned.flatten() {
            _ if routine.is_set => return Ok(self.rows),
            Some((value, ty)) => self
                .returned(value, ty)
                .map_err(|error| self.during(error, " while casting return value to function's return type"))?,
            None if call.result.oid == oid::VOID => Datum::text(""),
            None => match self.outputs() {
                outputs if outputs.is_empty() => {
                    let error = SqlError::new(
                        SqlState::FUNCTION_EXECUTED_NO_RETURN,
                        "control reached end of function without RETURN",
                    );
                    return Err(self.during(error, ""));
                }
                mut outputs if outputs.len() == 1 && !routine.traits.is_procedure => outputs.remove(0),
                outputs => Datum::Record(outputs.into()),
            },
        };
        Ok(vec![vec![value]])
    }

    /// Runs a trigger function, and gives a row of the table or NULL.
    pub(in crate::routine) async fn fire(mut self, call: TriggerCall<'_>) -> SqlResult<Datum> {
        let row = Type::new(call.table.id);
        let types = [row, row].into_iter().chain(TRIGGER_TYPES.map(Type::new));
        for (at, (ty, value)) in (self.found.0 + 2..).zip(types.zip(call.variables)) {
            self.give(VariableId(at), ty.into(), value);
        }
        for (name, rows) in call.tables {
            self.tables.push((name, VariableId(self.values.len())));
            self.values.push(rows);
            self.types.push(Type::new(
                types::array_of(row.oid).expect("every row type has an array type"),
            ));
        }

        let Some((value, ty)) = self.run().await?.flatten() else {
            let error = SqlError::new(
                SqlState::FUNCTION_EXECUTED_NO_RETURN,
                "control reached end of trigger procedure without RETURN",
            );
            return Err(self.during(error, ""));
        };
        let checked = match &value {
            _ if ty == row || value.is_null() => Ok(()),
            Datum::Record(_) => self.check_structure(
                self.fields(ty),
                self.fields(row),
                "returned row structure does not match the structure of the triggering table",
            ),
            _ => Err(mismatch(
                "cannot return non-composite value from function returning composite type",
            )),
        };
        checked
            .and_then(|()| self.convert(value, ty, row))
            .map_err(|error| self.during(error, " during function exit"))
    }

    /// The values of the output parameters.
    fn outputs(&self) -> Row {
        let all = self.instance.routine.args.iter().zip(&self.values);
        all.filter(|(arg, _)| arg.mode.is_output())
            .map(|(_, value)| value.clone())
            .collect()
    }

    /// A value as the function returns it.
    fn returned(&self, value: Datum, ty: Type) -> SqlResult<Datum> {
        if is_row(self.result.ty.oid) && ty != self.result.ty && !value.is_null() {
            if !is_row(ty.oid) {
                return Err(mismatch(
                    "cannot return non-composite value from function returning composite type",
                ));
            }
            let message = if self.instance.routine.is_set {
                "wrong record type supplied in RETURN NEXT"
            } else {
                "returned record type does not match expected record type"
            };
            self.check_structure(self.fields(ty), self.fields(self.result.ty), message)?;
        }
        self.convert(value, ty, self.result)
    }

    /// 42804 unless rows have the same types, as far as both are known.
    fn check_structure(&self, given: Option<Fields>, wanted: Option<Fields>, message: &str) -> SqlResult<()> {
        let (Some(given), Some(wanted)) = (given, wanted) else {
            return Ok(());
        };
        let mut pairs = (1..).zip(given.iter().zip(wanted.iter()));
        let detail = match pairs.find(|(_, ((_, given), (_, wanted)))| given.ty.oid != wanted.ty.oid) {
            Some((number, ((_, given), (_, wanted)))) => format!(
                "Returned type {} does not match expected type {} in column {number}.",
                self.type_name(given.ty),
                self.type_name(wanted.ty)
            ),
            None if given.len() == wanted.len() => return Ok(()),
            None => format!(
                "Number of returned columns ({}) does not match expected column count ({}).",
                given.len(),
                wanted.len()
            ),
        };
        Err(mismatch(message).detail(detail))
    }

    pub(super) async fn return_next(&mut self, value: Option<SqlId>) -> SqlResult<()> {
        let mut row = match value {
            Some(value) => {
                let (value, ty) = self.value(value).await?;
                vec![self.returned(value, ty)?]
            }
            None => self.outputs(),
        };
        if let (Some(fields), [whole]) = (self.fields(self.result.ty), &row[..]) {
            row = if let Datum::Record(values) = whole {
                values.to_vec()
            } else {
                vec![Datum::Null; fields.len()]
            };
        }
        self.rows.push(row);
        Ok(())
    }

    pub(super) async fn return_query(&mut self, source: &Source) -> SqlResult<()> {
        let (outcome, text) = self.rows_of(source, Take::All).await?;
        let wanted = match is_row(self.result.ty.oid) {
            true => self.fields(self.result.ty),
            false => Some([(String::new(), self.result)].into()),
        };
        let checked = self.check_structure(
            self.fields(outcome.row_type),
            wanted.clone(),
            "structure of query does not match function result type",
        );
        checked.map_err(|error| error.within(format!("SQL statement \"{text}\"")))?;
        self.count_rows(outcome.count);
        let types: Vec<Type> = outcome.types().collect();
        for row in outcome.rows {
            self.rows.push(match &wanted {
                Some(wanted) => self.instance.convert_row(
                    &self.caller.context,
                    row.into_iter().zip(types.iter().copied()),
                    wanted,
                )?,
                None => row,
            });
        }
        Ok(())
    }
}
