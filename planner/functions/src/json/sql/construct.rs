//! JSON, JSON_SCALAR, JSON_SERIALIZE, JSON_OBJECT, JSON_ARRAY and IS JSON.

use std::borrow::Cow;
use std::collections::HashSet;

use storage::jsonb::{Lexer, Token, validate};
use storage::{Datum, JsonBuilder};

use super::{Call, malformed};
use crate::json::encode::{quote, write_json, write_jsonb};
use crate::json::keys::{Keys, duplicate_key};
use crate::json::text;
use crate::types::sql_json::{Kind, Shape};
use crate::types::{self, oid};
use crate::{SqlResult, Type};

pub(super) fn evaluate(call: &Call<'_>) -> SqlResult<Datum> {
    let document = match (call.form.kind, call.operands) {
        (Kind::Object | Kind::Array, _) => container(call)?,
        (_, [Datum::Null]) => Datum::Null,
        (Kind::Is(shape), [value]) => return Ok(Datum::Bool(is_json(value, shape, call.form.has_unique_keys)?)),
        (Kind::Parse, [Datum::Json(text)]) if call.form.has_unique_keys && !has_unique_keys(&text[..])? => {
            return Err(duplicate_key(None));
        }
        (Kind::Scalar, [value]) => {
            let mut text = String::new();
            write_json(&mut text, value, call.types[0], call.session, false)?;
            Datum::Json(text.into())
        }
        (_, [value]) => value.clone(),
        _ => return Err(malformed()),
    };
    let output = &call.form.output;
    let value = returned(document, output.ty.ok_or_else(malformed)?, call)?;
    if let Some(domain) = output.domain {
        call.session.check_domain(domain, &value)?;
    }
    Ok(value)
}

/// A document as the RETURNING type: json, jsonb, bytea or a string.
fn returned(document: Datum, ty: Type, call: &Call<'_>) -> SqlResult<Datum> {
    let text = match (&document, ty.oid) {
        (Datum::Null, _) | (Datum::Json(_), oid::JSON) | (Datum::Jsonb(_), oid::JSONB) => return Ok(document),
        (Datum::Json(text), _) => Cow::Borrowed(&**text),
        (Datum::Jsonb(document), _) => Cow::Owned(document.to_string()),
        _ => return Err(malformed()),
    };
    match ty.oid {
        oid::BYTEA => Ok(Datum::Bytea(text.into_owned().into_bytes().into())),
        _ => types::input(ty, &text, call.session),
    }
}

/// The array or the object of the operands.
fn container(call: &Call<'_>) -> SqlResult<Datum> {
    let is_binary = call.form.output.ty.is_some_and(|ty| ty.oid == oid::JSONB);
    let is_object = call.form.kind == Kind::Object;
    let mut keys = Keys::new(call.form.has_unique_keys, is_binary);
    let mut items = Vec::with_capacity(call.operands.len());
    let width = 1 + usize::from(is_object);
    for (at, (values, types)) in call
        .operands
        .chunks_exact(width)
        .zip(call.types.chunks_exact(width))
        .enumerate()
    {
        if is_object && is_binary && values[0].is_null() {
            return Err(crate::json::invalid(format!(
                "argument {}: key must not be null",
                2 * at + 1
            )));
        }
        let key = is_object
            .then(|| keys.add(&values[0], types[0], call.session))
            .transpose()?;
        if !(call.form.is_absent_on_null && values[width - 1].is_null()) {
            items.push((key, &values[width - 1], types[width - 1]));
        }
    }
    if is_binary {
        let mut builder = JsonBuilder::new();
        if is_object {
            builder.begin_object()
        } else {
            builder.begin_array()
        }
        for (key, value, ty) in items {
            key.iter().for_each(|key| builder.key(key));
            write_jsonb(&mut builder, value, ty, call.session)?;
        }
        builder.end();
        return Ok(Datum::Jsonb(builder.finish()?));
    }
    let mut text = String::from(if is_object { "{" } else { "[" });
    for (at, (key, value, ty)) in items.into_iter().enumerate() {
        text.push_str(if at > 0 { ", " } else { "" });
        if let Some(key) = key {
            quote(&mut text, &key);
            text.push_str(" : ");
        }
        write_json(&mut text, value, ty, call.session, false)?;
    }
    text.push(if is_object { '}' } else { ']' });
    Ok(Datum::Json(text.into()))
}

fn is_json(value: &Datum, shape: Shape, needs_unique_keys: bool) -> SqlResult<bool> {
    let (is_array, is_object) = match value {
        Datum::Jsonb(document) => (document.view().is_array(), document.view().is_object()),
        Datum::Text(text) | Datum::Json(text) => {
            if validate(text).is_err() || needs_unique_keys && !has_unique_keys(text).unwrap_or(false) {
                return Ok(false);
            }
            let kind = text::kind(text)?;
            (kind == text::Kind::Array, kind == text::Kind::Object)
        }
        _ => return Err(malformed()),
    };
    Ok(match shape {
        Shape::Value => true,
        Shape::Scalar => !is_array && !is_object,
        Shape::Array => is_array,
        Shape::Object => is_object,
    })
}

/// Whether no object of a valid JSON text has a key twice.
fn has_unique_keys(text: &str) -> SqlResult<bool> {
    let mut lexer = Lexer::new(text, true);
    let (mut objects, mut last_string) = (Vec::new(), Cow::Borrowed(""));
    loop {
        match lexer.next_token()? {
            Token::ObjectStart => objects.push(HashSet::new()),
            Token::ObjectEnd => drop(objects.pop()),
            Token::String(string) => last_string = string,
            Token::Colon
                if objects
                    .last_mut()
                    .is_some_and(|keys| !keys.insert(std::mem::take(&mut last_string))) =>
            {
                return Ok(false);
            }
            Token::End => return Ok(true),
            _ => {}
        }
    }
}
