//! Input and output of the types that are held like another type: addresses, bits, money, points, ranges, text search,
//! `hstore` and `ltree`.

use storage::Datum;

use crate::invalid::invalid_binary;
use crate::money::Cents;
use crate::network::{self, Address};
use crate::oid::*;
use crate::point::Point;
use crate::search::{self, Document, Query};
use crate::{SessionFacts, SqlError, SqlResult, SqlState, as_str, bits, hstore, ltree, range};

/// Whether a type is one of these. They came with cluster version 18, and those of extensions with 19.
pub fn is_special(type_oid: u32) -> bool {
    matches!(
        type_oid,
        INET | CIDR
            | MACADDR
            | MACADDR8
            | BIT
            | VARBIT
            | MONEY
            | POINT
            | TSVECTOR
            | TSQUERY
            | HSTORE
            | LTREE
            | LQUERY
            | LTXTQUERY
    ) || range::family_of(type_oid).is_some()
}

/// Whether a function takes or gives one of them, or belongs to an extension that came with them.
pub fn is_special_function(function: &crate::function::Function) -> bool {
    let is_new = |ty: &u32| is_special(*ty) || matches!(*ty, ANYRANGE | ANYMULTIRANGE | REGCONFIG);
    function.args.iter().chain([&function.returns]).any(is_new)
        || crate::extension::Extension::owning(function.oid).is_some()
}

fn family(type_oid: u32) -> SqlResult<range::Family> {
    range::family_of(type_oid)
        .ok_or_else(|| SqlError::new(SqlState::INTERNAL_ERROR, format!("type {type_oid} is no range")))
}

pub(crate) fn parse(type_oid: u32, text: &str, session: &dyn SessionFacts) -> SqlResult<Datum> {
    match type_oid {
        INET | CIDR => network::parse(type_oid, text),
        MACADDR | MACADDR8 => network::parse_mac(type_oid, text),
        BIT | VARBIT => bits::parse(text),
        MONEY => Cents::parse(text).map(Cents::datum),
        POINT => Point::parse(text).map(Point::datum),
        TSVECTOR => Document::parse(text)?.datum(),
        HSTORE => hstore::datum(&hstore::parse(text)?),
        LTREE | LQUERY | LTXTQUERY => ltree::canonical(type_oid, text).map(Datum::text),
        TSQUERY => Query::datum(Query::parse(text)?.as_ref()),
        _ => range::text::parse(type_oid, family(type_oid)?, text, session),
    }
}

pub(crate) fn write(type_oid: u32, datum: &Datum, session: &dyn SessionFacts, out: &mut String) -> SqlResult<()> {
    match (type_oid, datum) {
        (INET | CIDR, _) => out.push_str(&Address::of(datum)?.text(type_oid == CIDR)),
        (MACADDR | MACADDR8, Datum::Bytea(bytes)) => network::write_mac(bytes, out),
        (MONEY, _) => Cents::of(datum)?.write(out),
        (HSTORE, _) => hstore::write(&hstore::pairs(datum)?, out),
        (POINT, _) => Point::of(datum)?.write(session.style().extra_float_digits, out),
        _ => range::text::write(type_oid, family(type_oid)?, datum, session, out)?,
    }
    Ok(())
}

pub(crate) fn receive(type_oid: u32, bytes: &[u8], session: &dyn SessionFacts) -> SqlResult<Datum> {
    let invalid = || invalid_binary(&crate::format_type(crate::Type::new(type_oid)));
    match type_oid {
        INET | CIDR => network::receive(type_oid, bytes),
        MACADDR | MACADDR8 => network::mac(type_oid, bytes).ok_or_else(invalid),
        BIT | VARBIT => bits::receive(bytes),
        MONEY => Ok(Cents(i64::from_be_bytes(bytes.try_into().map_err(|_| invalid())?)).datum()),
        POINT => (bytes.len() == 16)
            .then(|| Datum::bytea(bytes.to_vec()))
            .ok_or_else(invalid),
        TSVECTOR | TSQUERY => search::binary::receive(type_oid, bytes),
        HSTORE => hstore::datum(&hstore::receive(bytes).ok_or_else(invalid)?),
        LTREE | LQUERY | LTXTQUERY => {
            let text = bytes.strip_prefix(&[1]).and_then(|text| std::str::from_utf8(text).ok());
            parse(type_oid, text.ok_or_else(invalid)?, session)
        }
        _ => range::binary::receive(type_oid, family(type_oid)?, bytes, session),
    }
}

pub(crate) fn send(type_oid: u32, datum: &Datum, session: &dyn SessionFacts, out: &mut Vec<u8>) -> SqlResult<()> {
    match (type_oid, datum) {
        (INET | CIDR, _) => network::send(type_oid, Address::of(datum)?, out),
        (MACADDR | MACADDR8 | POINT, Datum::Bytea(bytes)) => out.extend_from_slice(bytes),
        (BIT | VARBIT, _) => bits::send(as_str(datum)?, out),
        (HSTORE, _) => hstore::send(&hstore::pairs(datum)?, out),
        (LTREE | LQUERY | LTXTQUERY, _) => out.extend([1].into_iter().chain(as_str(datum)?.bytes())),
        (MONEY, _) => out.extend(Cents::of(datum)?.0.to_be_bytes()),
        (TSVECTOR | TSQUERY, _) => search::binary::send(type_oid, as_str(datum)?, out)?,
        _ => range::binary::send(type_oid, family(type_oid)?, datum, session, out)?,
    }
    Ok(())
}
