//! Numbers by templates: to_char and to_number.

mod cells;
mod decimal;
mod read;
mod template;
mod write;

use storage::Numeric;

use crate::SqlResult;
use decimal::Number;
use template::Template;

/// to_char(numeric, text)
pub fn numeric_to_char(value: &Numeric, template: &str) -> SqlResult<String> {
    write::write(&Number::Exact(value), &Template::parse(template)?)
}

/// to_char(bigint, text)
pub fn integer_to_char(value: i64, template: &str) -> SqlResult<String> {
    numeric_to_char(&Numeric::from(value), template)
}

/// to_char(double precision, text)
pub fn double_to_char(value: f64, template: &str) -> SqlResult<String> {
    let precision = f64::DIGITS as usize;
    write::write(&Number::Float { value, precision }, &Template::parse(template)?)
}

/// to_char(real, text)
pub fn real_to_char(value: f32, template: &str) -> SqlResult<String> {
    let (value, precision) = (f64::from(value), f32::DIGITS as usize);
    write::write(&Number::Float { value, precision }, &Template::parse(template)?)
}

/// to_number(text, text); NULL for an empty template.
pub fn to_number(text: &str, template: &str) -> SqlResult<Option<Numeric>> {
    if template.is_empty() {
        return Ok(None);
    }
    read::read(text, &Template::parse(template)?).map(Some)
}
