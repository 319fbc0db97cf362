//! Targets for coverage-guided fuzzing, which `scripts/fuzz` runs. Each module's `check` takes any bytes, and panics only if
//! it has found a bug.
//!
//! `inputs/<target>/` holds seeds and the inputs that once found a bug. The test below replays them without libFuzzer.

pub mod copy;
pub mod json;
pub mod jsonpath;
pub mod sql;
pub mod wire;

#[cfg(test)]
mod tests {
    use std::path::Path;

    #[test]
    fn kept_inputs_pass() {
        let targets = [
            ("copy", crate::copy::check as fn(&[u8])),
            ("json", crate::json::check),
            ("jsonpath", crate::jsonpath::check),
            ("sql", crate::sql::check),
            ("wire", crate::wire::check),
        ];
        for (target, check) in targets {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("inputs").join(target);
            for entry in std::fs::read_dir(folder).unwrap() {
                let path = entry.unwrap().path();
                println!("{}", path.display());
                check(&std::fs::read(path).unwrap());
            }
        }
    }
}
