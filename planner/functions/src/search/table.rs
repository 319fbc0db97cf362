//! The table of the functions of text search.

use std::cmp::Ordering;

use super::from_text::Syntax;
use super::matching::matches;
use super::*;
use crate::Function;
use crate::call::{argument, binary, by_order, unary};
use crate::define::{scalar, set};
use crate::types::oid::*;
use crate::types::search::Connective;

#[rustfmt::skip]
pub(crate) static FUNCTIONS: &[Function] = &[
    scalar(3319, "ts_filter", &[TSVECTOR, CHAR_ARRAY], TSVECTOR, |_, a| binary(edit::filter, a)),
    scalar(3320, "setweight", &[TSVECTOR, CHAR, TEXT_ARRAY], TSVECTOR, |_, a| edit::set_weight(argument(a, 0)?, argument(a, 1)?, argument(a, 2)?).put()),
    scalar(3321, "ts_delete", &[TSVECTOR, TEXT], TSVECTOR, |_, a| binary(edit::delete, a)),
    set(3322, "unnest", &[TSVECTOR], RECORD, |_, a| argument(a, 0).map(edit::rows)).columns(&[("lexeme", TEXT), ("positions", INT2_ARRAY), ("weights", TEXT_ARRAY)]),
    scalar(3323, "ts_delete", &[TSVECTOR, TEXT_ARRAY], TSVECTOR, |_, a| binary(edit::delete, a)),
    scalar(3326, "tsvector_to_array", &[TSVECTOR], TEXT_ARRAY, |_, a| unary(|x: Document| Datum::array(TEXT, x.0.into_keys().map(Datum::text).collect()), a)),
    scalar(3327, "array_to_tsvector", &[TEXT_ARRAY], TSVECTOR, |_, a| unary(edit::of_array, a)),
    scalar(3616, "tsvector_lt", &[TSVECTOR, TSVECTOR], BOOL, |_, a| by_order(a, Ordering::is_lt)),
    scalar(3617, "tsvector_le", &[TSVECTOR, TSVECTOR], BOOL, |_, a| by_order(a, Ordering::is_le)),
    scalar(3618, "tsvector_eq", &[TSVECTOR, TSVECTOR], BOOL, |_, a| by_order(a, Ordering::is_eq)),
    scalar(3619, "tsvector_ne", &[TSVECTOR, TSVECTOR], BOOL, |_, a| by_order(a, Ordering::is_ne)),
    scalar(3620, "tsvector_ge", &[TSVECTOR, TSVECTOR], BOOL, |_, a| by_order(a, Ordering::is_ge)),
    scalar(3621, "tsvector_gt", &[TSVECTOR, TSVECTOR], BOOL, |_, a| by_order(a, Ordering::is_gt)),
    scalar(3622, "tsvector_cmp", &[TSVECTOR, TSVECTOR], INT4, |_, a| by_order(a, |order| order as i32)),
    scalar(3623, "strip", &[TSVECTOR], TSVECTOR, |_, a| unary(edit::strip, a)),
    scalar(3624, "setweight", &[TSVECTOR, CHAR], TSVECTOR, |_, a| edit::set_weight(argument(a, 0)?, argument(a, 1)?, argument(a, 2)?).put()),
    scalar(3625, "tsvector_concat", &[TSVECTOR, TSVECTOR], TSVECTOR, |_, a| binary(edit::concatenate, a)),
    scalar(3634, "ts_match_vq", &[TSVECTOR, TSQUERY], BOOL, |_, a| binary(|x: Document, y: Question| matches(&x, y.0.as_ref()), a)),
    scalar(3635, "ts_match_qv", &[TSQUERY, TSVECTOR], BOOL, |_, a| binary(|x: Question, y: Document| matches(&y, x.0.as_ref()), a)),
    scalar(3662, "tsquery_lt", &[TSQUERY, TSQUERY], BOOL, |_, a| by_order(a, Ordering::is_lt)),
    scalar(3663, "tsquery_le", &[TSQUERY, TSQUERY], BOOL, |_, a| by_order(a, Ordering::is_le)),
    scalar(3664, "tsquery_eq", &[TSQUERY, TSQUERY], BOOL, |_, a| by_order(a, Ordering::is_eq)),
    scalar(3665, "tsquery_ne", &[TSQUERY, TSQUERY], BOOL, |_, a| by_order(a, Ordering::is_ne)),
    scalar(3666, "tsquery_ge", &[TSQUERY, TSQUERY], BOOL, |_, a| by_order(a, Ordering::is_ge)),
    scalar(3667, "tsquery_gt", &[TSQUERY, TSQUERY], BOOL, |_, a| by_order(a, Ordering::is_gt)),
    scalar(3668, "tsquery_cmp", &[TSQUERY, TSQUERY], INT4, |_, a| by_order(a, |order| order as i32)),
    scalar(3669, "tsquery_and", &[TSQUERY, TSQUERY], TSQUERY, |_, a| binary(|x: Question, y: Question| edit::join(x, Connective::And, y), a)),
    scalar(3670, "tsquery_or", &[TSQUERY, TSQUERY], TSQUERY, |_, a| binary(|x: Question, y: Question| edit::join(x, Connective::Or, y), a)),
    scalar(3671, "tsquery_not", &[TSQUERY], TSQUERY, |_, a| unary(|x: Question| x.0.map(Query::negated).transpose().map(Question), a)),
    scalar(3672, "numnode", &[TSQUERY], INT4, |_, a| unary(|x: Question| x.0.iter().flat_map(Query::nodes).count() as i32, a)),
    scalar(3691, "tsq_mcontains", &[TSQUERY, TSQUERY], BOOL, |_, a| binary(edit::contains, a)),
    scalar(3692, "tsq_mcontained", &[TSQUERY, TSQUERY], BOOL, |_, a| binary(|x: Question, y: Question| edit::contains(y, x), a)),
    scalar(3703, "ts_rank", &[FLOAT4_ARRAY, TSVECTOR, TSQUERY, INT4], FLOAT4, |_, a| rank::rank(a, false)),
    scalar(3704, "ts_rank", &[FLOAT4_ARRAY, TSVECTOR, TSQUERY], FLOAT4, |_, a| rank::rank(a, false)),
    scalar(3705, "ts_rank", &[TSVECTOR, TSQUERY, INT4], FLOAT4, |_, a| rank::rank(a, false)),
    scalar(3706, "ts_rank", &[TSVECTOR, TSQUERY], FLOAT4, |_, a| rank::rank(a, false)),
    scalar(3707, "ts_rank_cd", &[FLOAT4_ARRAY, TSVECTOR, TSQUERY, INT4], FLOAT4, |_, a| rank::rank(a, true)),
    scalar(3708, "ts_rank_cd", &[FLOAT4_ARRAY, TSVECTOR, TSQUERY], FLOAT4, |_, a| rank::rank(a, true)),
    scalar(3709, "ts_rank_cd", &[TSVECTOR, TSQUERY, INT4], FLOAT4, |_, a| rank::rank(a, true)),
    scalar(3710, "ts_rank_cd", &[TSVECTOR, TSQUERY], FLOAT4, |_, a| rank::rank(a, true)),
    scalar(3711, "length", &[TSVECTOR], INT4, |_, a| unary(|x: Document| x.0.len() as i32, a)),
    scalar(3745, "to_tsvector", &[REGCONFIG, TEXT], TSVECTOR, |c, a| from_text::document(c, a).put()),
    scalar(3746, "to_tsquery", &[REGCONFIG, TEXT], TSQUERY, |c, a| from_text::query(c, a, Syntax::Operators).put()),
    scalar(3747, "plainto_tsquery", &[REGCONFIG, TEXT], TSQUERY, |c, a| from_text::query(c, a, Syntax::Plain).put()),
    scalar(3749, "to_tsvector", &[TEXT], TSVECTOR, |c, a| from_text::document(c, a).put()).stable(),
    scalar(3750, "to_tsquery", &[TEXT], TSQUERY, |c, a| from_text::query(c, a, Syntax::Operators).put()).stable(),
    scalar(3751, "plainto_tsquery", &[TEXT], TSQUERY, |c, a| from_text::query(c, a, Syntax::Plain).put()).stable(),
    scalar(3759, "get_current_ts_config", &[], REGCONFIG, |c, _| language::current(c).map(Datum::Oid)).stable(),
    scalar(3760, "ts_match_tt", &[TEXT, TEXT], BOOL, |c, a| matches(&from_text::document(c, &a[..1])?, from_text::query(c, &a[1..], Syntax::Plain)?.0.as_ref()).put()).stable(),
    scalar(3761, "ts_match_tq", &[TEXT, TSQUERY], BOOL, |c, a| matches(&from_text::document(c, &a[..1])?, argument::<Question>(a, 1)?.0.as_ref()).put()).stable(),
    scalar(4209, "to_tsvector", &[JSONB], TSVECTOR, |c, a| from_text::document(c, a).put()).stable(),
    scalar(4210, "to_tsvector", &[JSON], TSVECTOR, |c, a| from_text::document(c, a).put()).stable(),
    scalar(4211, "to_tsvector", &[REGCONFIG, JSONB], TSVECTOR, |c, a| from_text::document(c, a).put()),
    scalar(4212, "to_tsvector", &[REGCONFIG, JSON], TSVECTOR, |c, a| from_text::document(c, a).put()),
    scalar(4213, "jsonb_to_tsvector", &[JSONB, JSONB], TSVECTOR, |c, a| from_text::document(c, a).put()).stable(),
    scalar(4214, "jsonb_to_tsvector", &[REGCONFIG, JSONB, JSONB], TSVECTOR, |c, a| from_text::document(c, a).put()),
    scalar(4215, "json_to_tsvector", &[JSON, JSONB], TSVECTOR, |c, a| from_text::document(c, a).put()).stable(),
    scalar(4216, "json_to_tsvector", &[REGCONFIG, JSON, JSONB], TSVECTOR, |c, a| from_text::document(c, a).put()),
    scalar(5001, "phraseto_tsquery", &[TEXT], TSQUERY, |c, a| from_text::query(c, a, Syntax::Phrase).put()).stable(),
    scalar(5003, "tsquery_phrase", &[TSQUERY, TSQUERY], TSQUERY, |_, a| edit::join(argument(a, 0)?, Connective::Phrase(argument::<Option<i32>>(a, 2)?.unwrap_or(1) as u32), argument(a, 1)?).put()),
    scalar(5004, "tsquery_phrase", &[TSQUERY, TSQUERY, INT4], TSQUERY, |_, a| edit::join(argument(a, 0)?, Connective::Phrase(argument::<Option<i32>>(a, 2)?.unwrap_or(1) as u32), argument(a, 1)?).put()),
    scalar(5006, "phraseto_tsquery", &[REGCONFIG, TEXT], TSQUERY, |c, a| from_text::query(c, a, Syntax::Phrase).put()),
    scalar(5007, "websearch_to_tsquery", &[REGCONFIG, TEXT], TSQUERY, |c, a| from_text::query(c, a, Syntax::Web).put()),
    scalar(5009, "websearch_to_tsquery", &[TEXT], TSQUERY, |c, a| from_text::query(c, a, Syntax::Web).put()).stable(),
];
