//! The table of the functions of the extensions. Their OIDs are in the ranges of `Extension::facts`.

use storage::Datum;
use uuid::Uuid;

use super::similarity::Extent;
use super::*;
use crate::Function;
use crate::call::{argument, binary, nullary, ternary, unary};
use crate::define::scalar;
use crate::types::oid::*;
use crate::value::Return;

#[rustfmt::skip]
pub(crate) static FUNCTIONS: &[Function] = &[
    scalar(9500, "digest", &[TEXT, TEXT], BYTEA, |_, a| binary(|x: &Datum, y: &str| crypto::digest(x, None, y), a)),
    scalar(9501, "digest", &[BYTEA, TEXT], BYTEA, |_, a| binary(|x: &Datum, y: &str| crypto::digest(x, None, y), a)),
    scalar(9502, "hmac", &[TEXT, TEXT, TEXT], BYTEA, |_, a| ternary(crypto::digest, a)),
    scalar(9503, "hmac", &[BYTEA, BYTEA, TEXT], BYTEA, |_, a| ternary(crypto::digest, a)),
    scalar(9504, "crypt", &[TEXT, TEXT], TEXT, |_, a| binary(crypto::crypt, a)),
    scalar(9505, "gen_salt", &[TEXT], TEXT, |_, a| crypto::salt(argument(a, 0)?, argument(a, 1)?).put()).volatile(),
    scalar(9506, "gen_salt", &[TEXT, INT4], TEXT, |_, a| crypto::salt(argument(a, 0)?, argument(a, 1)?).put()).volatile(),
    scalar(9507, "gen_random_bytes", &[INT4], BYTEA, |_, a| unary(crypto::random_bytes, a)).volatile(),
    scalar(9530, "uuid_nil", &[], UUID, |_, _| uuids::constant(Uuid::nil()).put()),
    scalar(9531, "uuid_ns_dns", &[], UUID, |_, _| uuids::constant(Uuid::NAMESPACE_DNS).put()),
    scalar(9532, "uuid_ns_url", &[], UUID, |_, _| uuids::constant(Uuid::NAMESPACE_URL).put()),
    scalar(9533, "uuid_ns_oid", &[], UUID, |_, _| uuids::constant(Uuid::NAMESPACE_OID).put()),
    scalar(9534, "uuid_ns_x500", &[], UUID, |_, _| uuids::constant(Uuid::NAMESPACE_X500).put()),
    scalar(9535, "uuid_generate_v1", &[], UUID, |_, a| nullary(uuids::of_time, a)).volatile(),
    scalar(9536, "uuid_generate_v1mc", &[], UUID, |_, a| nullary(uuids::of_time, a)).volatile(),
    scalar(9537, "uuid_generate_v3", &[UUID, TEXT], UUID, |_, a| binary(uuids::of_md5, a)),
    scalar(9538, "uuid_generate_v4", &[], UUID, |_, _| uuids::constant(Uuid::new_v4()).put()).volatile(),
    scalar(9539, "uuid_generate_v5", &[UUID, TEXT], UUID, |_, a| binary(uuids::of_sha1, a)),
    scalar(9550, "unaccent", &[REGDICTIONARY, TEXT], TEXT, |_, a| unaccent::unaccent(argument(a, a.len() - 1)?).put()).stable(),
    scalar(9551, "unaccent", &[TEXT], TEXT, |_, a| unaccent::unaccent(argument(a, a.len() - 1)?).put()).stable(),
    scalar(9560, "show_limit", &[], FLOAT4, |c, _| (Extent::Whole.threshold(c)? as f32).put()).stable(),
    scalar(9561, "show_trgm", &[TEXT], TEXT_ARRAY, |_, a| unary(similarity::show, a)),
    scalar(9562, "similarity", &[TEXT, TEXT], FLOAT4, |_, a| Extent::Whole.similarity(a, 0).put()),
    scalar(9563, "similarity_op", &[TEXT, TEXT], BOOL, |c, a| Extent::Whole.is_similar(c, a, 0)).stable(),
    scalar(9564, "word_similarity", &[TEXT, TEXT], FLOAT4, |_, a| Extent::Any.similarity(a, 0).put()),
    scalar(9565, "word_similarity_op", &[TEXT, TEXT], BOOL, |c, a| Extent::Any.is_similar(c, a, 0)).stable(),
    scalar(9566, "word_similarity_commutator_op", &[TEXT, TEXT], BOOL, |c, a| Extent::Any.is_similar(c, a, 1)).stable(),
    scalar(9567, "similarity_dist", &[TEXT, TEXT], FLOAT4, |_, a| (1.0 - Extent::Whole.similarity(a, 0)?).put()),
    scalar(9568, "word_similarity_dist_op", &[TEXT, TEXT], FLOAT4, |_, a| (1.0 - Extent::Any.similarity(a, 0)?).put()),
    scalar(9569, "word_similarity_dist_commutator_op", &[TEXT, TEXT], FLOAT4, |_, a| (1.0 - Extent::Any.similarity(a, 1)?).put()),
    scalar(9570, "strict_word_similarity", &[TEXT, TEXT], FLOAT4, |_, a| Extent::Words.similarity(a, 0).put()),
    scalar(9571, "strict_word_similarity_op", &[TEXT, TEXT], BOOL, |c, a| Extent::Words.is_similar(c, a, 0)).stable(),
    scalar(9572, "strict_word_similarity_commutator_op", &[TEXT, TEXT], BOOL, |c, a| Extent::Words.is_similar(c, a, 1)).stable(),
    scalar(9573, "strict_word_similarity_dist_op", &[TEXT, TEXT], FLOAT4, |_, a| (1.0 - Extent::Words.similarity(a, 0)?).put()),
    scalar(9574, "strict_word_similarity_dist_commutator_op", &[TEXT, TEXT], FLOAT4, |_, a| (1.0 - Extent::Words.similarity(a, 1)?).put()),
];
