//! The workload of the chaos test on one node that is killed: what it checks must hold there before it says anything of a cluster.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use tests::Server;
use tests::workload::{self, Clients, Endpoints, History, Load};

const KILLS: u32 = 4;

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn one_node_that_is_killed_keeps_its_promises_to_the_workload() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let data = directory.path().join("data");
    let mut server = Server::start(&data)?;
    workload::prepare(&server.connect().await?).await?;
    let at = |server: &Server| [("127.0.0.1".to_owned(), server.port())];
    let endpoints = Endpoints::new(at(&server));
    let history = Arc::new(History::default());
    let clients = Clients {
        count: 12,
        pause_max: Duration::ZERO,
        seed: tests::SEED,
    };
    let load = Load::start(&endpoints, &history, clients);
    let mut dice = StdRng::seed_from_u64(tests::SEED);
    for _ in 0..KILLS {
        history.await_commits(dice.random_range(30..150)).await?;
        server.kill()?;
        server = Server::start(&data)?;
        endpoints.set(at(&server));
    }
    history.await_commits(50).await?;
    history.await_each_kind().await?;
    load.stop().await?;
    let tally = workload::judge(&server.connect().await?, &history).await?;
    println!("{tally}");
    server.stop()
}
