//! Special: settings whose values need more than a kind — time zones, date styles, encodings, names.

use planner::types::encoding::Encoding;
use planner::types::zone::Zone;
use planner::{SqlError, SqlResult, SqlState};

use super::table::{Effect, Setting};
use super::value;

/// Checks a value that its kind has accepted; returns the form to keep.
///
/// # Errors
/// 22023 with PostgreSQL's text; 0A000 for a value that the server cannot honour.
pub fn check(setting: &Setting, text: &str, current: &str) -> SqlResult<String> {
    if let Effect::Only(values) = setting.effect
        && !values.iter().any(|known| is_match(known, text))
    {
        return Err(refusal(setting, text));
    }
    match setting.name {
        "TimeZone" => time_zone(text).ok_or_else(|| value::invalid_value(setting, text)),
        "DateStyle" => date_style(text, current).ok_or_else(|| value::invalid_value(setting, text)),
        "client_encoding" => encoding(setting, text),
        // SHOW prints what the socket gets, and the kernel takes no more than this.
        "tcp_keepalives_idle" | "tcp_keepalives_interval" => Ok(at_most(text, 32_767)),
        "tcp_keepalives_count" => Ok(at_most(text, 127)),
        "application_name" => Ok(text
            .chars()
            .map(|c| if (' '..='~').contains(&c) { c } else { '?' })
            .take(63)
            .collect()),
        _ => Ok(text.to_owned()),
    }
}

fn is_match(pattern: &str, text: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(prefix) => text.starts_with(prefix),
        None => pattern == text,
    }
}

/// The error for a value outside [`Effect::Only`]: PostgreSQL's own where it would refuse the value too.
fn refusal(setting: &Setting, text: &str) -> SqlError {
    let unsupported = SqlError::unsupported(format_args!("{} = {text}", setting.name));
    match setting.name {
        "default_tablespace" => {
            value::invalid_value(setting, text).detail(format!("Tablespace \"{text}\" does not exist."))
        }
        "default_table_access_method" => {
            value::invalid_value(setting, text).detail(format!("Table access method \"{text}\" does not exist."))
        }
        "temp_tablespaces" => SqlError::new(
            SqlState::UNDEFINED_OBJECT,
            format!("tablespace \"{text}\" does not exist"),
        ),
        "default_with_oids" => SqlError::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            "tables declared WITH OIDS are not supported",
        ),
        "standard_conforming_strings" => unsupported.hint("Write strings with backslash escapes as E'…'."),
        _ => unsupported.hint(format!("The server always works as with '{}'.", setting.default)),
    }
}

fn at_most(number: &str, max: u32) -> String {
    number.parse().map_or(max, |number: u32| number.min(max)).to_string()
}

/// A zone's name in its own spelling, or a fixed offset in POSIX form.
fn time_zone(text: &str) -> Option<String> {
    Zone::from_setting(text).map(|zone| zone.name().to_owned())
}

/// DateStyle is two words in any order; a missing one keeps its value.
fn date_style(text: &str, current: &str) -> Option<String> {
    let (mut style, mut order) = current.split_once(", ").unwrap_or(("ISO", "MDY"));
    let (mut has_style, mut has_order) = (false, false);
    for word in text.split(',').map(str::trim) {
        let upper = word.to_ascii_uppercase();
        let (new_style, new_order) = match upper.as_str() {
            "ISO" => (Some("ISO"), None),
            "SQL" => (Some("SQL"), None),
            "GERMAN" => (Some("German"), None),
            word if word.starts_with("POSTGRES") => (Some("Postgres"), None),
            "YMD" => (None, Some("YMD")),
            word if word == "DMY" || word.starts_with("EURO") => (None, Some("DMY")),
            word if word == "MDY" || word == "US" || word.starts_with("NONEURO") => (None, Some("MDY")),
            "DEFAULT" => (Some("ISO"), Some("MDY")),
            _ => return None,
        };
        if let Some(new) = new_style {
            if has_style && new != style {
                return None;
            }
            (style, has_style) = (new, true);
        }
        if let Some(new) = new_order {
            if has_order && new != order {
                return None;
            }
            (order, has_order) = (new, true);
        }
    }
    // The German style brings its order along unless one is given.
    if style == "German" && has_style && !has_order {
        order = "DMY";
    }
    Some(format!("{style}, {order}"))
}

/// The canonical name of an encoding that can be converted.
fn encoding(setting: &Setting, text: &str) -> SqlResult<String> {
    let encoding = Encoding::from_name(text).ok_or_else(|| value::invalid_value(setting, text))?;
    Ok(encoding.supported()?.name().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn date_styles_combine() {
        assert_eq!(date_style("sql, dmy", "ISO, MDY").unwrap(), "SQL, DMY");
        assert_eq!(date_style("iso", "SQL, DMY").unwrap(), "ISO, DMY");
        assert_eq!(date_style("german", "ISO, MDY").unwrap(), "German, DMY");
        assert_eq!(date_style("iso, sql", "ISO, MDY"), None);
        assert_eq!(date_style("fancy", "ISO, MDY"), None);
    }

    #[test]
    fn time_zones_are_names_or_offsets() {
        assert_eq!(time_zone("europe/berlin").as_deref(), Some("Europe/Berlin"));
        assert_eq!(time_zone("-8").as_deref(), Some("<-08>+08"));
        assert_eq!(time_zone("Mars/Olympus"), None);
    }
}
