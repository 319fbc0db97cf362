//! Drivers and tools written for PostgreSQL, run unchanged against the server.

mod completions;
mod driver_tokio;
mod drivers;
mod pg_dump;
mod pgbench;
mod psql;
mod tour;
