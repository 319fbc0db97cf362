//! Runs [`libfuzzer::copy::check`] under libFuzzer.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| libfuzzer::copy::check(input));
