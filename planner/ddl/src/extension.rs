//! CREATE EXTENSION: there are two, which come with the server. Who asks for another is told what is built in instead.

use super::Ddl;
use super::names::fold;
use crate::catalog::system::{EXTENSION_NAME, STATEMENTS_EXTENSION_NAME};
use crate::parse::ddl::CreateExtension;
use crate::{SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    pub(super) fn create_extension(&self, create: &CreateExtension) -> SqlResult<()> {
        let name = fold(&create.name);
        if name == EXTENSION_NAME {
            let message = format!("extension \"{name}\" already exists");
            if !create.if_not_exists {
                return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, message));
            }
            self.notice(SqlState::DUPLICATE_OBJECT, format!("{message}, skipping"));
            return Ok(());
        }
        // Set-up scripts written for PostgreSQL create it, with or without IF NOT EXISTS.
        if name == STATEMENTS_EXTENSION_NAME {
            let message = format!("extension \"{name}\" is built into schema pg_catalog, skipping");
            self.notice(SqlState::DUPLICATE_OBJECT, message);
            return Ok(());
        }
        let hint = match name.as_str() {
            "pgcrypto" => "gen_random_uuid(), md5(), sha224(), sha256(), sha384() and sha512() are built in.",
            "uuid-ossp" => "gen_random_uuid() is built in, and gives what uuid_generate_v4() does.",
            "plpgsql" => "Functions can be written in LANGUAGE sql.",
            "citext" => "Compare lower(x), and index it: CREATE UNIQUE INDEX ON t (lower(x)).",
            "hstore" => "Use jsonb.",
            _ => "Nothing but what is built in can be used.",
        };
        Err(SqlError::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            format!("extension \"{name}\" is not available"),
        )
        .hint(hint))
    }
}
