//! The condition that TABLESAMPLE puts on the rows of a table.

use sha2::{Digest, Sha256};
use storage::Datum;

use crate::CallContext;
use crate::{SqlError, SqlResult, SqlState};

/// Whether a row is in the sample, from its key, its table, the percentage and the seed. A seed of type integer is not the
/// user's: it tells the samples of one statement apart, and is mixed with the statement's time.
pub(super) fn is_sampled(context: &mut CallContext<'_>, args: &[Datum]) -> SqlResult<Datum> {
    let invalid = |message: &str| SqlError::new(SqlState::INVALID_TABLESAMPLE_ARGUMENT, message);
    let [Datum::Bytea(key), Datum::Oid(table), percent, seed] = args else {
        return Ok(Datum::Null);
    };
    let Datum::Float4(percent) = percent else {
        return Err(invalid("TABLESAMPLE parameter cannot be null"));
    };
    let seed = match seed {
        // Adding zero turns -0 into 0.
        Datum::Float8(seed) => [(seed + 0.0).to_bits(), 0],
        Datum::Int4(scan) => [context.session.statement_timestamp() as u64, *scan as u64],
        _ => {
            let message = "TABLESAMPLE REPEATABLE parameter cannot be null";
            return Err(SqlError::new(SqlState::INVALID_TABLESAMPLE_REPEAT, message));
        }
    };
    if !(0.0..=100.0).contains(percent) {
        return Err(invalid("sample percentage must be between 0 and 100"));
    }
    // Every node and every release must draw the same rows for a seed.
    let digest = Sha256::new()
        .chain_update(seed.map(u64::to_le_bytes).as_flattened())
        .chain_update(table.to_le_bytes())
        .chain_update(key)
        .finalize();
    let drawn = u32::from_le_bytes([digest[0], digest[1], digest[2], digest[3]]);
    Ok(Datum::Bool(
        f64::from(drawn) < f64::from(*percent) / 100.0 * 2_f64.powi(32),
    ))
}
