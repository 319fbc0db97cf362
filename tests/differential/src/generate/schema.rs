//! The generator's model of the schema.

/// A family of types that expressions treat alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Int,
    Numeric,
    Float,
    Text,
    Bool,
    Date,
    Timestamp,
    Timestamptz,
    Interval,
    Json,
    Array,
}

impl Kind {
    /// All kinds, the common ones several times.
    pub const WEIGHTED: &[Kind] = {
        use Kind::*;
        &[
            Int,
            Int,
            Int,
            Int,
            Numeric,
            Float,
            Text,
            Text,
            Bool,
            Date,
            Timestamp,
            Timestamptz,
            Timestamptz,
            Interval,
            Json,
            Json,
            Array,
        ]
    };

    /// Its column types. The first is the one that casts name.
    pub fn types(self) -> &'static [&'static str] {
        match self {
            Kind::Int => &["int8", "int", "int", "int2"],
            Kind::Numeric => &["numeric", "numeric(6,2)", "numeric(4,1)"],
            Kind::Float => &["float8"],
            Kind::Text => &["text", "varchar", "varchar(12)", "varchar(5)"],
            Kind::Bool => &["bool"],
            Kind::Date => &["date"],
            Kind::Timestamp => &["timestamp", "timestamp(0)"],
            Kind::Timestamptz => &["timestamptz", "timestamptz(0)"],
            Kind::Interval => &["interval", "interval", "interval day to minute"],
            Kind::Json => &["jsonb"],
            Kind::Array => &["int[]"],
        }
    }

    /// Gives equal values of an expression the same text, as 1.0 and 1.00: which of them stands for a group is open (D1).
    pub fn canonical(self, expression: &str) -> String {
        match self {
            Kind::Numeric => format!("trim_scale({expression})"),
            Kind::Interval => format!("justify_interval({expression})"),
            _ => expression.into(),
        }
    }
}

/// A column. Its name is unique in the history, except for `id`.
#[derive(Clone, Debug)]
pub struct Column {
    pub name: String,
    pub kind: Kind,
    /// The expression of a generated column.
    pub generated: Option<String>,
    /// Whether a unique index depends on it. An UPDATE of several rows could then fail in one order and not in another.
    pub is_unique: bool,
    /// Whether it references the `id` of a table.
    pub is_reference: bool,
}

impl Column {
    pub fn new(name: String, kind: Kind) -> Column {
        Column {
            name,
            kind,
            generated: None,
            is_unique: false,
            is_reference: false,
        }
    }
}

/// A table or a view. Its first column is the number `id`.
#[derive(Clone, Debug, Default)]
pub struct Table {
    pub name: String,
    pub columns: Vec<Column>,
    /// Whether `id` is unique.
    pub has_key: bool,
    pub is_partitioned: bool,
    /// Whether it has `lock_granularity = row`.
    pub locks_rows: bool,
    /// Names of its partitions, with their bounds.
    pub partitions: Vec<(String, String)>,
    pub indexes: Vec<String>,
    pub constraints: Vec<String>,
    /// What ON CONFLICT can name, beside `id`.
    pub conflict_targets: Vec<String>,
}

impl Table {
    /// The columns after `id` that statements can assign.
    pub fn writable(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().skip(1).filter(|column| column.generated.is_none())
    }

    /// Notes that a unique index depends on the columns that a text names.
    pub fn mark_unique(&mut self, text: &str) {
        let mut text = text.to_owned();
        // A generated column comes after the columns that it reads.
        for column in self.columns.iter_mut().rev() {
            if text
                .split(|letter: char| !letter.is_alphanumeric())
                .any(|word| word == column.name)
            {
                column.is_unique = true;
                text = format!("{text} {}", column.generated.as_deref().unwrap_or_default());
            }
        }
    }
}

/// What a history has defined, in the schema `public`.
#[derive(Clone, Debug, Default)]
pub struct Schema {
    pub tables: Vec<Table>,
    pub views: Vec<Table>,
    pub domains: Vec<(String, Kind)>,
    /// Immutable functions from `int8` to `int8`.
    pub functions: Vec<String>,
}
