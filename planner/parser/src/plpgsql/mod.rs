//! PL/pgSQL: compiles the body of a function to a flat list of instructions.
//!
//! ```text
//!   FOR i IN 1..n LOOP        0  Count 1..n          pushes a scope
//!     total := total + i;     1  Next i, else 4
//!   END LOOP;                 2  Assign total
//!                             3  Jump 1
//!                             4  Jump 5, depth 0     pops it
//! ```
//! Blocks and FOR loops each have a scope on the interpreter's stack, and a jump says how many scopes stay. So EXIT and CONTINUE
//! end subtransactions and queries without any recursion in the interpreter.
//!
//! Embedded SQL is parsed here and bound when it first runs. Nothing here needs the catalog.

mod compiler;
mod cursors;
mod declarations;
mod loops;
mod program;
mod raise;
mod statements;
mod tokens;

pub use compiler::{Returns, Signature, TRIGGER_VARIABLES, compile};
pub use program::*;
