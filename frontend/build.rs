//! Records in the binary where a shared RocksDB library is, so that it runs without `LD_LIBRARY_PATH`.

use std::env;

fn main() {
    println!("cargo::rerun-if-env-changed=ROCKSDB_LIB_DIR");
    println!("cargo::rerun-if-env-changed=ROCKSDB_STATIC");
    if let (Ok(folder), None) = (env::var("ROCKSDB_LIB_DIR"), env::var_os("ROCKSDB_STATIC")) {
        // A package carries its own copy in the first of the two.
        println!("cargo::rustc-link-arg-bins=-Wl,-rpath,$ORIGIN/../lib/cambium:{folder}");
    }
}
