//! The extensions other than `vector`. These are built in, and a database sees them once it has created the extension.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::oid;

/// The kind under which [`SessionFacts::object_oid`](crate::SessionFacts::object_oid) finds the extensions of a database: the OID of `pg_extension`.
pub const KIND: u32 = 3079;

/// An extension. The names of the variants are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "each is the extension of its name")]
pub enum Extension {
    Pgcrypto,
    UuidOssp,
    Unaccent,
    PgTrgm,
    Citext,
    Hstore,
    Ltree,
    BtreeGin,
    BtreeGist,
}

/// What the catalogs say of an extension.
pub struct Facts {
    /// Its name.
    pub name: &'static str,
    /// The version of PostgreSQL's extension whose interface it has.
    pub version: &'static str,
    /// What it offers.
    pub comment: &'static str,
    /// The OIDs of its functions, operators and other members.
    pub members: Range<u32>,
}

impl Extension {
    /// Every extension.
    pub const ALL: [Self; 9] = [
        Self::Pgcrypto,
        Self::UuidOssp,
        Self::Unaccent,
        Self::PgTrgm,
        Self::Citext,
        Self::Hstore,
        Self::Ltree,
        Self::BtreeGin,
        Self::BtreeGist,
    ];

    /// The OID of the dictionary `unaccent`.
    pub const UNACCENT_DICTIONARY: u32 = 9559;

    /// What the catalogs say of it.
    pub fn facts(self) -> Facts {
        let (name, version, comment, members) = match self {
            Self::Pgcrypto => (
                "pgcrypto",
                "1.3",
                "digests, password hashes and random bytes",
                9500..9530,
            ),
            Self::UuidOssp => ("uuid-ossp", "1.1", "UUIDs of versions 1, 3, 4 and 5", 9530..9550),
            Self::Unaccent => ("unaccent", "1.1", "text without its accents", 9550..9560),
            Self::Citext => ("citext", "1.6", "text that compares without case", 9600..9700),
            Self::Hstore => ("hstore", "1.8", "maps from text to text", 9700..9800),
            Self::Ltree => ("ltree", "1.2", "paths of labels in a tree", 9800..9900),
            Self::BtreeGin => ("btree_gin", "1.3", "scalar keys in GIN indexes", 9900..9910),
            Self::BtreeGist => ("btree_gist", "1.7", "scalar keys in GiST indexes", 9910..9920),
            Self::PgTrgm => (
                "pg_trgm",
                "1.6",
                "similarity of texts, and indexes for LIKE",
                9560..9600,
            ),
        };
        Facts {
            name,
            version,
            comment,
            members,
        }
    }

    /// The extension of a name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.facts().name == name)
    }

    /// Its types, without their arrays.
    pub fn types(self) -> &'static [u32] {
        match self {
            Self::Citext => &[oid::CITEXT],
            Self::Hstore => &[oid::HSTORE],
            Self::Ltree => &[oid::LTREE, oid::LQUERY, oid::LTXTQUERY],
            Self::Pgcrypto | Self::UuidOssp | Self::Unaccent | Self::PgTrgm | Self::BtreeGin | Self::BtreeGist => &[],
        }
    }

    /// The extension that a built-in object belongs to.
    pub fn owning(member: u32) -> Option<Self> {
        if !(9500..10_000).contains(&member) {
            return None;
        }
        Self::ALL
            .into_iter()
            .find(|known| known.facts().members.contains(&member))
    }
}
