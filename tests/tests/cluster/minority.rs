//! Minority: what clients hear of a leader that cannot reach the others any more.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tests::cluster::{Cluster, PATIENCE};
use tokio::time::timeout;
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;

/// The statement timeout of a client that has one.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The node that leads the only shard of user tables.
async fn leader(cluster: &Cluster) -> Result<usize> {
    let (_, overview) = cluster.get(1, "/admin/cluster").await?;
    let leader = overview["shards"][1]["leader"].as_u64();
    Ok(usize::try_from(leader.context("nobody leads")?)?)
}

async fn open(cluster: &Cluster, node: usize, setup: &str) -> Result<Client> {
    let client = cluster.connect(node).await?;
    client.batch_execute(setup).await?;
    Ok(client)
}

#[tokio::test(flavor = "multi_thread")]
async fn commits_of_a_leader_that_was_cut_off_are_answered() -> Result<()> {
    commit_without_a_quorum().await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "bounds elapsed time: make bench"]
async fn timed_commits_without_a_quorum() -> Result<()> {
    let [hasty, patient] = commit_without_a_quorum().await?;
    tests::within(
        "COMMIT without a quorum, timeout of 2 s",
        hasty,
        TIMEOUT + Duration::from_secs(1),
    );
    tests::within("COMMIT without a quorum, no timeout", patient, Duration::from_secs(30));
    Ok(())
}

/// Returns how long COMMIT took to fail, with a statement timeout and without one.
async fn commit_without_a_quorum() -> Result<[Duration; 2]> {
    let mut cluster = Cluster::alone(&["--shards", "1"]).await?;
    cluster.join(1).await?;
    cluster.join(1).await?;
    cluster.settle().await?;
    let node = leader(&cluster).await?;
    let setup = open(&cluster, node, "CREATE TABLE t (id int PRIMARY KEY)").await?;
    let hasty = format!(
        "BEGIN; INSERT INTO t VALUES (1); SET statement_timeout = {}",
        TIMEOUT.as_millis()
    );
    let hasty = open(&cluster, node, &hasty).await?;
    let patient = open(&cluster, node, "BEGIN; INSERT INTO t VALUES (2)").await?;

    let others: Vec<usize> = cluster.running().into_iter().filter(|other| *other != node).collect();
    for other in &others {
        cluster.pause(*other)?;
    }
    let began = Instant::now();
    let commit = async |client: &Client| (timeout(PATIENCE, client.batch_execute("COMMIT")).await, began.elapsed());
    let ((hasty_told, hasty_took), (patient_told, patient_took)) = tokio::join!(commit(&hasty), commit(&patient));
    for other in &others {
        cluster.resume(*other)?;
    }
    cluster.settle().await?;
    for (client, told, id) in [(&hasty, hasty_told, 1), (&patient, patient_told, 2)] {
        let error = told
            .with_context(|| format!("client {id} was not answered"))?
            .err()
            .context("a commit succeeded without a quorum")?;
        assert_eq!(
            error.code(),
            Some(&SqlState::T_R_STATEMENT_COMPLETION_UNKNOWN),
            "{error:?}"
        );
        let hint = error.as_db_error().and_then(|told| told.hint()).context("no hint")?;
        let number = hint.split('\'').nth(1).context("no number")?;
        client.batch_execute("SET statement_timeout = 0").await?;
        // The commit is in progress until the resumed nodes have settled it one way or the other.
        let ask = format!("SELECT pg_xact_status('{number}')");
        let settled = async {
            loop {
                let status: Option<String> = match client.query_one(&ask, &[]).await {
                    // The election may not be over yet.
                    Err(error) if error.code() == Some(&SqlState::CANNOT_CONNECT_NOW) => Some("in progress".into()),
                    row => row?.get(0),
                };
                if status.as_deref() != Some("in progress") {
                    return anyhow::Ok(status);
                }
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        let status = timeout(PATIENCE, settled)
            .await
            .context("the commit stays in progress")??;
        let look = format!("SELECT EXISTS (SELECT FROM t WHERE id = {id})");
        let exists: bool = client.query_one(&look, &[]).await?.get(0);
        ensure!(
            matches!(
                (status.as_deref(), exists),
                (Some("committed"), true) | (Some("aborted"), false)
            ),
            "client {id}: {status:?}, and the row is there: {exists}"
        );
    }
    setup.batch_execute("INSERT INTO t VALUES (3)").await?;
    cluster.finish().await?;
    Ok([hasty_took, patient_took])
}

/// A client that knows several nodes goes on to the next one; it would wait for ever for a connection that nobody answers.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_waits_for_the_others_says_so() -> Result<()> {
    let mut cluster = Cluster::start(3).await?;
    cluster.stop_all().await?;
    cluster.spawn(2)?;
    let told = async {
        loop {
            let refused = cluster.connect(2).await.err().context("it serves alone")?;
            // Before it listens there is no code.
            if let Some(code) = refused.downcast::<tokio_postgres::Error>()?.code() {
                return anyhow::Ok(code.clone());
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let told = timeout(PATIENCE, told).await??;
    ensure!(told == SqlState::CANNOT_CONNECT_NOW, "{told:?}");
    for node in [1, 3] {
        cluster.spawn(node)?;
    }
    for node in 1..=3 {
        cluster.ready(node).await?;
    }
    cluster.finish().await
}
