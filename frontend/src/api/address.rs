//! What the path of a URL names: a table, a key, and a place in that row's document.

use percent_encoding::percent_decode_str;
use storage::jsonb::parse_pointer;
use storage::path::STEPS_MAX;

use super::problem::{Outcome, Problem};

/// `{table}/{key}[/json/pointer]`
pub(super) struct Address {
    pub(super) table: String,
    pub(super) key: String,
    /// The steps of the pointer; none for the whole document.
    pub(super) steps: Vec<String>,
}

/// Undoes percent-encoding.
pub(super) fn decode(segment: &str) -> Outcome<String> {
    let text = percent_decode_str(segment).decode_utf8().ok();
    let text = text.filter(|text| !text.contains('\0')).map(String::from);
    text.ok_or_else(|| Problem::invalid("a URL must be UTF-8 without NUL"))
}

impl Address {
    /// Reads a path as it is written in a URL, after the database.
    pub(super) fn parse(path: &str) -> Outcome<Address> {
        let malformed = || Problem::invalid("a path must be /{table}/{key}, and may go on with a JSON Pointer");
        let (table, rest) = path
            .strip_prefix('/')
            .and_then(|it| it.split_once('/'))
            .ok_or_else(malformed)?;
        let (key, pointer) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let steps = parse_pointer(&decode(pointer)?).ok_or_else(malformed)?;
        if steps.len() > STEPS_MAX {
            return Err(Problem::invalid(format!(
                "a pointer may have at most {STEPS_MAX} steps"
            )));
        }
        Ok(Address {
            table: decode(table)?,
            key: decode(key)?,
            steps,
        })
    }

    /// The pointer as RFC 6901 writes it.
    pub(super) fn pointer(&self) -> String {
        let escaped = self.steps.iter().map(|step| step.replace('~', "~0").replace('/', "~1"));
        escaped.flat_map(|step| ["/".to_owned(), step]).collect()
    }
}
