//! The hash of a partition key. Its values are a stored format: they decide which partition holds a row.
//!
//! Each column is turned into bytes and hashed with `Lookup3`. For integers, dates and times, text, oid, uuid, bytea and
//! boolean the result is PostgreSQL's, so that its dumps load partition by partition. Other types hash their key encoding,
//! which is equal for equal values: their rows may be in other partitions than PostgreSQL's.

use storage::Datum;
use storage::key::{KeyOrder, encode_column};

use super::lookup3::{Block, Lookup3};
use crate::Type;
use crate::key_values::as_key;

/// Each word of the state starts as this number plus the length of the input.
const START: u32 = 0x9e73_5650;
/// The block that precedes every input: the seed 8816678312871386365, high half first.
const SEED: Block = [0x7a5b_2236, 0x7996_dcfd, 0];
/// Added to the hash of each column before it is merged into that of the row.
const COLUMN_OFFSET: u64 = 0x49a0_f4dd_15e5_a8e3;

/// The hash of a row's key; NULLs do not count.
pub fn row_hash<'v>(values: impl IntoIterator<Item = (&'v Datum, Type)>) -> u64 {
    let present = values.into_iter().filter(|(value, _)| !value.is_null());
    present.fold(0, |row, (value, ty)| {
        let terms = [column_hash(value, ty), COLUMN_OFFSET, row << 54, row >> 7];
        row ^ terms.into_iter().fold(0, u64::wrapping_add)
    })
}

fn column_hash(value: &Datum, ty: Type) -> u64 {
    match &*as_key(value, ty) {
        Datum::Bool(value) => integer_hash(i64::from(*value)),
        Datum::Int2(value) => integer_hash(i64::from(*value)),
        Datum::Int4(value) | Datum::Date(value) => integer_hash(i64::from(*value)),
        Datum::Oid(value) => integer_hash(i64::from(*value)),
        Datum::Int8(value) | Datum::Timestamp(value) | Datum::TimestampTz(value) | Datum::Time(value) => {
            integer_hash(*value)
        }
        Datum::Text(text) => bytes_hash(text.as_bytes()),
        Datum::Bytea(bytes) => bytes_hash(bytes),
        Datum::Uuid(bytes) => bytes_hash(bytes),
        other => {
            let mut key = Vec::new();
            encode_column(&mut key, other, KeyOrder::default());
            bytes_hash(&key)
        }
    }
}

/// Integers of all widths hash as four bytes: the low half, flipped where the high half differs from the sign.
fn integer_hash(value: i64) -> u64 {
    let excess = (value >> 32) ^ (value >> 63);
    bytes_hash(&((value ^ excess) as u32).to_le_bytes())
}

/// The last block is the zero to eleven bytes that fill no whole one, with its third word moved up by a byte.
fn bytes_hash(bytes: &[u8]) -> u64 {
    let (whole, rest) = bytes.split_at(bytes.len() - bytes.len() % size_of::<Block>());
    let start = Lookup3([START.wrapping_add(bytes.len() as u32); 3]).absorb(SEED);
    let state = whole.chunks(size_of::<Block>()).map(block).fold(start, Lookup3::absorb);
    let [first, second, third] = block(rest);
    state.finish([first, second, third << 8])
}

/// Up to twelve bytes as little-endian words, filled with zeros.
fn block(bytes: &[u8]) -> Block {
    let mut wide = [0; 16];
    wide[..bytes.len()].copy_from_slice(bytes);
    let wide = u128::from_le_bytes(wide);
    [0, 32, 64].map(|shift| (wide >> shift) as u32)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types;
    use crate::types::session::FixedSession;

    fn value(ty: &str, text: &str) -> (Datum, Type) {
        let ty = types::parse_type(ty).unwrap().unwrap();
        (types::input(ty, text, &FixedSession::default()).unwrap(), ty)
    }

    /// A line of `hashes.txt` is `type|value|hash`.
    #[test]
    fn column_hashes_are_the_recorded_ones() {
        let lines = include_str!("hashes.txt").lines().filter(|line| !line.starts_with('#'));
        for line in lines {
            let fields: Vec<&str> = line.split('|').collect();
            let (datum, ty) = value(fields[0], fields[1]);
            assert_eq!((column_hash(&datum, ty) as i64).to_string(), fields[2], "{line}");
        }
    }

    /// The remainders for which PostgreSQL 15's `satisfies_hash_partition` is true, with a key of (int4, text, int8).
    #[test]
    fn keys_of_several_columns_have_the_recorded_remainders() {
        const MODULUS: u64 = 100_003;
        for (texts, remainder) in [
            ([Some("7"), Some("birch"), Some("-5000000000")], 89466),
            ([Some("7"), None, Some("12")], 3068),
            ([None, Some("a key longer than one block"), None], 81321),
            ([Some("-1"), Some(""), Some("0")], 28521),
            ([None, None, None], 0),
        ] {
            let column =
                |(text, ty): (Option<&str>, &str)| text.map_or((Datum::Null, Type::TEXT), |text| value(ty, text));
            let key: Vec<(Datum, Type)> = texts.into_iter().zip(["int4", "text", "int8"]).map(column).collect();
            let hash = row_hash(key.iter().map(|(datum, ty)| (datum, *ty)));
            assert_eq!(hash % MODULUS, remainder, "{texts:?}");
        }
    }
}
