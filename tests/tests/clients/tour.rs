//! The tour: `examples/tour.sql` runs in psql outside the checkout, and prints what `docs/tour.md` says it does.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use tests::Server;

const SCRIPT: &str = include_str!("../../../examples/tour.sql");
const PAGE: &str = include_str!("../../../docs/tour.md");
const README: &str = include_str!("../../../README.md");

/// Returns the code blocks of one language in a Markdown page.
fn blocks<'a>(page: &'a str, language: &str) -> Vec<&'a str> {
    let fenced = page.split("```").skip(1).step_by(2);
    fenced
        .filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n'))
        .map(str::trim_end)
        .collect()
}

/// Runs psql in `folder`, and returns its output and errors in the order of printing, without trailing spaces.
fn psql(server: &Server, folder: &Path, arguments: &[&str]) -> Result<String> {
    let path = folder.join("transcript");
    let transcript = File::create(&path)?;
    let status = Command::new("psql")
        .args(["-X", "-h", "127.0.0.1", "-U", "cambium", "-d", "cambium"])
        .args(["-p", &server.port().to_string()])
        .args(arguments)
        .current_dir(folder)
        .env("LC_ALL", "C")
        // A guard against a hang, should the second session wait for a path that is not locked.
        .env("PGOPTIONS", "-c statement_timeout=10min")
        .stdout(transcript.try_clone()?)
        .stderr(transcript)
        .status()
        .context("psql does not start")?;
    let printed = fs::read_to_string(&path)?;
    ensure!(status.success(), "psql failed:\n{printed}");
    Ok(printed.lines().map(str::trim_end).collect::<Vec<_>>().join("\n"))
}

/// Checks that the pieces occur in `text`, in order.
fn ensure_in_order(text: &str, pieces: &[&str]) -> Result<()> {
    let mut rest = text;
    for piece in pieces {
        let missing = || format!("expected\n{piece}\nin\n{rest}");
        rest = rest.split_once(piece).with_context(missing)?.1;
    }
    Ok(())
}

#[test]
fn the_documented_statements_are_those_of_the_script() -> Result<()> {
    for (page, count) in [(PAGE, 11), (README, 1)] {
        let statements = blocks(page, "sql");
        assert_eq!(statements.len(), count);
        ensure_in_order(SCRIPT, &statements)?;
    }
    Ok(())
}

#[test]
fn the_tour_prints_the_documented_results_and_survives_a_kill() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let (folder, data) = (directory.path(), directory.path().join("data"));
    fs::write(folder.join("tour.sql"), SCRIPT)?;
    // One shard, as `cambium start` has by default: EXPLAIN (LOCKS) prints the shard.
    let server = Server::start_with(&data, &["--shards", "1"])?;
    let results = blocks(PAGE, "text");
    assert_eq!(results.len(), 9);
    // The second run replaces the table of the first.
    for _ in 0..2 {
        let printed = psql(&server, folder, &["-f", "tour.sql"])?;
        ensure_in_order(&printed, &results)?;
        assert_eq!(printed.matches("ERROR:").count(), 2, "{printed}");
    }

    // The page's command for JSON Lines keeps quotes, commas and backslashes.
    let line = r#"{"id": "fan-2", "site": "shed \"B\", north"}"#;
    fs::write(folder.join("devices.jsonl"), format!("{line}\n"))?;
    let import = blocks(PAGE, "sh")
        .into_iter()
        .find_map(|it| it.strip_prefix("cambium "));
    let status = Command::new(tests::binary()?)
        .args(import.context("the page has no import")?.split(' '))
        .args(["--sql", &format!("127.0.0.1:{}", server.port())])
        .current_dir(folder)
        .status()?;
    ensure!(status.success(), "the import failed");

    server.kill()?;
    let server = Server::start(&data)?;
    let query =
        "SELECT coalesce(doc['config'], doc) FROM cambium_tour.device WHERE id IN ('fan-2', 'pump-1') ORDER BY id";
    let kept = psql(&server, folder, &["-At", "-c", query])?;
    assert_eq!(kept, format!("{line}\n{}", r#"{"bar": 2.8, "mode": "off"}"#));
    server.stop()
}
