//! The operator classes of a new index's keys, and with them the structure that serves a GiST, SP-GiST or BRIN definition.

use super::Ddl;
use super::index_method::{check_key, check_key_type, no_default_class};
use super::names::parts;
use crate::catalog::{DeclaredMethod, Index, IndexMethod, OperatorClass};
use crate::parse::ddl::IndexElement;
use crate::types::extension::Extension;
use crate::types::{self, function as functions, oid};
use crate::{SqlError, SqlResult, SqlState, Type};

/// The stems of PostgreSQL's operator classes for btree and hash (`text_ops`) that order a type as its default class does. The
/// pattern classes compare bytes, as every collation here does.
const OPERATOR_CLASSES: &[&str] = &[
    "array",
    "bit",
    "bool",
    "bpchar",
    "bpchar_pattern",
    "bytea",
    "char",
    "cidr",
    "citext",
    "citext_pattern",
    "date",
    "enum",
    "float4",
    "float8",
    "inet",
    "int2",
    "int4",
    "int8",
    "interval",
    "jsonb",
    "ltree",
    "macaddr",
    "macaddr8",
    "money",
    "multirange",
    "name",
    "numeric",
    "oid",
    "oidvector",
    "range",
    "record",
    "text",
    "text_pattern",
    "time",
    "timestamp",
    "timestamptz",
    "timetz",
    "tsquery",
    "tsvector",
    "uuid",
    "varbit",
    "varchar",
    "varchar_pattern",
];

/// The stem of the GiST class that a type has without `btree_gist`.
fn gist_stem(ty: u32) -> Option<&'static str> {
    Some(match ty {
        oid::TSVECTOR => "tsvector",
        oid::TSQUERY => "tsquery",
        oid::POINT => "point",
        oid::LTREE => "gist_ltree",
        oid::HSTORE => "gist_hstore",
        _ if types::range::element_as(oid::ANYRANGE, ty).is_some() => "range",
        _ => types::range::family_of(ty).map(|_| "multirange")?,
    })
}

/// Whether a key of a GiST index has a class of `btree_gist`.
pub(super) fn needs_btree_gist(index: &Index, key: usize) -> bool {
    index.declared.access_method == Some(DeclaredMethod::Gist)
        && index.declared.class(key).is_none()
        && gist_stem(index.keys[key].ty.oid).is_none()
}

fn is_scalar(ty: u32) -> bool {
    functions::less(ty).is_some() && ty != oid::JSONB && types::element_of(ty).is_none() && !types::is_row(ty)
}

fn no_class(name: &str, method: &str) -> SqlError {
    SqlError::new(
        SqlState::UNDEFINED_OBJECT,
        format!("operator class \"{name}\" does not exist for access method \"{method}\""),
    )
}

/// What a key makes of the class that it names.
#[derive(Default)]
struct Choice {
    /// The class of its entries, unless they are those of a B-tree.
    stored: Option<OperatorClass>,
    /// Whether only the name tells the class from the default.
    keeps_name: bool,
}

impl Ddl<'_> {
    /// Gives the keys their classes. A GiST index with a key that an inverted index serves becomes one.
    pub(super) fn choose_classes(&self, index: &mut Index, elements: &[IndexElement]) -> SqlResult<()> {
        let method = index.shown_method().1;
        for (at, element) in elements.iter().enumerate() {
            let named = element.operator_class.as_ref().map(parts).transpose()?;
            let (name, ty) = (named.as_ref().and_then(|parts| parts.last()), index.keys[at].ty);
            let stem = name.map(|name| name.strip_suffix("_ops").unwrap_or_default());
            let choice = self.choose_class(method, stem, ty)?.ok_or_else(|| match &named {
                Some(parts) => no_class(&parts.join("."), method),
                None => no_default_class(ty, method),
            })?;
            index.keys[at].class = choice.stored.filter(|_| !index.is_exclusion());
            index
                .declared
                .classes
                .extend(name.filter(|_| choice.keeps_name).map(|name| (at, name.clone())));
        }
        if index.method.is_btree() && index.keys.iter().any(|key| key.class.is_some()) {
            index.method = IndexMethod::Gin;
            index
                .keys
                .iter_mut()
                .for_each(|key| key.class = key.class.or(Some(OperatorClass::Scalar)));
        }
        index
            .keys
            .iter()
            .filter(|key| key.class.is_some())
            .try_for_each(|key| check_key(index.method, key))
    }

    /// The class of a key that names none, in an index whose keys all have one.
    pub(super) fn default_class(&self, method: IndexMethod, ty: Type) -> SqlResult<OperatorClass> {
        let stored = self
            .choose_class(method.name(), None, ty)?
            .and_then(|choice| choice.stored);
        stored.ok_or_else(|| no_default_class(ty, method.name()))
    }

    /// `stem` is the written class without `_ops`. `None` if the method has no such class.
    fn choose_class(&self, method: &str, stem: Option<&str>, ty: Type) -> SqlResult<Option<Choice>> {
        let has = |extension| self.catalog().extension(&*self.context.session, extension).is_some();
        let ordered = |is_fit: bool, keeps_name: bool| {
            is_fit.then_some(Choice {
                stored: None,
                keeps_name,
            })
        };
        let is_address = matches!(ty.oid, oid::INET | oid::CIDR);
        let is_known = |stem: &str| OPERATOR_CLASSES.contains(&stem);
        Ok(match (method, stem) {
            ("btree" | "hash", _) => {
                check_key_type(ty)?;
                ordered(
                    stem.is_none_or(is_known),
                    stem.is_some_and(|stem| stem.ends_with("_pattern") || stem == "varchar"),
                )
            }
            ("brin", None) => ordered(is_scalar(ty.oid), false),
            ("brin", Some(stem)) => {
                let mut kinds = ["_minmax", "_minmax_multi", "_bloom", "_inclusion"].into_iter();
                ordered(
                    is_scalar(ty.oid) && kinds.any(|kind| stem.strip_suffix(kind).is_some_and(is_known)),
                    !stem.ends_with("_minmax"),
                )
            }
            ("spgist", _) => {
                let own = match ty.oid {
                    oid::TEXT | oid::VARCHAR => Some("text"),
                    oid::POINT => Some("quad_point"),
                    oid::INET | oid::CIDR => Some("inet"),
                    _ => gist_stem(ty.oid).filter(|stem| *stem == "range"),
                };
                let is_other = ty.oid == oid::POINT && stem == Some("kd_point");
                ordered(own.is_some() && (stem.is_none() || stem == own || is_other), is_other)
            }
            ("gist", Some("inet")) => ordered(is_address, true),
            ("gist", Some("gist_trgm")) => has(Extension::PgTrgm).then_some(Choice {
                stored: Some(OperatorClass::Trigrams),
                keeps_name: true,
            }),
            ("gist", _) => match gist_stem(ty.oid) {
                Some(own) => {
                    let stored = [OperatorClass::Lexemes, OperatorClass::Hstore]
                        .into_iter()
                        .find(|class| class.accepts(ty));
                    stem.is_none_or(|stem| stem == own).then_some(Choice {
                        stored,
                        keeps_name: false,
                    })
                }
                None => {
                    let is_named = stem.is_none_or(|stem| stem.strip_prefix("gist_").is_some_and(is_known));
                    ordered(is_named && is_scalar(ty.oid) && has(Extension::BtreeGist), false)
                }
            },
            _ => {
                let is_meant = |class: &OperatorClass| match (class, stem) {
                    (OperatorClass::Scalar, _) => {
                        has(Extension::BtreeGin) && is_scalar(ty.oid) && stem.is_none_or(is_known)
                    }
                    (_, Some(stem)) => class.facts().name.strip_suffix("_ops") == Some(stem),
                    (_, None) => class.facts().is_default && class.accepts(ty),
                };
                let mut classes = OperatorClass::ALL
                    .into_iter()
                    .filter(|class| class.facts().method == method);
                classes.find(is_meant).map(|class| Choice {
                    stored: Some(class),
                    ..Choice::default()
                })
            }
        })
    }
}
