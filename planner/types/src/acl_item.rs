//! The text of an `aclitem`: `grantee=privileges/grantor`.

use crate::{SessionFacts, SqlError, SqlResult, SqlState, ident, oid};

/// The letter and the name of each privilege, in the order of a list's text.
pub const PRIVILEGES: [(char, &str); 14] = [
    ('a', "INSERT"),
    ('r', "SELECT"),
    ('w', "UPDATE"),
    ('d', "DELETE"),
    ('D', "TRUNCATE"),
    ('x', "REFERENCES"),
    ('t', "TRIGGER"),
    ('X', "EXECUTE"),
    ('U', "USAGE"),
    ('C', "CREATE"),
    ('T', "TEMPORARY"),
    ('c', "CONNECT"),
    ('s', "SET"),
    ('A', "ALTER SYSTEM"),
];

/// The superuser that a new cluster has: the grantor of an item that names none.
const BOOTSTRAP_ROLE: u32 = 10;

/// An `aclitem` with its roles looked up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AclEntry {
    /// The role that has the privileges; 0 is PUBLIC.
    pub grantee: u32,
    /// The role that gave them.
    pub grantor: u32,
    /// One bit for each of [`PRIVILEGES`].
    pub privileges: u16,
    /// Those that were given WITH GRANT OPTION.
    pub grantable: u16,
}

impl AclEntry {
    /// Reads an item.
    ///
    /// # Errors
    /// 22P02 for a malformed text, 42704 for an unknown role.
    pub fn parse(text: &str, session: &dyn SessionFacts) -> SqlResult<AclEntry> {
        let malformed = |message: String| SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message);
        let (grantee, rest) = role(text.trim(), session)?;
        let rest = rest
            .strip_prefix('=')
            .ok_or_else(|| malformed("missing \"=\" sign".into()))?;
        let (letters, grantor) = rest.split_once('/').unwrap_or((rest, ""));
        let (grantor, rest) = role(grantor, session)?;
        if !rest.is_empty() {
            return Err(malformed("extra garbage at the end of the ACL specification".into()));
        }
        let mut entry = AclEntry {
            grantee: grantee.unwrap_or(0),
            grantor: grantor.unwrap_or(BOOTSTRAP_ROLE),
            privileges: 0,
            grantable: 0,
        };
        let mut last = 0;
        for letter in letters.chars() {
            if letter == '*' {
                entry.grantable |= last;
                continue;
            }
            let Some(at) = PRIVILEGES.iter().position(|(known, _)| *known == letter) else {
                let known: String = PRIVILEGES.iter().map(|(letter, _)| letter).collect();
                return Err(malformed(format!("invalid mode character: must be one of \"{known}\"")));
            };
            last = 1 << at;
            entry.privileges |= last;
        }
        Ok(entry)
    }

    /// The name of each privilege, and whether it may be granted on.
    pub fn named(self) -> impl Iterator<Item = (&'static str, bool)> {
        let all = PRIVILEGES.iter().enumerate();
        all.filter(move |(at, _)| self.privileges & (1 << at) != 0)
            .map(move |(at, (_, name))| (*name, self.grantable & (1 << at) != 0))
    }
}

/// The role that a text begins with, if any, and the rest. Unlike an identifier, a bare name keeps its case.
fn role<'a>(text: &'a str, session: &dyn SessionFacts) -> SqlResult<(Option<u32>, &'a str)> {
    let (name, rest) = ident::take_quoted(text).unwrap_or_else(|| {
        let (name, rest) = text.split_at(text.find(['=', '/']).unwrap_or(text.len()));
        (name.to_owned(), rest)
    });
    if name.is_empty() {
        return Ok((None, rest));
    }
    // A role that is gone is printed as its number.
    let found = session.object_oid(oid::REGROLE, &ident::quote_ident(&name));
    match found.or_else(|| name.parse().ok()) {
        Some(found) => Ok((Some(found), rest)),
        None => Err(SqlError::new(
            SqlState::UNDEFINED_OBJECT,
            format!("role \"{name}\" does not exist"),
        )),
    }
}
