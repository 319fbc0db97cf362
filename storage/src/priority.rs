//! Scheduling priority of the threads that run long queries.

/// Lets the other threads of the process go first when processors are short. It cannot be undone without privileges, and threads
/// that the caller starts inherit it.
#[cfg(target_os = "linux")]
pub fn lower_this_thread() {
    /// Gives such a thread about a third of the share of any other.
    const NICE_STEP: libc::c_int = 5;
    // SAFETY: neither call takes a pointer. On Linux both concern one thread: the first of the process, and the caller.
    unsafe {
        let of_process = libc::getpriority(libc::PRIO_PROCESS, std::process::id());
        // Where it is not allowed, the thread keeps its priority.
        libc::setpriority(libc::PRIO_PROCESS, 0, of_process + NICE_STEP);
    }
}

/// Does nothing: here a priority belongs to the whole process.
#[cfg(not(target_os = "linux"))]
pub fn lower_this_thread() {}
