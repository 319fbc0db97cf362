//! What ANALYZE found: pg_stats, and the sizes in pg_class.

use storage::Datum;

use super::SystemContext;
use super::attributes::array_text;
use super::builder::{Builder, text};
use super::schema::{schema_name, user};
use crate::catalog::statistics::{ColumnStatistics, decode};
use crate::catalog::{Index, Relation, RelationKind};
use crate::types::{self, oid};
use crate::{SqlResult, Type};

/// What `reltuples` is while the number is not known.
const UNKNOWN_COUNT: f32 = -1.0;
/// The unit of `relpages`.
const PAGE_BYTES: f64 = 8192.0;

/// `reltuples` of a relation.
pub(super) fn row_count(relation: &Relation) -> Datum {
    Datum::Float4(match relation.analyzed_row_count() {
        Some(count) => count as f32,
        None if relation.kind == RelationKind::Sequence => 1.0,
        None => UNKNOWN_COUNT,
    })
}

/// `reltuples` of an index. The entries of a partial one are not counted.
pub(super) fn entry_count(table: &Relation, index: &Index) -> Datum {
    match (table.is_partitioned(), &index.predicate) {
        (true, _) => Datum::Float4(0.0),
        (false, Some(_)) => Datum::Float4(UNKNOWN_COUNT),
        (false, None) => row_count(table),
    }
}

/// `relpages`: the size of the analyzed values, in pages.
pub(super) fn page_count(relation: &Relation) -> Datum {
    let own = relation.column_statistics().filter(|column| !column.is_inherited);
    let width: f64 = own
        .map(|column| f64::from(column.width) * f64::from(1.0 - column.null_fraction))
        .sum();
    Datum::Int4(match relation.analyzed_row_count() {
        None => 0,
        Some(_) if relation.is_partitioned() => -1,
        Some(count) => (count as f64 * width / PAGE_BYTES).ceil() as i32,
    })
}

/// pg_stats. It shows values of the rows, so only of tables that the role may read.
pub(super) fn columns(rows: &mut Builder, context: &SystemContext<'_>) -> SqlResult<()> {
    let role = context.session.current_user_oid();
    for table in user(context).filter(|table| context.catalog.may_read(role, table)) {
        for (name, is_inherited, column) in table.column_statistics().flat_map(|column| with_paths(table, column)) {
            let shares: Vec<Datum> = column.common.iter().map(|(_, share)| Datum::Float4(*share)).collect();
            rows.row([
                ("schemaname", schema_name(context, table.schema)),
                ("tablename", text(&table.name)),
                ("attname", text(name)),
                ("inherited", Datum::Bool(is_inherited)),
                ("null_frac", Datum::Float4(column.null_fraction)),
                (
                    "avg_width",
                    Datum::Int4(i32::try_from(column.width).unwrap_or(i32::MAX)),
                ),
                ("n_distinct", Datum::Float4(column.distinct)),
                (
                    "most_common_vals",
                    values(context, column, column.common.iter().map(|(value, _)| value))?,
                ),
                (
                    "most_common_freqs",
                    if shares.is_empty() {
                        Datum::Null
                    } else {
                        Datum::array(oid::FLOAT4, shares)
                    },
                ),
                ("histogram_bounds", values(context, column, column.histogram.iter())?),
                ("correlation", column.correlation.map_or(Datum::Null, Datum::Float4)),
            ]);
        }
    }
    Ok(())
}

/// The statistics of a column and of its JSON paths, which are named as subscripts: `doc['a']['b']`.
fn with_paths<'a>(
    table: &'a Relation,
    column: &'a ColumnStatistics,
) -> impl Iterator<Item = (String, bool, &'a ColumnStatistics)> {
    let name = &table.columns[usize::from(column.position)].name;
    let paths = column.paths.iter().map(move |path| {
        let steps = path
            .steps
            .iter()
            .map(|step| format!("['{}']", step.replace('\'', "''")));
        (
            name.clone() + &steps.collect::<String>(),
            column.is_inherited,
            &path.values,
        )
    });
    [(name.clone(), column.is_inherited, column)].into_iter().chain(paths)
}

/// Stored values as the session prints an array of them; NULL if there are none.
fn values<'a>(
    context: &SystemContext<'_>,
    column: &ColumnStatistics,
    stored: impl Iterator<Item = &'a String>,
) -> SqlResult<Datum> {
    let mut texts = Vec::new();
    for value in stored {
        let value = decode(column.type_oid, value)?;
        texts.extend(types::to_text(Type::new(column.type_oid), &value, context.session)?);
    }
    Ok(if texts.is_empty() {
        Datum::Null
    } else {
        array_text(texts.iter().map(String::as_str))
    })
}
