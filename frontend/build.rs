//! Embeds the web console, and records in the binary where a shared RocksDB library is.

use std::path::PathBuf;
use std::{env, fs, io};

/// Where `scripts/console` writes. The folder is in git although its files are not: cargo would run this script, and
/// compile the crate, at every build if it were told to watch a path that does not exist.
const BUNDLE: &str = "../console/dist";

fn main() -> io::Result<()> {
    record_rocksdb_folder();
    embed_console()
}

/// Lets the binary run without `LD_LIBRARY_PATH`.
fn record_rocksdb_folder() {
    println!("cargo::rerun-if-env-changed=ROCKSDB_LIB_DIR");
    println!("cargo::rerun-if-env-changed=ROCKSDB_STATIC");
    if let (Ok(folder), None) = (env::var("ROCKSDB_LIB_DIR"), env::var_os("ROCKSDB_STATIC")) {
        // A package carries its own copy in the first of the two.
        println!("cargo::rustc-link-arg-bins=-Wl,-rpath,$ORIGIN/../lib/cambium:{folder}");
    }
}

/// Writes the table of files that `console::assets` includes. It is empty if the bundle was not built.
fn embed_console() -> io::Result<()> {
    println!("cargo::rerun-if-changed={BUNDLE}");
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets OUT_DIR"));
    let mut entries = Vec::new();
    for file in fs::read_dir(BUNDLE).into_iter().flatten() {
        let file = file?;
        let name = file.file_name().to_string_lossy().into_owned();
        if !name.starts_with('.') {
            // A copy, because checkouts may share a target folder and outlive each other.
            let copy = out.join(&name);
            fs::copy(file.path(), &copy)?;
            entries.push(format!("({name:?}, include_bytes!({copy:?}))"));
        }
    }
    entries.sort();
    fs::write(out.join("console.rs"), format!("&[{}]", entries.join(", ")))
}
