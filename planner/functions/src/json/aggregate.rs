//! Aggregates: json_agg, jsonb_agg, json_object_agg, jsonb_object_agg, and their `_strict` and `_unique` variants.

use storage::{Datum, JsonBuilder};

use super::encode::{is_structured, quote, write_json, write_jsonb};
use super::keys::Keys;
use super::{built, invalid};
use crate::define::aggregate;
use crate::types::SessionFacts;
use crate::types::oid::*;
use crate::types::session::FixedSession;
use crate::{Accumulator, CallTypes, Function};
use crate::{SqlResult, Type};

#[rustfmt::skip]
pub(crate) static FUNCTIONS: &[Function] = &[
    aggregate(3175, "json_agg", &[ANYELEMENT], JSON, |t| JsonAgg::start(t, false)).lenient().stable(),
    aggregate(6276, "json_agg_strict", &[ANYELEMENT], JSON, |t| JsonAgg::start(t, true)).lenient().stable(),
    aggregate(3267, "jsonb_agg", &[ANYELEMENT], JSONB, |t| JsonbAgg::start(t, false, false)).lenient().stable(),
    aggregate(6284, "jsonb_agg_strict", &[ANYELEMENT], JSONB, |t| JsonbAgg::start(t, true, false)).lenient().stable(),
    aggregate(3197, "json_object_agg", &[ANY, ANY], JSON, |t| JsonObjectAgg::start(t, false, false)).lenient().stable(),
    aggregate(6280, "json_object_agg_strict", &[ANY, ANY], JSON, |t| JsonObjectAgg::start(t, true, false)).lenient().stable(),
    aggregate(6281, "json_object_agg_unique", &[ANY, ANY], JSON, |t| JsonObjectAgg::start(t, false, true)).lenient().stable(),
    aggregate(6282, "json_object_agg_unique_strict", &[ANY, ANY], JSON, |t| JsonObjectAgg::start(t, true, true)).lenient().stable(),
    aggregate(3270, "jsonb_object_agg", &[ANY, ANY], JSONB, |t| JsonbAgg::start(t, false, false)).lenient(),
    aggregate(6288, "jsonb_object_agg_strict", &[ANY, ANY], JSONB, |t| JsonbAgg::start(t, true, false)).lenient(),
    aggregate(6289, "jsonb_object_agg_unique", &[ANY, ANY], JSONB, |t| JsonbAgg::start(t, false, true)).lenient(),
    aggregate(6290, "jsonb_object_agg_unique_strict", &[ANY, ANY], JSONB, |t| JsonbAgg::start(t, true, true)).lenient(),
];

fn type_at(types: &[Type], index: usize) -> Type {
    types.get(index).copied().unwrap_or(Type::UNKNOWN)
}

/// json_agg: the text so far, without its closing bracket; `None` before the first row.
struct JsonAgg {
    types: Vec<Type>,
    out: Option<String>,
    skips_nulls: bool,
}

impl JsonAgg {
    fn start(types: &CallTypes<'_>, skips_nulls: bool) -> Box<dyn Accumulator> {
        let types = types.args.to_vec();
        Box::new(Self {
            types,
            out: None,
            skips_nulls,
        })
    }
}

impl Accumulator for JsonAgg {
    fn add(&mut self, args: &[Datum]) -> SqlResult<()> {
        self.add_with(&FixedSession::default(), args)
    }

    fn add_with(&mut self, session: &dyn SessionFacts, args: &[Datum]) -> SqlResult<()> {
        let value = args.first().unwrap_or(&Datum::Null);
        let out = self.out.get_or_insert_with(|| String::from("["));
        if self.skips_nulls && value.is_null() {
            return Ok(());
        }
        if out != "[" {
            out.push_str(if is_structured(value) { ", \n " } else { ", " });
        }
        write_json(out, value, type_at(&self.types, 0), session, false)
    }

    fn finish(&self) -> SqlResult<Datum> {
        Ok(self
            .out
            .as_ref()
            .map_or(Datum::Null, |out| Datum::Json(format!("{out}]").into())))
    }

    fn size(&self) -> usize {
        64 + self.out.as_ref().map_or(0, String::capacity)
    }
}

/// json_object_agg
struct JsonObjectAgg {
    types: Vec<Type>,
    out: Option<String>,
    skips_nulls: bool,
    keys: Keys,
    is_plain: bool,
}

impl JsonObjectAgg {
    fn start(types: &CallTypes<'_>, skips_nulls: bool, has_unique_keys: bool) -> Box<dyn Accumulator> {
        Box::new(Self {
            types: types.args.to_vec(),
            out: None,
            skips_nulls,
            keys: Keys::new(has_unique_keys, false),
            is_plain: !skips_nulls && !has_unique_keys,
        })
    }
}

impl Accumulator for JsonObjectAgg {
    fn add(&mut self, args: &[Datum]) -> SqlResult<()> {
        self.add_with(&FixedSession::default(), args)
    }

    fn add_with(&mut self, session: &dyn SessionFacts, args: &[Datum]) -> SqlResult<()> {
        let [key, value] = args else { return Ok(()) };
        // PostgreSQL 15 has the plain aggregate, and words this differently from 17.
        if self.is_plain && key.is_null() {
            return Err(invalid("field name must not be null"));
        }
        let key = self.keys.add(key, type_at(&self.types, 0), session)?;
        let out = self.out.get_or_insert_with(|| String::from("{ "));
        if self.skips_nulls && value.is_null() {
            return Ok(());
        }
        if out != "{ " {
            out.push_str(", ");
        }
        quote(out, &key);
        out.push_str(" : ");
        write_json(out, value, type_at(&self.types, 1), session, false)
    }

    fn finish(&self) -> SqlResult<Datum> {
        Ok(self
            .out
            .as_ref()
            .map_or(Datum::Null, |out| Datum::Json(format!("{out} }}").into())))
    }

    fn size(&self) -> usize {
        64 + self.keys.size() + self.out.as_ref().map_or(0, String::capacity)
    }
}

/// jsonb_agg and jsonb_object_agg: the encoded values, put together at the end, because `finish` may come repeatedly.
struct JsonbAgg {
    types: Vec<Type>,
    items: Option<Items>,
    object: bool,
    skips_nulls: bool,
    keys: Keys,
}

impl JsonbAgg {
    fn start(types: &CallTypes<'_>, skips_nulls: bool, has_unique_keys: bool) -> Box<dyn Accumulator> {
        Box::new(Self {
            types: types.args.to_vec(),
            items: None,
            object: types.args.len() == 2,
            skips_nulls,
            keys: Keys::new(has_unique_keys, true),
        })
    }
}

#[derive(Default)]
struct Items {
    /// Keys of an object's members; empty for arrays.
    keys: Vec<String>,
    values: Vec<storage::Jsonb>,
    bytes: usize,
}

impl Accumulator for JsonbAgg {
    fn add(&mut self, args: &[Datum]) -> SqlResult<()> {
        self.add_with(&FixedSession::default(), args)
    }

    fn add_with(&mut self, session: &dyn SessionFacts, args: &[Datum]) -> SqlResult<()> {
        let Some(value) = args.last() else { return Ok(()) };
        let key = match args.first() {
            Some(key) if self.object => Some(self.keys.add(key, type_at(&self.types, 0), session)?),
            _ => None,
        };
        if self.skips_nulls && value.is_null() {
            self.items.get_or_insert_default();
            return Ok(());
        }
        let document = if let Datum::Jsonb(document) = value {
            document.clone()
        } else {
            let mut builder = JsonBuilder::new();
            write_jsonb(&mut builder, value, type_at(&self.types, args.len() - 1), session)?;
            built(builder.finish())?
        };
        let items = self.items.get_or_insert_default();
        items.bytes += document.size() + key.as_ref().map_or(0, String::len) + 64;
        items.keys.extend(key);
        items.values.push(document);
        Ok(())
    }

    fn finish(&self) -> SqlResult<Datum> {
        let Some(items) = &self.items else {
            return Ok(Datum::Null);
        };
        let mut builder = JsonBuilder::with_capacity(items.bytes);
        if self.object {
            builder.begin_object()
        } else {
            builder.begin_array()
        }
        for (index, value) in items.values.iter().enumerate() {
            if let Some(key) = items.keys.get(index) {
                builder.key(key);
            }
            builder.value(value.view());
        }
        builder.end();
        built(builder.finish()).map(Datum::Jsonb)
    }

    fn size(&self) -> usize {
        64 + self.keys.size() + self.items.as_ref().map_or(0, |items| items.bytes)
    }
}
