//! The process's limit of open files, and the share of it that storage needs.
//!
//! A node stops when RocksDB cannot open a file. So connections may use only what [`reserved_count`] leaves.

/// The highest soft limit that is asked for: Linux's default of `fs.nr_open`.
const LIMIT_MAX: libc::rlim_t = 1 << 20;
/// Most table files that RocksDB keeps open, however high the limit is.
const TABLE_FILES_MAX: usize = 4096;

/// Raises the soft limit to the hard one. Where that fails, the shares follow the limit that stays.
pub fn raise_limit() {
    let mut limits = limits();
    limits.rlim_cur = limits.rlim_cur.max(limits.rlim_max.min(LIMIT_MAX));
    // SAFETY: `limits` is valid for reads.
    unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &raw const limits) };
}

/// Returns the soft limit.
pub fn limit() -> usize {
    limits().rlim_cur.min(LIMIT_MAX) as usize
}

/// Returns how many files connections must leave: table files, and as many again for logs, compactions, snapshots, spill
/// files and the connections between nodes.
pub fn reserved_count(limit: usize) -> usize {
    2 * table_count_max(limit)
}

/// Returns how many table files RocksDB may keep open.
pub(crate) fn table_count_max(limit: usize) -> usize {
    (limit / 8).min(TABLE_FILES_MAX)
}

fn limits() -> libc::rlimit {
    // The usual limit stands if the call fails.
    let mut limits = libc::rlimit {
        rlim_cur: 1024,
        rlim_max: 1024,
    };
    // SAFETY: `limits` is valid for writes.
    unsafe { libc::getrlimit(libc::RLIMIT_NOFILE, &raw mut limits) };
    limits
}
