//! to_char, to_date, to_timestamp, to_number: values by templates such as `YYYY-MM-DD` and `FM999,990.00`.
//!
//! ```text
//!   template ─ lexer ─┬─ number::template ─┬─ decimal ─► cells ─ write ─► text
//!                     │                    └─ read ─► numeric
//!                     └─ time::template ───┬─ subject ─► quantities ─ write ─► text
//!                                          └─ scan ─► quantities ─ resolve ─► date, timestamp
//! ```
//! The patterns are those of the PostgreSQL manual, section 9.8. Where it is silent (odd templates, malformed input), the rules
//! stated here are those of the answers recorded in `testscripts/functions/templates_*`. The locale is always C.

mod lexer;
mod number;
mod numeral;
mod table;
mod time;

pub(super) use table::FUNCTIONS;
