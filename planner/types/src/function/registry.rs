//! Registry: the lookups the binder and the catalogs make over the static tables.

use std::collections::HashMap;
use std::sync::OnceLock;

use super::{Cast, Function, Operator, Volatility};
use crate::SqlResult;
use crate::{element_of, oid};

type Map<K, V> = HashMap<K, V, ahash::RandomState>;

/// The tables of everything that is built in.
pub struct Builtins {
    /// Functions, by family.
    pub functions: &'static [&'static [Function]],
    /// Those of them that read the session or the catalog.
    pub system_functions: &'static [Function],
    /// Operators, by family.
    pub operators: &'static [&'static [Operator]],
    /// The casts that `pg_cast` lists.
    pub casts: &'static [Cast],
    /// The casts that it does not list.
    pub unlisted_casts: &'static [Cast],
    /// Parses an SQL/JSON path and prints it in its normal form.
    pub canonical_jsonpath: fn(&str) -> SqlResult<String>,
    /// The functions behind the SQL/JSON constructs.
    pub sql_json: &'static crate::sql_json::Functions,
}

struct Registry {
    builtins: &'static Builtins,
    functions: Vec<&'static Function>,
    by_name: Map<&'static str, Vec<&'static Function>>,
    by_oid: Map<u32, &'static Function>,
    operators: Vec<&'static Operator>,
    operators_by_name: Map<&'static str, Vec<&'static Operator>>,
    operators_by_oid: Map<u32, &'static Operator>,
    casts: Map<(u32, u32), &'static Cast>,
    /// (equality, less) of each type that has a btree order.
    orders: Map<u32, (&'static Function, &'static Function)>,
}

static REGISTRY: OnceLock<Registry> = OnceLock::new();

/// Makes the built-in functions known to this process. Must precede any lookup; later calls do nothing.
pub fn install(builtins: &'static Builtins) {
    REGISTRY.get_or_init(|| Registry::build(builtins));
}

fn registry() -> &'static Registry {
    REGISTRY
        .get()
        .expect("planner_functions::install is called before functions are looked up")
}

/// The normal form of an SQL/JSON path.
///
/// # Errors
/// 42601, 22P02 or 2201B for text that is not a path.
pub fn canonical_jsonpath(text: &str) -> SqlResult<String> {
    (registry().builtins.canonical_jsonpath)(text)
}

/// The functions behind the SQL/JSON constructs.
pub fn sql_json() -> &'static crate::sql_json::Functions {
    registry().builtins.sql_json
}

impl Registry {
    fn build(builtins: &'static Builtins) -> Self {
        let mut registry = Registry {
            builtins,
            functions: builtins.functions.iter().flat_map(|family| family.iter()).collect(),
            by_name: Map::default(),
            by_oid: Map::default(),
            operators: builtins.operators.iter().flat_map(|table| table.iter()).collect(),
            operators_by_name: Map::default(),
            operators_by_oid: Map::default(),
            casts: builtins
                .casts
                .iter()
                .map(|cast| ((cast.source, cast.target), cast))
                .collect(),
            orders: Map::default(),
        };
        for &function in &registry.functions {
            registry.by_name.entry(function.name).or_default().push(function);
            registry.by_oid.insert(function.oid, function);
        }
        // An operator without its function would be found and then fail.
        let by_oid = &registry.by_oid;
        registry
            .operators
            .retain(|operator| by_oid.contains_key(&operator.function));
        for &operator in &registry.operators {
            registry
                .operators_by_name
                .entry(operator.name)
                .or_default()
                .push(operator);
            registry.operators_by_oid.insert(operator.oid, operator);
        }
        for &equal in registry.operators_by_name.get("=").into_iter().flatten() {
            if equal.left != equal.right {
                continue;
            }
            let less = registry.operators_by_name.get("<").and_then(|operators| {
                operators
                    .iter()
                    .find(|less| less.left == equal.left && less.right == equal.left)
            });
            let functions = less.and_then(|less| {
                Some((
                    *registry.by_oid.get(&equal.function)?,
                    *registry.by_oid.get(&less.function)?,
                ))
            });
            if let Some(functions) = functions {
                registry.orders.insert(equal.left, functions);
            }
        }
        registry
    }
}

/// Every function.
pub fn all() -> &'static [&'static Function] {
    &registry().functions
}

/// Every operator.
pub fn all_operators() -> &'static [&'static Operator] {
    &registry().operators
}

/// Every cast.
pub fn all_casts() -> &'static [Cast] {
    registry().builtins.casts
}

/// Functions of a name, in any argument types.
pub fn by_name(name: &str) -> &'static [&'static Function] {
    registry().by_name.get(name).map_or(&[], Vec::as_slice)
}

/// The function of an OID.
pub fn by_oid(oid: u32) -> Option<&'static Function> {
    registry().by_oid.get(&oid).copied()
}

/// Whether a function gives the same on every node: it depends on nothing but its arguments, the settings of formats, and
/// when the transaction began.
pub fn is_portable(function: &'static Function) -> bool {
    // Not what users defined, nor the checks of domains.
    let is_built_in = by_oid(function.oid).is_some();
    // Those look at the session and at the catalogs.
    let is_of_system = registry()
        .builtins
        .system_functions
        .iter()
        .any(|known| known.oid == function.oid);
    // Some of these read other settings, and a node of version 17 has none of them.
    let is_special = crate::special::is_special_function(function);
    is_built_in && !is_of_system && !is_special && function.volatility != Volatility::Volatile
}

/// Operators of a symbol, prefix ones (`left` is 0) included.
pub fn operators(name: &str) -> &'static [&'static Operator] {
    registry().operators_by_name.get(name).map_or(&[], Vec::as_slice)
}

/// Prefix operators of a symbol.
pub fn prefix_operators(name: &str) -> impl Iterator<Item = &'static Operator> {
    operators(name).iter().copied().filter(|operator| operator.left == 0)
}

/// The operator of an OID.
pub fn operator_by_oid(oid: u32) -> Option<&'static Operator> {
    registry().operators_by_oid.get(&oid).copied()
}

/// The cast from a type to another, as `pg_cast` has it; conversions by text and of arrays are the binder's.
pub fn cast(source: u32, target: u32) -> Option<&'static Cast> {
    // The vectors of the catalogs are arrays by another name; pg_cast does not list these two, as in PostgreSQL.
    registry().casts.get(&(source, target)).copied().or_else(|| {
        registry()
            .builtins
            .unlisted_casts
            .iter()
            .find(|cast| cast.source == source && cast.target == target)
    })
}

/// The type whose btree operators a type uses: varchar has text's, the reg* types oid's, arrays anyarray's.
fn order_type(type_oid: u32) -> u32 {
    match type_oid {
        oid::VARCHAR => oid::TEXT,
        oid::REGPROC
        | oid::REGPROCEDURE
        | oid::REGOPER
        | oid::REGOPERATOR
        | oid::REGCLASS
        | oid::REGTYPE
        | oid::REGNAMESPACE
        | oid::REGROLE
        | oid::REGCOLLATION
        | oid::REGCONFIG
        | oid::REGDICTIONARY => oid::OID,
        oid::CIDR => oid::INET,
        other if crate::range::element_as(oid::ANYRANGE, other).is_some() => oid::ANYRANGE,
        other if crate::range::family_of(other).is_some() => oid::ANYMULTIRANGE,
        oid::UNKNOWN | oid::CSTRING | oid::PG_NODE_TREE => oid::TEXT,
        oid::INT2VECTOR => oid::ANYARRAY,
        // A table's row type orders as an anonymous record.
        other if crate::is_row(other) => oid::RECORD,
        other if crate::user::is_enum(other) => oid::ANYENUM,
        other if element_of(other).is_some() && other != oid::OIDVECTOR => oid::ANYARRAY,
        other => other,
    }
}

/// Equality of a type: its default btree or hash operator. `None` for types without one (json, point).
pub fn equality(type_oid: u32) -> Option<&'static Function> {
    let order = order_type(type_oid);
    if let Some((equal, _)) = registry().orders.get(&order) {
        return Some(equal);
    }
    let equal = operators("=")
        .iter()
        .find(|operator| operator.left == order && operator.right == order)?;
    by_oid(equal.function)
}

/// The operator of a symbol between two values of a type.
pub fn operator_on(symbol: &str, type_oid: u32) -> Option<&'static Operator> {
    let order = order_type(type_oid);
    operators(symbol)
        .iter()
        .copied()
        .find(|operator| operator.left == order && operator.right == order)
}

/// Less-than of a type's default btree order. `None` for types without one.
pub fn less(type_oid: u32) -> Option<&'static Function> {
    registry().orders.get(&order_type(type_oid)).map(|(_, less)| *less)
}
