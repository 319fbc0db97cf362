//! The SQL lexer and parser.

/// Parses a query string. An error's position must lie within the text, or just after it.
pub fn check(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    if let Err(error) = planner_parser::parse_input(text)
        && let Some(position) = error.fields().position
    {
        let positions = 1..=text.chars().count() + 1;
        assert!(positions.contains(&(position as usize)), "{error} at {position}");
    }
}
