//! Bounds on connections, chosen so that all of them together leave storage its share of open files.

use anyhow::{Result, ensure};
use storage::open_files;
use txn::network::STRANGERS_MAX;

/// The lowest limit of open files that a node starts with.
const FILES_MIN: usize = 256;
/// Most HTTP connections, however high the limit is.
const HTTP_MAX: usize = 256;

/// Most connections of each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Bounds {
    /// SQL sessions.
    pub(super) sessions: usize,
    /// SQL connections that have not logged in yet.
    pub(super) logins: usize,
    /// HTTP connections.
    pub(super) http: usize,
}

impl Bounds {
    /// Divides the process's limit of open files, and warns if it allows fewer sessions than are wanted.
    pub(super) fn of_process(sessions_wanted: usize) -> Result<Bounds> {
        let limit = open_files::limit();
        ensure!(
            limit >= FILES_MIN,
            "the limit of open files is {limit}, and a node needs {FILES_MIN}: raise it with ulimit -n"
        );
        let bounds = Bounds::within(limit, sessions_wanted);
        if bounds.sessions < sessions_wanted {
            tracing::warn!(
                "--max-connections is lowered to {}, because the limit of open files is {limit}: raise it with ulimit -n",
                bounds.sessions
            );
        }
        Ok(bounds)
    }

    fn within(limit: usize, sessions_wanted: usize) -> Bounds {
        let http = (limit / 16).min(HTTP_MAX);
        let logins_min = http;
        let sql = limit - open_files::reserved_count(limit) - STRANGERS_MAX - http;
        let sessions = sessions_wanted.min(sql - logins_min);
        Bounds {
            sessions,
            // A pool that opens all its connections at once need not queue.
            logins: (sql - sessions).min(sessions.max(logins_min)),
            http,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_leave_storage_its_share() {
        for limit in [FILES_MIN, 1024, 4096, 65_536, 1 << 20] {
            for wanted in [1, 500, usize::MAX] {
                let Bounds { sessions, logins, http } = Bounds::within(limit, wanted);
                assert!(sessions > 0 && logins > 0 && http > 0);
                assert!(sessions + logins + http + STRANGERS_MAX + open_files::reserved_count(limit) <= limit);
            }
        }
        assert_eq!(Bounds::within(1024, 500).sessions, 500);
    }
}
