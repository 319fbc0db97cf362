//! What makes sessions differ: time zones, search paths, roles and their privileges.

use crate::generate::{Feature, Generator, feature};
use crate::history::{Effect, SESSIONS, SessionId};
use crate::servers::ROLES;

pub const FEATURES: &[Feature] = &[
    feature("time_zones", 30, time_zone),
    feature("search_paths", 20, search_path),
    feature("roles", 30, role),
    feature("grants", 8, grant),
];

/// The first steps of a history.
pub fn set_up(g: &mut Generator) {
    g.define("CREATE SCHEMA side");
    g.define("GRANT USAGE ON SCHEMA side TO PUBLIC");
    g.define("ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO clerk");
    g.define("ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO auditor");
    if g.has("domains") {
        (0..2).for_each(|_| super::tables::create_domain(g));
    }
    configure(g);
}

/// Gives new sessions their settings.
pub fn configure(g: &mut Generator) {
    for session in 0..SESSIONS {
        g.session = SessionId(session);
        if g.has("time_zones") {
            time_zone(g);
        }
    }
}

/// Sets a setting in one of the ways to do that.
fn set(g: &mut Generator, name: &str, value: &str) {
    let is_local = g.is_open[g.session.0] && g.chance(50);
    let list = value.replace(", ", "', '");
    match g.chance(70) {
        true => g.control(&format!(
            "SET {}{name} = '{list}'",
            if is_local { "LOCAL " } else { "" }
        )),
        false => g.control(&format!("SELECT set_config('{name}', '{value}', {is_local}) IS NULL")),
    }
}

fn time_zone(g: &mut Generator) {
    set(
        g,
        "timezone",
        g.pick(&["UTC", "Asia/Tokyo", "America/New_York", "Asia/Kolkata"]),
    );
}

fn search_path(g: &mut Generator) {
    set(
        g,
        "search_path",
        g.pick(&["public", "public", "side, public", "public, side"]),
    );
}

fn role(g: &mut Generator) {
    if g.session == SessionId::OWNER {
        return;
    }
    match g.pick(&["clerk", "clerk", "clerk", "auditor", "", "", "", ""]) {
        "" => g.control("RESET ROLE"),
        role if g.chance(50) => g.control(&format!("SET ROLE {role}")),
        role => set(g, "role", role),
    }
    g.emit(Effect::Read, "SELECT current_user, session_user");
}

fn grant(g: &mut Generator) {
    let (table, role) = (g.relation().name, g.pick(&ROLES));
    match g.pick(&["SELECT", "INSERT", "UPDATE", "DELETE", "", "", "", ""]) {
        "" => g.define(&format!("GRANT ALL ON public.{table} TO {role}")),
        privilege => g.define(&format!("REVOKE {privilege} ON public.{table} FROM {role}")),
    }
}
