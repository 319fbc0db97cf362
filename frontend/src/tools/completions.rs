//! `cambium completions`: shell completion scripts, generated from the command line's definition.

use std::io::Write;

use anyhow::Result;
use clap::CommandFactory;
use clap_complete::Shell;

use crate::server::options::Options;

/// Writes the completion script of a shell to standard output.
///
/// # Errors
/// If standard output is closed.
pub fn print(shell: Shell) -> Result<()> {
    // The generator panics on a write error, which a closed pipe would be.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Options::command(), "cambium", &mut script);
    Ok(std::io::stdout().write_all(&script)?)
}
