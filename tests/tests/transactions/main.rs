//! Concurrent transactions on one server: isolation levels, locks and foreign keys, with PostgreSQL 15 for comparison.

mod added_columns;
mod additions;
mod anomalies;
mod concurrent_index;
mod everyday_updates;
mod foreign_keys;
mod granularity;
mod hand_over;
mod lock_memory;
mod lock_rules;
mod locked_paths;
mod newest_rows;
mod path_locks;
mod serializable;
