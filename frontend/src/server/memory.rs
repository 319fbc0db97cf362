//! The size of the node's memory budget: from `--memory`, or from what the machine allows the process.

use std::ffi::{c_int, c_long};
use std::path::Path;

use storage::memory::{self, TOTAL_BYTES_MIN};

/// The budget where the machine does not say how much memory it has.
const FALLBACK_BYTES: usize = 4 << 30;
/// Budgets below this are small.
const SMALL_BYTES: usize = 4 << 30;

unsafe extern "C" {
    fn mi_option_set(option: c_int, value: c_long);
}

/// Parses a size such as `2GiB` or `1.5GB`. As in PostgreSQL's settings, all units are powers of 1,024.
///
/// # Errors
/// With a sentence for the operator.
pub fn parse_size(text: &str) -> Result<usize, String> {
    let expected = || "expected a size such as 512MiB or 2GiB".to_owned();
    let number = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let shift = match text[number.len()..].to_ascii_lowercase().as_str() {
        "" | "b" => 0,
        "k" | "kb" | "kib" => 10,
        "m" | "mb" | "mib" => 20,
        "g" | "gb" | "gib" => 30,
        "t" | "tb" | "tib" => 40,
        _ => return Err(expected()),
    };
    let bytes = number.trim().parse::<f64>().map_err(|_| expected())? * (1_u64 << shift) as f64;
    if bytes >= (1_u64 << 60) as f64 {
        return Err(expected());
    }
    if bytes < TOTAL_BYTES_MIN as f64 {
        return Err(format!("a node needs at least {}MiB", TOTAL_BYTES_MIN >> 20));
    }
    Ok(bytes as usize)
}

/// Sets the budget of the process.
pub fn configure(given: Option<usize>) {
    let cap = [cgroup_limit(), resource_limit()].into_iter().flatten().min();
    if let (Some(given), Some(cap)) = (given, cap)
        && given > cap
    {
        tracing::warn!(given, cap, "--memory is more than the process may use");
    }
    // The rest of the machine is for the system and its cache of our files.
    let machine = physical_memory().map_or(FALLBACK_BYTES, |bytes| bytes / 4 * 3);
    let total = given.unwrap_or_else(|| cap.map_or(machine, |cap| cap.min(machine)));
    memory::set_total(total.max(TOTAL_BYTES_MIN));
    if total < SMALL_BYTES {
        release_memory_early();
    }
}

/// Makes both allocators return free memory to the system soon, at the price of more page faults. By default each keeps hundreds
/// of megabytes after a load, which the headroom of a small budget does not cover.
fn release_memory_early() {
    /// `mi_option_purge_delay` of mimalloc.h, in milliseconds.
    const PURGE_DELAY: c_int = 15;
    // SAFETY: it stores a word in a table whose bounds it checks; a thread that reads it meanwhile may use either value.
    unsafe { mi_option_set(PURGE_DELAY, 20) };
    // mimalloc asks for transparent huge pages, and one live value then keeps 2 MiB resident.
    #[cfg(target_os = "linux")]
    // SAFETY: it sets a flag of this process, and takes no pointer.
    unsafe {
        libc::prctl(libc::PR_SET_THP_DISABLE, 1, 0, 0, 0);
    }
    // RocksDB allocates from the C library.
    #[cfg(target_env = "gnu")]
    // SAFETY: mallopt takes the allocator's lock.
    unsafe {
        libc::mallopt(libc::M_ARENA_MAX, 1);
        libc::mallopt(libc::M_MMAP_THRESHOLD, 128 << 10);
    }
}

/// Keeps the allocator's reservations within a resource limit. To be called before anything is allocated.
///
/// mimalloc maps arenas of 1 GiB, which count against such a limit though they are untouched. One of half the limit holds the
/// budget's heap, and leaves the rest to RocksDB and the stacks. A second one cannot be mapped, so further ones are small.
pub fn fit_allocator() {
    /// `mi_option_arena_reserve` of mimalloc.h, in KiB. The crate has no binding for it.
    const ARENA_RESERVE: c_int = 23;
    if let Some(kibibytes) = resource_limit().and_then(|limit| c_long::try_from((limit / 2) >> 10).ok()) {
        // SAFETY: it stores a number in a table whose bounds it checks, and no other thread runs yet.
        unsafe { mi_option_set(ARENA_RESERVE, kibibytes) };
    }
}

/// The lesser of `ulimit -d` and `ulimit -v`.
fn resource_limit() -> Option<usize> {
    let limit = |resource| {
        let mut limit = libc::rlimit {
            rlim_cur: 0,
            rlim_max: 0,
        };
        // SAFETY: `limit` is valid for writes.
        let is_known = unsafe { libc::getrlimit(resource, &raw mut limit) } == 0;
        let is_set = is_known && limit.rlim_cur != libc::RLIM_INFINITY;
        usize::try_from(limit.rlim_cur).ok().filter(|_| is_set)
    };
    [libc::RLIMIT_DATA, libc::RLIMIT_AS].into_iter().filter_map(limit).min()
}

fn physical_memory() -> Option<usize> {
    // SAFETY: sysconf has no preconditions.
    let (pages, size) = unsafe { (libc::sysconf(libc::_SC_PHYS_PAGES), libc::sysconf(libc::_SC_PAGESIZE)) };
    usize::try_from(pages).ok()?.checked_mul(usize::try_from(size).ok()?)
}

fn cgroup_limit() -> Option<usize> {
    let groups = std::fs::read_to_string("/proc/self/cgroup").ok()?;
    least_limit(&groups, Path::new("/sys/fs/cgroup"))
}

/// The least memory limit of the listed control groups and their ancestors, in version 1 or 2.
fn least_limit(groups: &str, root: &Path) -> Option<usize> {
    let of_line = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
        let (mount, file) = match controllers {
            "" => (root.to_owned(), "memory.max"),
            _ if controllers.split(',').any(|name| name == "memory") => (root.join("memory"), "memory.limit_in_bytes"),
            _ => return None,
        };
        let read = |group: &Path| {
            let text = std::fs::read_to_string(mount.join(group).join(file)).ok()?;
            text.trim().parse::<usize>().ok()
        };
        Path::new(group.trim_start_matches('/'))
            .ancestors()
            .filter_map(read)
            .min()
    };
    groups.lines().filter_map(of_line).min()
}

#[cfg(test)]
mod tests {
    use super::{least_limit, parse_size};

    #[test]
    fn sizes_have_binary_units() {
        for text in ["2GiB", "2GB", "2g", "2048 MiB", "2147483648"] {
            assert_eq!(parse_size(text), Ok(2 << 30), "{text}");
        }
        assert_eq!(parse_size("1.5GiB"), Ok(3 << 29));
        for text in ["", "GiB", "2 parsecs", "-1GiB", "1MiB", "NaN", "1e30"] {
            assert!(parse_size(text).is_err(), "{text}");
        }
    }

    #[test]
    fn the_tightest_control_group_counts() {
        let root = tempfile::tempdir().unwrap();
        let write = |group: &str, file: &str, text: &str| {
            std::fs::create_dir_all(root.path().join(group)).unwrap();
            std::fs::write(root.path().join(group).join(file), text).unwrap();
        };
        write("slice", "memory.max", "3000\n");
        write("slice/service", "memory.max", "max\n");
        write("memory", "memory.limit_in_bytes", "2000\n");
        assert_eq!(least_limit("0::/slice/service\n", root.path()), Some(3000));
        assert_eq!(least_limit("4:memory:/container\n0::/\n", root.path()), Some(2000));
        assert_eq!(least_limit("0::/\n", root.path()), None);
    }
}
