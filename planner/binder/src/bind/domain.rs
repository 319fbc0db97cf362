//! The domain that a value is declared to be of. A bound expression has the domain's base type, so this is worked out from the
//! expression's form, for `pg_typeof` and CREATE TABLE AS.

use storage::Datum;

use crate::Type;
use crate::bound::{ColumnId, Expr, ExprKind, SubqueryKind, Subscript};
use crate::types::{self, oid};

use super::Binder;
use super::coerce::literal;

impl Binder<'_> {
    /// The domain of an expression, or the array type over one.
    pub(super) fn domain_of_value(&self, expr: &Expr) -> Option<u32> {
        if self.catalog.types.is_empty() || expr.position.is_some_and(|at| self.casts_to_base.contains(&at)) {
            return None;
        }
        let domain = match &expr.kind {
            ExprKind::Column(id) => self
                .domain_of_column(*id)
                .filter(|_| self.facts(*id).ty.oid == expr.ty.oid),
            ExprKind::Call { function, args } if function.is_domain_check() => match args.get(1)?.kind {
                ExprKind::Literal(Datum::Oid(domain)) => Some(domain),
                _ => None,
            },
            ExprKind::Call { function, .. } if function.is_routine() => {
                self.catalog.routines.get(&function.oid)?.traits.result_domain
            }
            ExprKind::Coalesce(args) | ExprKind::Extreme { args, .. } => self.common_domain(args.iter()),
            ExprKind::Case { branches, otherwise } => {
                self.common_domain(branches.iter().map(|(_, result)| result).chain(otherwise.as_deref()))
            }
            ExprKind::Array {
                elements,
                nested: false,
            } => types::array_of(self.common_domain(elements.iter())?),
            ExprKind::Subscript { base, subscripts } => {
                let array = self.domain_of_value(base)?;
                let element = types::element_of(array)?;
                let is_slice = subscripts
                    .iter()
                    .any(|subscript| matches!(subscript, Subscript::Slice(..)));
                Some(if is_slice { array } else { element })
            }
            ExprKind::Field { base, index } => {
                let (_, column) = self.catalog.relations.get(&base.ty.oid)?.live_columns().nth(*index)?;
                column.domain
            }
            ExprKind::Subquery(subquery) => {
                let domain = self.domain_of_column(*subquery.columns.first()?);
                match subquery.kind {
                    SubqueryKind::Scalar => domain,
                    SubqueryKind::Array => types::array_of(domain?),
                    SubqueryKind::Exists | SubqueryKind::Row | SubqueryKind::Quantified { .. } => None,
                }
            }
            _ => None,
        };
        domain.filter(|_| expr.ty.oid != oid::UNKNOWN)
    }

    pub(super) fn domain_of_column(&self, id: ColumnId) -> Option<u32> {
        self.facts(id).domain
    }

    /// The domain that all of some values have.
    pub(super) fn common_domain<'e>(&self, mut values: impl Iterator<Item = &'e Expr>) -> Option<u32> {
        let domain = self.domain_of_value(values.next()?)?;
        values
            .all(|value| self.domain_of_value(value) == Some(domain))
            .then_some(domain)
    }

    /// Notes a written cast. One from a domain to its base type leaves no node in the tree.
    pub(super) fn note_cast(&mut self, result: &Expr, domain: Option<u32>) {
        let Some(position) = result.position else { return };
        if domain.is_some() {
            self.casts_to_base.remove(&position);
        } else if self.domain_of_value(result).is_some() {
            self.casts_to_base.insert(position);
        }
    }

    /// Makes a call of `pg_typeof` name the domain of its argument. The argument is still evaluated.
    pub(super) fn name_domain(&self, call: Expr) -> Expr {
        let domain = match &call.kind {
            ExprKind::Call { function, args } if function.name == "pg_typeof" && !function.is_routine() => {
                self.common_domain(args.iter())
            }
            _ => None,
        };
        let Some(domain) = domain else { return call };
        let (ty, position) = (call.ty, call.position);
        let evaluated = Expr {
            kind: ExprKind::IsNotNull(Box::new(call)),
            ty: Type::BOOL,
            position,
        };
        let kind = ExprKind::Case {
            branches: vec![(evaluated, literal(Datum::Oid(domain), ty))],
            otherwise: None,
        };
        Expr { kind, ty, position }
    }
}
