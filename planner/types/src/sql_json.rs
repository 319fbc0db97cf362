//! The clauses of an SQL/JSON constructor or query function, as the parser reads them and the functions evaluate them.
//!
//! A [`Form`] holds no expression. Its operands are the arguments of a call, and it refers to them by position.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use storage::Jsonb;

use crate::clauses::Clauses;
use crate::function::Function;
use crate::{SqlResult, Type};

/// Which construct.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// `JSON (text)`
    Parse,
    /// `JSON_SCALAR (value)`
    Scalar,
    /// `JSON_SERIALIZE (document)`, and the conversion of an aggregate's result to its RETURNING type.
    Serialize,
    /// `JSON_OBJECT (key : value, …)`
    Object,
    /// `JSON_ARRAY (value, …)`
    Array,
    /// `JSON_ARRAY (query)`
    ArrayOfQuery,
    /// `JSON_OBJECTAGG (key : value)`
    ObjectAggregate,
    /// `JSON_ARRAYAGG (value)`
    ArrayAggregate,
    /// `JSON_EXISTS (document, path)`
    Exists,
    /// `JSON_VALUE (document, path)`
    Value,
    /// `JSON_QUERY (document, path)`
    Query,
    /// `JSON_TABLE (document, path COLUMNS (…))`
    Table,
    /// `text IS JSON`
    Is(Shape),
}

const NAMES: [(&str, Kind); 12] = [
    ("json", Kind::Parse),
    ("json_scalar", Kind::Scalar),
    ("json_serialize", Kind::Serialize),
    ("json_object", Kind::Object),
    ("json_array", Kind::Array),
    ("json_array", Kind::ArrayOfQuery),
    ("json_objectagg", Kind::ObjectAggregate),
    ("json_arrayagg", Kind::ArrayAggregate),
    ("json_exists", Kind::Exists),
    ("json_value", Kind::Value),
    ("json_query", Kind::Query),
    ("json_table", Kind::Table),
];

impl Kind {
    /// The construct that begins with a word.
    pub fn named(word: &str) -> Option<Kind> {
        let found = word
            .starts_with("json")
            .then(|| NAMES.iter().find(|(name, _)| *name == word));
        found.flatten().map(|(_, kind)| *kind)
    }

    /// The word that it begins with, which also names its column.
    pub fn name(self) -> &'static str {
        let found = NAMES.iter().find(|(_, kind)| *kind == self);
        found.map_or("?column?", |(name, _)| name)
    }
}

/// What IS JSON asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the words of the clause")]
pub enum Shape {
    Value,
    Scalar,
    Array,
    Object,
}

/// One use of a construct.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Form {
    /// The construct.
    pub kind: Kind,
    /// For each value operand, its FORMAT JSON clause.
    pub formats: Vec<Option<Format>>,
    /// WITH UNIQUE KEYS
    pub has_unique_keys: bool,
    /// ABSENT ON NULL
    pub is_absent_on_null: bool,
    /// The names that PASSING gives to the operands after the document and the path.
    pub variables: Vec<String>,
    /// What becomes of the result. Of JSON_TABLE, only ON ERROR.
    pub output: Output,
    /// The name of JSON_TABLE's path.
    pub path_name: Option<String>,
    /// The columns of JSON_TABLE.
    pub columns: Vec<Column>,
    /// Once bound: the SQL before, between and after the value operands, for EXPLAIN.
    pub words: Vec<String>,
}

impl Form {
    /// A construct without clauses.
    pub fn new(kind: Kind) -> Self {
        Self {
            kind,
            formats: Vec::new(),
            has_unique_keys: false,
            is_absent_on_null: matches!(kind, Kind::Array | Kind::ArrayOfQuery | Kind::ArrayAggregate),
            variables: Vec::new(),
            output: Output::default(),
            path_name: None,
            columns: Vec::new(),
            words: Vec::new(),
        }
    }

    /// The form as the first argument of one of [`Functions`]. This text is never stored.
    pub fn encode(&self) -> String {
        serde_json::to_string(self).expect("a form has only strings as keys")
    }

    /// The inverse of [`Form::encode`].
    pub fn decode(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok()
    }
}

/// FORMAT JSON
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Format {
    /// The name after ENCODING, in upper case.
    pub encoding: Option<String>,
}

/// The clauses that shape a result or a column.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Output {
    /// The type as written: its position among the type operands.
    pub written_type: Option<usize>,
    /// The type, once bound.
    pub ty: Option<Type>,
    /// The domain that the type names, once bound.
    pub domain: Option<u32>,
    /// FORMAT JSON
    pub format: Option<Format>,
    /// WITH or WITHOUT WRAPPER
    pub wrapper: Option<Wrapper>,
    /// OMIT QUOTES is true, KEEP QUOTES is false.
    pub omits_quotes: Option<bool>,
    /// ON EMPTY
    pub on_empty: Option<Behavior>,
    /// ON ERROR
    pub on_error: Option<Behavior>,
}

/// When the items of JSON_QUERY are put in an array.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Wrapper {
    /// WITHOUT WRAPPER
    Never,
    /// WITH CONDITIONAL WRAPPER
    IfSeveral,
    /// WITH UNCONDITIONAL WRAPPER
    Always,
}

/// What stands before ON EMPTY or ON ERROR.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the words of the clause")]
pub enum Behavior {
    Error,
    Null,
    True,
    False,
    Unknown,
    EmptyArray,
    EmptyObject,
    /// The position of the value among the operands.
    Default(usize),
}

impl Behavior {
    /// Its keywords.
    pub fn words(self) -> &'static str {
        match self {
            Self::Error => "ERROR",
            Self::Null => "NULL",
            Self::True => "TRUE",
            Self::False => "FALSE",
            Self::Unknown => "UNKNOWN",
            Self::EmptyArray => "EMPTY ARRAY",
            Self::EmptyObject => "EMPTY OBJECT",
            Self::Default(_) => "DEFAULT",
        }
    }
}

/// An entry of COLUMNS.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Column {
    /// `name FOR ORDINALITY`
    Ordinality(String),
    /// A column that is computed like JSON_VALUE, JSON_QUERY or JSON_EXISTS.
    Computed {
        /// Its name.
        name: String,
        /// Which of the three.
        kind: Kind,
        /// Its path; the binder fills in the default.
        path: Option<String>,
        /// Its type and clauses.
        output: Output,
    },
    /// `NESTED PATH 'path' COLUMNS (…)`
    Nested {
        /// The path of its rows.
        path: String,
        /// The path's name.
        name: Option<String>,
        /// Its columns.
        columns: Vec<Column>,
    },
}

/// The first of the OIDs of [`Functions`]. No catalog lists them.
pub const OID: u32 = 9200;

/// The functions that evaluate a form. They take its text and then its operands.
pub struct Functions {
    /// For a form whose result depends on its operands alone.
    pub immutable: Function,
    /// For one that also depends on settings.
    pub stable: Function,
    /// For JSON_TABLE.
    pub table: Function,
    /// Whether the result of a path can depend on the time zone, given the names and types of its variables.
    pub is_mutable_path: MutabilityTest,
    /// What a document must hold for a path to have an item, or with `true`, for it to be a true predicate.
    pub path_requirements: RequirementsOf,
}

/// See [`Functions::path_requirements`].
pub type RequirementsOf = fn(&Arc<str>, bool) -> SqlResult<Clauses<Requirement>>;

/// Something that a document holds.
#[derive(Clone, Debug)]
pub enum Requirement {
    /// A member of an object that no other object encloses.
    Key(Arc<str>),
    /// A scalar below these members, whatever arrays are between them; `None` is anywhere.
    Value(Option<Vec<Arc<str>>>, Jsonb),
}

/// See [`Functions::is_mutable_path`].
pub type MutabilityTest = fn(&str, &[(&str, u32)]) -> SqlResult<bool>;

/// Whether a function is one of [`Functions`].
pub fn evaluates_form(function: &Function) -> bool {
    (OID..OID + 3).contains(&function.oid)
}
