//! What histories do, one file per area. A new file joins by a line in [`ALL`].

mod aggregates;
mod alter;
mod clock;
mod gin;
mod indexes;
mod insert;
mod operations;
mod paths;
mod queries;
mod repeat;
mod sessions;
mod sql_json;
mod tables;
mod transactions;
mod update;
mod views;
mod windows;

pub use self::sessions::set_up;
pub use self::tables::create_table;
use super::Feature;

/// Every feature.
pub const ALL: &[&[Feature]] = &[
    aggregates::FEATURES,
    alter::FEATURES,
    clock::FEATURES,
    gin::FEATURES,
    indexes::FEATURES,
    insert::FEATURES,
    operations::FEATURES,
    paths::FEATURES,
    queries::FEATURES,
    repeat::FEATURES,
    sessions::FEATURES,
    sql_json::FEATURES,
    tables::FEATURES,
    transactions::FEATURES,
    update::FEATURES,
    views::FEATURES,
    windows::FEATURES,
];

/// Features that no seed leaves out.
pub const ESSENTIAL: &[&str] = &["insert", "delete", "table", "commit", "repeat"];
