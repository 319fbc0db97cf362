//! Objects back to SQL: what `pg_get_indexdef`, `pg_get_constraintdef`, `pg_get_expr` and `\d` print.

use std::fmt::Write as _;

use super::expression;
use crate::bind::Purpose;
use crate::catalog::{
    Catalog, Column, Constraint, ConstraintKind, Deferral, Index, IndexSource, ReferentialAction, Relation,
};
use crate::eval::SessionView;
use crate::types::extension::Extension;
pub use crate::types::quote_ident;

/// A relation's name, with its schema unless the search path finds it without.
pub fn relation_name(catalog: &Catalog, session: &dyn SessionView, relation: &Relation) -> String {
    let is_visible = catalog
        .relation(session, None, &relation.name)
        .is_some_and(|found| found.id == relation.id);
    qualified(catalog, relation, !is_visible)
}

fn qualified(catalog: &Catalog, relation: &Relation, with_schema: bool) -> String {
    match catalog.schemas.get(&relation.schema).filter(|_| with_schema) {
        Some(schema) => format!("{}.{}", quote_ident(&schema.name), quote_ident(&relation.name)),
        None => quote_ident(&relation.name),
    }
}

/// A default as PostgreSQL shows it: sequences by name (they are stored by OID, so that a rename does not break them).
pub fn default(catalog: &Catalog, session: &dyn SessionView, table: &Relation, column: &Column) -> String {
    let text = column.default.as_deref().unwrap_or_default();
    let sequence = text
        .strip_prefix("nextval('")
        .and_then(|rest| rest.strip_suffix("'::regclass)"))
        .and_then(|digits| digits.parse::<u32>().ok())
        .and_then(|id| catalog.relations.get(&id));
    match sequence {
        Some(sequence) => {
            format!(
                "nextval('{}'::regclass)",
                relation_name(catalog, session, sequence).replace('\'', "''")
            )
        }
        None if column.generated => expression::over(catalog, session, table, text, Purpose::Generated, false),
        None => expression::default(catalog, session, text, column.ty, false),
    }
}

/// `CREATE UNIQUE INDEX name ON schema.table USING btree (a, lower(b)) WHERE …`
pub fn index(
    catalog: &Catalog,
    session: &dyn SessionView,
    relation: &Relation,
    index: &Index,
    is_pretty: bool,
) -> String {
    let unique = if index.unique { "UNIQUE " } else { "" };
    let table = if is_pretty {
        relation_name(catalog, session, relation)
    } else {
        qualified(catalog, relation, true)
    };
    let only = if relation.is_partitioned() && !is_pretty {
        "ONLY "
    } else {
        ""
    };
    let mut text = format!(
        "CREATE {unique}INDEX {} ON {only}{table} USING {} (",
        quote_ident(&index.name),
        index.shown_method().1
    );
    text.push_str(&index_body(catalog, session, (relation, index), is_pretty, false));
    if let Some(predicate) = &index.predicate {
        let predicate = expression::over(
            catalog,
            session,
            relation,
            predicate,
            Purpose::IndexPredicate,
            is_pretty,
        );
        let _ = write!(text, " WHERE {predicate}");
    }
    text
}

/// From the first key of an index to its storage parameters.
fn index_body(
    catalog: &Catalog,
    session: &dyn SessionView,
    (relation, index): (&Relation, &Index),
    is_pretty: bool,
    has_operators: bool,
) -> String {
    let mut text = String::new();
    for (i, key) in index.keys.iter().enumerate() {
        if i > 0 {
            text.push_str(", ");
        }
        text.push_str(&index_key(catalog, session, relation, index, i, is_pretty));
        if let Some(name) = class_name(catalog, session, index, i) {
            let _ = write!(text, " {name}");
        }
        text.push_str(match (key.descending, key.nulls_first) {
            (false, false) => "",
            (true, true) => " DESC",
            (false, true) => " NULLS FIRST",
            (true, false) => " DESC NULLS LAST",
        });
        if has_operators {
            let symbol = &index.declared.operators[i];
            let owner = Extension::owning(key.ty.oid).map(|owner| catalog.member_name(session, owner, symbol));
            let _ = match owner.filter(|name| name != symbol) {
                Some(name) => write!(text, " WITH OPERATOR({name})"),
                None => write!(text, " WITH {symbol}"),
            };
        }
    }
    text.push(')');
    if !index.include.is_empty() {
        let _ = write!(text, " INCLUDE ({})", columns(relation, &index.include));
    }
    if index.nulls_not_distinct {
        text.push_str(" NULLS NOT DISTINCT");
    }
    let quoted = |(name, value): (String, String)| match quote_ident(&value) == value {
        true => format!("{name}={value}"),
        false => format!("{name}='{value}'"),
    };
    let parameters: Vec<String> = index_parameters(index).into_iter().map(quoted).collect();
    if !parameters.is_empty() {
        let _ = write!(text, " WITH ({})", parameters.join(", "));
    }
    text
}

/// The storage parameters that an index was given: name and value.
pub fn index_parameters(index: &Index) -> Vec<(String, String)> {
    let crate::catalog::IndexMethod::Hnsw { m, ef_construction } = index.method else {
        return index.declared.parameters.clone();
    };
    let parameters = crate::catalog::IndexMethod::HNSW_DEFAULTS
        .into_iter()
        .zip([m, ef_construction]);
    parameters
        .filter(|((_, default), value)| value != default)
        .map(|((name, _), value)| (name.to_owned(), value.to_string()))
        .collect()
}

/// The operator class of a key, unless it is the default of its type.
fn class_name(catalog: &Catalog, session: &dyn SessionView, index: &Index, key: usize) -> Option<String> {
    let stored = index.keys[key]
        .class
        .map(|class| class.facts())
        .filter(|class| !class.is_default);
    let name = index.declared.class(key).or(stored.map(|class| class.name))?;
    Some(match name {
        "gin_trgm_ops" | "gist_trgm_ops" => catalog.member_name(session, Extension::PgTrgm, name),
        "citext_pattern_ops" => catalog.member_name(session, Extension::Citext, name),
        _ if name.starts_with("vector_") => catalog.vector_name(session, name),
        _ => name.to_owned(),
    })
}

/// One key of an index: a column, a function call, or an expression in parentheses.
pub fn index_key(
    catalog: &Catalog,
    session: &dyn SessionView,
    relation: &Relation,
    index: &Index,
    key: usize,
    is_pretty: bool,
) -> String {
    match index.keys.get(key).map(|key| &key.source) {
        Some(IndexSource::Column(position)) => quote_ident(&relation.columns[*position as usize].name),
        Some(IndexSource::Expression(text)) => {
            let text = expression::over(catalog, session, relation, text, Purpose::Index, is_pretty);
            if is_call(&text) { text } else { parenthesized(&text) }
        }
        None => String::new(),
    }
}

/// The keys of an index as messages name them: `a, lower(b), (c + 1)`.
pub fn index_keys(catalog: &Catalog, session: &dyn SessionView, relation: &Relation, index: &Index) -> String {
    let keys = (0..index.keys.len()).map(|at| index_key(catalog, session, relation, index, at, true));
    keys.collect::<Vec<_>>().join(", ")
}

/// Whether an expression is one function call, which needs no parentheses.
fn is_call(text: &str) -> bool {
    let Some(open) = text.find('(') else { return false };
    let is_name = !text[..open].is_empty() && text[..open].chars().all(|c| c.is_alphanumeric() || c == '_');
    let mut depth = 0;
    is_name
        && text.ends_with(')')
        && text[open..].char_indices().all(|(at, c)| {
            depth += i32::from(c == '(') - i32::from(c == ')');
            depth > 0 || at + open + 1 == text.len()
        })
}

fn parenthesized(text: &str) -> String {
    format!("({text})")
}

fn columns(relation: &Relation, positions: &[u16]) -> String {
    let names: Vec<String> = positions
        .iter()
        .map(|at| quote_ident(&relation.columns[*at as usize].name))
        .collect();
    names.join(", ")
}

/// `PRIMARY KEY (a)`, `CHECK ((a > 0))`, `FOREIGN KEY (a) REFERENCES t(b) ON DELETE CASCADE`
pub fn constraint(
    catalog: &Catalog,
    session: &dyn SessionView,
    relation: &Relation,
    constraint: &Constraint,
    is_pretty: bool,
) -> String {
    let keys = |id: u32| {
        let index = relation.indexes.iter().find(|index| index.id == id);
        let keys = index.map(|index| {
            (0..index.keys.len())
                .map(|i| index_key(catalog, session, relation, index, i, is_pretty))
                .collect::<Vec<_>>()
        });
        let mut text = format!("({})", keys.unwrap_or_default().join(", "));
        if let Some(index) = index.filter(|index| !index.include.is_empty()) {
            let _ = write!(text, " INCLUDE ({})", columns(relation, &index.include));
        }
        (text, index.is_some_and(|index| index.nulls_not_distinct))
    };
    let text = match &constraint.kind {
        ConstraintKind::PrimaryKey { index } => format!("PRIMARY KEY {}", keys(*index).0),
        ConstraintKind::Unique { index } => {
            let (keys, nulls_not_distinct) = keys(*index);
            format!(
                "UNIQUE {}{keys}",
                if nulls_not_distinct { "NULLS NOT DISTINCT " } else { "" }
            )
        }
        ConstraintKind::Exclusion { index } => {
            let index = relation
                .indexes
                .iter()
                .find(|own| own.id == *index)
                .expect("a constraint's index is in its table");
            let body = index_body(catalog, session, (relation, index), is_pretty, true);
            let predicate = index.predicate.as_ref().map(|text| {
                format!(
                    " WHERE ({})",
                    expression::over(catalog, session, relation, text, Purpose::IndexPredicate, is_pretty)
                )
            });
            format!(
                "EXCLUDE USING {} ({body}{}",
                index.shown_method().1,
                predicate.unwrap_or_default()
            )
        }
        ConstraintKind::Check { expression } => {
            let text = expression::over(catalog, session, relation, expression, Purpose::Check, is_pretty);
            let inherit = if constraint.origin.no_inherit {
                " NO INHERIT"
            } else {
                ""
            };
            format!("CHECK {}{inherit}", parenthesized(&text))
        }
        ConstraintKind::Foreign {
            table,
            referenced,
            on_delete,
            set_on_delete,
            on_update,
            match_full,
            ..
        } => {
            let own = crate::foreign_key::Key::of(&constraint.kind)
                .map(|key| key.names(relation))
                .unwrap_or_default();
            let parent = catalog.relations.get(table);
            let mut text = format!(
                "FOREIGN KEY ({}) REFERENCES {}({})",
                own.join(", "),
                parent.map_or_else(String::new, |parent| relation_name(catalog, session, parent)),
                parent.map_or_else(String::new, |parent| columns(parent, referenced))
            );
            if *match_full {
                text.push_str(" MATCH FULL");
            }
            for (event, action) in [("UPDATE", on_update), ("DELETE", on_delete)] {
                let word = match action {
                    ReferentialAction::NoAction => continue,
                    ReferentialAction::Restrict => "RESTRICT",
                    ReferentialAction::Cascade => "CASCADE",
                    ReferentialAction::SetNull => "SET NULL",
                    ReferentialAction::SetDefault => "SET DEFAULT",
                };
                let _ = write!(text, " ON {event} {word}");
            }
            if !set_on_delete.is_empty() {
                let set: Vec<&str> = set_on_delete.iter().map(|at| own[*at].as_str()).collect();
                let _ = write!(text, " ({})", set.join(", "));
            }
            text
        }
    };
    let deferral = match constraint.deferral {
        Deferral::Never => "",
        Deferral::Immediate => " DEFERRABLE",
        Deferral::Deferred => " DEFERRABLE INITIALLY DEFERRED",
    };
    let validity = if constraint.is_unproven { " NOT VALID" } else { "" };
    text + deferral + validity
}

#[cfg(test)]
mod tests {
    use super::is_call;

    #[test]
    fn only_a_single_call_goes_without_parentheses() {
        assert!(is_call("lower(name)"));
        assert!(!is_call("lower(a) || lower(b)"));
        assert!(!is_call("(a + b)"));
        assert!(!is_call("a"));
    }
}
