//! The methods that read a string as one type of date or time: `.date()`, `.time()`, `.time_tz()`, `.timestamp()` and
//! `.timestamp_tz()`.

use storage::{Datum, Numeric};

use super::datetime::{self, INVALID_ARGUMENT};
use super::evaluate::{Evaluator, Fault};
use super::item::Item;
use super::syntax::Temporal;
use crate::types::Severity;
use crate::types::calendar::{MICROS_PER_DAY, MICROS_PER_SECOND};
use crate::types::datetime::{local_fields, timestamp_to_moment};
use crate::types::modifier::{round_time, round_timestamp};
use crate::{SqlError, SqlState};

const PRECISION_MAX: i32 = 6;

/// Applies a method, with its precision if it has one.
pub(super) fn read<'a>(
    evaluator: &Evaluator<'_>,
    target: Temporal,
    precision: Option<&Numeric>,
    item: &Item<'_>,
) -> Result<Item<'a>, Fault> {
    let name = target.name();
    let Some(text) = item.as_str() else {
        let message = format!("jsonpath item method .{name}() can only be applied to a string");
        return Err(Fault::soft(INVALID_ARGUMENT, message));
    };
    let digits = precision
        .map(|precision| digits(evaluator, target, precision))
        .transpose()?;
    let unrecognized = || Fault::soft(INVALID_ARGUMENT, format!("{name} format is not recognized: \"{text}\""));
    let (value, west) = datetime::recognize(text).ok_or_else(unrecognized)?;
    let (converted, west) = convert(evaluator, &value, west, target).ok_or_else(unrecognized)?;
    let is_zoned = |value: &Datum| matches!(value, Datum::TimeTz(..) | Datum::TimestampTz(_));
    if is_zoned(&value) != is_zoned(&converted) {
        datetime::require_zone(evaluator, &value, &converted)?;
    }
    let rounded = match (converted, digits) {
        (Datum::Time(micros), Some(digits)) => Datum::Time(round_time(micros, digits)),
        (Datum::TimeTz(micros, west), Some(digits)) => Datum::TimeTz(round_time(micros, digits), west),
        (Datum::Timestamp(micros), Some(digits)) => Datum::Timestamp(round_timestamp(micros, digits)),
        (Datum::TimestampTz(micros), Some(digits)) => Datum::TimestampTz(round_timestamp(micros, digits)),
        (other, _) => other,
    };
    Ok(Item::DateTime(rounded, west))
}

fn digits(evaluator: &Evaluator<'_>, target: Temporal, precision: &Numeric) -> Result<i32, Fault> {
    let digits = precision.to_i32_rounded().ok_or_else(|| {
        let name = target.name();
        let message = format!("time precision of jsonpath item method .{name}() is out of range for type integer");
        Fault::soft(INVALID_ARGUMENT, message)
    })?;
    if digits > PRECISION_MAX {
        let ty = if matches!(target, Temporal::Time | Temporal::TimeTz) {
            "TIME"
        } else {
            "TIMESTAMP"
        };
        let zone = if target.is_zoned() { " WITH TIME ZONE" } else { "" };
        let message = format!("{ty}({digits}){zone} precision reduced to maximum allowed, {PRECISION_MAX}");
        let warning = SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message);
        evaluator.session.notice(Severity::Warning, warning);
    }
    Ok(digits.min(PRECISION_MAX))
}

/// A value as another type, and its offset west of UTC; `None` if there is no such cast.
fn convert(evaluator: &Evaluator<'_>, value: &Datum, west: i32, target: Temporal) -> Option<(Datum, i32)> {
    let zone = &evaluator.session.style().zone;
    let (local, session_west) = match (value, target) {
        (Datum::TimestampTz(_), Temporal::TimestampTz) | (Datum::TimeTz(..), Temporal::TimeTz) => {
            return Some((value.clone(), west));
        }
        (Datum::Time(micros) | Datum::TimeTz(micros, _), Temporal::Time) => return Some((Datum::Time(*micros), 0)),
        (Datum::Time(micros), Temporal::TimeTz) => {
            let west = datetime::current_offset(evaluator);
            return Some((Datum::TimeTz(*micros, west), west));
        }
        (Datum::Date(_), Temporal::Date) => return Some((value.clone(), 0)),
        (Datum::Date(_), Temporal::Time) | (Datum::Date(_) | Datum::Timestamp(_), Temporal::TimeTz) => return None,
        (Datum::Date(days), _) => (i64::from(*days).checked_mul(MICROS_PER_DAY)?, 0),
        (Datum::Timestamp(micros), _) => (*micros, 0),
        (Datum::TimestampTz(micros), _) => {
            let west = local_fields(*micros, zone).1;
            (micros - i64::from(west) * MICROS_PER_SECOND, west)
        }
        _ => return None,
    };
    Some(match target {
        Temporal::Date => (Datum::Date(local.div_euclid(MICROS_PER_DAY) as i32), 0),
        Temporal::Time => (Datum::Time(local.rem_euclid(MICROS_PER_DAY)), 0),
        Temporal::TimeTz => (
            Datum::TimeTz(local.rem_euclid(MICROS_PER_DAY), session_west),
            session_west,
        ),
        Temporal::Timestamp => (Datum::Timestamp(local), 0),
        Temporal::TimestampTz => {
            let moment = timestamp_to_moment(local, zone)?;
            (Datum::TimestampTz(moment), local_fields(moment, zone).1)
        }
    })
}
