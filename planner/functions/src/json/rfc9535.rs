//! `cambium.jsonpath_query`: the JSONPath of RFC 9535, by the crate `jsonpath-rust`.
//!
//! The library selects nodes of a tree. The results are the same parts of the stored document, so numbers keep their digits.
//! It cannot be interrupted, so a query is refused beforehand if it could select too many nodes.

use std::collections::HashMap;

use jsonpath_rust::JsonPath;
use serde_json::Value;
use storage::{Datum, JsonRef, Jsonb};

use super::tree::{tree, with_stack};
use crate::call::argument;
use crate::define::set;
use crate::types::oid::{JSONB, TEXT};
use crate::{Function, SqlError, SqlResult, SqlState};

pub(crate) static FUNCTIONS: &[Function] = &[set(9044, "cambium.jsonpath_query", &[JSONB, TEXT], JSONB, |_, a| {
    with_stack(|| query(argument(a, 0)?, argument(a, 1)?))
})];

const QUERY_BYTES_MAX: usize = 4096;
/// The library's parser backtracks, and takes time exponential in the nesting of brackets.
const NESTING_MAX: usize = 8;
/// The most nodes that a query may be able to visit.
const VISITS_MAX: f64 = 1e7;

fn query(document: &Jsonb, path: &str) -> SqlResult<Vec<Vec<Datum>>> {
    let root = tree(document.view())?;
    let mut parts = HashMap::default();
    let depth = locate(&root, document.view(), &mut parts);
    check_cost(path, parts.len(), depth)?;
    let nodes = root
        .query(path)
        .map_err(|error| SqlError::new(SqlState::SYNTAX_ERROR, "invalid JSONPath query").detail(error.to_string()))?;
    let stored = nodes.into_iter().map(|node| parts[&std::ptr::from_ref(node)]);
    Ok(stored.map(|part| vec![Datum::Jsonb(document.share(part))]).collect())
}

/// Notes the stored form of every node, and returns the height of the tree.
fn locate<'a>(
    node: &Value,
    part: JsonRef<'a>,
    parts: &mut HashMap<*const Value, JsonRef<'a>, ahash::RandomState>,
) -> usize {
    parts.insert(node, part);
    let elements = node.as_array().into_iter().flatten().zip(part.elements());
    let members = part.members().map(|(key, member)| (&node[key], member));
    let heights = elements.chain(members).map(|(child, part)| locate(child, part, parts));
    1 + heights.max().unwrap_or(0)
}

/// Bounds the visits of a query from its text. A list of selectors can select a node once for each of them, a descendant
/// segment once for each ancestor, and a filter can run a query from the root for each node.
fn check_cost(path: &str, node_count: usize, depth: usize) -> SqlResult<()> {
    let refuse = |message: String| Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
    if path.len() > QUERY_BYTES_MAX {
        return refuse(format!("a JSONPath query can have at most {QUERY_BYTES_MAX} bytes"));
    }
    let (mut visits, mut descents) = (node_count as f64, 0);
    let (mut open, mut is_in_root_query) = (Vec::new(), false);
    let mut characters = path.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '\'' | '"' => {
                while let Some(inner) = characters.next().filter(|inner| *inner != character) {
                    characters.next_if(|_| inner == '\\');
                }
            }
            '[' | '(' if open.len() == NESTING_MAX => {
                return refuse(format!(
                    "a JSONPath query can nest brackets at most {NESTING_MAX} levels deep"
                ));
            }
            '[' | '(' => open.push(1.0),
            ',' => open.last_mut().into_iter().for_each(|count| *count += 1.0),
            ']' => visits *= open.pop().unwrap_or(1.0),
            ')' => drop(open.pop()),
            '$' | '@' => is_in_root_query = character == '$' && !open.is_empty(),
            '*' | '?' | ':' if std::mem::take(&mut is_in_root_query) => visits *= node_count as f64,
            '.' if characters.next_if_eq(&'.').is_some() => {
                descents += 1;
                visits *= match (std::mem::take(&mut is_in_root_query), descents) {
                    (true, _) => node_count as f64,
                    (false, 1) => 1.0,
                    (false, _) => depth as f64,
                };
            }
            _ => {}
        }
    }
    match visits > VISITS_MAX.max(node_count as f64) {
        true => refuse(format!(
            "the JSONPath query could visit more than {VISITS_MAX} nodes of this document"
        )),
        false => Ok(()),
    }
}
