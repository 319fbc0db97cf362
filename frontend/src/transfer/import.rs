//! `cambium import`: its options, and the transaction around a load.

use std::path::PathBuf;

use anyhow::{Context, Result, bail};
use clap::Args;
use encoding_rs::Encoding;
use tokio_postgres::Client;

use super::connect::{Connect, server_error};
use super::documents::{self, JsonOptions};
use super::rows::{self, CsvOptions};
use super::source::{Format, Source, name_parts};
use super::table::{Table, plain_name, quoted_name};

/// Options of `cambium import`.
#[derive(Debug, Args)]
pub struct Import {
    /// The file, gzipped or not; - for standard input.
    file: PathBuf,
    /// The table to fill; it is created if it does not exist [default: the file's name]
    #[arg(long, value_name = "NAME")]
    table: Option<String>,
    /// The file's format [default: by its extension, or else its first character]
    #[arg(long, value_enum)]
    format: Option<Format>,
    /// The encoding of a file that is neither UTF-8 nor UTF-16, such as windows-1252.
    #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
    encoding: Option<&'static Encoding>,
    #[command(flatten)]
    connect: Connect,
    #[command(flatten, next_help_heading = "JSON")]
    json: JsonOptions,
    #[command(flatten, next_help_heading = "CSV")]
    csv: CsvOptions,
}

/// Where the rows go, in an open transaction.
pub(super) struct Destination<'a> {
    pub(super) client: &'a Client,
    /// The table's name, quoted.
    pub(super) name: &'a str,
    /// The table, if it exists.
    pub(super) table: Option<&'a Table>,
}

impl Destination<'_> {
    /// Creates the table with these column definitions.
    pub(super) async fn create(&self, definitions: &[String]) -> Result<()> {
        let statement = format!("CREATE TABLE {} ({})", self.name, definitions.join(", "));
        self.client.execute(&statement, &[]).await.map_err(server_error)?;
        eprintln!("{statement}");
        Ok(())
    }
}

/// Accepts PostgreSQL's names too, such as WIN1252.
fn parse_encoding(name: &str) -> Result<&'static Encoding> {
    let lower = name.to_ascii_lowercase();
    let labels = [lower.replace("win", "windows-"), lower];
    let found = labels
        .iter()
        .find_map(|label| Encoding::for_label_no_replacement(label.as_bytes()));
    found.context("no such encoding")
}

impl Import {
    /// Imports the file.
    ///
    /// # Errors
    /// What is wrong with the file, by its line, or what the server refuses. Nothing is imported then.
    pub async fn run(&self) -> Result<()> {
        let name = match (&self.table, plain_name(&name_parts(&self.file).0)) {
            (Some(name), _) => quoted_name(name)?,
            (None, stem) if stem.is_empty() => bail!("give --table NAME"),
            (None, stem) => quoted_name(&stem)?,
        };
        let client = self.connect.open().await?;
        let loaded = Box::pin(self.load(&client, &name)).await;
        let count = loaded.with_context(|| format!("nothing was imported from {}", self.file.display()))?;
        let committed = client.batch_execute("COMMIT").await;
        committed
            .map_err(server_error)
            .context("the commit was not confirmed")?;
        println!(
            "imported {count} {} into {name}",
            if count == 1 { "row" } else { "rows" }
        );
        Ok(())
    }

    async fn load(&self, client: &Client, name: &str) -> Result<u64> {
        let source = Source::open(&self.file, self.encoding)?;
        let format = match self.format.or_else(|| Format::of(&self.file)) {
            Some(format) => format,
            None if matches!(source.text("reading")?.peek_past_space()?, Some(b'{' | b'[')) => Format::Json,
            None => Format::Csv,
        };
        client.batch_execute("BEGIN").await.map_err(server_error)?;
        let table = Table::find(client, name).await?;
        let table = table.as_ref();
        let destination = Destination { client, name, table };
        match format {
            Format::Csv if self.json != JsonOptions::default() => bail!("--column and --key are for JSON, not for CSV"),
            Format::Csv => rows::load(&source, &self.csv, &destination).await,
            _ if self.csv != CsvOptions::default() => bail!("the file is JSON, but options for CSV were given"),
            Format::Json | Format::Jsonl => documents::load(&source, format, &self.json, &destination).await,
        }
    }
}
