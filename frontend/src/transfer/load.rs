//! Sends rows to a table with one COPY, and tells the server's errors by the file's lines.

use std::pin::Pin;

use anyhow::Result;
use bytes::Bytes;
use futures::SinkExt;
use planner::types::quote_ident;
use tokio_postgres::{Client, CopyInSink};

use super::connect::server_error;
use super::table::Column;

const CHUNK_BYTES: usize = 256 << 10;

/// A COPY under way. Dropping it makes the COPY fail.
pub(super) struct Load {
    sink: Pin<Box<CopyInSink<Bytes>>>,
    chunk: Vec<u8>,
    row_count: u64,
    /// A row and its line, wherever that is not the line after the previous row's.
    jumps: Vec<(u64, u64)>,
}

impl Load {
    pub(super) async fn begin<'c>(
        client: &Client,
        table: &str,
        columns: impl IntoIterator<Item = &'c Column>,
    ) -> Result<Load> {
        let names: Vec<_> = columns.into_iter().map(|column| quote_ident(&column.name)).collect();
        let statement = format!("COPY {table} ({}) FROM STDIN", names.join(", "));
        Ok(Load {
            sink: Box::pin(client.copy_in(&statement).await.map_err(server_error)?),
            chunk: Vec::new(),
            row_count: 0,
            jumps: Vec::new(),
        })
    }

    /// Adds the row that begins on a line. `None` is NULL.
    pub(super) async fn push<S: AsRef<str>>(&mut self, line: u64, values: &[Option<S>]) -> Result<()> {
        self.row_count += 1;
        if self.line_of(self.row_count) != line {
            self.jumps.push((self.row_count, line));
        }
        for (at, value) in values.iter().enumerate() {
            match value {
                Some(value) => escape(value.as_ref(), &mut self.chunk),
                None => self.chunk.extend_from_slice(b"\\N"),
            }
            self.chunk.push(if at + 1 == values.len() { b'\n' } else { b'\t' });
        }
        match self.chunk.len() >= CHUNK_BYTES {
            true => self.send().await,
            false => Ok(()),
        }
    }

    /// Returns the number of rows.
    pub(super) async fn finish(mut self) -> Result<u64> {
        self.send().await?;
        let finished = self.sink.as_mut().finish().await;
        finished.map_err(|error| self.located(error))
    }

    async fn send(&mut self) -> Result<()> {
        let sent = self.sink.send(std::mem::take(&mut self.chunk).into()).await;
        sent.map_err(|error| self.located(error))
    }

    fn line_of(&self, row: u64) -> u64 {
        let jumps = &self.jumps[..self.jumps.partition_point(|(first, _)| *first <= row)];
        jumps.last().map_or(row, |(first, line)| line + (row - first))
    }

    /// The server's context is `COPY t, line 3, column a: "x"`, where it counts rows.
    fn located(&self, error: tokio_postgres::Error) -> anyhow::Error {
        let context = error.as_db_error().and_then(|error| error.where_());
        let place = context.and_then(|context| {
            let (_, rest) = context.split_once("COPY ")?.1.split_once(", line ")?;
            let rest = rest.split([':', '\n']).next()?;
            let (row, column) = rest.split_at(rest.find(',').unwrap_or(rest.len()));
            Some(format!("line {}{column}", self.line_of(row.parse().ok()?)))
        });
        match place {
            Some(place) => server_error(error).context(place),
            None => server_error(error),
        }
    }
}

fn escape(text: &str, out: &mut Vec<u8>) {
    for byte in text.bytes() {
        match byte {
            b'\\' => out.extend_from_slice(b"\\\\"),
            b'\t' => out.extend_from_slice(b"\\t"),
            b'\n' => out.extend_from_slice(b"\\n"),
            b'\r' => out.extend_from_slice(b"\\r"),
            byte => out.push(byte),
        }
    }
}
