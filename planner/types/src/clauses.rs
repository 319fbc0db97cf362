//! A necessary condition in conjunctive normal form: from each clause, at least one term must hold.

/// The most clauses that are kept. Leaving one out only weakens the condition.
const CLAUSE_COUNT_MAX: usize = 16;

/// No clause is always true, and an empty clause never.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Clauses<T>(pub Vec<Vec<T>>);

impl<T: Clone> Clauses<T> {
    /// No condition.
    pub fn always() -> Self {
        Self(Vec::new())
    }

    /// One term.
    pub fn of(term: T) -> Self {
        Self::any([term])
    }

    /// At least one of these terms.
    pub fn any(terms: impl IntoIterator<Item = T>) -> Self {
        Self(vec![terms.into_iter().collect()])
    }

    /// All of these terms.
    pub fn all(terms: impl IntoIterator<Item = T>) -> Self {
        Self(
            terms
                .into_iter()
                .take(CLAUSE_COUNT_MAX)
                .map(|term| vec![term])
                .collect(),
        )
    }

    /// A condition that both imply together.
    pub fn and(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        self.0.truncate(CLAUSE_COUNT_MAX);
        self
    }

    /// A condition that each of the two implies. Clauses are paired by position, which keeps their number small.
    pub fn or(self, other: Self) -> Self {
        let (mut longer, shorter) = if self.0.len() < other.0.len() {
            (other, self)
        } else {
            (self, other)
        };
        let Some(last) = shorter.0.last() else {
            return Self::always();
        };
        for (at, clause) in longer.0.iter_mut().enumerate() {
            clause.extend_from_slice(shorter.0.get(at).unwrap_or(last));
        }
        longer
    }
}
