//! Where backups are kept: named files in a directory or under a prefix of a bucket.
//!
//! `object_store`'s local backend neither syncs nor sets modes, so directories are handled here.

use std::collections::HashMap;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use object_store::path::Path as ObjectPath;
use object_store::{ObjectStore, ObjectStoreExt, PutMode};
use tokio::runtime::Handle;

use super::bucket;

/// A location. Its methods block, and may be called from any thread outside the runtime.
#[derive(Clone)]
pub(super) struct Store {
    location: String,
    backend: Backend,
}

#[derive(Clone)]
enum Backend {
    Directory(PathBuf),
    Bucket(Bucket),
}

#[derive(Clone)]
struct Bucket {
    client: Arc<dyn ObjectStore>,
    prefix: ObjectPath,
    runtime: Handle,
}

impl Store {
    pub(super) fn open(location: &str, may_ask_instance: bool) -> Result<Store> {
        ensure!(!location.is_empty(), "the location is empty");
        let backend = match location.split_once("://") {
            None => Backend::Directory(location.into()),
            Some(("s3", rest)) => {
                let (name, prefix) = rest.split_once('/').unwrap_or((rest, ""));
                let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
                let is_name = !name.is_empty() && name.bytes().all(is_allowed);
                ensure!(is_name, "{location}: expected s3://BUCKET/PREFIX");
                Backend::Bucket(Bucket {
                    prefix: ObjectPath::parse(prefix)?,
                    client: bucket::connect(name, may_ask_instance)?,
                    runtime: Handle::current(),
                })
            }
            Some(_) => bail!("{location}: expected a directory, or s3://BUCKET/PREFIX"),
        };
        let location = location.trim_end_matches('/').to_owned();
        Ok(Store { location, backend })
    }

    /// The full name of a file, for messages.
    pub(super) fn show(&self, name: &str) -> String {
        format!("{}/{name}", self.location)
    }

    /// The names of the files and folders in a folder, which is empty for the top. A missing folder has none.
    pub(super) fn list(&self, folder: &str) -> Result<Vec<String>> {
        let names = match &self.backend {
            Backend::Directory(root) => list_directory(&root.join(folder)).map_err(anyhow::Error::from),
            Backend::Bucket(bucket) => bucket.list(folder),
        };
        names.with_context(|| format!("cannot list {}", self.show(folder)))
    }

    /// The size of each file in a folder, by name.
    pub(super) fn sizes(&self, folder: &str) -> Result<HashMap<String, u64>> {
        let sizes = match &self.backend {
            Backend::Directory(root) => directory_sizes(&root.join(folder)).map_err(anyhow::Error::from),
            Backend::Bucket(bucket) => bucket.sizes(folder),
        };
        sizes.with_context(|| format!("cannot list {}", self.show(folder)))
    }

    /// Reads a file if it exists. Of one that is larger than `size_max`, just enough is returned to show that.
    pub(super) fn read(&self, name: &str, size_max: u64) -> Result<Option<Bytes>> {
        let limit = size_max.saturating_add(1);
        let bytes = match &self.backend {
            Backend::Directory(root) => read_file(&root.join(name), limit).map_err(anyhow::Error::from),
            Backend::Bucket(bucket) => bucket.runtime.block_on(bucket.read(name, limit)),
        };
        bytes.with_context(|| format!("cannot read {}", self.show(name)))
    }

    /// Writes a new file, durably. A crash may leave a part of it.
    pub(super) fn write(&self, name: &str, bytes: Bytes) -> Result<()> {
        let written = match &self.backend {
            Backend::Directory(root) => write_file(&root.join(name), &bytes).map_err(anyhow::Error::from),
            Backend::Bucket(bucket) => bucket.put(name, bytes, PutMode::Overwrite).map_err(anyhow::Error::from),
        };
        written.with_context(|| format!("cannot write {}", self.show(name)))
    }

    /// Writes a file whole or not at all, and fails if it exists. `folder` may be used for a draft.
    pub(super) fn publish(&self, name: &str, bytes: Bytes, folder: &str) -> Result<()> {
        let written = match &self.backend {
            Backend::Directory(root) => {
                publish_file(&root.join(folder).join(name), &root.join(name), &bytes).map_err(anyhow::Error::from)
            }
            Backend::Bucket(bucket) => match bucket.put(name, bytes.clone(), PutMode::Create) {
                // Conditional writes are switched off, for a server that lacks them.
                Err(object_store::Error::NotImplemented { .. }) => bucket.put(name, bytes, PutMode::Overwrite),
                written => written,
            }
            .map_err(anyhow::Error::from),
        };
        written.with_context(|| format!("cannot write {}", self.show(name)))
    }

    /// Removes a file, and its folder if that is empty then.
    pub(super) fn remove(&self, folder: &str, file: &str) -> Result<()> {
        let name = format!("{folder}/{file}");
        let removed = match &self.backend {
            Backend::Directory(root) => {
                let removed = fs::remove_file(root.join(&name));
                // It fails while there are other files.
                let _ = fs::remove_dir(root.join(folder));
                removed.map_err(anyhow::Error::from)
            }
            Backend::Bucket(bucket) => {
                let removed = bucket.runtime.block_on(bucket.client.delete(&bucket.path(&name)));
                removed.map_err(anyhow::Error::from)
            }
        };
        removed.with_context(|| format!("cannot remove {}", self.show(&name)))
    }
}

impl Bucket {
    fn path(&self, name: &str) -> ObjectPath {
        let parts = name.split('/').filter(|part| !part.is_empty()).map(Into::into);
        self.prefix.parts().chain(parts).collect()
    }

    fn list(&self, folder: &str) -> Result<Vec<String>> {
        let folder = self.path(folder);
        let listed = self.runtime.block_on(self.client.list_with_delimiter(Some(&folder)))?;
        let files = listed.objects.iter().map(|object| &object.location);
        let names = files.chain(&listed.common_prefixes).filter_map(ObjectPath::filename);
        Ok(names.map(str::to_owned).collect())
    }

    fn sizes(&self, folder: &str) -> Result<HashMap<String, u64>> {
        let listed = self
            .runtime
            .block_on(self.client.list_with_delimiter(Some(&self.path(folder))))?;
        let files = listed.objects.iter();
        Ok(files
            .filter_map(|file| Some((file.location.filename()?.to_owned(), file.size)))
            .collect())
    }

    async fn read(&self, name: &str, limit: u64) -> Result<Option<Bytes>> {
        let path = self.path(name);
        match self.client.get(&path).await {
            Ok(found) if found.meta.size > limit => Ok(Some(self.client.get_range(&path, 0..limit).await?)),
            Ok(found) => Ok(Some(found.bytes().await?)),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    fn put(&self, name: &str, bytes: Bytes, mode: PutMode) -> object_store::Result<()> {
        let path = self.path(name);
        let put = self.client.put_opts(&path, bytes.into(), mode.into());
        self.runtime.block_on(put).map(drop)
    }
}

fn list_directory(path: &Path) -> io::Result<Vec<String>> {
    match fs::read_dir(path) {
        Ok(entries) => entries
            .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
            .collect(),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// A link whose file is gone counts as missing.
fn directory_sizes(path: &Path) -> io::Result<HashMap<String, u64>> {
    let size = |name: String| match path.join(&name).metadata() {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        found => Some(found.map(|found| (name, found.len()))),
    };
    list_directory(path)?.into_iter().filter_map(size).collect()
}

fn read_file(path: &Path, limit: u64) -> io::Result<Option<Bytes>> {
    let file = match File::open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        opened => opened?,
    };
    let mut bytes = Vec::with_capacity(file.metadata()?.len().min(limit) as usize);
    file.take(limit).read_to_end(&mut bytes)?;
    Ok(Some(bytes.into()))
}

/// Backups hold all data and the password verifiers, so files and new folders are private.
fn write_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    create_directory(parent(path))?;
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    sync_directory(parent(path))
}

fn publish_file(draft: &Path, path: &Path, bytes: &[u8]) -> io::Result<()> {
    write_file(draft, bytes)?;
    // Unlike a rename, a link never replaces. Some file systems have no links.
    match fs::hard_link(draft, path) {
        Ok(()) => fs::remove_file(draft)?,
        Err(_) if !path.exists() => fs::rename(draft, path)?,
        Err(error) => return Err(error),
    }
    sync_directory(parent(path))
}

/// Creates a private directory and its parents, durably, unless it exists.
pub(super) fn create_directory(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    create_directory(parent(path))?;
    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    sync_directory(parent(path))
}

pub(super) fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

fn parent(path: &Path) -> &Path {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}
