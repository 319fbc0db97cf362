//! The functions of the extensions `pgcrypto`, `uuid-ossp`, `unaccent` and `pg_trgm`.

mod crypto;
mod similarity;
mod table;
mod unaccent;
mod uuids;

pub(crate) use table::FUNCTIONS;
