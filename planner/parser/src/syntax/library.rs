//! The binding to libpg_query. The crate's own wrapper drops the position of an error, so the C function is called directly.
//!
//! What its source shows:
//! - All parser state is thread-local, and errors jump back to a handler inside the call. No jump crosses a Rust frame.
//! - The tree lives in a memory context that the call deletes. The result is allocated by `malloc`, and freed here.
//! - The parser's own stack is on the heap and holds 10,000 entries. A few grammar rules walk an expression recursively, up to
//!   2 MB deep. The library lowers that limit by the bounds of the thread's stack, which misleads it on a small stack and on one
//!   that `stacker` grew. The call is therefore given a stack that fits the deepest possible tree, or that limit.
//! - Warnings are discarded, and the standard error is left alone.
//! - Each thread that calls it takes a pthread key for good. When none is left, the library goes on using the last one.

use std::ffi::{CStr, CString, c_char, c_int, c_void};

// Links the C library.
use pg_query as _;

/// Stack for a call that does not recurse.
const STACK_BYTES_MIN: usize = 128 << 10;
/// Stack for one level of an expression, with a wide margin.
const STACK_BYTES_PER_LEVEL: usize = 512;

/// Twice the depth at which the library gives up by itself.
const STACK_BYTES_MAX: usize = 4 << 20;

/// `PgQueryError` of `pg_query.h`.
#[repr(C)]
struct RawError {
    message: *mut c_char,
    function: *mut c_char,
    file: *mut c_char,
    line: c_int,
    position: c_int,
    context: *mut c_char,
}

/// `PgQuerySplitResult` of `pg_query.h`.
#[repr(C)]
struct RawResult {
    statements: *mut c_void,
    statement_count: c_int,
    standard_error: *mut c_char,
    error: *mut RawError,
}

unsafe extern "C" {
    /// Runs the grammar and reports where the statements are. Unlike the other entry points it serializes no tree.
    fn pg_query_split_with_parser(input: *const c_char) -> RawResult;
    fn pg_query_free_split_result(result: RawResult);
}

/// An error of the library. It reports no SQLSTATE.
pub(super) struct Failure {
    pub(super) message: String,
    /// Index of the character that it points at.
    pub(super) character: Option<usize>,
}

/// Parses a text whose expressions nest at most `depth` levels deep.
pub(super) fn parse(text: &str, depth: usize) -> Result<(), Failure> {
    let input = CString::new(text).expect("the lexer refuses NUL bytes");
    let stack_size = (STACK_BYTES_MIN + depth * STACK_BYTES_PER_LEVEL).min(STACK_BYTES_MAX);
    // SAFETY: the input ends in NUL and outlives the call, and the stack is large enough (see the module's notes).
    let result = stacker::maybe_grow(stack_size, stack_size, || unsafe {
        pg_query_split_with_parser(input.as_ptr())
    });
    // SAFETY: the pointer is null or points at an error, which lives until the result is freed.
    let failure = unsafe { result.error.as_ref() }.map(|error| Failure {
        // SAFETY: every error has a message that ends in NUL.
        message: unsafe { CStr::from_ptr(error.message) }.to_string_lossy().into_owned(),
        character: usize::try_from(error.position - 1).ok(),
    });
    // SAFETY: the result came from the library, is freed once, and nothing borrows from it any more.
    unsafe { pg_query_free_split_result(result) };
    failure.map_or(Ok(()), Err)
}
