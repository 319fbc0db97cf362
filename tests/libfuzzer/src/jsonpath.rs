//! The parser and printer of SQL/JSON paths, with the regular expressions of `like_regex`.

use planner_functions::json::path::canonical;

/// Parses and prints a path, then parses the printed text. That may fail: PostgreSQL cannot read all paths it prints either.
pub fn check(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    if let Ok(printed) = canonical(text) {
        assert!(!printed.is_empty());
        let _ = canonical(&printed);
    }
}
