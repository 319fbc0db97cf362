//! Full-text search: from text to `tsvector` and `tsquery`, matching, and ranking.

mod edit;
mod from_text;
mod language;
mod matching;
mod rank;
mod table;
mod tokens;

use storage::Datum;

use crate::SqlResult;
use crate::types::as_str;
use crate::types::search::{Document, Query};
use crate::value::{Argument, Return};

pub(crate) use table::FUNCTIONS;

/// A `tsquery`, which may be empty.
struct Question(Option<Query>);

impl Argument<'_> for Document {
    fn read(datum: &Datum) -> SqlResult<Self> {
        Document::parse(as_str(datum)?)
    }
}

impl Argument<'_> for Question {
    fn read(datum: &Datum) -> SqlResult<Self> {
        Query::parse(as_str(datum)?).map(Question)
    }
}

impl Return for Document {
    fn put(self) -> SqlResult<Datum> {
        self.datum()
    }
}

impl Return for Query {
    fn put(self) -> SqlResult<Datum> {
        Query::datum(Some(&self))
    }
}

impl Return for Question {
    fn put(self) -> SqlResult<Datum> {
        Query::datum(self.0.as_ref())
    }
}
