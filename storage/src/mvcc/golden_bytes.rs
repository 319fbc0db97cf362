//! Golden bytes of consolidated versions, index entries, and the engine's own names (`FORMAT.md`, sections 2 and 4).

use bytes::Bytes;

use super::encoded::{decode_base, decode_delta, encode_consolidated};
use super::{decode_entry, encode_entry, entry_key, row_key, version_key};
use crate::version::Version;
use crate::{Datum, Engine, EngineOptions, PathOp};

#[test]
fn stored_versions() {
    golden::check("src/mvcc/golden_bytes.txt", |golden| {
        let row = vec![Datum::Int4(1), Datum::text("a")];
        let delta = vec![PathOp::set_column(1, Datum::text("a"))];
        let encoded = encode_consolidated(&row, &Version::encode_delta(&delta));
        golden.value("consolidated version", &(Some(row), delta), encoded, |bytes| {
            let bytes = Bytes::copy_from_slice(bytes);
            (decode_base(&bytes).unwrap(), decode_delta(&bytes).unwrap())
        });
        for (name, is_present) in [("index entry", true), ("removed index entry", false)] {
            golden.value(name, &is_present, encode_entry(is_present), |bytes| {
                decode_entry(bytes).unwrap()
            });
        }
        golden.bytes("row key", version_key(&row_key(16_385, b"key"), 0x0102));
        golden.bytes("index key", version_key(&entry_key(16_386, b"value", b"key"), 0x0102));

        let directory = tempfile::tempdir().unwrap();
        let engine = Engine::open(directory.path(), EngineOptions::default()).unwrap();
        engine.family(7).unwrap();
        let generation = engine.local_get(b"family/\0\0\0\0\0\0\0\x07").unwrap();
        golden.bytes("local family/7", generation.unwrap());
    });
}
