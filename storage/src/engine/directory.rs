//! The data directory itself: its lock, its format version, its creation, and the space left on its device.
//!
//! A first start writes `CREATING`, builds the database, and then renames `CREATING` to `VERSION`. A database is created only
//! where no trace of one exists, or where `CREATING` shows that nothing was ever stored.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::Read;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use super::files::{self, At, if_found};
use super::worker::Worker;
use super::{EngineError, salvage, watermark};

/// The newest format that this version reads.
pub(crate) const FORMAT_NEWEST: u32 = 14;
/// The format of a new directory. Its node may join a cluster of the previous version, and be rolled back to that.
const FORMAT_INITIAL: u32 = 8;
/// First word of `VERSION`, so that the file explains itself.
const FORMAT_NAME: &str = "cambium";

/// What a locked directory holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// Nothing, or the remains of a first start that was interrupted.
    New,
    /// A database of a format that this version reads.
    Initialised { format: u32 },
}

/// The right to use a data directory, until dropped. The kernel releases it when the process dies, however it dies.
pub(crate) struct DirectoryLock {
    /// The watermark's thread. It ends after RocksDB has closed, which writes to the manifest, and before the lock is released.
    pub(crate) syncer: OnceLock<Worker>,
    file: File,
    /// The lock file, if it was created for this lock and the directory has not been taken over: a refusal leaves no file.
    created: Option<PathBuf>,
}

impl DirectoryLock {
    /// Locks a data directory, which is created if it is missing.
    pub(crate) fn acquire(path: &Path) -> Result<DirectoryLock, EngineError> {
        fs::create_dir_all(path).at(path)?;
        if !is_initialised(path) && !path.join("CREATING").exists() {
            check_empty(path)?;
        }
        let lock = DirectoryLock::lock_file(path)?;
        if path.join(salvage::DONE).exists() {
            salvage::exchange(path)?;
        }
        Ok(lock)
    }

    /// Locks a directory that holds a database, or what is left of one.
    pub(crate) fn acquire_existing(path: &Path) -> Result<DirectoryLock, EngineError> {
        match is_initialised(path) {
            true => DirectoryLock::acquire(path),
            false => Err(not_a_data_directory(path)),
        }
    }

    fn lock_file(path: &Path) -> Result<DirectoryLock, EngineError> {
        let lock_path = path.join("LOCK");
        let is_new = !lock_path.exists();
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        let mut file = options.open(&lock_path).at(&lock_path)?;
        match file.try_lock() {
            Ok(()) => Ok(DirectoryLock {
                syncer: OnceLock::new(),
                file,
                created: is_new.then_some(lock_path),
            }),
            Err(TryLockError::WouldBlock) => {
                let mut text = String::new();
                // The number is advice for the operator only.
                let _ = file.read_to_string(&mut text);
                Err(EngineError::InUse {
                    path: path.to_path_buf(),
                    pid: text.trim().parse().ok(),
                })
            }
            Err(TryLockError::Error(error)) => Err(EngineError::file(&lock_path, error)),
        }
    }
}

impl Drop for DirectoryLock {
    fn drop(&mut self) {
        if let Some(path) = &self.created {
            // An empty lock file that stays does no harm.
            let _ = fs::remove_file(path);
        }
    }
}

fn not_a_data_directory(path: &Path) -> EngineError {
    EngineError::NotADataDirectory {
        path: path.to_path_buf(),
    }
}

fn has_database(path: &Path) -> bool {
    let traces = [watermark::FILE_NAME, "db/CURRENT", salvage::DONE];
    traces.iter().any(|trace| path.join(trace).exists())
}

/// Whether a first start has ever finished in a directory.
pub(crate) fn is_initialised(path: &Path) -> bool {
    path.join("VERSION").exists() || (has_database(path) && !path.join("CREATING").exists())
}

/// A new directory must not hold anything we could mistake for ours or damage.
fn check_empty(path: &Path) -> Result<(), EngineError> {
    for entry in fs::read_dir(path).at(path)? {
        let name = entry.at(path)?.file_name();
        // A fresh mount has lost+found; the others are ours, from a first start that was killed.
        if !matches!(
            name.to_str(),
            Some("lost+found" | "LOCK" | "CREATING.new" | "VERSION.new")
        ) {
            return Err(not_a_data_directory(path));
        }
    }
    Ok(())
}

/// Reads the state of a locked directory.
pub(crate) fn state(path: &Path) -> Result<State, EngineError> {
    let version_path = path.join("VERSION");
    let Some(bytes) = if_found(fs::read(&version_path), &version_path)? else {
        let has_writes = watermark::Mark::read(path).is_ok_and(|mark| mark.is_some_and(|mark| mark.numbers.log > 0));
        return match is_initialised(path) || has_writes {
            true => Err(EngineError::damaged(version_path, "it is missing")),
            false => Ok(State::New),
        };
    };
    let text = String::from_utf8_lossy(&bytes);
    let number = text.trim().strip_prefix(FORMAT_NAME);
    match number.and_then(|number| number.trim().parse::<u32>().ok()) {
        Some(format) if format <= FORMAT_NEWEST => Ok(State::Initialised { format }),
        Some(found) => Err(EngineError::NewerFormat {
            path: path.to_path_buf(),
            found,
            supported: FORMAT_NEWEST,
        }),
        None if has_database(path) => Err(EngineError::damaged(version_path, "it does not name a format")),
        None => Err(not_a_data_directory(path)),
    }
}

/// Makes the first changes to a directory that is going to be opened: its mode, its lock file and its temporary files.
pub(crate) fn take_over(path: &Path, lock: &mut DirectoryLock, state: State) -> Result<(), EngineError> {
    restrict(path)?;
    lock.created = None;
    let pid = format!("{}\n", std::process::id());
    (lock
        .file
        .set_len(0)
        .and_then(|()| lock.file.write_all_at(pid.as_bytes(), 0)))
    .at(&path.join("LOCK"))?;
    if state == State::New {
        files::replace(path, "CREATING", version_text(FORMAT_INITIAL).as_bytes())?;
        files::remove_tree(&path.join("db"))?;
        files::remove_file(&path.join(watermark::FILE_NAME))?;
    }
    files::remove_tree(&path.join(salvage::WORK))?;
    let tmp = path.join("tmp");
    files::remove_tree(&tmp)?;
    fs::create_dir(&tmp).at(&tmp)
}

/// Closes a directory to other users: it holds all data, and the password verifiers.
fn restrict(path: &Path) -> Result<(), EngineError> {
    if fs::metadata(path).at(path)?.permissions().mode() & 0o077 != 0
        && let Err(error) = fs::set_permissions(path, fs::Permissions::from_mode(0o700))
    {
        // The root of a mounted volume often belongs to another user.
        tracing::warn!(%error, path = %path.display(), "other users can enter the data directory: set its mode to 0700");
    }
    Ok(())
}

/// Ends a first start, once RocksDB is open.
pub(crate) fn finish(path: &Path, state: State) -> Result<(), EngineError> {
    match state {
        State::New => {
            fs::rename(path.join("CREATING"), path.join("VERSION")).at(path)?;
            files::sync_directory(path)
        }
        State::Initialised { .. } => Ok(()),
    }
}

fn version_text(format: u32) -> String {
    format!("{FORMAT_NAME} {format}\n")
}

impl super::Engine {
    /// Closes the directory to versions that do not read `format`; a higher number stays. Opening never does this, so that a
    /// start which fails leaves the directory to the previous version. Call it before writing anything of that format.
    ///
    /// # Errors
    /// The file `VERSION` cannot be read or replaced.
    ///
    /// # Panics
    /// If this version does not read the format itself.
    pub fn raise_format(&self, format: u32) -> Result<(), EngineError> {
        static RAISING: parking_lot::Mutex<()> = parking_lot::Mutex::new(());
        assert!(format <= FORMAT_NEWEST, "format {format} is unknown");
        let _one_at_a_time = RAISING.lock();
        match state(&self.path)? {
            State::Initialised { format: found } if found >= format => Ok(()),
            State::Initialised { .. } | State::New => {
                files::replace(&self.path, "VERSION", version_text(format).as_bytes())
            }
        }
    }
}

/// Free space of a device, measured at most so often.
pub(crate) struct FreeSpace {
    path: PathBuf,
    started: Instant,
    /// Milliseconds since `started` of the last measurement, plus one; 0 before the first.
    measured_ms: AtomicU64,
    bytes: AtomicU64,
}

impl FreeSpace {
    pub(crate) fn new(path: &Path) -> Self {
        Self {
            path: path.to_path_buf(),
            started: Instant::now(),
            measured_ms: AtomicU64::new(0),
            bytes: AtomicU64::new(0),
        }
    }

    /// Bytes free for this process, at most `max_age_ms` old.
    pub(crate) fn bytes(&self, max_age_ms: u64) -> Result<u64, EngineError> {
        let now_ms = self.started.elapsed().as_millis() as u64 + 1;
        let measured_ms = self.measured_ms.load(Ordering::Acquire);
        if measured_ms != 0 && now_ms.saturating_sub(measured_ms) < max_age_ms {
            return Ok(self.bytes.load(Ordering::Acquire));
        }
        let bytes = measure(&self.path)?;
        self.bytes.store(bytes, Ordering::Release);
        self.measured_ms.store(now_ms, Ordering::Release);
        Ok(bytes)
    }
}

fn measure(path: &Path) -> Result<u64, EngineError> {
    let c_path = std::ffi::CString::new(path.as_os_str().as_bytes())
        .map_err(|_| EngineError::Io(format!("{} contains a NUL byte", path.display())))?;
    let mut stat = std::mem::MaybeUninit::<libc::statvfs>::uninit();
    // SAFETY: `c_path` is NUL-terminated and `stat` is large enough; it is read only if the call succeeded.
    let stat = unsafe {
        if libc::statvfs(c_path.as_ptr(), stat.as_mut_ptr()) != 0 {
            return Err(EngineError::file(path, std::io::Error::last_os_error()));
        }
        stat.assume_init()
    };
    #[allow(clippy::unnecessary_cast, reason = "the field widths differ between platforms")]
    Ok(stat.f_bavail as u64 * stat.f_frsize as u64)
}
