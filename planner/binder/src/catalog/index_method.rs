//! Access methods of indexes, and the operator classes of those that have a choice.

use serde::{Deserialize, Serialize};

use super::Index;
use crate::Type;
use crate::types::{self, oid};

/// How an index finds rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum IndexMethod {
    /// One entry for each row, in the order of the keys.
    #[default]
    Btree,
    /// One entry for each scalar of a document, element of an array, lexeme or trigram.
    Gin,
    /// A graph of near vectors. It has no entries: each replica builds it from the rows.
    Hnsw {
        /// Links of a node in each layer.
        m: u16,
        /// Candidates that are kept while a node is linked.
        ef_construction: u16,
    },
}

impl IndexMethod {
    /// The parameters of an HNSW index, with their defaults.
    pub const HNSW_DEFAULTS: [(&str, u16); 2] = [("m", 16), ("ef_construction", 64)];

    /// `pg_am.amname`
    pub fn name(self) -> &'static str {
        match self {
            Self::Btree => "btree",
            Self::Gin => "gin",
            Self::Hnsw { .. } => "hnsw",
        }
    }

    /// `pg_am.oid`
    pub fn oid(self) -> u32 {
        match self {
            Self::Btree => 403,
            Self::Gin => 2742,
            Self::Hnsw { .. } => 9301,
        }
    }

    /// Whether it is the default.
    pub fn is_btree(&self) -> bool {
        *self == Self::Btree
    }
}

/// The operator class of a key of a GIN or HNSW index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperatorClass {
    /// Elements of arrays.
    Array,
    /// Scalars with their paths, and top-level keys.
    Jsonb,
    /// Scalars with their paths.
    JsonbPath,
    /// Euclidean distance, `<->`.
    VectorL2,
    /// Negative inner product, `<#>`.
    VectorInnerProduct,
    /// Cosine distance, `<=>`.
    VectorCosine,
    /// The lexemes of a `tsvector`.
    Lexemes,
    /// The trigrams of a text.
    Trigrams,
    /// The keys and pairs of an `hstore`.
    Hstore,
    /// The whole value of any type with an order, for `=`.
    Scalar,
}

/// What the catalogs say of an operator class.
pub struct ClassFacts {
    /// `pg_opclass.oid`
    pub oid: u32,
    /// `pg_opfamily.oid`
    pub family: u32,
    /// Its name, and that of its family.
    pub name: &'static str,
    /// The name of its access method.
    pub method: &'static str,
    /// The type of its keys.
    pub input: u32,
    /// Whether a key of that type has it unless another is named.
    pub is_default: bool,
}

impl OperatorClass {
    /// Every class.
    pub const ALL: [Self; 10] = [
        Self::Lexemes,
        Self::Trigrams,
        Self::Array,
        Self::Jsonb,
        Self::JsonbPath,
        Self::VectorL2,
        Self::VectorInnerProduct,
        Self::VectorCosine,
        Self::Hstore,
        Self::Scalar,
    ];

    /// What the catalogs say of it.
    pub fn facts(self) -> ClassFacts {
        let (oid, family, name, method, input, is_default) = match self {
            Self::Array => (10064, 2745, "array_ops", "gin", oid::ANYARRAY, true),
            Self::Lexemes => (10073, 3659, "tsvector_ops", "gin", oid::TSVECTOR, true),
            Self::Trigrams => (9598, 9599, "gin_trgm_ops", "gin", oid::TEXT, false),
            Self::Hstore => (9798, 9799, "gin_hstore_ops", "gin", oid::HSTORE, true),
            Self::Scalar => (9900, 9901, "scalar_ops", "gin", oid::ANYNONARRAY, true),
            Self::Jsonb => (10090, 4036, "jsonb_ops", "gin", oid::JSONB, true),
            Self::JsonbPath => (10091, 4037, "jsonb_path_ops", "gin", oid::JSONB, false),
            Self::VectorL2 => (9302, 9312, "vector_l2_ops", "hnsw", oid::VECTOR, false),
            Self::VectorInnerProduct => (9303, 9313, "vector_ip_ops", "hnsw", oid::VECTOR, false),
            Self::VectorCosine => (9304, 9314, "vector_cosine_ops", "hnsw", oid::VECTOR, false),
        };
        ClassFacts {
            oid,
            family,
            name,
            method,
            input,
            is_default,
        }
    }

    /// Whether it has entries for the keys of an object.
    pub fn has_keys(self) -> bool {
        matches!(self, Self::Jsonb | Self::Hstore)
    }

    /// Whether it can index values of a type.
    pub fn accepts(self, ty: Type) -> bool {
        match types::element_of(ty.oid) {
            Some(element) => self == Self::Array && crate::functions::less(element).is_some(),
            None if self == Self::Scalar => crate::functions::less(ty.oid).is_some(),
            None => self.facts().input == ty.oid || (self, ty.oid) == (Self::Trigrams, oid::VARCHAR),
        }
    }
}

impl Index {
    /// Whether it is a B-tree with an entry for every row that its predicate admits.
    pub fn is_complete_btree(&self) -> bool {
        self.method.is_btree() && !self.is_building
    }

    /// Whether any of its keys is an expression.
    pub fn has_expressions(&self) -> bool {
        self.keys
            .iter()
            .any(|key| matches!(key.source, super::IndexSource::Expression(_)))
    }
}
