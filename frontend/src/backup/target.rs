//! The directory that a restore creates (A4).
//!
//! The data is built in `DIR/restore.tmp` and then moved up, `VERSION` last. A node refuses a directory with a foreign entry, or
//! with a database and no `VERSION`. Renaming the whole directory would not work where it is a mount point.

use std::fs::{self, DirBuilder, Permissions};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};

use super::store::{create_directory, sync_directory};

const WORK: &str = "restore.tmp";
const VERSION: &str = "VERSION";

/// An empty directory that is claimed for a restore. Dropped before [`finish`](Self::finish), it is left as it was found.
pub(super) struct Target {
    path: PathBuf,
    was_missing: bool,
}

impl Target {
    pub(super) fn claim(path: &Path) -> Result<Target> {
        let shown = path.display();
        let was_missing = !path.exists();
        create_directory(path).with_context(|| format!("cannot create {shown}"))?;
        ensure!(
            !path.join(WORK).exists(),
            "a restore into {shown} is running or was interrupted; in that case, empty the directory"
        );
        check_empty(path)?;
        let created = DirBuilder::new().mode(0o700).create(path.join(WORK));
        created.with_context(|| format!("cannot write to {shown}"))?;
        let path = path.to_owned();
        let target = Target { path, was_missing };
        // A node may have started there in between.
        check_empty(&target.path)?;
        Ok(target)
    }

    /// Where the data directory is to be built.
    pub(super) fn work(&self) -> PathBuf {
        self.path.join(WORK)
    }

    pub(super) fn finish(mut self) -> Result<()> {
        // The root of a volume may belong to another user; the node then warns of the mode.
        let _ = fs::set_permissions(&self.path, Permissions::from_mode(0o700));
        let work = self.work();
        for entry in fs::read_dir(&work)?.collect::<Result<Vec<_>, _>>()? {
            if entry.file_name() != VERSION {
                fs::rename(entry.path(), self.path.join(entry.file_name()))?;
            }
        }
        sync_directory(&self.path)?;
        fs::rename(work.join(VERSION), self.path.join(VERSION))?;
        self.was_missing = false;
        fs::remove_dir(work)?;
        Ok(sync_directory(&self.path)?)
    }
}

impl Drop for Target {
    fn drop(&mut self) {
        // What cannot be removed keeps a node from starting there.
        let _ = fs::remove_dir_all(self.work());
        if self.was_missing {
            let _ = fs::remove_dir(&self.path);
        }
    }
}

fn check_empty(path: &Path) -> Result<()> {
    for entry in fs::read_dir(path).with_context(|| format!("cannot list {}", path.display()))? {
        let name = entry?.file_name();
        if name != WORK && name != "lost+found" {
            bail!("{} is not empty, and a restore never overwrites data", path.display());
        }
    }
    Ok(())
}
