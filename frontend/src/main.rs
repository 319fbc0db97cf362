//! cambium: the binary.

use std::process::ExitCode;

use frontend::server::log::{self, LogFormat};
use frontend::server::options::{Command, Options};

/// The allocator: many small, short-lived values on many threads.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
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
        Command::Check(_) | Command::Node(_) | Command::Shard(_) | Command::Cert(_) | Command::Completions { .. } => {
            LogFormat::Text
        }
    });
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let result = runtime.block_on(Box::pin(async {
        match options.command {
            Command::Start(start) => frontend::server::run(*start).await,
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
