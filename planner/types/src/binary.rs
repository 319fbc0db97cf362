//! Values in PostgreSQL's binary wire format (`typsend`, `typreceive`).

use std::borrow::Cow;
use std::sync::Arc;

use storage::{Array, Datum, Interval, Jsonb, Numeric};

use super::calendar::{self, MICROS_PER_DAY};
use super::encoding::Encoding;
use super::invalid::{invalid_binary, mismatch};
use super::{Type, apply_modifier, array, character, element_of, format_type, oid, record, reg, shape, user};
use crate::SessionFacts;
use crate::{SqlError, SqlResult, SqlState};

/// Appends the binary form of a value that is not NULL.
///
/// # Errors
/// 42883 for types without a binary form, XX000 if the value is not held the way its type says.
pub fn binary_output(ty: Type, datum: &Datum, session: &dyn SessionFacts, out: &mut Vec<u8>) -> SqlResult<()> {
    match datum {
        Datum::Null => return Err(mismatch(&format_type(ty), datum)),
        Datum::Bool(value) => out.push(u8::from(*value)),
        Datum::Int2(value) => out.extend(value.to_be_bytes()),
        Datum::Int4(value) => out.extend(value.to_be_bytes()),
        Datum::Int8(value) | Datum::Time(value) | Datum::Timestamp(value) | Datum::TimestampTz(value) => {
            out.extend(value.to_be_bytes());
        }
        Datum::Float4(value) => out.extend(value.to_be_bytes()),
        Datum::Float8(value) => out.extend(value.to_be_bytes()),
        Datum::Numeric(value) => value.write_wire(out),
        Datum::Text(_) | Datum::Bytea(_) | Datum::Record(_) | Datum::Jsonb(_) if crate::special::is_special(ty.oid) => {
            crate::special::send(ty.oid, datum, session, out)?
        }
        Datum::Text(value) if ty.oid == oid::CHAR => out.push(character::byte_of_char(value)),
        Datum::Text(value) if ty.oid == oid::TID => {
            let (block, offset) = parse_tid(value).ok_or_else(|| mismatch("tid", datum))?;
            out.extend(block.to_be_bytes());
            out.extend(offset.to_be_bytes());
        }
        Datum::Text(value) if ty.oid == oid::JSONPATH => {
            out.push(1);
            output_text(value, session, out)?;
        }
        Datum::Text(value) | Datum::Json(value) => output_text(value, session, out)?,
        Datum::Bytea(value) if ty.oid == oid::VECTOR => crate::vector::send(value, out),
        Datum::Bytea(value) => out.extend(value.iter()),
        Datum::Date(value) => out.extend(value.to_be_bytes()),
        Datum::TimeTz(micros, west) => {
            out.extend(micros.to_be_bytes());
            out.extend(west.to_be_bytes());
        }
        Datum::Interval(value) => {
            out.extend(value.micros.to_be_bytes());
            out.extend(value.days.to_be_bytes());
            out.extend(value.months.to_be_bytes());
        }
        Datum::Uuid(value) => out.extend(value),
        Datum::Jsonb(value) => {
            out.push(1);
            output_text(&value.to_string(), session, out)?;
        }
        Datum::Oid(value) if user::is_enum(ty.oid) => {
            output_text(&crate::enumeration::enum_output(ty.oid, *value, session)?, session, out)?;
        }
        Datum::Oid(value) => out.extend(value.to_be_bytes()),
        Datum::Array(value) => output_array(ty, value, session, out)?,
        Datum::Record(fields) => {
            let types = shape::fields(ty)
                .map(|fields| fields.iter().map(|(_, ty)| *ty).collect())
                .or_else(|| session.composite_fields(ty.oid));
            out.extend((fields.len() as i32).to_be_bytes());
            for (index, field) in fields.iter().enumerate() {
                let declared = types.as_ref().and_then(|types| types.get(index)).copied();
                let field_type = declared.unwrap_or_else(|| record::natural_type(field));
                out.extend(field_type.oid.to_be_bytes());
                output_part(field_type, field, session, out)?;
            }
        }
    }
    Ok(())
}

fn output_text(text: &str, session: &dyn SessionFacts, out: &mut Vec<u8>) -> SqlResult<()> {
    out.extend_from_slice(&encoding_for(text.as_bytes(), session).encode(text)?);
    Ok(())
}

/// The client's encoding. ASCII is the same in all of them, which saves asking the session for most values.
fn encoding_for(bytes: &[u8], session: &dyn SessionFacts) -> Encoding {
    if bytes.is_ascii() {
        Encoding::UTF8
    } else {
        session.style().encoding
    }
}

/// A part of an array or record: its length, -1 for NULL, and its bytes.
pub(crate) fn output_part(ty: Type, datum: &Datum, session: &dyn SessionFacts, out: &mut Vec<u8>) -> SqlResult<()> {
    if matches!(datum, Datum::Null) {
        out.extend((-1i32).to_be_bytes());
        return Ok(());
    }
    let at = out.len();
    out.extend([0; 4]);
    binary_output(ty, datum, session, out)?;
    let size = (out.len() - at - 4) as i32;
    out[at..at + 4].copy_from_slice(&size.to_be_bytes());
    Ok(())
}

fn output_array(ty: Type, value: &Array, session: &dyn SessionFacts, out: &mut Vec<u8>) -> SqlResult<()> {
    let element = element_of(ty.oid)
        .filter(|&element| reg::is_reg(element))
        .unwrap_or(value.element_type);
    let has_null = value.elements.iter().any(|element| matches!(element, Datum::Null));
    out.extend((value.dimensions.len() as i32).to_be_bytes());
    out.extend(i32::from(has_null).to_be_bytes());
    out.extend(element.to_be_bytes());
    for (length, lower) in &value.dimensions {
        out.extend(length.to_be_bytes());
        out.extend(lower.to_be_bytes());
    }
    for datum in &value.elements {
        output_part(Type::with_modifier(element, ty.modifier), datum, session, out)?;
    }
    Ok(())
}

/// Reads a value from its binary form; the modifier of `ty` is applied as in an assignment.
///
/// # Errors
/// 22P03 for bytes that are no value of the type, 22021 and 22P05 for text that is not in the client's encoding, and the type's own range errors.
pub fn binary_input(ty: Type, bytes: &[u8], session: &dyn SessionFacts) -> SqlResult<Datum> {
    nested_input(ty, bytes, session, 0)
}

/// Deepest nesting of records and arrays in one value. An anonymous record names its fields' types itself, so only this bounds it.
const DEPTH_MAX: usize = 100;

fn nested_input(ty: Type, bytes: &[u8], session: &dyn SessionFacts, depth: usize) -> SqlResult<Datum> {
    if depth > DEPTH_MAX {
        return Err(SqlError::new(
            SqlState::STATEMENT_TOO_COMPLEX,
            "stack depth limit exceeded",
        ));
    }
    let mut reader = Reader { bytes, ty, depth };
    let datum = reader.value(session)?;
    if !reader.bytes.is_empty() {
        return Err(invalid_binary(&format_type(ty)));
    }
    if ty.modifier < 0 {
        Ok(datum)
    } else {
        apply_modifier(datum, ty, false)
    }
}

struct Reader<'a> {
    bytes: &'a [u8],
    ty: Type,
    depth: usize,
}

impl<'a> Reader<'a> {
    fn take<const N: usize>(&mut self) -> SqlResult<[u8; N]> {
        let (head, tail) = self
            .bytes
            .split_first_chunk::<N>()
            .ok_or_else(|| SqlError::new(SqlState::PROTOCOL_VIOLATION, "insufficient data left in message"))?;
        self.bytes = tail;
        Ok(*head)
    }

    fn i32(&mut self) -> SqlResult<i32> {
        self.take().map(i32::from_be_bytes)
    }

    fn i64(&mut self) -> SqlResult<i64> {
        self.take().map(i64::from_be_bytes)
    }

    fn u32(&mut self) -> SqlResult<u32> {
        self.take().map(u32::from_be_bytes)
    }

    fn rest(&mut self) -> &'a [u8] {
        std::mem::take(&mut self.bytes)
    }

    fn text(&mut self, session: &dyn SessionFacts) -> SqlResult<Cow<'a, str>> {
        let bytes = self.rest();
        encoding_for(bytes, session).decode(bytes)
    }

    fn versioned_text(&mut self, what: &str, session: &dyn SessionFacts) -> SqlResult<Cow<'a, str>> {
        let [version] = self.take()?;
        if version != 1 {
            return Err(SqlError::new(
                SqlState::INTERNAL_ERROR,
                format!("unsupported {what} version number {version}"),
            ));
        }
        self.text(session)
    }

    fn timestamp(&mut self) -> SqlResult<i64> {
        let micros = self.i64()?;
        if micros == i64::MIN || micros == i64::MAX || calendar::is_valid_timestamp(micros) {
            return Ok(micros);
        }
        Err(SqlError::new(
            SqlState::DATETIME_FIELD_OVERFLOW,
            "timestamp out of range",
        ))
    }

    fn time(&mut self) -> SqlResult<i64> {
        let micros = self.i64()?;
        if (0..=MICROS_PER_DAY).contains(&micros) {
            return Ok(micros);
        }
        Err(SqlError::new(SqlState::DATETIME_FIELD_OVERFLOW, "time out of range"))
    }

    fn value(&mut self, session: &dyn SessionFacts) -> SqlResult<Datum> {
        Ok(match self.ty.oid {
            oid::BOOL => Datum::Bool(self.take::<1>()? != [0]),
            oid::INT2 => Datum::Int2(i16::from_be_bytes(self.take()?)),
            oid::INT4 => Datum::Int4(self.i32()?),
            oid::INT8 | oid::XID8 => Datum::Int8(self.i64()?),
            oid::FLOAT4 => Datum::Float4(f32::from_be_bytes(self.take()?)),
            oid::FLOAT8 => Datum::Float8(f64::from_be_bytes(self.take()?)),
            oid::NUMERIC => Datum::Numeric(Numeric::read_wire(self.rest())?),
            oid::TEXT | oid::VARCHAR | oid::BPCHAR | oid::CITEXT | oid::UNKNOWN | oid::CSTRING | oid::REFCURSOR => {
                Datum::Text(self.text(session)?.into())
            }
            oid::NAME => Datum::Text(character::fit_name(&self.text(session)?).into()),
            oid::CHAR => Datum::Text(character::char_of_byte(self.take::<1>()?[0])),
            oid::BYTEA => Datum::Bytea(bytes::Bytes::copy_from_slice(self.rest())),
            oid::VECTOR => crate::vector::receive(self.rest())?,
            oid::JSON => super::input(Type::JSON, &self.text(session)?, session)?,
            oid::JSONB => Datum::Jsonb(Jsonb::parse(&self.versioned_text("jsonb", session)?)?),
            oid::JSONPATH => super::input(Type::JSONPATH, &self.versioned_text("jsonpath", session)?, session)?,
            oid::DATE => {
                let days = self.i32()?;
                if days != i32::MIN && days != i32::MAX && !calendar::is_valid_date(days) {
                    return Err(SqlError::new(SqlState::DATETIME_FIELD_OVERFLOW, "date out of range"));
                }
                Datum::Date(days)
            }
            oid::TIME => Datum::Time(self.time()?),
            oid::TIMETZ => {
                let micros = self.time()?;
                let west = self.i32()?;
                if west.unsigned_abs() >= 16 * 3600 {
                    return Err(SqlError::new(
                        SqlState::INVALID_TIME_ZONE_DISPLACEMENT,
                        "time zone displacement out of range",
                    ));
                }
                Datum::TimeTz(micros, west)
            }
            oid::TIMESTAMP => Datum::Timestamp(self.timestamp()?),
            oid::TIMESTAMPTZ => Datum::TimestampTz(self.timestamp()?),
            oid::INTERVAL => {
                let (micros, days, months) = (self.i64()?, self.i32()?, self.i32()?);
                Datum::Interval(Interval { months, days, micros })
            }
            oid::UUID => Datum::Uuid(self.take()?),
            oid::OID | oid::XID | oid::CID => Datum::Oid(self.u32()?),
            oid::VOID => Datum::Text("".into()),
            oid::TID => {
                let (block, offset) = (self.u32()?, u16::from_be_bytes(self.take()?));
                Datum::Text(format!("({block},{offset})").into())
            }
            type_oid if crate::special::is_special(type_oid) => {
                crate::special::receive(type_oid, self.rest(), session)?
            }
            type_oid if reg::is_reg(type_oid) => Datum::Oid(self.u32()?),
            type_oid if user::is_enum(type_oid) => {
                crate::enumeration::enum_input(type_oid, &self.text(session)?, session)?
            }
            type_oid => match element_of(type_oid) {
                Some(element) => self.array(element, session)?,
                None if type_oid == oid::INT2VECTOR => self.vector(oid::INT2, session)?,
                None if type_oid == oid::OIDVECTOR => self.vector(oid::OID, session)?,
                None if type_oid == oid::RECORD || session.composite_fields(type_oid).is_some() => {
                    self.record(session)?
                }
                None => {
                    return Err(SqlError::new(
                        SqlState::UNDEFINED_FUNCTION,
                        format!("no binary input function available for type {}", format_type(self.ty)),
                    ));
                }
            },
        })
    }

    fn vector(&mut self, element: u32, session: &dyn SessionFacts) -> SqlResult<Datum> {
        let vector = self.array(element, session)?;
        let is_vector =
            |array: &Array| matches!(array.dimensions[..], [(_, 0)]) && !array.elements.iter().any(Datum::is_null);
        match &vector {
            Datum::Array(array) if is_vector(array) => Ok(vector),
            _ => Err(SqlError::new(
                SqlState::INVALID_BINARY_REPRESENTATION,
                format!("invalid {} data", format_type(self.ty)),
            )),
        }
    }

    fn array(&mut self, element: u32, session: &dyn SessionFacts) -> SqlResult<Datum> {
        let dimension_count = self.i32()?;
        if dimension_count < 0 {
            return Err(SqlError::new(
                SqlState::INVALID_BINARY_REPRESENTATION,
                format!("invalid number of dimensions: {dimension_count}"),
            ));
        }
        if dimension_count as usize > array::DIMENSIONS_MAX {
            return Err(array::too_many_dimensions(dimension_count as usize));
        }
        let flags = self.i32()?;
        if flags != 0 && flags != 1 {
            return Err(SqlError::new(
                SqlState::INVALID_BINARY_REPRESENTATION,
                "invalid array flags",
            ));
        }
        let found = self.u32()?;
        if found != element {
            return Err(SqlError::new(
                SqlState::DATATYPE_MISMATCH,
                format!(
                    "binary data has array element type {found} ({}) instead of expected {element} ({})",
                    format_type(Type::new(found)),
                    format_type(Type::new(element))
                ),
            ));
        }
        let mut dimensions = Vec::with_capacity(dimension_count as usize);
        let mut count: i64 = if dimension_count == 0 { 0 } else { 1 };
        for _ in 0..dimension_count {
            let (length, lower) = (self.i32()?, self.i32()?);
            if length < 0 || lower.checked_add(length).is_none() {
                return Err(array::too_large());
            }
            dimensions.push((length, lower));
            count = count.saturating_mul(i64::from(length));
        }
        if count > array::ELEMENTS_MAX {
            return Err(array::too_large());
        }
        // Every element takes four bytes at least: a lying count must not allocate.
        let mut elements = Vec::with_capacity((count as usize).min(self.bytes.len() / 4 + 1));
        for _ in 0..count {
            elements.push(self.part(Type::with_modifier(element, self.ty.modifier), session)?);
        }
        if elements.is_empty() && !matches!(self.ty.oid, oid::INT2VECTOR | oid::OIDVECTOR) {
            dimensions.clear();
        }
        Ok(Datum::Array(Arc::new(Array {
            element_type: element,
            dimensions,
            elements,
        })))
    }

    fn part(&mut self, ty: Type, session: &dyn SessionFacts) -> SqlResult<Datum> {
        let size = self.i32()?;
        if size == -1 {
            return Ok(Datum::Null);
        }
        if size < 0 || size as usize > self.bytes.len() {
            return Err(SqlError::new(
                SqlState::INVALID_BINARY_REPRESENTATION,
                "insufficient data left in message",
            ));
        }
        let (part, rest) = self.bytes.split_at(size as usize);
        self.bytes = rest;
        nested_input(ty, part, session, self.depth + 1)
    }

    fn record(&mut self, session: &dyn SessionFacts) -> SqlResult<Datum> {
        let count = self.i32()?;
        let types = session.composite_fields(self.ty.oid);
        if let Some(types) = &types
            && types.len() != count as usize
        {
            return Err(SqlError::new(
                SqlState::DATATYPE_MISMATCH,
                format!("wrong number of columns: {count}, expected {}", types.len()),
            ));
        }
        let mut fields = Vec::new();
        for index in 0..count {
            let found = self.u32()?;
            let declared = types.as_ref().and_then(|types| types.get(index as usize)).copied();
            fields.push(self.part(declared.unwrap_or(Type::new(found)), session)?);
        }
        Ok(Datum::Record(fields.into()))
    }
}

/// Block and offset of a tid's text.
pub fn parse_tid(text: &str) -> Option<(u32, u16)> {
    let (block, offset) = text.strip_prefix('(')?.strip_suffix(')')?.split_once(',')?;
    Some((block.parse().ok()?, offset.parse().ok()?))
}
