//! Query plans: how many rows they read, and that they never change an answer.

mod catalogs;
mod composite_keys;
mod index_only;
mod inverted;
mod joins;
mod json_paths;
mod random;
mod rows_read;
mod text_search;
mod vectors;

use tokio_postgres::{Client, SimpleQueryMessage};

/// The rows of a simple query, as text.
pub(crate) async fn rows(client: &Client, sql: &str) -> Result<Vec<String>, tokio_postgres::Error> {
    let text = |message: SimpleQueryMessage| match message {
        SimpleQueryMessage::Row(row) => {
            let values: Vec<&str> = (0..row.len()).map(|at| row.get(at).unwrap_or("NULL")).collect();
            Some(values.join("|"))
        }
        _ => None,
    };
    Ok(client.simple_query(sql).await?.into_iter().filter_map(text).collect())
}
