//! Drivers and tools written for PostgreSQL, run unchanged against the server, and Cambium's own clients.

mod completions;
mod document_api;
mod driver_tokio;
mod drivers;
mod import;
mod pg_dump;
mod pgbench;
mod psql;
mod tour;
