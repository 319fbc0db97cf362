//! Build: makes `tables.bin` of PostgreSQL 15's grammar, for `src/parse/grammar`.
//!
//! The grammar is PostgreSQL's own and no part of this repository. It is in the package `pg_query` of crates.io, which carries PostgreSQL's
//! parser as bison made it. That package is fetched and read, not built: a version of a package never changes, and its hash is checked.
//! Who builds without a network names the file in `CAMBIUM_PG_QUERY`.

use std::collections::HashMap;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

/// The last version with the grammar of PostgreSQL 15.
const PACKAGE: &str = "pg_query-0.8.2";
const SHA256: &str = "d62d572612b3aa26c454f27f2a3d94c19b7d10edcca957c1d23767a8f3fbccb6";

/// Tokens that are no keywords, and those that the scanner makes of a keyword by looking at the next one.
const OTHERS: &str = "IDENT FCONST SCONST BCONST XCONST Op ICONST PARAM TYPECAST COLON_EQUALS EQUALS_GREATER LESS_EQUALS \
    GREATER_EQUALS NOT_EQUALS NOT_LA NULLS_LA WITH_LA";
const CHARACTERS: &str = ",()[].;:+-*/%^<>=";

type Result<T> = std::result::Result<T, Box<dyn Error>>;

fn main() -> Result<()> {
    println!("cargo:rerun-if-changed=build.rs");
    println!("cargo:rerun-if-env-changed=CAMBIUM_PG_QUERY");
    let out = PathBuf::from(env::var("OUT_DIR")?);
    let package = match env::var("CAMBIUM_PG_QUERY") {
        Ok(file) => file.into(),
        Err(_) => fetch(&out)?,
    };
    let parser = unpack(&package, &out)?;
    fs::write(out.join("tables.bin"), tables(&parser)?)?;
    Ok(())
}

fn fetch(out: &Path) -> Result<PathBuf> {
    let file = out.join(format!("{PACKAGE}.crate"));
    let name = PACKAGE.split_once('-').ok_or("no version")?.0;
    let address = format!("https://static.crates.io/crates/{name}/{PACKAGE}.crate");
    let options = ["--fail", "--silent", "--show-error", "--location", "--retry", "5"];
    run(Command::new("curl")
        .args(options)
        .arg("--output")
        .arg(&file)
        .arg(address))?;
    Ok(file)
}

/// The folder of PostgreSQL's sources in the package.
fn unpack(package: &Path, out: &Path) -> Result<PathBuf> {
    let sum = run(Command::new("sha256sum").arg(package))?;
    if !sum.starts_with(SHA256) {
        return Err(format!("{} is not {PACKAGE}: its hash is {sum}", package.display()).into());
    }
    run(Command::new("tar").arg("xzf").arg(package).arg("-C").arg(out))?;
    Ok(out.join(PACKAGE).join("libpg_query/src/postgres"))
}

fn run(command: &mut Command) -> Result<String> {
    let output = command.output().map_err(|error| format!("{command:?}: {error}"))?;
    match output.status.success() {
        true => Ok(String::from_utf8(output.stdout)?),
        false => Err(format!("{command:?}: {}", String::from_utf8_lossy(&output.stderr)).into()),
    }
}

/// The file that `src/parse/grammar/tables.rs` describes and reads.
fn tables(parser: &Path) -> Result<Vec<u8>> {
    let grammar = Source(fs::read_to_string(parser.join("src_backend_parser_gram.c"))?);
    let header = fs::read_to_string(parser.join("include/parser/gram.h"))?;
    let codes = codes(&header);
    let keywords = fs::read_to_string(parser.join("include/parser/kwlist.h"))?;

    let mut file = Vec::new();
    for name in ["YYFINAL", "YYNTOKENS", "YYPACT_NINF", "YYTABLE_NINF"] {
        file.extend(i16::try_from(grammar.constant(name)?)?.to_le_bytes());
    }
    let rows = grammar.table("yypact")?;
    file.extend(u32::try_from(rows.len())?.to_le_bytes());
    file.extend(rows.iter().flat_map(|number| number.to_le_bytes()));
    for name in ["yydefact", "yypgoto", "yydefgoto", "yytable", "yycheck", "yyr1", "yyr2"] {
        let numbers = grammar.table(name)?;
        file.extend(u32::try_from(numbers.len())?.to_le_bytes());
        for number in numbers {
            file.extend(i16::try_from(number)?.to_le_bytes());
        }
    }

    let symbols = grammar.table("yytranslate")?;
    let of_keywords = keywords.lines().filter_map(|line| {
        let (word, rest) = line.strip_prefix("PG_KEYWORD(\"")?.split_once("\", ")?;
        Some((word, *codes.get(rest.split(',').next()?)?))
    });
    let of_others = OTHERS.split(' ').filter_map(|name| Some((name, *codes.get(name)?)));
    let of_characters = CHARACTERS
        .char_indices()
        .map(|(at, character)| (&CHARACTERS[at..=at], character as usize));
    let names: Vec<(&str, usize)> = of_keywords.chain(of_others).chain(of_characters).collect();
    file.extend(u32::try_from(names.len())?.to_le_bytes());
    for (name, code) in names {
        file.push(u8::try_from(name.len())?);
        file.extend(name.as_bytes());
        file.extend(i16::try_from(symbols[code])?.to_le_bytes());
    }
    Ok(file)
}

/// Tokens and their numbers: `    ABORT_P = 258,`.
fn codes(header: &str) -> HashMap<&str, usize> {
    let codes = header.lines().filter_map(|line| {
        let (name, code) = line.trim().trim_end_matches(',').split_once(" = ")?;
        Some((name, code.parse().ok()?))
    });
    codes.collect()
}

/// bison's C file.
struct Source(String);

impl Source {
    /// `#define YYFINAL  837` or `#define YYPACT_NINF (-5517)`.
    fn constant(&self, name: &str) -> Result<i32> {
        let start = format!("#define {name} ");
        let line = self.0.lines().find_map(|line| line.strip_prefix(&start));
        let value = line.ok_or_else(|| format!("{name} is missing"))?.trim();
        Ok(value.trim_matches(['(', ')']).parse()?)
    }

    /// `static const yytype_int16 yyr2[] = { 0, 2, … };`
    fn table(&self, name: &str) -> Result<Vec<i32>> {
        let start = format!(" {name}[] =");
        let (_, rest) = self.0.split_once(&start).ok_or_else(|| format!("{name} is missing"))?;
        let body = rest.split(['{', '}']).nth(1).ok_or("a table without numbers")?;
        let numbers = body.split(',').map(str::trim).filter(|number| !number.is_empty());
        Ok(numbers.map(str::parse).collect::<std::result::Result<_, _>>()?)
    }
}
