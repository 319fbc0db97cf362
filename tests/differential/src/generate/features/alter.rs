//! ALTER TABLE and TRUNCATE on tables that have rows.

use super::tables::{add_column, mild_condition};
use crate::generate::expression::Scope;
use crate::generate::schema::Kind;
use crate::generate::{Feature, Generator, feature};
use crate::history::{Effect, Isolation, SessionId, Statement, Step};

pub const FEATURES: &[Feature] = &[
    feature("add_column", 35, add),
    feature("alter_column", 35, alter_column),
    feature("alter_constraints", 15, alter_constraints),
    feature("reattach", 8, reattach),
    feature("undone_alter", 8, undone),
    feature("truncate", 3, |g| {
        g.define(&format!("TRUNCATE public.{} CASCADE", g.table().name))
    }),
];

const COLUMNS_MAX: usize = 8;

fn add(g: &mut Generator) {
    let index = g.table_index();
    let mut table = g.schema.tables[index].clone();
    let action = match table.columns.len() < COLUMNS_MAX {
        true => format!("ADD {}", add_column(g, &mut table, g.pick(Kind::WEIGHTED)).1),
        false => format!("DROP {}", table.columns.remove(1 + g.index(COLUMNS_MAX - 1)).name),
    };
    g.define(&format!("ALTER TABLE public.{} {action}", table.name));
    g.schema.tables[index] = table;
}

fn alter_column(g: &mut Generator) {
    let index = g.table_index();
    let mut table = g.schema.tables[index].clone();
    let position = g.index(table.columns.len());
    let (name, kind) = (table.columns[position].name.clone(), table.columns[position].kind);
    let is_plain = position > 0 && table.columns[position].generated.is_none();
    let action = match g.index(9) {
        0..=1 if is_plain => format!("ALTER {name} SET DEFAULT {}", g.bare(kind)),
        2 if is_plain => format!("ALTER {name} DROP DEFAULT"),
        3 if position > 0 => format!("ALTER {name} {} NOT NULL", g.pick(&["SET", "DROP", "DROP"])),
        4 if position > 0 && table.columns.len() > 3 => format!("DROP {}", table.columns.remove(position).name),
        5 if position > 0 => {
            let new = g.name("c");
            for expression in table.columns.iter_mut().filter_map(|column| column.generated.as_mut()) {
                *expression += &format!(" {new}");
            }
            table.columns[position].name.clone_from(&new);
            table.conflict_targets.clear();
            format!("RENAME {name} TO {new}")
        }
        6 if is_plain && !table.columns[position].is_reference => {
            let using = g.expression(&Scope::of(&table, ""), kind, 1);
            format!("ALTER {name} TYPE {} USING {using}", g.pick(kind.types()))
        }
        _ => format!("ALTER {name} TYPE {}", g.pick(kind.types())),
    };
    g.define(&format!("ALTER TABLE public.{} {action}", table.name));
    g.schema.tables[index] = table;
}

fn alter_constraints(g: &mut Generator) {
    let index = g.table_index();
    let mut table = g.schema.tables[index].clone();
    let action = match table.constraints.last().cloned() {
        Some(name) if g.chance(25) => format!("VALIDATE CONSTRAINT {name}"),
        Some(name) => {
            table.constraints.pop();
            format!("DROP CONSTRAINT {name}")
        }
        None => {
            let (name, condition) = (g.name("k"), mild_condition(g, &Scope::of(&table, "")));
            table.constraints.push(name.clone());
            format!(
                "ADD CONSTRAINT {name} CHECK ({condition}){}",
                g.maybe(30, || " NOT VALID".into())
            )
        }
    };
    g.define(&format!("ALTER TABLE public.{} {action}", table.name));
    g.schema.tables[index] = table;
}

/// Detaches a partition, writes to the table, and attaches it again.
fn reattach(g: &mut Generator) {
    let table = g.table();
    let Some((name, bound)) = g.pick_any(&table.partitions) else {
        return;
    };
    g.define(&format!(
        "ALTER TABLE public.{} DETACH PARTITION public.{name}",
        table.name
    ));
    super::update::update(g);
    g.define(&format!(
        "ALTER TABLE public.{} ATTACH PARTITION public.{name} {bound}",
        table.name
    ));
}

/// Adds a column in a transaction, uses it, and rolls back.
fn undone(g: &mut Generator) {
    let (index, schema, recent) = (g.table_index(), g.schema.clone(), g.recent.clone());
    let mut table = schema.tables[index].clone();
    let text = format!(
        "ALTER TABLE public.{} ADD {}",
        table.name.clone(),
        add_column(g, &mut table, Kind::Int).1
    );
    (g.schema.tables[index], g.focus.0) = (table, index);
    g.session = SessionId::OWNER;
    g.steps.push(Step::Begin(g.session, Isolation::ReadCommitted));
    g.steps
        .push(Step::Run(g.session, Statement::new(Effect::Definition, &text)));
    super::update::update(g);
    super::queries::whole_table(g);
    g.control("ROLLBACK");
    (g.schema, g.recent) = (schema, recent);
}
