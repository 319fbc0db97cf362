//! The functions of the extensions other than `vector`.

mod citext;
mod crypto;
mod hstore;
mod ltree;
mod similarity;
mod table;
mod type_table;
mod unaccent;
mod uuids;

pub(crate) use table::FUNCTIONS;
pub(crate) use type_table::FUNCTIONS as TYPE_FUNCTIONS;
