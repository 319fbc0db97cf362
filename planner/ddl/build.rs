//! `pg_query` and `lz4-sys` each bundle xxHash under the same symbols. The server links the larger copy first and needs no
//! other, but this crate's test binary meets them in the opposite order. The copies compute the same hashes.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-link-arg=-Wl,--allow-multiple-definition");
}
