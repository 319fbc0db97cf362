//! The views `routines` and `parameters`, of the functions that users defined.

use storage::Datum;

use super::data_types::{named, names};
use super::{Values, database, yes_no};
use crate::builder::{Builder, maybe, text};
use crate::catalog::{ArgMode, Routine, acl};
use crate::routines::own_routines;
use crate::schema::schema_name;
use crate::{SystemContext, expression};

fn is_owner(context: &SystemContext<'_>, routine: &Routine) -> bool {
    context
        .catalog
        .has_role(context.session.current_user_oid(), routine.owner)
}

/// The functions that the asking role owns or may call.
pub(super) fn usable_routines<'a>(context: &'a SystemContext<'_>) -> impl Iterator<Item = &'a Routine> {
    let role = context.session.current_user_oid();
    own_routines(context)
        .filter(move |routine| is_owner(context, routine) || context.catalog.may(role, routine.guarded(), acl::EXECUTE))
}

/// The name that tells overloads apart.
pub(super) fn specific_name(routine: &Routine) -> String {
    format!("{}_{}", routine.name, routine.id)
}

fn specific(context: &SystemContext<'_>, routine: &Routine) -> Values {
    vec![
        ("specific_catalog", database(context)),
        ("specific_schema", schema_name(context, routine.schema)),
        ("specific_name", text(specific_name(routine))),
        ("as_locator", text("NO")),
    ]
}

pub(super) fn routines(rows: &mut Builder, context: &SystemContext<'_>) {
    for routine in usable_routines(context) {
        let [standard, type_schema, type_name] = names(context, routine.returns.oid);
        let (body, language) = (routine.source(), routine.language().to_uppercase());
        rows.row(specific(context, routine).into_iter().chain([
            ("routine_catalog", database(context)),
            ("routine_schema", schema_name(context, routine.schema)),
            ("routine_name", text(&routine.name)),
            (
                "routine_type",
                maybe(routine.aggregate().is_none().then(|| routine.word().to_uppercase())),
            ),
            ("data_type", standard),
            ("type_udt_catalog", database(context)),
            ("type_udt_schema", type_schema),
            ("type_udt_name", type_name),
            ("dtd_identifier", text("0")),
            ("routine_body", text(if language == "SQL" { "SQL" } else { "EXTERNAL" })),
            ("routine_definition", maybe(is_owner(context, routine).then_some(body))),
            ("external_language", text(language)),
            ("parameter_style", text("GENERAL")),
            ("is_deterministic", yes_no(routine.volatility == 'i')),
            ("sql_data_access", text("MODIFIES")),
            ("is_null_call", yes_no(routine.strict)),
            ("schema_level_routine", text("YES")),
            ("max_dynamic_result_sets", Datum::Int4(0)),
            (
                "security_type",
                text(if routine.traits.is_definer {
                    "DEFINER"
                } else {
                    "INVOKER"
                }),
            ),
            ("is_udt_dependent", text("NO")),
        ]));
    }
}

pub(super) fn parameters(rows: &mut Builder, context: &SystemContext<'_>) {
    for routine in usable_routines(context) {
        for (number, arg) in (1..).zip(&routine.args) {
            let mode = match arg.mode {
                ArgMode::In | ArgMode::Variadic => "IN",
                ArgMode::Out | ArgMode::Table => "OUT",
                ArgMode::InOut => "INOUT",
            };
            let default = arg.default.as_ref().filter(|_| is_owner(context, routine));
            let default =
                default.map(|text| expression::default(context.catalog, context.session, text, arg.ty, false));
            let mut values = specific(context, routine);
            values.extend(named(context, arg.ty.oid));
            values.extend([
                ("ordinal_position", Datum::Int4(number)),
                ("parameter_mode", text(mode)),
                ("is_result", text("NO")),
                ("parameter_name", maybe(arg.name.as_ref())),
                ("dtd_identifier", text(number.to_string())),
                ("parameter_default", maybe(default)),
            ]);
            rows.row(values);
        }
    }
}
