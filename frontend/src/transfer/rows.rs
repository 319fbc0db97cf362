//! Imports CSV. A first pass checks the records and surveys the columns; the second converts and loads them.

use std::borrow::Cow;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use planner::types::quote_ident;

use super::cells::{Convention, DateOrder, Decimal, Evidence, Survey, needs_date_order};
use super::csv::{Field, Record, is_formula, read_record};
use super::import::Destination;
use super::layout::{Layout, skip_to_line};
use super::load::Load;
use super::source::{Source, Text};
use super::table::{Column, Kind, plain_name};

/// Options for CSV files.
#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(super) struct CsvOptions {
    /// The character between fields, or `tab` [default: whichever of , ; tab and | fits]
    #[arg(long, value_name = "CHARACTER", value_parser = parse_delimiter)]
    delimiter: Option<u8>,
    /// The line of the header; what is above it is skipped [default: the first below any title]
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..))]
    header_line: Option<u64>,
    /// What separates a number's fraction [default: what the file shows]
    #[arg(long, value_enum)]
    decimal: Option<Decimal>,
    /// How to read a date such as 01/02/2024 [default: what the file shows]
    #[arg(long, value_enum)]
    date_order: Option<DateOrder>,
    /// Gives all columns of a new table the type text.
    #[arg(long)]
    all_text: bool,
    /// Keeps the apostrophe in a field such as '=1+2, which `cambium export` adds for spreadsheets.
    #[arg(long)]
    raw: bool,
}

fn parse_delimiter(text: &str) -> Result<u8> {
    match text.as_bytes() {
        b"tab" | b"\\t" => Ok(b'\t'),
        [byte] if !b"\"\r\n".contains(byte) => Ok(*byte),
        _ => bail!("a delimiter is one ASCII character, and no quote or line break"),
    }
}

/// The records below the header.
struct Rows<'a> {
    text: Text,
    layout: &'a Layout,
    /// Records with delimiters but no value.
    empty_count: u64,
}

/// What the first pass found.
struct Surveyed {
    columns: Vec<Survey>,
    /// Whether the file's writer quotes every field, so that `""` says no more than an empty one.
    is_all_quoted: bool,
}

/// How one field of each record becomes a value.
struct Conversion {
    position: usize,
    column: Column,
    decimal: Decimal,
    date_order: DateOrder,
}

/// Loads the rows of a file, and returns their number.
pub(super) async fn load(source: &Source, options: &CsvOptions, to: &Destination<'_>) -> Result<u64> {
    ensure!(
        !options.all_text || to.table.is_none(),
        "--all-text is for a new table, but {} exists",
        to.name
    );
    let layout = Layout::find(source, (options.delimiter, options.header_line), to.table)?;
    let mut columns = columns(&layout.header, options, to)?;
    let surveyed = survey(Rows::open(source, &layout, "reading")?)?;
    for (position, survey) in surveyed.columns.iter().enumerate() {
        match (&mut columns[position], survey.first_line) {
            (Some(_), _) | (None, None) => {}
            // Data frames write their row labels first, without a name.
            (unnamed, Some(_)) if to.table.is_none() && position == 0 => {
                *unnamed = Some(Column::new("column_1", Kind::Text));
            }
            (None, Some(line)) => bail!(
                "line {line}: field {} has a value, but no name in the header on line {}; see --header-line",
                position + 1,
                layout.header.line
            ),
        }
    }
    let definitions = to.table.is_none().then(|| define(&mut columns, &surveyed, options));
    let conversions = conversions(columns, &surveyed, &layout, options)?;
    if let Some(definitions) = definitions {
        to.create(&definitions).await?;
    }
    let mut load = Load::begin(to.client, to.name, conversions.iter().map(|it| &it.column)).await?;
    let mut rows = Rows::open(source, &layout, "importing")?;
    while let Some(record) = rows.next()? {
        let values = conversions.iter().map(|conversion| {
            let value = conversion.convert(&record.fields[conversion.position], &surveyed, options);
            value.with_context(|| format!("line {}, column {}", record.line, conversion.column.name))
        });
        load.push(record.line, &values.collect::<Result<Vec<_>>>()?).await?;
    }
    let count = load.finish().await?;
    if layout.has_title {
        eprintln!(
            "skipped the text above the header, which is on line {}",
            layout.header.line
        );
    }
    if rows.empty_count > 0 {
        eprintln!("skipped rows without any value: {}", rows.empty_count);
    }
    Ok(count)
}

/// The column of each field of the header; `None` where it has no name.
fn columns(header: &Record, options: &CsvOptions, to: &Destination<'_>) -> Result<Vec<Option<Column>>> {
    let mut columns: Vec<Option<Column>> = Vec::with_capacity(header.fields.len());
    for field in &header.fields {
        let name = unescaped(&field.text, options);
        let column = match (to.table, plain_name(name)) {
            _ if name.is_empty() => None,
            (Some(table), _) => Some(table.require(name).context(format!("line {}", header.line))?.clone()),
            (None, plain) if plain.is_empty() => Some(Column::new(name, Kind::Text)),
            (None, plain) => Some(Column::new(&plain, Kind::Text)),
        };
        let is_same = |known: &Column| column.as_ref().is_some_and(|column| column.name == known.name);
        if let Some(known) = columns.iter().flatten().find(|known| is_same(known)) {
            bail!("line {}: the header names column {} twice", header.line, known.name);
        }
        columns.push(column);
    }
    Ok(columns)
}

fn unescaped<'t>(text: &'t str, options: &CsvOptions) -> &'t str {
    let rest = text.strip_prefix('\'').filter(|rest| !options.raw && is_formula(rest));
    rest.unwrap_or(text)
}

fn survey(mut rows: Rows<'_>) -> Result<Surveyed> {
    let header = &rows.layout.header.fields;
    let mut surveyed = Surveyed {
        columns: vec![Survey::default(); header.len()],
        is_all_quoted: header.iter().all(|field| field.is_quoted),
    };
    while let Some(record) = rows.next()? {
        for (field, survey) in record.fields.iter().zip(&mut surveyed.columns) {
            surveyed.is_all_quoted &= field.is_quoted;
            if !field.text.is_empty() {
                survey.add(record.line, field.text.trim());
            }
        }
    }
    Ok(surveyed)
}

/// Gives the columns of a new table their types, and returns their definitions.
fn define(columns: &mut [Option<Column>], surveyed: &Surveyed, options: &CsvOptions) -> Vec<String> {
    let define = |(column, survey): (&mut Option<Column>, &Survey)| {
        let column = column.as_mut()?;
        let type_name = if options.all_text { "text" } else { survey.type_name() };
        column.kind = match type_name {
            "text" => Kind::Text,
            "bigint" | "numeric" => Kind::Number,
            "boolean" => Kind::Other,
            _ => Kind::Date,
        };
        Some(format!("{} {type_name}", quote_ident(&column.name)))
    };
    columns.iter_mut().zip(&surveyed.columns).filter_map(define).collect()
}

/// Generated columns are left to the server.
fn conversions(
    columns: Vec<Option<Column>>,
    surveyed: &Surveyed,
    layout: &Layout,
    options: &CsvOptions,
) -> Result<Vec<Conversion>> {
    let of_kind = |kind: Kind| {
        let all = columns.iter().zip(&surveyed.columns);
        all.filter(move |(column, _)| column.as_ref().is_some_and(|column| column.kind == kind))
            .map(|(_, survey)| survey)
    };
    let file_decimal = unanimous(of_kind(Kind::Number).map(|survey| &survey.numbers));
    let file_order = unanimous(of_kind(Kind::Date).map(|survey| &survey.dates));
    let mut conversions = Vec::new();
    for (position, (column, survey)) in columns.iter().zip(&surveyed.columns).enumerate() {
        let Some(column) = column.clone().filter(|column| !column.is_generated) else {
            continue;
        };
        // Semicolons are used because the comma is the decimal mark; elsewhere a point is one.
        let usual = match (layout.delimiter == b';', survey.has_comma) {
            (true, true) => file_decimal.or(Some(Decimal::Comma)),
            (false, false) => file_decimal
                .filter(|_| layout.delimiter != b',')
                .or(Some(Decimal::Point)),
            (true, false) | (false, true) => file_decimal,
        };
        let is = |kind: Kind| column.kind == kind;
        conversions.push(Conversion {
            position,
            decimal: choose(is(Kind::Number).then_some(&survey.numbers), options.decimal, usual)?,
            date_order: choose(is(Kind::Date).then_some(&survey.dates), options.date_order, file_order)?,
            column,
        });
    }
    Ok(conversions)
}

/// The convention that some columns prove, and none refutes.
fn unanimous<'e, C: Convention>(columns: impl Iterator<Item = &'e Evidence>) -> Option<C> {
    let mut proved = columns.filter_map(Evidence::proved::<C>);
    proved.next().filter(|first| proved.all(|other| other == *first))
}

/// The convention of a column: the given one, the one that its values prove, or the usual one (I2).
fn choose<C: Convention>(evidence: Option<&Evidence>, given: Option<C>, usual: Option<C>) -> Result<C> {
    let Some(evidence) = evidence else {
        return Ok(C::BOTH[0]);
    };
    let shown = |(_, text): &(u64, String)| C::BOTH.into_iter().find(|it| it.read(text).is_some());
    match (
        given.or(evidence.proof.as_ref().and_then(shown)).or(usual),
        &evidence.doubt,
    ) {
        (Some(convention), _) => Ok(convention),
        (None, None) => Ok(C::BOTH[0]),
        (None, Some((line, text))) => bail!("line {line}: {text:?} can be read in two ways; give {}", C::OPTIONS),
    }
}

impl Conversion {
    /// The text of a field's value; `None` is NULL. What is not understood here is for the server to read or refuse.
    fn convert<'f>(&self, field: &'f Field, surveyed: &Surveyed, options: &CsvOptions) -> Result<Option<Cow<'f, str>>> {
        let (text, kind) = (unescaped(&field.text, options), self.column.kind);
        if text.is_empty() {
            let is_empty_text = kind == Kind::Text && field.is_quoted && !surveyed.is_all_quoted;
            return Ok(is_empty_text.then_some(Cow::from("")));
        }
        let (read, is_doubtful) = match (kind, text.trim()) {
            (Kind::Number, text) => (
                self.decimal.read(text),
                self.decimal == Decimal::Comma && text.contains('.'),
            ),
            (Kind::Date, text) => (self.date_order.read(text), needs_date_order(text)),
            _ => (None, false),
        };
        match read {
            Some(read) => Ok(Some(read.into())),
            None if !is_doubtful => Ok(Some(text.into())),
            None if kind == Kind::Number => bail!("{text:?} has a decimal point, but the column has decimal commas"),
            None => bail!("{text:?} is no date in the column's order of day and month, or its year lacks four digits"),
        }
    }
}

impl<'a> Rows<'a> {
    fn open(source: &Source, layout: &'a Layout, label: &'static str) -> Result<Rows<'a>> {
        let mut text = source.text(label)?;
        skip_to_line(&mut text, layout.header.line)?;
        read_record(&mut text, layout.delimiter)?;
        Ok(Rows {
            text,
            layout,
            empty_count: 0,
        })
    }

    /// The next record that has a value, with as many fields as the header.
    fn next(&mut self) -> Result<Option<Record>> {
        let header = &self.layout.header.fields;
        while let Some(mut record) = read_record(&mut self.text, self.layout.delimiter)? {
            let Record { line, fields } = &mut record;
            let is_empty = |field: &Field| field.text.is_empty();
            let is_empty_text = |field: &Field| field.is_quoted && !header[0].is_quoted;
            if fields.iter().all(is_empty) && !fields.iter().any(is_empty_text) {
                self.empty_count += u64::from(fields.len() > 1);
                continue;
            }
            // A delimiter at the end of a line adds an empty field, to the header or to the rows.
            let longer = if fields.len() > header.len() { &*fields } else { header };
            ensure!(
                longer[fields.len().min(header.len())..].iter().all(is_empty),
                "line {line} has {} fields, but the header has {} (the delimiter is {:?})",
                fields.len(),
                header.len(),
                char::from(self.layout.delimiter)
            );
            fields.resize(header.len(), header[header.len() - 1].clone());
            let is_header = header.len() > 1 && fields.iter().zip(header).all(|(it, name)| it.text == name.text);
            ensure!(!is_header, "line {line} repeats the header; import one table at a time");
            return Ok(Some(record));
        }
        Ok(None)
    }
}
