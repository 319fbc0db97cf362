//! Updates of paths inside jsonb columns, in all their spellings.

use super::update::returning;
use crate::generate::expression::Scope;
use crate::generate::schema::Kind;
use crate::generate::values::{KEY, MEMBER, PATCH, PATH, POSITION, SMALL};
use crate::generate::{Feature, Generator, feature};
use crate::history::Effect;
use crate::template::{choice, dialects, list};

pub const FEATURES: &[Feature] = &[
    feature("path_update", 900, update),
    feature("path_increments", 0, |_| {}),
];

pub fn update(g: &mut Generator) {
    let table = g.table();
    let Some(column) = g.pick_any(table.writable().filter(|column| column.kind == Kind::Json)) else {
        return;
    };
    let scope = Scope::of(&table, "");
    let condition = if column.is_unique || g.chance(85) {
        g.by_id(&scope)
    } else {
        g.condition(&scope)
    };
    let set = assignment(g, &column.name, &column.name);
    let effect = if table.locks_rows {
        Effect::Write
    } else {
        Effect::PathWrite
    };
    g.emit(
        effect,
        &format!(
            "UPDATE {} SET {set} WHERE {condition}{}",
            table.name,
            returning(g, &table, "")
        ),
    );
}

/// An assignment to the column `name`, whose value before is `old`.
pub fn assignment(g: &Generator, name: &str, old: &str) -> String {
    match g.index(10) {
        0..=2 => list((0..g.pick(&[1, 1, 2])).map(|_| format!("{name}{} = {}", subscripts(g), member(g, old)))),
        3..=5 if g.has("path_increments") => increment(g, name, old),
        6 => {
            let inner = edit(g, old, old);
            format!("{name} = {}", edit(g, &choice("", &format!("({inner})"), old), old))
        }
        _ => format!("{name} = {}", edit(g, old, old)),
    }
}

fn subscripts(g: &Generator) -> String {
    match g.index(4) {
        0 => format!("[{}]", g.slot(&KEY)),
        1 => format!("['l'][{}]", g.slot(&POSITION)),
        _ => g.path().iter().map(|step| format!("['{step}']")).collect(),
    }
}

/// A path as an argument.
fn path(g: &Generator) -> String {
    match g.index(6) {
        0 => format!("ARRAY['o', {}]", g.slot(&KEY)),
        1 => format!("string_to_array('{}', '.')", g.path().join(".")),
        2 => g.token(&PATH),
        _ => format!("{}::text[]", g.slot(&PATH)),
    }
}

/// A new value of a path. It may be SQL's NULL.
fn member(g: &Generator, old: &str) -> String {
    match g.index(16) {
        0 => format!("{old} -> {}", g.pick(&["'n'", "'m'", "'x'"])),
        1 => format!("to_jsonb({})", g.literal(g.pick(&[Kind::Int, Kind::Text]))),
        2 => format!("({old} -> 'o') || {}::jsonb", g.slot(&PATCH)),
        3..=6 => g.token(&MEMBER),
        _ => format!("{}::jsonb", g.slot(&MEMBER)),
    }
}

/// A changed copy of `base`.
fn edit(g: &Generator, base: &str, old: &str) -> String {
    let flag = g.maybe(25, || format!(", {}", g.pick(&["true", "false"])));
    match g.index(16) {
        0..=3 => format!("jsonb_set({base}, {}, {}{flag})", path(g), member(g, old)),
        4 => format!("jsonb_set(coalesce({base}, '{{}}'), {}, {})", path(g), member(g, old)),
        5 => {
            let treatment = g.pick(&["use_json_null", "delete_key", "return_target"]);
            format!(
                "jsonb_set_lax({base}, {}, {}, true, '{treatment}')",
                path(g),
                member(g, old)
            )
        }
        6 => format!(
            "jsonb_insert({base}, '{{l,{}}}', {}{flag})",
            g.token(&POSITION),
            member(g, old)
        ),
        7..=8 => format!("{base} || {}::jsonb", g.slot(&PATCH)),
        9 => format!(
            "coalesce({base}, '{{}}') || jsonb_build_object({}::text, {})",
            g.slot(&KEY),
            g.slot(&SMALL)
        ),
        10 => format!("{base} - {}", g.slot(&KEY)),
        11 => format!("{base} #- {}", path(g)),
        12 => format!(
            "jsonb_set({base}, '{{l}}', coalesce({old} -> 'l', '[]') || {}::jsonb)",
            g.slot(&MEMBER)
        ),
        13 => format!(
            "jsonb_set({base}, '{{o}}', {})",
            edit(g, &format!("({old} -> 'o')"), old)
        ),
        14 if base == old => {
            let kept = format!(
                "CASE WHEN jsonb_typeof({old}) = 'object' THEN {old} - 's' WHEN {old} IS NOT NULL THEN '{{}}' END"
            );
            let number = g.number(0..=9);
            dialects(
                &format!("jsonb_merge_patch({old}, '{{\"s\": null, \"n\": {number}}}')"),
                &format!("({kept} || '{{\"n\": {number}}}')"),
            )
        }
        _ => format!("{base} || {}", g.token(&PATCH)),
    }
}

/// Adds to a number in the document. When the statement is repeated, the path that is read may be another.
fn increment(g: &Generator, name: &str, old: &str) -> String {
    let steps = if g.chance(50) { vec!["n"] } else { g.path() };
    let token = format!("'{{{}}}'", steps.join(","));
    let path = || {
        if g.chance(30) {
            format!("{}::text[]", g.slot_with(&PATH, &token))
        } else {
            token.clone()
        }
    };
    let step = |step: &&str| match step.parse::<i32>() {
        Ok(position) if g.chance(60) => position.to_string(),
        _ => format!("'{step}'"),
    };
    let (last, parents) = steps.split_last().expect("a path has a step");
    let read = match g.index(4) {
        0 => format!("({old} #>> {})", path()),
        1 => format!(
            "({old}{})",
            steps.iter().map(|it| format!("[{}]", step(it))).collect::<String>()
        ),
        _ => {
            let parents: String = parents.iter().map(|it| format!(" -> {}", step(it))).collect();
            format!("({old}{parents} ->> {})", step(last))
        }
    };
    let number = format!("{read}::{}", g.pick(&["int", "int", "int8", "numeric"]));
    let number = if g.chance(50) {
        format!("coalesce({number}, 0)")
    } else {
        number
    };
    let sum = format!("{number} {} {}", g.pick(&["+", "+", "-"]), g.slot(&SMALL));
    let value = if g.chance(85) {
        format!("to_jsonb({sum})")
    } else {
        format!("({sum})::text::jsonb")
    };
    match g.chance(50) {
        true => format!(
            "{name}{} = {value}",
            steps.iter().map(|it| format!("[{}]", step(it))).collect::<String>()
        ),
        false => format!("{name} = jsonb_set({old}, {}, {value})", path()),
    }
}
