//! The workload of the chaos test on one node that is killed: what it checks must hold there before it says anything of a cluster.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use tests::Server;
use tests::workload::{self, Endpoints, History, Load};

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
    let load = Load::start(&endpoints, &history, 12);
    for _ in 0..KILLS {
        tokio::time::sleep(Duration::from_millis(rand::random_range(500..2500))).await;
        server.kill()?;
        server = Server::start(&data)?;
        endpoints.set(at(&server));
    }
    tokio::time::sleep(Duration::from_secs(2)).await;
    load.stop().await?;
    let tally = workload::judge(&server.connect().await?, &history).await?;
    println!("{tally}");
    for kind in ["transfer", "append", "count", "withdraw", "define"] {
        ensure!(
            tally.committed(kind) > 0,
            "nothing was tested: no {kind} was acknowledged"
        );
    }
    server.stop()
}
