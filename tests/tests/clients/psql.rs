//! What psql prints, byte for byte as with PostgreSQL 15: descriptions of a schema, definitions of views, syntax errors,
//! functions.
//!
//! `tests/psql/describe.sql` runs over `tests/psql/schema.sql`, the others over nothing; the `.out` files were
//! recorded with psql 15 from PostgreSQL 15 (role `cambium`, database `cambium`, collation C). Record them again after a change:
//! `psql -X -q -f schema.sql && psql -X -f describe.sql > describe.out 2>&1`, and the others without the schema.

use std::path::Path;

use anyhow::{Result, ensure};
use tests::Server;

#[test]
fn descriptions_are_those_of_postgresql() -> Result<()> {
    compare(Some("schema.sql"), "describe")
}

/// Names qualified, casts written out, a clause a line.
#[test]
fn definitions_of_views_are_those_of_postgresql() -> Result<()> {
    compare(None, "views")
}

/// Its grammar decides what a syntax error is, and where.
#[test]
fn syntax_errors_are_those_of_postgresql() -> Result<()> {
    compare(None, "errors")
}

/// The library has the grammar of a later version, and reports no SQLSTATE.
#[test]
fn grammar_rules_and_keywords_are_those_of_postgresql_15() -> Result<()> {
    compare(None, "grammar")
}

#[test]
fn names_that_read_like_markers_are_ordinary_names() -> Result<()> {
    compare(None, "names")
}

/// The examples of its manual, and others like them.
#[test]
fn functions_answer_as_those_of_postgresql() -> Result<()> {
    compare(None, "functions")
}

/// Sessions begin with what ALTER ROLE and ALTER DATABASE have said.
#[test]
fn settings_of_roles_and_databases_are_those_of_postgresql() -> Result<()> {
    compare(None, "settings")
}

/// What psql prints of a script, against what it printed when PostgreSQL answered.
fn compare(first: Option<&str>, script: &str) -> Result<()> {
    if tests::is_client_missing("psql") {
        return Ok(());
    }
    let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("psql");
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    if let Some(first) = first {
        let made = server
            .command("psql")
            .args(["-X", "-q", "-v", "ON_ERROR_STOP=1", "-f"])
            .arg(files.join(first))
            .output()?;
        ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    }
    let run = format!("cd '{}' && exec psql -X -f {script}.sql 2>&1", files.display());
    let output = server.command("sh").args(["-c", &run]).output()?;
    let found = String::from_utf8_lossy(&output.stdout).into_owned();
    let expected = std::fs::read_to_string(files.join(format!("{script}.out")))?;
    for (number, (found, expected)) in found.lines().zip(expected.lines()).enumerate() {
        ensure!(
            found == expected,
            "line {}:\n found {found}\n wants {expected}",
            number + 1
        );
    }
    ensure!(
        found.lines().count() == expected.lines().count(),
        "more or fewer lines:\n{found}"
    );
    server.stop()
}

#[test]
fn tools_that_connect_to_the_database_postgres_find_it() -> Result<()> {
    if tests::is_client_missing("createdb") {
        return Ok(());
    }
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let made = server.command("createdb").arg("shop").output()?;
    ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let listed = server.command("psql").args(["-X", "-A", "-t", "-l"]).output()?;
    let listed = String::from_utf8_lossy(&listed.stdout).into_owned();
    let names: Vec<&str> = listed.lines().filter_map(|line| line.split('|').next()).collect();
    ensure!(names == ["cambium", "postgres", "shop"], "{listed}");
    server.stop()
}
