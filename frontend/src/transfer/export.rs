//! `cambium export`: writes a table, from one snapshot, as `cambium import` reads it.

use std::io::{self, BufWriter, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::pin::pin;

use anyhow::{Context, Result, ensure};
use clap::Args;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::TryStreamExt;
use planner::types::quote_ident;
use tokio_postgres::{Client, SimpleQueryMessage};

use super::connect::{Connect, server_error};
use super::csv::{is_formula, write_field};
use super::source::{Format, name_parts};
use super::table::{Table, plain_name, quoted_name};
use crate::backup::progress;

/// Options of `cambium export`.
#[derive(Debug, Args)]
pub struct Export {
    /// The file, gzipped if its name ends in .gz; - for standard output.
    file: PathBuf,
    /// The table or view [default: the file's name]
    #[arg(long, value_name = "NAME")]
    table: Option<String>,
    /// The file's format [default: by its extension, or else jsonl]
    #[arg(long, value_enum)]
    format: Option<Format>,
    /// Writes only the documents in this column, as JSON.
    #[arg(long, value_name = "NAME")]
    column: Option<String>,
    /// Adds no apostrophe to a CSV field that a spreadsheet would take for a formula.
    #[arg(long)]
    raw: bool,
    #[command(flatten)]
    connect: Connect,
}

impl Export {
    /// Exports the table.
    ///
    /// # Errors
    /// What the server or the file system refuses. An existing file stays as it was then.
    pub async fn run(&self) -> Result<()> {
        let stem = plain_name(&name_parts(&self.file).0);
        let name = quoted_name(self.table.as_ref().unwrap_or(&stem))?;
        let client = self.connect.open().await?;
        let table = Table::find(&client, &name).await?;
        let table = table.with_context(|| format!("there is no table {name}; name one with --table"))?;
        let count = match self.file == Path::new("-") {
            true => self.write(&client, &table, io::stdout()).await?,
            false => {
                let written = Box::pin(self.write_file(&client, &table)).await;
                written.with_context(|| format!("{} was not written", self.file.display()))?
            }
        };
        eprintln!("exported {count} {} of {name}", if count == 1 { "row" } else { "rows" });
        Ok(())
    }

    async fn write_file(&self, client: &Client, table: &Table) -> Result<u64> {
        let existing = std::fs::metadata(&self.file).ok();
        if existing.as_ref().is_some_and(|existing| !existing.is_file()) {
            return self.write(client, table, std::fs::File::create(&self.file)?).await;
        }
        let directory = self.file.parent().filter(|parent| !parent.as_os_str().is_empty());
        let permissions = existing.map_or(PermissionsExt::from_mode(0o666), |existing| existing.permissions());
        let mut builder = tempfile::Builder::new();
        let file = builder
            .permissions(permissions)
            .tempfile_in(directory.unwrap_or(Path::new(".")))?;
        let count = if self.file.extension().is_some_and(|it| it.eq_ignore_ascii_case("gz")) {
            let mut zipped = GzEncoder::new(file.as_file(), Compression::default());
            let count = self.write(client, table, &mut zipped).await?;
            zipped.finish()?;
            count
        } else {
            self.write(client, table, file.as_file()).await?
        };
        file.as_file().sync_all()?;
        file.persist(&self.file)?;
        Ok(count)
    }

    /// The query that gives the fields of CSV, or one JSON text for each row.
    fn query(&self, table: &Table, format: Format) -> Result<String> {
        let name = &table.name;
        if format == Format::Csv {
            ensure!(self.column.is_none(), "--column is for JSON, not for CSV");
            let texts = table
                .columns
                .iter()
                .map(|it| format!("{}::text", quote_ident(&it.name)));
            return Ok(format!("SELECT {} FROM {name}", texts.collect::<Vec<_>>().join(", ")));
        }
        ensure!(!self.raw, "--raw is for CSV, not for JSON");
        let documents = table.documents(self.column.as_deref())?;
        Ok(
            match documents.filter(|_| self.column.is_some() || table.stored().count() == 1) {
                Some(column) => format!("SELECT {}::jsonb FROM {name}", quote_ident(&column.name)),
                None => format!("SELECT to_jsonb(t.*) FROM {name} t"),
            },
        )
    }

    async fn write(&self, client: &Client, table: &Table, out: impl Write) -> Result<u64> {
        let format = self.format.or_else(|| Format::of(&self.file)).unwrap_or(Format::Jsonl);
        let query = self.query(table, format)?;
        let bar = progress::bar("exporting", estimated_rows(client, table).await?);
        let mut messages = pin!(client.simple_query_raw(&query).await.map_err(server_error)?);
        let (mut out, mut count) = (BufWriter::new(out), 0);
        match format {
            Format::Csv => self.write_record(table.columns.iter().map(|it| Some(it.name.as_str())), &mut out)?,
            Format::Json => out.write_all(b"[")?,
            Format::Jsonl => {}
        }
        while let Some(message) = messages.try_next().await.map_err(server_error)? {
            let SimpleQueryMessage::Row(row) = message else {
                continue;
            };
            let document = || row.get(0).unwrap_or("null");
            match format {
                Format::Csv => self.write_record((0..row.len()).map(|at| row.get(at)), &mut out)?,
                Format::Json => write!(out, "{}\n{}", if count == 0 { "" } else { "," }, document())?,
                Format::Jsonl => writeln!(out, "{}", document())?,
            }
            count += 1;
            bar.inc(1);
        }
        if format == Format::Json {
            out.write_all(b"\n]\n")?;
        }
        out.flush()?;
        Ok(count)
    }

    fn write_record<'v>(&self, values: impl Iterator<Item = Option<&'v str>>, out: &mut impl Write) -> io::Result<()> {
        let delimiter = if name_parts(&self.file).1 == "tsv" { '\t' } else { ',' };
        let mut line = String::new();
        for value in values {
            match value {
                Some(text) if !self.raw && is_formula(text) => write_field(&mut line, &format!("'{text}")),
                Some(text) => write_field(&mut line, text),
                None => {}
            }
            line.push(delimiter);
        }
        line.pop();
        writeln!(out, "{line}")
    }
}

async fn estimated_rows(client: &Client, table: &Table) -> Result<u64> {
    let query = "SELECT reltuples::bigint FROM pg_class WHERE oid = to_regclass($1)";
    let row = client.query_one(query, &[&table.name]).await.map_err(server_error)?;
    Ok(row.get::<_, i64>(0).try_into().unwrap_or(0))
}
