//! COPY's options, and its decoders of the text, CSV and binary formats in every encoding.

use frontend_codec::copy::csv::Forced;
use frontend_codec::copy::{CopyOptions, Decoder, Field, Line};
use planner_parser::Statement;
use planner_parser::command::Command;
use planner_types::encoding::Encoding;
use planner_types::{SqlResult, SqlState};

type Records = Vec<(Vec<Field>, Line)>;

/// Decodes data for a table of two columns. The input's first line lists the options, and the rest is the data. The outcome
/// must not depend on how the data is cut into messages.
pub fn check(input: &[u8]) {
    let Some(end) = input.iter().position(|byte| *byte == b'\n') else {
        return;
    };
    let Some(options) = options(&input[..end]) else { return };
    let data = &input[end + 1..];
    let whole = decode(&options, data, data.len().max(1));
    for chunk_size in [1, 7] {
        assert_eq!(decode(&options, data, chunk_size), whole, "in chunks of {chunk_size}");
    }
}

fn options(list: &[u8]) -> Option<CopyOptions> {
    let text = format!("COPY t FROM STDIN ({})", std::str::from_utf8(list).ok()?);
    let statements = planner_parser::parse(&text).ok()?;
    let Statement::Command(command) = &*statements.first()?.ast else {
        return None;
    };
    let Command::Copy(copy) = &**command else { return None };
    CopyOptions::new(&copy.options, true, Encoding::UTF8).ok()
}

/// The records up to the first error, and that error's code.
fn decode(options: &CopyOptions, data: &[u8], chunk_size: usize) -> (Records, Option<SqlState>) {
    let columns = vec!["a".into(), "b".into()];
    let mut decoder = Decoder::new(options.clone(), Forced::default(), "t".into(), columns);
    let mut records = Records::new();
    let mut feed = |chunk: &[u8], is_last: bool| -> SqlResult<()> {
        decoder.push(chunk)?;
        while let Some(record) = decoder.next(is_last)? {
            decoder.check_complete(&record)?;
            assert_eq!(record.fields.len(), 2);
            records.push((record.fields, record.line));
        }
        Ok(())
    };
    let fed = data.chunks(chunk_size).try_for_each(|chunk| feed(chunk, false));
    let error = fed.and_then(|()| feed(&[], true)).err();
    (records, error.map(|error| error.code()))
}
