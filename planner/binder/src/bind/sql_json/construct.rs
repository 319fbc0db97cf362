//! The SQL/JSON constructors, their aggregates, and IS JSON.

use sqlparser::ast::{self as sql, FunctionArguments};

use super::operand::{is_json, is_string, mismatch};
use super::{Written, evaluation};
use crate::bind::Binder;
use crate::bind::expr::{CallArgs, FunctionChoice, PG_CATALOG, subquery};
use crate::bind::expr_column;
use crate::bound::{AggregateCall, Expr, ExprKind, Query, Rel, SubqueryKind};
use crate::immutable::has_fixed_output;
use crate::parse::marker::Marker;
use crate::parse::sql_json::form_of;
use crate::types::oid;
use crate::types::sql_json::{Form, Kind, Shape};
use crate::{SqlError, SqlResult, SqlState, Type};

impl Binder<'_> {
    pub(super) fn bind_json_constructor(&mut self, mut written: Written<'_>) -> SqlResult<Expr> {
        let mut operands = Vec::with_capacity(written.values.len());
        for (value, format) in written.values.iter().zip(&written.form.formats) {
            let operand = self.bind_expr(value)?;
            operands.push(match written.form.kind {
                Kind::Parse | Kind::Serialize => {
                    let text = self.json_text(operand, format.as_ref())?;
                    self.json_document(text, &written.form)?
                }
                _ => self.json_value(operand, format.as_ref())?,
            });
        }
        let has_jsonb = operands.iter().any(|operand| operand.ty.oid == oid::JSONB);
        let default = match written.form.kind {
            Kind::Serialize => Type::TEXT,
            Kind::Object | Kind::Array if has_jsonb => Type::JSONB,
            _ => Type::JSON,
        };
        self.bind_json_returning(&mut written, default)?;
        self.keep_words(&mut written)?;
        let is_immutable = operands.iter().all(|operand| has_fixed_output(operand.ty.oid));
        Ok(evaluation(&written.form, operands, is_immutable, written.position))
    }

    /// The operand of JSON or JSON_SERIALIZE, as json.
    fn json_document(&mut self, operand: Expr, form: &Form) -> SqlResult<Expr> {
        let refusal = match form.kind {
            _ if is_string(operand.ty) => None,
            Kind::Parse => form.has_unique_keys.then_some("WITH UNIQUE KEYS"),
            _ if is_json(operand.ty) => None,
            _ if form.formats[0].is_some() => Some("explicit FORMAT JSON"),
            _ => Some("implicit FORMAT JSON"),
        };
        match refusal {
            Some(clause) => {
                Err(mismatch(format!("cannot use non-string types with {clause} clause")).at(operand.position))
            }
            None => self.cast_to(operand, Type::JSON, |_| None),
        }
    }

    fn bind_json_returning(&self, written: &mut Written<'_>, default: Type) -> SqlResult<Type> {
        let mut output = written.form.output.clone();
        let ty = self.bind_json_output(written, &mut output, default)?;
        written.form.output = output;
        match written.form.kind {
            _ if is_string(ty) || ty.oid == oid::BYTEA => Ok(ty),
            Kind::Serialize => {
                let name = self.type_name(ty);
                Err(mismatch(format!(
                    "cannot use type {name} in RETURNING clause of JSON_SERIALIZE()"
                ))
                .hint("Try returning a string type or bytea."))
            }
            _ if is_json(ty) => Ok(ty),
            _ => Err(self.cannot_cast(Type::JSON, ty, None)),
        }
    }

    pub(super) fn bind_json_aggregate(&mut self, mut written: Written<'_>) -> SqlResult<Expr> {
        let returned = self.bind_json_returning(&mut written, Type::JSON)?;
        let mut call = written.call.clone();
        call.name = sql::ObjectName::from(vec![
            Marker::Json(written.skeleton.clone()).ident(sqlparser::tokenizer::Span::empty()),
        ]);
        if let FunctionArguments::List(list) = &mut call.args {
            list.args.truncate(written.values.len());
        }
        // `json_aggregate_name` chooses among its variants.
        let name = if returned.oid == oid::JSONB {
            "jsonb_agg"
        } else {
            "json_agg"
        };
        let result = match &call.over {
            Some(over) => self.bind_window_call(name, &call, over, written.position)?,
            None => self.bind_aggregate(name, &call, written.position)?,
        };
        self.json_returned(result, written)
    }

    /// If a call is of JSON_ARRAYAGG or JSON_OBJECTAGG, converts its arguments and names the aggregate that computes it.
    pub(in crate::bind) fn json_aggregate_name(
        &mut self,
        name: &str,
        function: &sql::Function,
        call: &mut CallArgs,
    ) -> SqlResult<String> {
        let Some(Marker::Json(skeleton)) = Marker::of_name(&function.name) else {
            return Ok(name.to_owned());
        };
        self.aggregate_of_form(&form_of(&skeleton)?, name == "jsonb_agg", call)
    }

    fn aggregate_of_form(&mut self, form: &Form, returns_jsonb: bool, call: &mut CallArgs) -> SqlResult<String> {
        for (operand, format) in std::mem::take(&mut call.args).into_iter().zip(&form.formats) {
            call.args.push(self.json_value(operand, format.as_ref())?);
        }
        call.schema = Some(PG_CATALOG.to_owned());
        let has_jsonb = form.output.written_type.is_none() && call.args.iter().any(|arg| arg.ty.oid == oid::JSONB);
        let parts = [
            (true, "json"),
            (returns_jsonb || has_jsonb, "b"),
            (form.kind == Kind::ObjectAggregate, "_object"),
            (true, "_agg"),
            (form.has_unique_keys, "_unique"),
            (form.is_absent_on_null, "_strict"),
        ];
        Ok(parts
            .iter()
            .filter(|(is_there, _)| *is_there)
            .map(|(_, part)| *part)
            .collect())
    }

    /// The result of an aggregate as the RETURNING type.
    fn json_returned(&mut self, result: Expr, mut written: Written<'_>) -> SqlResult<Expr> {
        let ty = self.bind_json_returning(&mut written, result.ty)?;
        if ty == result.ty && written.form.output.domain.is_none() {
            return Ok(result);
        }
        let mut form = Form::new(Kind::Serialize);
        form.output = written.form.output;
        form.words = vec![
            "JSON_SERIALIZE(".to_owned(),
            format!(" RETURNING {})", self.type_name(ty)),
        ];
        Ok(evaluation(&form, vec![result], true, written.position))
    }

    pub(super) fn bind_json_array_of_query(&mut self, mut written: Written<'_>) -> SqlResult<Expr> {
        let Some(sql::Expr::Subquery(query)) = written
            .values
            .first()
            .map(|value| crate::bind::expr::unparenthesized(value))
        else {
            return Err(SqlError::unsupported("this query in JSON_ARRAY"));
        };
        let bound = self.bind_inner(query)?;
        let [column] = bound.columns.as_slice() else {
            return Err(SqlError::new(
                SqlState::SYNTAX_ERROR,
                "subquery must return only one column",
            ));
        };
        let returned = self.bind_json_returning(&mut written, Type::JSON)?;
        let mut call = CallArgs {
            args: vec![expr_column(column)],
            names: Vec::new(),
            variadic: false,
            schema: None,
            routine: None,
        };
        let name = self.aggregate_of_form(&written.form, returned.oid == oid::JSONB, &mut call)?;
        let FunctionChoice::Function { function, args, ty } = self.resolve_function(&name, call, None, |_| true)?
        else {
            unreachable!("no type has the name of an aggregate")
        };
        let aggregate = AggregateCall {
            function,
            args,
            distinct: false,
            order: Vec::new(),
            filter: None,
            ty,
        };
        let result = self.new_column_at(self.level() + 1, "json_array", ty);
        let rel = Rel::Aggregate {
            input: Box::new(bound.rel),
            groups: Vec::new(),
            sets: vec![Vec::new()],
            aggregates: vec![(result.clone(), aggregate)],
            groupings: Vec::new(),
        };
        let query = Query {
            rel,
            columns: vec![result],
        };
        self.json_returned(subquery(SubqueryKind::Scalar, query, ty, written.position), written)
    }

    pub(in crate::bind) fn bind_is_json(
        &mut self,
        operand: &sql::Expr,
        kind: Option<&sql::JsonPredicateType>,
        unique: Option<&sql::JsonKeyUniqueness>,
        is_negated: bool,
    ) -> SqlResult<Expr> {
        let operand = self.bind_expr(operand)?;
        let position = operand.position;
        let operand = self.json_text(operand, None)?;
        let operand = match operand.ty {
            ty if is_json(ty) => operand,
            ty if is_string(ty) => self.cast_to(operand, Type::TEXT, |_| None)?,
            ty => {
                return Err(
                    mismatch(format!("cannot use type {} in IS JSON predicate", self.type_name(ty))).at(position),
                );
            }
        };
        let (shape, word) = match kind {
            None | Some(sql::JsonPredicateType::Value) => (Shape::Value, ""),
            Some(sql::JsonPredicateType::Scalar) => (Shape::Scalar, " SCALAR"),
            Some(sql::JsonPredicateType::Array) => (Shape::Array, " ARRAY"),
            Some(sql::JsonPredicateType::Object) => (Shape::Object, " OBJECT"),
        };
        let mut form = Form::new(Kind::Is(shape));
        form.has_unique_keys = unique.is_some_and(|unique| unique.to_string().starts_with("WITH UNIQUE"));
        form.output.ty = Some(Type::BOOL);
        let keys = if form.has_unique_keys { " WITH UNIQUE KEYS" } else { "" };
        form.words = vec!["(".to_owned(), format!(" IS JSON{word}{keys})")];
        let test = evaluation(&form, vec![operand], true, position);
        Ok(match is_negated {
            true => Expr {
                kind: ExprKind::Not(Box::new(test)),
                ty: Type::BOOL,
                position,
            },
            false => test,
        })
    }
}
