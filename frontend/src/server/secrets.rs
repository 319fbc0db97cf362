//! Secrets from files and the environment: private keys, passwords and the cluster's shared secret.

use std::fs::File;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};

/// Most bytes of a file with a secret.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Reads a file that only its owner may read. If root owns it and runs no server itself, its group may too.
///
/// # Errors
/// If it cannot be read, or others have access to it.
pub(crate) fn read_private(path: &Path) -> Result<String> {
    let file = open(path)?;
    let metadata = file.metadata()?;
    // SAFETY: geteuid has no preconditions.
    let is_own = metadata.uid() == unsafe { libc::geteuid() };
    let forbidden = if metadata.uid() == 0 && !is_own { 0o037 } else { 0o077 };
    ensure!(
        metadata.mode() & forbidden == 0,
        "{} has group or world access (mode {:04o}): restrict it with chmod 600, or 640 if root owns it",
        path.display(),
        metadata.mode() & 0o7777
    );
    read_text(file, path)
}

/// Reads a file, whoever else may: container platforms mount passwords for all to read.
///
/// # Errors
/// If it cannot be read.
pub(crate) fn read(path: &Path) -> Result<String> {
    read_text(open(path)?, path)
}

/// Returns the line in a file, or else the value of an environment variable.
///
/// # Errors
/// If what is given is empty, or is not one line of text.
pub(crate) fn line(file: Option<&Path>, read: fn(&Path) -> Result<String>, variable: &str) -> Result<Option<String>> {
    let (text, source) = match (file, std::env::var(variable)) {
        (Some(path), _) => (read(path)?, path.display().to_string()),
        (None, Ok(text)) => (text, variable.to_owned()),
        (None, Err(std::env::VarError::NotPresent)) => return Ok(None),
        (None, Err(std::env::VarError::NotUnicode(_))) => bail!("{variable} is not UTF-8"),
    };
    let line = text.trim_end_matches(['\r', '\n']);
    ensure!(!line.is_empty(), "{source} is empty");
    ensure!(!line.contains(['\n', '\0']), "{source}: expected one line of text");
    Ok(Some(line.to_owned()))
}

fn open(path: &Path) -> Result<File> {
    File::open(path).with_context(|| format!("cannot read {}", path.display()))
}

fn read_text(file: File, path: &Path) -> Result<String> {
    let mut bytes = Vec::new();
    file.take(FILE_BYTES_MAX + 1)
        .read_to_end(&mut bytes)
        .with_context(|| format!("cannot read {}", path.display()))?;
    ensure!(
        bytes.len() as u64 <= FILE_BYTES_MAX,
        "{} is larger than 1 MiB",
        path.display()
    );
    String::from_utf8(bytes)
        .ok()
        .with_context(|| format!("{} is not text", path.display()))
}
