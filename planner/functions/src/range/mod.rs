//! Functions of ranges and multiranges. Each works on sets of spans, so one body serves every mix of the two.

mod table;

use storage::{Array, Datum};

use crate::call::argument;
use crate::types::range::{Cut, Span, merged, multirange, range, spans};
use crate::value::Argument;
use crate::{Accumulator, SqlError, SqlResult, SqlState};

pub(crate) use table::FUNCTIONS;

/// A range or a multirange.
struct Set(Vec<Span>);

impl Argument<'_> for Set {
    fn read(datum: &Datum) -> SqlResult<Self> {
        spans(datum).map(Set)
    }
}

impl Set {
    fn low(&self) -> Option<&Cut> {
        self.0.first().map(|span| &span.low)
    }

    fn high(&self) -> Option<&Cut> {
        self.0.last().map(|span| &span.high)
    }

    /// The span from its first value to its last.
    fn hull(&self) -> Option<Span> {
        Span::between(self.low()?.clone(), self.high()?.clone())
    }

    /// The spans that end after a cut.
    fn after(&self, cut: &Cut) -> &[Span] {
        &self.0[self.0.partition_point(|span| span.high <= *cut)..]
    }

    fn contains(&self, other: &Set) -> bool {
        let has = |inner: &Span| {
            self.after(&inner.low)
                .first()
                .is_some_and(|span| span.low <= inner.low && inner.high <= span.high)
        };
        other.0.iter().all(has)
    }

    fn has(&self, value: &Datum) -> bool {
        let before = Cut::At {
            value: value.clone(),
            is_after: false,
        };
        self.after(&before).first().is_some_and(|span| span.low <= before)
    }

    fn intersection(&self, other: &Set) -> Vec<Span> {
        let mut found = Vec::new();
        for own in &self.0 {
            let common =
                |span: &Span| Span::between((&own.low).max(&span.low).clone(), (&own.high).min(&span.high).clone());
            found.extend(other.after(&own.low).iter().map_while(common));
        }
        found
    }

    fn complement(self) -> Set {
        let cuts = self.0.into_iter().flat_map(|span| [span.low, span.high]);
        let cuts: Vec<Cut> = [Cut::Bottom].into_iter().chain(cuts).chain([Cut::Top]).collect();
        Set(cuts
            .chunks(2)
            .filter_map(|pair| Span::between(pair[0].clone(), pair[1].clone()))
            .collect())
    }

    fn union(self, other: Set) -> Vec<Span> {
        merged([self.0, other.0].concat())
    }
}

/// A test of the two operands' outermost spans; false if one is empty.
fn by_hulls(args: &[Datum], test: fn(Span, Span) -> bool) -> SqlResult<Datum> {
    let hulls = argument::<Set>(args, 0)?.hull().zip(argument::<Set>(args, 1)?.hull());
    Ok(Datum::Bool(hulls.is_some_and(|(left, right)| test(left, right))))
}

fn contiguous(operation: &str, spans: &[Span]) -> SqlResult<Datum> {
    match spans.len() {
        0 | 1 => Ok(range(spans.first())),
        _ => Err(SqlError::new(
            SqlState("22000"),
            format!("result of range {operation} would not be contiguous"),
        )),
    }
}

/// `int4range(lower, upper [, bounds])`
fn construct(args: &[Datum]) -> SqlResult<Datum> {
    let bounds = if args.len() == 2 {
        Some("[)")
    } else {
        argument(args, 2)?
    };
    let bounds =
        bounds.ok_or_else(|| SqlError::new(SqlState("22000"), "range constructor flags argument must not be null"))?;
    if !matches!(bounds, "[)" | "[]" | "(]" | "()") {
        let error = SqlError::new(SqlState::SYNTAX_ERROR, "invalid range bound flags");
        return Err(error.hint("Valid values are \"[]\", \"[)\", \"(]\", and \"()\"."));
    }
    let bound = |at, is_included| argument::<&Datum>(args, at).map(|value| (value.clone(), is_included));
    Ok(range(
        Span::of_bounds(bound(0, bounds.starts_with('['))?, bound(1, bounds.ends_with(']'))?)?.as_ref(),
    ))
}

fn of_array(ranges: &Array) -> SqlResult<Datum> {
    if ranges.dimensions.len() > 1 {
        return Err(SqlError::new(
            SqlState("21000"),
            "multiranges cannot be constructed from multidimensional arrays",
        ));
    }
    if ranges.elements.iter().any(Datum::is_null) {
        return Err(SqlError::new(
            SqlState::NULL_VALUE_NOT_ALLOWED,
            "multirange values cannot contain null members",
        ));
    }
    Ok(multirange(
        ranges
            .elements
            .iter()
            .map(spans)
            .collect::<SqlResult<Vec<_>>>()?
            .concat(),
    ))
}

/// `range_agg`. Spans are merged whenever their number has doubled.
#[derive(Default)]
struct Union {
    spans: Option<Vec<Span>>,
    merged_count: usize,
}

impl Accumulator for Union {
    fn add(&mut self, args: &[Datum]) -> SqlResult<()> {
        let spans = self.spans.get_or_insert_default();
        spans.extend(argument::<Set>(args, 0)?.0);
        if spans.len() > 2 * self.merged_count {
            *spans = merged(std::mem::take(spans));
            self.merged_count = spans.len();
        }
        Ok(())
    }

    fn finish(&self) -> SqlResult<Datum> {
        Ok(self.spans.clone().map_or(Datum::Null, multirange))
    }

    fn size(&self) -> usize {
        64 + size_of::<Span>() * self.spans.as_ref().map_or(0, Vec::capacity)
    }
}
