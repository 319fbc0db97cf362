//! Settings do what `docs/settings.md` says: the lists agree with the server, and the log and the socket follow them.

use anyhow::{Context, Result, ensure};
use tests::Server;

const MANUAL: &str = include_str!("../../../docs/settings.md");

/// The names in the first column of the table under a heading. A final `*` stands for any ending.
fn listed(heading: &str) -> Result<Vec<&'static str>> {
    let mut sections = MANUAL.split("\n## ");
    let section = sections
        .find(|section| section.starts_with(heading))
        .context("no such section")?;
    let cells = section
        .lines()
        .filter_map(|line| line.strip_prefix('|')?.split('|').next());
    Ok(cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect())
}

fn is_match(pattern: &str, name: &str) -> bool {
    pattern
        .strip_suffix('*')
        .map_or(pattern == name, |prefix| name.starts_with(prefix))
}

#[tokio::test]
async fn the_manual_lists_every_setting_under_its_effect() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    let query = "SELECT name, coalesce(short_desc, '') FROM pg_settings WHERE context IN ('user', 'superuser')";
    let rows = client.query(query, &[]).await?;
    let settings: Vec<(&str, &str)> = rows.iter().map(|row| (row.get(0), row.get(1))).collect();
    ensure!(settings.len() > 100, "{settings:?}");
    for (heading, effect) in [
        ("Settings that act", ""),
        (
            "Settings with fixed behaviour",
            "Takes only the values that describe how the server works.",
        ),
        ("Tuning hints", "A tuning hint without effect."),
    ] {
        let patterns = listed(heading)?;
        for (name, described) in &settings {
            let is_listed = patterns.iter().any(|pattern| is_match(pattern, name));
            ensure!(is_listed == (*described == effect), "{name} under \"{heading}\"");
        }
        for pattern in patterns {
            let is_known = settings.iter().any(|(name, _)| is_match(pattern, name))
                || client.batch_execute(&format!("SHOW {pattern}")).await.is_ok();
            ensure!(is_known, "the manual lists {pattern}, which is no setting");
        }
    }
    server.stop()
}

#[tokio::test]
async fn a_value_that_cannot_be_honoured_is_refused_however_it_is_set() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    for (name, value) in [
        ("array_nulls", "off"),
        ("backslash_quote", "off"),
        ("transform_null_equals", "on"),
        ("lc_numeric", "de_DE.UTF-8"),
        ("log_lock_waits", "on"),
        ("password_encryption", "md5"),
        ("timezone_abbreviations", "India"),
        ("transaction_timeout", "1s"),
    ] {
        for statement in [
            format!("SET {name} = '{value}'"),
            format!("SELECT set_config('{name}', '{value}', false)"),
            format!("ALTER DATABASE cambium SET {name} = '{value}'"),
        ] {
            let error = client.batch_execute(&statement).await.err();
            let code = error.as_ref().and_then(tokio_postgres::Error::code);
            ensure!(
                code.is_some_and(|code| code.code() == "0A000"),
                "{statement}: {error:?}"
            );
        }
    }
    // What the dumps of PostgreSQL 9 to 18 and common drivers begin with.
    client
        .batch_execute(
            "SET statement_timeout = 0; SET lock_timeout = 0; SET idle_in_transaction_session_timeout = 0;
             SET transaction_timeout = 0; SET client_encoding = 'UTF8'; SET standard_conforming_strings = on;
             SET check_function_bodies = false; SET xmloption = content; SET client_min_messages = warning;
             SET row_security = off; SET escape_string_warning = off; SET default_tablespace = '';
             SET default_with_oids = false; SET default_table_access_method = heap; SET extra_float_digits = 3;
             SET ssl_renegotiation_limit = 0; SET lc_monetary = 'C'; SET lc_messages = 'en_US.UTF-8'; SET jit = off;
             SET synchronize_seqscans = off; SET synchronous_commit = off; SET intervalstyle = iso_8601",
        )
        .await?;
    server.stop()
}

/// The log is the product of these settings, so it is what is checked.
#[tokio::test]
async fn statements_are_logged_as_the_settings_ask() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let data = directory.path().join("data");
    let server = Server::start(&data)?;
    let client = server.connect().await?;
    for statement in [
        "SELECT 'by default'",
        "SET log_statement = ddl",
        "CREATE TABLE under_ddl (a text)",
        "CREATE ROLE ann PASSWORD 'sesame'",
        "INSERT INTO under_ddl VALUES ('first row')",
        "SET log_statement = mod",
        "SELECT 'under mod'",
    ] {
        client.batch_execute(statement).await?;
    }
    client
        .execute("INSERT INTO under_ddl VALUES ('second row')", &[])
        .await?;
    client
        .batch_execute("RESET log_statement; SET log_min_duration_statement = 0")
        .await?;
    client.batch_execute("SELECT 'timed'").await?;
    client.batch_execute("RESET log_min_duration_statement").await?;
    ensure!(client.batch_execute("SELECT 'failed', 1 / 0").await.is_err());
    client.batch_execute("SET log_min_messages = fatal").await?;
    ensure!(client.batch_execute("SELECT 'silenced', 1 / 0").await.is_err());
    // The shutdown is fatal to the session, and is logged with its last statement.
    client.batch_execute("RESET log_min_messages").await?;
    server.stop()?;

    let log = std::fs::read_to_string(data.with_extension("log"))?;
    for present in ["TABLE under_ddl", "ROLE ann", "second row", "'timed'", "'failed'"] {
        ensure!(log.contains(present), "{present} is missing from {log}");
    }
    for absent in ["by default", "sesame", "first row", "under mod", "silenced"] {
        ensure!(!log.contains(absent), "{absent} is in {log}");
    }
    Ok(())
}

/// Seconds until the kernel probes the server's end of an idle connection; `None` while another timer runs.
fn keepalive_seconds(server_port: u16, client_port: i32) -> Result<Option<u64>> {
    let table = std::fs::read_to_string("/proc/net/tcp")?;
    let ends = format!("0100007F:{server_port:04X} 0100007F:{client_port:04X}");
    let line = table
        .lines()
        .find(|line| line.contains(&ends))
        .context("no such socket")?;
    let timer = line.split_whitespace().nth(5).context("no timer column")?;
    let ticks = timer.strip_prefix("02:").map(|ticks| u64::from_str_radix(ticks, 16));
    Ok(ticks.transpose()?.map(|ticks| ticks / 100))
}

#[tokio::test]
async fn the_socket_follows_the_keepalive_settings() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(&directory.path().join("data"))?;
    let client = server.connect().await?;
    let port: i32 = client.query_one("SELECT inet_client_port()", &[]).await?.get(0);
    client.batch_execute("SET tcp_keepalives_idle = 30000").await?;
    let seconds = tokio::time::timeout(tests::PATIENCE, async {
        loop {
            // The retransmission timer shows until the answer is acknowledged.
            if let Some(seconds) = keepalive_seconds(server.port(), port)? {
                return anyhow::Ok(seconds);
            }
            tokio::task::yield_now().await;
        }
    });
    let seconds = seconds.await??;
    ensure!((20_000..=30_000).contains(&seconds), "{seconds}");
    server.stop()
}
