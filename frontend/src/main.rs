//! cambium: the binary.

use std::process::ExitCode;

use frontend::server::log::{self, LogFormat};
use frontend::server::options::{Command, Options};
use frontend::server::repair::maybe_restart;
use storage::memory::heap::Counted;

/// The allocator: many small, short-lived values on many threads. It is counted for the memory budget.
#[global_allocator]
static ALLOCATOR: Counted<mimalloc::MiMalloc> = Counted(mimalloc::MiMalloc);

/// Each session that sleeps or has a turn keeps a thread, and a pool without one to spare would stall all sessions.
const BLOCKING_THREADS_MAX: usize = 1 << 15;

fn main() -> ExitCode {
    frontend::server::memory::fit_allocator();
    storage::open_files::raise_limit();
    match start() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("cambium: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn start() -> anyhow::Result<()> {
    let options = Options::read()?;
    log::start(match &options.command {
        Command::Start(start) => start.log_format,
        Command::Check(_)
        | Command::Init(_)
        | Command::Recover(_)
        | Command::Backup(_)
        | Command::Restore(_)
        | Command::Import(_)
        | Command::Export(_)
        | Command::Node(_)
        | Command::Shard(_)
        | Command::Cert(_)
        | Command::Completions { .. } => LogFormat::Text,
    });
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .thread_name("session")
        .max_blocking_threads(BLOCKING_THREADS_MAX)
        .enable_all()
        .build()?;
    let is_server = matches!(options.command, Command::Start(_));
    let _raft_threads = is_server.then(txn::threads::start).transpose()?;
    let result = runtime.block_on(Box::pin(async {
        match options.command {
            Command::Start(start) => frontend::server::run(*start).await.map_err(maybe_restart),
            Command::Init(directory) => frontend::tools::recover::init(&directory),
            Command::Recover(options) => frontend::tools::recover::run(&options).await,
            Command::Backup(backup) => backup.run(),
            Command::Restore(restore) => restore.run(),
            Command::Import(import) => Box::pin(import.run()).await,
            Command::Export(export) => Box::pin(export.run()).await,
            Command::Check(check) => frontend::server::check(check).await,
            Command::Node(tool) => frontend::tools::node::run(&tool).await,
            Command::Shard(tool) => frontend::tools::shard::run(&tool).await,
            Command::Cert(command) => frontend::tools::cert::run(&command),
            Command::Completions { shell } => frontend::tools::completions::print(shell),
        }
    }));
    planner::threads::stop();
    result
}
