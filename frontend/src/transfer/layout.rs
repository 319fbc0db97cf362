//! Finds the delimiter and the header of a CSV file from its first records.

use anyhow::{Context, Result, bail, ensure};

use super::csv::{Record, read_record};
use super::source::{Source, Text};
use super::table::Table;

const DELIMITERS: [u8; 4] = *b",;\t|";
/// Records that are looked at.
const SAMPLE_COUNT: usize = 200;
/// The sample ends early once it holds this much.
const SAMPLE_BYTES_MAX: usize = 4 << 20;

/// How a file is laid out.
pub(super) struct Layout {
    pub(super) delimiter: u8,
    pub(super) header: Record,
    /// Whether there is text above the header.
    pub(super) has_title: bool,
}

/// The first records of a file, read with one delimiter.
struct Sample {
    delimiter: u8,
    records: Vec<Record>,
    /// What ended it.
    error: Option<anyhow::Error>,
}

impl Layout {
    /// What is given is not looked for. An existing table's column names tell the header from a title.
    pub(super) fn find(
        source: &Source,
        (delimiter, header_line): (Option<u8>, Option<u64>),
        table: Option<&Table>,
    ) -> Result<Layout> {
        let stated = stated_delimiter(source)?;
        let first_line = header_line.unwrap_or(if stated.is_some() { 2 } else { 1 });
        let delimiters = delimiter.or(stated).map_or(DELIMITERS.to_vec(), |given| vec![given]);
        let samples = delimiters.iter().map(|it| Sample::read(source, *it, first_line));
        let sample = best(samples.collect::<Result<_>>()?)?;
        let named = |table: &Table| sample.records.iter().position(|record| names_columns(record, table));
        let at = match header_line {
            Some(_) => 0,
            None => table.and_then(named).unwrap_or_else(|| sample.header_position()),
        };
        let Some(header) = sample.records.get(at).filter(|header| !header.is_blank()) else {
            let empty =
                || anyhow::anyhow!("line {first_line}: there is no header, because the line or the file is empty");
            return Err(sample.error.unwrap_or_else(empty));
        };
        let is_value = |text: &str| text.contains(|c: char| c.is_ascii_digit()) && !text.contains(char::is_alphabetic);
        ensure!(
            header_line.is_some() || !header.fields.first().is_some_and(|field| is_value(&field.text)),
            "line {0} looks like data, but the file needs a header; if this is it, give --header-line {0}",
            header.line
        );
        // Rows above the line that seems to be the header would be lost.
        let above = sample.records[..at].iter().rev().take_while(|it| !it.is_blank());
        if let Some(doubtful) = above.filter(|record| !is_title(record)).last() {
            bail!(
                "line {} has {} fields, and line {} has {}; if the first is a title, give --header-line {2}",
                doubtful.line,
                doubtful.fields.len(),
                header.line,
                header.fields.len()
            );
        }
        Ok(Layout {
            delimiter: sample.delimiter,
            header: header.clone(),
            has_title: sample.records[..at].iter().any(|record| !record.is_blank()),
        })
    }
}

/// The delimiter in a first line `sep=;`, as Excel knows it.
fn stated_delimiter(source: &Source) -> Result<Option<u8>> {
    let (mut text, mut head) = (source.text("reading")?, Vec::new());
    for _ in 0..6 {
        head.extend(text.next()?);
    }
    Ok(match head[..] {
        [b's', b'e', b'p', b'=', delimiter, b'\r' | b'\n'] => Some(delimiter),
        _ => None,
    })
}

/// The sample in which most records have the same number of fields.
fn best(mut samples: Vec<Sample>) -> Result<Sample> {
    samples.sort_by_key(|sample| std::cmp::Reverse(sample.score()));
    if let [first, second, ..] = &samples[..]
        && first.score() == second.score()
        && first.width() > 1
    {
        let [one, other] = [first, second].map(|sample| char::from(sample.delimiter));
        let line = first.records[first.header_position()].line;
        bail!("line {line}: the delimiter may be {one:?} or {other:?}; give --delimiter");
    }
    samples.into_iter().next().context("there is a delimiter")
}

fn names_columns(record: &Record, table: &Table) -> bool {
    let mut names = record.fields.iter().filter(|field| !field.text.is_empty());
    let is_title = is_title(record) && table.columns.len() > 1;
    !record.is_blank() && !is_title && names.all(|field| table.column(&field.text).is_some())
}

/// Whether a record has nothing but a first field, or is a comment.
fn is_title(record: &Record) -> bool {
    record.fields[0].text.starts_with("# ") || record.fields[1..].iter().all(|field| field.text.is_empty())
}

impl Sample {
    fn read(source: &Source, delimiter: u8, first_line: u64) -> Result<Sample> {
        let mut text = source.text("reading")?;
        skip_to_line(&mut text, first_line)?;
        let (mut records, mut error, mut bytes) = (Vec::new(), None, 0);
        while records.len() < SAMPLE_COUNT && bytes < SAMPLE_BYTES_MAX && error.is_none() {
            match read_record(&mut text, delimiter) {
                Ok(Some(record)) => {
                    bytes += record.fields.iter().map(|field| field.text.len()).sum::<usize>();
                    records.push(record);
                }
                Ok(None) => break,
                Err(failure) => error = Some(failure),
            }
        }
        Ok(Sample {
            delimiter,
            records,
            error,
        })
    }

    fn filled(&self) -> impl Iterator<Item = &Record> {
        self.records.iter().filter(|record| !record.is_blank())
    }

    fn count_of(&self, width: usize) -> usize {
        self.filled().filter(|record| record.fields.len() == width).count()
    }

    /// The commonest number of fields; 1 if the delimiter hardly occurs.
    fn width(&self) -> usize {
        let widths = self
            .filled()
            .map(|record| record.fields.len())
            .filter(|width| *width > 1);
        let width = widths.min_by_key(|width| std::cmp::Reverse(self.count_of(*width)));
        let width = width.unwrap_or(1);
        let from_first = self.filled().skip_while(|record| record.fields.len() != width).count();
        let is_first = from_first == self.filled().count();
        let is_table = is_first || (from_first > 1 && 2 * self.count_of(width) > from_first);
        if is_table { width } else { 1 }
    }

    fn score(&self) -> (usize, bool, usize) {
        let width = self.width();
        let count = if width > 1 { self.count_of(width) } else { 0 };
        (count, self.error.is_none(), width)
    }

    /// The first record of the table's width that is no title.
    fn header_position(&self) -> usize {
        let width = self.width();
        let is_header = |record: &Record| match width {
            1 => !record.is_blank(),
            _ => record.fields.len() == width && !is_title(record),
        };
        let first_filled = || self.records.iter().position(|record| !record.is_blank());
        let position = self.records.iter().position(is_header).or_else(first_filled);
        position.unwrap_or(self.records.len())
    }
}

/// Skips lines, whatever quotes they have.
pub(super) fn skip_to_line(text: &mut Text, line: u64) -> Result<()> {
    while text.line() < line {
        match text.next()? {
            Some(b'\r') => drop(text.next_if(|byte| byte == b'\n')?),
            Some(_) => {}
            None => break,
        }
    }
    Ok(())
}
