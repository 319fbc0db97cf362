//! Functions, operators and casts: pg_proc, pg_operator, pg_cast, pg_aggregate, pg_am, pg_language, ….

use storage::Datum;

use super::builder::{Builder, access, id, maybe, oid_vector, oids, text};
use super::{SystemContext, expression, pg_type};
use crate::catalog::{ArgMode, BOOTSTRAP_ROLE, CAMBIUM_SCHEMA, INFORMATION_SCHEMA, PG_CATALOG, Routine};
use crate::functions::{self, Function, FunctionKind, Volatility};

use crate::types::{self, oid};

/// OID of the language `internal`.
const INTERNAL_LANGUAGE: u32 = 12;
/// OID of the language `sql`.
const SQL_LANGUAGE: u32 = 14;

/// OID of the language `plpgsql`.
pub(super) const PLPGSQL_LANGUAGE: u32 = 13_005;

/// Schema of a function: our own have it in their name.
pub(super) fn namespace(function: &str) -> u32 {
    if function.starts_with("cambium.") {
        CAMBIUM_SCHEMA
    } else if function.starts_with("_pg_") {
        INFORMATION_SCHEMA
    } else {
        PG_CATALOG
    }
}

/// The schema of a built-in object; `None` if it belongs to an extension that the database has not created.
pub(super) fn home(context: &SystemContext<'_>, member: u32) -> Option<u32> {
    match types::extension::Extension::owning(member) {
        Some(owner) => context
            .catalog
            .extension(context.session, owner)
            .map(|(home, _)| home.id),
        None => Some(PG_CATALOG),
    }
}

fn pg_range(rows: &mut Builder) {
    for family in types::range::FAMILIES {
        rows.row([
            ("rngtypid", id(family.range)),
            ("rngsubtype", id(family.element)),
            ("rngmultitypid", id(family.multirange)),
            ("rngsubopc", id(super::operator_classes::btree_class(family.element))),
        ]);
    }
}

fn pg_ts_config(rows: &mut Builder) {
    for (config, name) in types::search::CONFIGURATIONS {
        rows.row([
            ("oid", id(config)),
            ("cfgname", text(name)),
            ("cfgnamespace", id(PG_CATALOG)),
            ("cfgowner", id(BOOTSTRAP_ROLE)),
        ]);
    }
}

/// Fills one of these relations; `false` if it is not one of them.
pub(super) fn fill(name: &str, rows: &mut Builder, context: &SystemContext<'_>) -> bool {
    let has_vectors = context.catalog.vector_schema(context.session).is_some();
    let exists = |types: &[u32]| {
        (has_vectors || !types::vector::is_among(types.iter().copied()))
            && types.iter().all(|ty| home(context, *ty).is_some())
    };
    let built_in = functions::all().iter().filter(|function| {
        exists(function.args) && exists(&[function.returns]) && home(context, function.oid).is_some()
    });
    match name {
        "pg_type" => pg_type::fill(rows, context),
        "pg_enum" => pg_type::enums(rows, context),
        "pg_proc" => {
            pg_proc(rows, context, built_in);
            users_functions(rows, context);
        }
        "pg_operator" => pg_operator(rows, context, exists),
        "pg_range" => pg_range(rows),
        "pg_ts_config" => pg_ts_config(rows),
        "pg_cast" => pg_cast(rows, exists),
        "pg_aggregate" => {
            pg_aggregate(rows, built_in);
            users_aggregates(rows, context);
        }
        "pg_am" => pg_am(rows, has_vectors),
        "pg_language" => pg_language(rows),
        "pg_collation" => pg_collation(rows),
        _ => return false,
    }
    true
}

fn pg_proc(
    rows: &mut Builder,
    context: &SystemContext<'_>,
    built_in: impl Iterator<Item = &'static &'static Function>,
) {
    for function in built_in {
        let last = function.args.last().copied().filter(|_| function.variadic);
        let values = [
            ("oid", id(function.oid)),
            (
                "proname",
                text(function.name.strip_prefix("cambium.").unwrap_or(function.name)),
            ),
            (
                "pronamespace",
                id(home(context, function.oid)
                    .filter(|home| *home != PG_CATALOG)
                    .unwrap_or_else(|| namespace(function.name))),
            ),
            ("proowner", id(BOOTSTRAP_ROLE)),
            ("prolang", id(INTERNAL_LANGUAGE)),
            ("procost", Datum::Float4(1.0)),
            (
                "prorows",
                Datum::Float4(if function.kind == FunctionKind::Set {
                    1000.0
                } else {
                    0.0
                }),
            ),
            (
                "provariadic",
                id(last.map_or(0, |ty| types::element_of(ty).unwrap_or(ty))),
            ),
            (
                "prokind",
                text(match function.kind {
                    FunctionKind::Scalar | FunctionKind::Set => "f",
                    FunctionKind::Aggregate => "a",
                    FunctionKind::Window => "w",
                }),
            ),
            ("proisstrict", Datum::Bool(function.strict)),
            ("proretset", Datum::Bool(function.kind == FunctionKind::Set)),
            (
                "provolatile",
                text(match function.volatility {
                    Volatility::Immutable => "i",
                    Volatility::Stable => "s",
                    Volatility::Volatile => "v",
                }),
            ),
            ("proparallel", text("s")),
            ("pronargs", Datum::Int2(function.args.len() as i16)),
            ("pronargdefaults", Datum::Int2(function.defaults.len() as i16)),
            ("prorettype", id(function.returns)),
            ("proargtypes", oid_vector(function.args.iter().copied())),
            ("prosrc", text(function.name)),
        ];
        rows.row(values.into_iter().chain(argument_lists(function)));
    }
}

/// The modes, types and names of all arguments of a built-in function that has other than plain ones.
fn argument_lists(function: &Function) -> Vec<(&'static str, Datum)> {
    if !function.variadic && function.columns.is_empty() {
        return Vec::new();
    }
    let (inputs, columns) = (function.args.len(), function.columns);
    let modes = (1..=inputs).map(|number| {
        if function.variadic && number == inputs {
            "v"
        } else {
            "i"
        }
    });
    let modes = modes.chain(columns.iter().map(|_| "o")).map(text);
    let names = std::iter::repeat_n("", inputs).chain(columns.iter().map(|(name, _)| *name));
    let names = Datum::array(oid::TEXT, names.map(text).collect());
    vec![
        (
            "proallargtypes",
            oids(function.args.iter().copied().chain(columns.iter().map(|(_, ty)| *ty))),
        ),
        ("proargmodes", Datum::array(oid::CHAR, modes.collect())),
        ("proargnames", if columns.is_empty() { Datum::Null } else { names }),
    ]
}

/// The functions that users defined in the session's database.
pub(super) fn own_routines<'a>(context: &'a SystemContext<'_>) -> impl Iterator<Item = &'a Routine> {
    let database = context.catalog.session_database(context.session);
    let routines = context.catalog.routines.values().map(AsRef::as_ref);
    routines.filter(move |routine: &&Routine| {
        let schema = context.catalog.schemas.get(&routine.schema);
        schema.is_some_and(|schema| schema.database == database)
    })
}

/// The defaults of a function's arguments, with commas between.
fn argument_defaults(context: &SystemContext<'_>, routine: &Routine) -> Datum {
    let defaults = routine.inputs().filter_map(|arg| {
        Some(expression::default(
            context.catalog,
            context.session,
            arg.default.as_ref()?,
            arg.ty,
            false,
        ))
    });
    maybe(defaults.reduce(|list, next| format!("{list}, {next}")))
}

fn users_functions(rows: &mut Builder, context: &SystemContext<'_>) {
    for routine in own_routines(context) {
        let (types, traits): (Vec<u32>, _) = (
            routine.inputs().map(|arg| arg.declared().oid).collect(),
            &routine.traits,
        );
        let settings: Vec<Datum> = traits
            .settings
            .iter()
            .map(|(name, value)| text(format!("{name}={value}")))
            .collect();
        let defaults = routine.inputs().filter(|arg| arg.default.is_some()).count();
        let variadic = routine.args.iter().find(|arg| arg.mode == ArgMode::Variadic);
        let has_modes = routine.args.iter().any(|arg| arg.mode != ArgMode::In);
        let has_names = routine.args.iter().any(|arg| arg.name.is_some());
        let texts = |ty, values: Vec<&str>| Datum::array(ty, values.into_iter().map(text).collect());
        rows.row([
            ("oid", id(routine.id)),
            ("proname", text(&routine.name)),
            ("pronamespace", id(routine.schema)),
            ("proowner", id(routine.owner)),
            ("proacl", access(context.catalog, routine.acl.as_ref())),
            (
                "prolang",
                id(match routine.language() {
                    "sql" => SQL_LANGUAGE,
                    "plpgsql" => PLPGSQL_LANGUAGE,
                    _ => INTERNAL_LANGUAGE,
                }),
            ),
            (
                "procost",
                Datum::Float4(
                    traits
                        .cost
                        .unwrap_or(if routine.aggregate().is_some() { 1.0 } else { 100.0 }),
                ),
            ),
            (
                "prorows",
                Datum::Float4(traits.rows.unwrap_or(if routine.is_set { 1000.0 } else { 0.0 })),
            ),
            ("prosecdef", Datum::Bool(traits.is_definer)),
            ("proleakproof", Datum::Bool(traits.is_leakproof)),
            (
                "proconfig",
                if settings.is_empty() {
                    Datum::Null
                } else {
                    Datum::array(oid::TEXT, settings)
                },
            ),
            (
                "provariadic",
                id(variadic.map_or(0, |arg| types::element_of(arg.ty.oid).unwrap_or(0))),
            ),
            ("prokind", text(&routine.word()[..1])),
            ("proisstrict", Datum::Bool(routine.strict)),
            ("proretset", Datum::Bool(routine.is_set)),
            ("provolatile", text(routine.volatility.to_string())),
            ("proparallel", text(routine.parallel.to_string())),
            ("pronargs", Datum::Int2(types.len() as i16)),
            ("pronargdefaults", Datum::Int2(defaults as i16)),
            ("prorettype", id(routine.declared_result().oid)),
            ("proargtypes", oid_vector(types.iter().copied())),
            ("proargdefaults", argument_defaults(context, routine)),
            (
                "proallargtypes",
                match has_modes {
                    true => oids(routine.args.iter().map(|arg| arg.declared().oid)),
                    false => Datum::Null,
                },
            ),
            (
                "proargmodes",
                match has_modes {
                    true => texts(oid::CHAR, routine.args.iter().map(|arg| arg.mode.letter()).collect()),
                    false => Datum::Null,
                },
            ),
            (
                "proargnames",
                match has_names {
                    true => texts(
                        oid::TEXT,
                        routine
                            .args
                            .iter()
                            .map(|arg| arg.name.as_deref().unwrap_or(""))
                            .collect(),
                    ),
                    false => Datum::Null,
                },
            ),
            (
                "prosrc",
                text(routine.aggregate().map_or(routine.source(), |_| "aggregate_dummy")),
            ),
            (
                "prosqlbody",
                maybe(super::signature::sql_body(context.catalog, context.session, routine)),
            ),
        ]);
    }
}

fn users_aggregates(rows: &mut Builder, context: &SystemContext<'_>) {
    for (routine, aggregate) in own_routines(context).filter_map(|routine| Some((routine, routine.aggregate()?))) {
        rows.row([
            ("aggfnoid", id(routine.id)),
            ("aggkind", text("n")),
            ("aggtransfn", id(aggregate.step)),
            ("aggfinalfn", id(aggregate.finish.unwrap_or(0))),
            ("aggfinalextra", Datum::Bool(aggregate.has_extra)),
            ("aggfinalmodify", text("r")),
            ("aggmfinalmodify", text("r")),
            ("aggtranstype", id(aggregate.state.oid)),
            ("agginitval", maybe(aggregate.initial.as_ref())),
        ]);
    }
}

fn pg_operator(rows: &mut Builder, context: &SystemContext<'_>, exists: impl Fn(&[u32]) -> bool) {
    for operator in functions::all_operators()
        .iter()
        .filter(|operator| exists(&[operator.left]))
    {
        let Some(schema) = home(context, operator.oid) else {
            continue;
        };
        rows.row([
            ("oid", id(operator.oid)),
            ("oprname", text(operator.name)),
            ("oprnamespace", id(schema)),
            ("oprowner", id(BOOTSTRAP_ROLE)),
            ("oprkind", text(if operator.left == 0 { "l" } else { "b" })),
            ("oprleft", id(operator.left)),
            ("oprright", id(operator.right)),
            ("oprresult", id(operator.result)),
            ("oprcom", id(operator.commutator)),
            ("oprnegate", id(operator.negator)),
            ("oprcode", Datum::Oid(operator.function)),
        ]);
    }
}

fn pg_cast(rows: &mut Builder, exists: impl Fn(&[u32]) -> bool) {
    use functions::{CastContext, CastMethod};
    for (i, cast) in functions::all_casts()
        .iter()
        .filter(|cast| exists(&[cast.source, cast.target]))
        .enumerate()
    {
        rows.row([
            // PostgreSQL's casts have OIDs of no meaning to clients; these are ours.
            ("oid", id(10_000 + i as u32)),
            ("castsource", id(cast.source)),
            ("casttarget", id(cast.target)),
            ("castfunc", id(cast.function().map_or(0, |function| function.oid))),
            (
                "castcontext",
                text(match cast.context {
                    CastContext::Implicit => "i",
                    CastContext::Assignment => "a",
                    CastContext::Explicit => "e",
                }),
            ),
            (
                "castmethod",
                text(match cast.method {
                    CastMethod::Function(_) => "f",
                    CastMethod::Binary => "b",
                    CastMethod::Text => "i",
                }),
            ),
        ]);
    }
}

fn pg_aggregate(rows: &mut Builder, built_in: impl Iterator<Item = &'static &'static Function>) {
    for function in built_in.filter(|function| function.kind == FunctionKind::Aggregate) {
        // The kind, and the number of arguments before WITHIN GROUP.
        let (kind, direct) = match function.name {
            "mode" => ("o", 0),
            "percentile_cont" | "percentile_disc" => ("o", 1),
            "rank" | "dense_rank" | "percent_rank" | "cume_dist" => ("h", 1),
            _ => ("n", 0),
        };
        rows.row([
            ("aggfnoid", Datum::Oid(function.oid)),
            ("aggkind", text(kind)),
            ("aggnumdirectargs", Datum::Int2(direct)),
        ]);
    }
}

fn pg_am(rows: &mut Builder, has_vectors: bool) {
    let hnsw = has_vectors.then_some((
        crate::catalog::IndexMethod::Hnsw {
            m: 0,
            ef_construction: 0,
        }
        .oid(),
        "hnsw",
        "i",
    ));
    for (number, name, kind) in [
        (2, "heap", "t"),
        (403, "btree", "i"),
        (405, "hash", "i"),
        (783, "gist", "i"),
        (2742, "gin", "i"),
        (4000, "spgist", "i"),
        (3580, "brin", "i"),
    ]
    .into_iter()
    .chain(hnsw)
    {
        rows.row([("oid", id(number)), ("amname", text(name)), ("amtype", text(kind))]);
    }
}

fn pg_language(rows: &mut Builder) {
    for (number, name) in [
        (INTERNAL_LANGUAGE, "internal"),
        (SQL_LANGUAGE, "sql"),
        (PLPGSQL_LANGUAGE, "plpgsql"),
    ] {
        rows.row([
            ("oid", id(number)),
            ("lanname", text(name)),
            ("lanowner", id(BOOTSTRAP_ROLE)),
            ("lanpltrusted", Datum::Bool(number != INTERNAL_LANGUAGE)),
            ("lanispl", Datum::Bool(number == PLPGSQL_LANGUAGE)),
        ]);
    }
}

fn pg_collation(rows: &mut Builder) {
    for (number, name, provider) in [(100, "default", "d"), (950, "C", "c"), (951, "POSIX", "c")] {
        let locale = maybe((provider == "c").then_some(name));
        rows.row([
            ("oid", id(number)),
            ("collname", text(name)),
            ("collnamespace", id(PG_CATALOG)),
            ("collowner", id(BOOTSTRAP_ROLE)),
            ("collprovider", text(provider)),
            ("collisdeterministic", Datum::Bool(true)),
            ("collcollate", locale.clone()),
            ("collctype", locale),
            ("collencoding", Datum::Int4(-1)),
        ]);
    }
}
