//! JSON Pointer (RFC 6901).

use super::JsonRef;
use crate::Step;

impl<'a> JsonRef<'a> {
    /// The value at the steps of a pointer. Unlike PostgreSQL's paths, it has no negative positions and no leading zeros.
    pub fn at_pointer(self, steps: &[String]) -> Option<JsonRef<'a>> {
        steps.iter().try_fold(self, |value, step| match value.is_array() {
            true => value.element(Step::from_text(step).element()?.into()),
            false => value.get(step),
        })
    }
}

/// The steps of a pointer; none for the whole document. `None` if the text is no pointer.
pub fn parse_pointer(pointer: &str) -> Option<Vec<String>> {
    if pointer.is_empty() {
        return Some(Vec::new());
    }
    let step = |token: &str| {
        let is_escaped = token.split('~').skip(1).all(|rest| rest.starts_with(['0', '1']));
        is_escaped.then(|| token.replace("~1", "/").replace("~0", "~"))
    };
    pointer.strip_prefix('/')?.split('/').map(step).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_are_undone_once_and_bad_ones_refused() {
        assert_eq!(parse_pointer("/a~1b/~01//0").unwrap(), ["a/b", "~1", "", "0"]);
        assert!(parse_pointer("").unwrap().is_empty());
        for bad in ["a", "/~", "/~2", "/~~0"] {
            assert_eq!(parse_pointer(bad), None, "{bad}");
        }
    }
}
