//! What the definition of an index says beyond how it is stored.
//!
//! GiST, SP-GiST, BRIN and hash indexes are stored as B-trees or inverted indexes. The catalogs and dumps show them as written.

use serde::{Deserialize, Serialize};

use super::Index;

/// An access method that another one serves. The names of the variants are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "each is the method of its name")]
pub enum DeclaredMethod {
    Hash,
    Gist,
    Spgist,
    Brin,
}

impl DeclaredMethod {
    /// Every such method.
    pub const ALL: [Self; 4] = [Self::Hash, Self::Gist, Self::Spgist, Self::Brin];

    /// `pg_am.oid` and `pg_am.amname`
    pub fn identity(self) -> (u32, &'static str) {
        match self {
            Self::Hash => (405, "hash"),
            Self::Gist => (783, "gist"),
            Self::Spgist => (4000, "spgist"),
            Self::Brin => (3580, "brin"),
        }
    }
}

/// The written parts of an index.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Declared {
    /// The method, if the index is stored by another.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access_method: Option<DeclaredMethod>,
    /// Positions of keys, with the operator classes that they name but that do not decide how they are stored.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub classes: Vec<(usize, String)>,
    /// Storage parameters without an effect: name and value.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub parameters: Vec<(String, String)>,
    /// The operator of each key, if an exclusion constraint owns the index.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub operators: Vec<String>,
}

impl Declared {
    /// Whether it says nothing.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// The operator class that a key names.
    pub fn class(&self, key: usize) -> Option<&str> {
        self.classes
            .iter()
            .find(|(position, _)| *position == key)
            .map(|(_, name)| name.as_str())
    }
}

impl Index {
    /// The OID and name of the access method, as the catalogs show it.
    pub fn shown_method(&self) -> (u32, &'static str) {
        self.declared
            .access_method
            .map_or((self.method.oid(), self.method.name()), DeclaredMethod::identity)
    }

    /// Whether an exclusion constraint owns it.
    pub fn is_exclusion(&self) -> bool {
        !self.declared.operators.is_empty()
    }
}
