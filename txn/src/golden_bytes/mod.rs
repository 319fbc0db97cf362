//! Golden bytes of commands, shard records and local metadata (`storage/FORMAT.md`, sections 4 and 7).
//!
//! postcard stores neither names nor tags: reordering fields or variants changes what stored bytes mean. Neighbouring fields
//! therefore have different values here.

mod commands;
mod local;
mod locks;
mod records;
mod samples;

use std::fmt::Debug;

use golden::{Golden, variant_of};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::replica::command::{decode, encode};

/// Compares the postcard encoding of a value, in both directions.
pub(crate) fn pin<T: Serialize + DeserializeOwned + Debug>(golden: &mut Golden, name: &str, value: &T) {
    golden.value(name, value, encode(value).unwrap(), |bytes| decode(bytes).unwrap());
}

/// As [`pin`], for one value of every variant of an enum.
fn pin_enum<T: Serialize + DeserializeOwned + Debug>(
    golden: &mut Golden,
    name: &str,
    values: impl IntoIterator<Item = T>,
) {
    for value in values {
        pin(golden, &format!("{name}::{}", variant_of(&value)), &value);
    }
    golden.require_variants::<T>(name);
}

#[test]
fn messages_of_transactions() {
    use crate::remote::message::{Answer, Envelope};

    golden::Layouts::default()
        .of::<Envelope>()
        .of::<Answer>()
        .check("src/golden_bytes/messages/remote.txt");
}
