//! Drivers and tools of other languages: programs in `tests/drivers` against a server of their own.
//!
//! `scripts/install tests` installs what they need.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use tests::cluster::Cluster;
use tests::{Server, is_missing};

fn sources(language: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("drivers").join(language)
}

/// Where `scripts/install` puts what it installs for one language.
fn installed(variable: &str, name: &str) -> PathBuf {
    std::env::var_os(variable).map_or_else(
        || {
            Path::new(&std::env::var_os("HOME").unwrap_or_default())
                .join(".cache/cambium")
                .join(name)
        },
        PathBuf::from,
    )
}

/// Runs a driver's program and shows what it said if it fails.
fn run(command: &mut Command) -> Result<()> {
    let output = command.output()?;
    ensure!(
        output.status.success(),
        "{}\n{}{}",
        output.status,
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
    print!("{}", String::from_utf8_lossy(&output.stdout));
    Ok(())
}

fn python_program(module: &str, program: &str) -> Result<()> {
    let python = installed("CAMBIUM_PYTHON", "python").join("bin/python");
    if is_missing(module, Command::new(&python).args(["-c", &format!("import {module}")])) {
        return Ok(());
    }
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    run(server.command(&python).arg(sources("python").join(program)))?;
    server.stop()
}

#[test]
fn psycopg() -> Result<()> {
    python_program("psycopg", "driver.py")
}

#[test]
fn sqlalchemy_and_django() -> Result<()> {
    python_program("psycopg, sqlalchemy, django", "tools.py")
}

#[test]
fn pgvector() -> Result<()> {
    python_program("psycopg, sqlalchemy, numpy, pgvector", "vectors.py")
}

#[tokio::test]
async fn the_document_api_keeps_to_its_description() -> Result<()> {
    let program = installed("CAMBIUM_PYTHON", "python").join("bin/schemathesis");
    if is_missing("schemathesis", Command::new(&program).arg("--version")) {
        return Ok(());
    }
    let cluster = Cluster::alone(&[]).await?;
    let table = r#"CREATE TABLE cart (id text PRIMARY KEY, doc jsonb); INSERT INTO cart VALUES ('0', '{"0": [1]}')"#;
    cluster.connect(1).await?.batch_execute(table).await?;
    let description = format!("http://127.0.0.1:{}/v1/openapi.json", cluster.http_port(1));
    let mut command = Command::new(program);
    command
        .current_dir(cluster.directory())
        .arg("--config-file")
        .arg(sources("python").join("schemathesis.toml"));
    run(command.args(["run", &description, "--seed", "1", "--max-examples", "15"]))?;
    cluster.finish().await
}

#[test]
fn node_postgres() -> Result<()> {
    let modules = installed("CAMBIUM_NODE", "node").join("node_modules");
    let look = "require('pg'); require('pg-cursor'); require('pg-copy-streams')";
    if is_missing(
        "node-postgres",
        Command::new("node").env("NODE_PATH", &modules).args(["-e", look]),
    ) {
        return Ok(());
    }
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    run(server
        .command("node")
        .env("NODE_PATH", &modules)
        .arg(sources("node").join("driver.js")))?;
    server.stop()
}

#[test]
fn jdbc() -> Result<()> {
    let jar = std::env::var("CAMBIUM_JDBC").unwrap_or_else(|_| "/usr/share/java/postgresql.jar".into());
    let classes = tempfile::tempdir()?;
    let mut compile = Command::new("javac");
    compile
        .args(["-cp", &jar, "-d"])
        .arg(classes.path())
        .args(["-encoding", "UTF-8"])
        .arg(sources("java").join("Driver.java"));
    if is_missing("javac", Command::new("javac").arg("-version"))
        || is_missing(&jar, Command::new("test").args(["-f", &jar]))
    {
        return Ok(());
    }
    run(&mut compile)?;
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let path = format!("{}:{jar}", classes.path().display());
    run(server.command("java").args(["-cp", &path, "Driver"]))?;
    server.stop()
}
