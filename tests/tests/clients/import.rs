//! `cambium import` and `cambium export`.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use tempfile::TempDir;
use tests::Server;
use tokio_postgres::Client;

struct Bench {
    directory: TempDir,
    server: Server,
    client: Client,
}

impl Bench {
    async fn start() -> Result<Bench> {
        let directory = tempfile::tempdir()?;
        let server = Server::start(&directory.path().join("data"))?;
        let client = server.connect().await?;
        Ok(Bench {
            directory,
            server,
            client,
        })
    }

    /// Runs `cambium`. The error is what it printed.
    fn run(&self, arguments: &str) -> Result<()> {
        let output = Command::new(tests::binary()?)
            .args(arguments.split_whitespace())
            .args(["--sql", &format!("127.0.0.1:{}", self.server.port())])
            .current_dir(self.directory.path())
            .output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    /// Imports into table `t`. `command` is the file's name and any options.
    fn import(&self, command: &str, content: &[u8]) -> Result<()> {
        let name = command.split(' ').next().unwrap_or_default();
        fs::write(self.directory.path().join(name), content)?;
        self.run(&format!("import {command} --table t"))
    }

    async fn rows(&self, table: &str) -> Result<String> {
        let query = format!("SELECT coalesce(string_agg(t::text, ' ' ORDER BY t::text), '') FROM {table} t");
        Ok(self.client.query_one(&query, &[]).await?.get(0))
    }

    async fn sql(&self, text: &str) -> Result<()> {
        Ok(self.client.batch_execute(text).await?)
    }
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

const PLANTS: &str = "name,price,sown\nÉrable,1234.5,2025-03-14\n\"Oak, red\",,2025-04-02\n";

#[tokio::test]
async fn csv_as_people_save_it_gives_the_same_rows() -> Result<()> {
    let bench = Bench::start().await?;
    let german = "Plants;;\r\n\r\nName;Price;Sown\r\nÉrable;1.234,5;14.03.2025\r\n;;\r\nOak, red;;02.04.2025\r\n";
    let quoted = "\"name\",\"price\",\"sown\"\n\"Érable\",\"1,234.5\",\"3/14/2025\"\n\"Oak, red\",\"\",\"4/2/2025\"";
    let tabs = "sep=\t\rname\tprice\tsown\t\r Érable \t1234.5\t14/03/2025\t\rOak, red\t\t02/04/2025\t\r";
    let latin: Vec<u8> = PLANTS.chars().map(|c| c as u8).collect();
    for (command, content) in [
        ("a.csv", PLANTS.into()),
        ("a.csv", format!("\u{feff}{PLANTS}\n\n").into_bytes()),
        ("a.csv", german.into()),
        ("a.csv", quoted.into()),
        ("a.txt", tabs.into()),
        ("a.csv", utf16(&format!("\u{feff}{PLANTS}"))),
        ("a.csv", utf16(PLANTS)),
        ("a.csv --encoding WIN1252", latin),
    ] {
        // Into a new table, and then into the same one, emptied.
        for clear in ["DROP TABLE IF EXISTS t", "DELETE FROM t"] {
            bench.sql(clear).await?;
            bench.import(command, &content)?;
            let expected = r#"("Oak, red",,2025-04-02) (Érable,1234.5,2025-03-14)"#;
            assert_eq!(
                bench.rows("t").await?,
                expected,
                "{}",
                String::from_utf8_lossy(&content)
            );
        }
    }
    Ok(())
}

#[tokio::test]
async fn a_new_table_gets_the_types_of_its_values() -> Result<()> {
    let bench = Bench::start().await?;
    let file = "Order,Unit Price (€),zip,ok,at,ip,x\"); --\n1,2.50,01234,TRUE,2025-01-02T03:04:05Z,10.100.200.250,\n";
    bench.import("a.csv", file.as_bytes())?;
    let types = "(SELECT attname, atttypid::regtype FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0)";
    let expected = "(at,\"timestamp with time zone\") (ip,text) (ok,boolean) (order,bigint) (unit_price,numeric) \
                    (x,text) (zip,text)";
    assert_eq!(bench.rows(types).await?, expected);
    Ok(())
}

#[tokio::test]
async fn json_in_any_layout_gives_the_same_documents() -> Result<()> {
    let bench = Bench::start().await?;
    let (first, second) = (r#"{"id": 1, "s": "]\\"}"#, r#"{"id": 2, "n": 1.50}"#);
    for (name, content) in [
        ("a.jsonl", format!("\u{feff}{first}\r\n\r\n{second}").into_bytes()),
        ("a.json", format!("[{first},{second}]").into_bytes()),
        ("a.jsonl", format!("[\n {first},\n {second}\n]\n").into_bytes()),
        ("a", format!("{first}{second}").replace(", ", ",\n").into_bytes()),
        ("a.json", utf16(&format!("\u{feff}{first}\n{second}\n"))),
    ] {
        bench.sql("DROP TABLE IF EXISTS t").await?;
        bench.import(&format!("{name} --key id"), &content)?;
        let documents = bench.rows("(SELECT id, doc->>'s', doc->'n' FROM t)").await?;
        assert_eq!(documents, r#"(1,"]\\",) (2,,1.50)"#);
    }
    Ok(())
}

#[tokio::test]
async fn a_broken_or_ambiguous_file_is_told_by_line_and_loads_nothing() -> Result<()> {
    let bench = Bench::start().await?;
    for (name, content, told) in [
        ("a.jsonl", &b"{}\n\n{\"a\": }\n{}"[..], "line 3: invalid JSON"),
        ("a.jsonl", b"{}\n{\"a\": 1\n{}", "line 2: invalid JSON"),
        ("a.json", b"[{},\n{}", "line 2: the file ends inside its array"),
        ("a.json", b"[1]\n[2]", "line 2: text follows the array"),
        ("a.csv", b"", "line 1: there is no header"),
        ("a.csv", b"1,2\n3,4\n", "line 1 looks like data"),
        ("a.csv", b"a,b\nx,y\nz\nx,y\n", "line 3 has 1 fields"),
        ("a.csv", b"a,b\nx,y,z\nx,y,z\n", "line 1 has 2 fields"),
        ("a.csv", b"a,b\nx,y\n\"z,z\nx,y\n", "line 3: a quote is not closed"),
        ("a.csv", b"a,b\nx,y\nx,\xe9\n", "line 3: the text is not valid UTF-8"),
        (
            "a.csv",
            b"group,,other\na,b,c\n1,2,3\n",
            "line 2: field 2 has a value, but no name",
        ),
        ("a.csv", b"a,A\nx,y\n", "line 1: the header names column a twice"),
        ("a.csv", b"a,b;c\nx,y;z\n", "give --delimiter"),
        ("a.csv", b"a;b\nx;1.234\n", "line 2: \"1.234\" can be read in two ways"),
        (
            "a.csv",
            b"a,b\nx,01/01/2025\nx,01/02/2025\n",
            "line 3: \"01/02/2025\" can be read",
        ),
        ("a.csv.gz", b"\x1f\x8b\x08\0\0\0\0\0\0\x03\x4b", "cannot be read"),
    ] {
        let error = bench.import(name, content).expect_err(told).to_string();
        assert!(error.contains(told), "{told} is not in {error}");
        assert_eq!(bench.rows("(SELECT to_regclass('t'))").await?, "()");
    }
    // What the server refuses, after much was sent and behind lines that are no rows.
    bench.sql("CREATE TABLE t (n int PRIMARY KEY, s text)").await?;
    let rows: String = (0..5000).map(|n| format!("{n},{}\n", "x".repeat(100))).collect();
    for (last, told) in [("x,y", "line 5006, column n"), ("7,y", "23505")] {
        let file = format!("title\nn,s\n\n-1,\"two\nlines\"\n{rows}{last}\n");
        let error = bench.import("a.csv", file.as_bytes()).expect_err(told).to_string();
        assert!(error.contains(told), "{error}");
        assert_eq!(bench.rows("t").await?, "");
    }
    Ok(())
}

#[tokio::test]
async fn import_undoes_export() -> Result<()> {
    let bench = Bench::start().await?;
    let tables = r#"
        CREATE TABLE "Odd" (id int GENERATED ALWAYS AS IDENTITY, "a;b" text, n numeric, f float8, at timestamptz,
            span interval, list text[], grid int[], doc jsonb, raw bytea, twice int GENERATED ALWAYS AS (id * 2) STORED);
        INSERT INTO "Odd" ("a;b", n, f, at, span, list, grid, doc, raw) VALUES
            (e' x\n"y"\\\t', 1.234, 0.1, now(), '-1 day', '{"a,b",NULL,"\\"}', '{{1},{2}}', '{"a": [1.0]}', '\x00ff'),
            ('', -5, '-infinity', 'infinity', NULL, '{}', NULL, '"=1"', ''), ('=1+2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
        INSERT INTO "Odd" ("a;b") VALUES (chr(39) || '@x'), (NULL);
        CREATE TABLE docs (doc jsonb); INSERT INTO docs VALUES ('[1, 2]'), ('"x"'), ('{"doc": 1}'), ('null')"#;
    bench.sql(tables).await?;

    for table in ["\"Odd\"", "docs"] {
        let before = bench.rows(table).await?;
        for file in ["a.csv", "a.tsv.gz", "a.json", "a.jsonl.gz"] {
            bench.run(&format!("export {file} --table {table}"))?;
            bench.sql(&format!("DELETE FROM {table}")).await?;
            bench.run(&format!("import {file} --table {table}"))?;
            assert_eq!(bench.rows(table).await?, before, "{file}");
        }
    }
    bench.run("export b.csv --table \"Odd\"")?;
    let text = fs::read_to_string(bench.directory.path().join("b.csv"))?;
    assert!(text.contains(",'=1+2,") && text.contains(",-5,"), "{text}");
    assert!(bench.run("export b.csv --table missing").is_err());
    assert_eq!(fs::read_to_string(bench.directory.path().join("b.csv"))?, text);
    Ok(())
}
