//! The parsers of `json` and `jsonb`.

use planner_types::Type;
use planner_types::session::FixedSession;
use storage::Jsonb;

/// Parses a document. Valid `jsonb` must be valid `json`, have well-formed bytes, and survive printing and parsing.
pub fn check(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    let as_json = planner_types::input(Type::JSON, text, &FixedSession::default());
    let Ok(document) = Jsonb::parse(text) else { return };
    as_json.expect("jsonb accepts less than json");
    Jsonb::from_bytes(document.as_bytes().clone()).expect("the parser builds well-formed bytes");
    let again = Jsonb::parse(&document.to_string()).expect("printed jsonb is JSON");
    assert_eq!(again, document);
}
