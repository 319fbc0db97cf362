//! Golden bytes: unit tests compare every stored encoding with the bytes that released versions wrote.
//!
//! A golden file has one `name = hex` entry per line. Data directories hold these bytes, so an entry is never edited or removed.
//! To record a new encoding, add it to the test and run that with `GOLDEN_APPEND=1`, which appends the entries that are missing.
//!
//! [`Layouts`] does the same for the messages between nodes.

mod layouts;
mod variants;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::io::Write;

use serde::de::DeserializeOwned;

pub use layouts::Layouts;
pub use variants::variants;

/// The entries of one golden file. Every method panics on a difference.
pub struct Golden {
    path: &'static str,
    entries: BTreeMap<String, String>,
    compared: BTreeSet<String>,
}

/// Runs a test against the golden file at `path`, relative to the package. The test must use every entry.
pub fn check(path: &'static str, test: impl FnOnce(&mut Golden)) {
    let text = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{path}: {error}"));
    let entry = |line: &str| {
        let (name, hex) = line.rsplit_once(" =").expect("an entry is `name = hex`");
        (name.to_owned(), hex.trim().to_owned())
    };
    let mut golden = Golden {
        path,
        entries: text.lines().map(entry).collect(),
        compared: BTreeSet::new(),
    };
    test(&mut golden);
    for name in golden.entries.keys() {
        assert!(
            golden.compared.contains(name),
            "{path}: nothing is compared with {name}"
        );
    }
}

impl Golden {
    /// Compares an encoding with its entry.
    pub fn bytes(&mut self, name: &str, encoded: impl AsRef<[u8]>) {
        let path = self.path;
        assert!(self.compared.insert(name.to_owned()), "{path}: {name} is used twice");
        let hex = hex(encoded.as_ref());
        match self.entries.get(name) {
            Some(recorded) => assert_eq!(&hex, recorded, "{path}: the stored form of {name} has changed"),
            None if std::env::var_os("GOLDEN_APPEND").is_some() => {
                let file = std::fs::File::options().append(true).open(path);
                let line = format!("{name} = {hex}");
                file.and_then(|mut file| writeln!(file, "{}", line.trim_end()))
                    .expect("the golden file is writable");
            }
            None => panic!("{path}: {name} has no entry; record it with GOLDEN_APPEND=1"),
        }
    }

    /// Compares an encoding with its entry, and the value with what those bytes decode to. Values are compared by their debug
    /// text, which tells apart what SQL equality does not, such as `1.5` and `1.50`.
    pub fn value<T: Debug>(
        &mut self,
        name: &str,
        value: &T,
        encoded: impl AsRef<[u8]>,
        decode: impl FnOnce(&[u8]) -> T,
    ) {
        self.bytes(name, &encoded);
        let decoded = decode(encoded.as_ref());
        assert_eq!(
            format!("{decoded:?}"),
            format!("{value:?}"),
            "{name} is decoded differently"
        );
    }

    /// Requires an entry `PREFIX::VARIANT` for every variant of an enum, so that a new variant cannot go unrecorded.
    pub fn require_variants<T: DeserializeOwned>(&self, prefix: &str) {
        for variant in variants::<T>() {
            let name = format!("{prefix}::{variant}");
            let is_compared = self
                .compared
                .iter()
                .any(|compared| compared.eq_ignore_ascii_case(&name));
            assert!(is_compared, "{}: the test lacks {name}", self.path);
        }
    }
}

/// Bytes as lower-case hexadecimal digits.
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The name of an enum value's variant.
pub fn variant_of(value: &impl Debug) -> String {
    format!("{value:?}")
        .chars()
        .take_while(char::is_ascii_alphanumeric)
        .collect()
}
