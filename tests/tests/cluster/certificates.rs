//! With certificates: who has none of the cluster's, or another node's, gets in nowhere.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use tests::binary;
use tests::cluster::Cluster;

/// Makes an authority, and certificates of nodes 1 to 3.
pub fn certificates(folder: &Path) -> Result<()> {
    let run = |arguments: &[&str]| {
        let made = Command::new(binary()?)
            .arg("cert")
            .args(arguments)
            .arg("--certs")
            .arg(folder)
            .output()?;
        ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        anyhow::Ok(())
    };
    run(&["create-ca", "--cluster", "shop"])?;
    ensure!(run(&["create-ca"]).is_err(), "an authority is written over");
    for node in ["1", "2", "3"] {
        run(&["create-node", node])?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_without_a_valid_certificate_get_in_nowhere() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (ours, theirs) = (folder.path().join("ours"), folder.path().join("theirs"));
    certificates(&ours)?;
    certificates(&theirs)?;
    let certs = |folder: &Path, node: u32| folder.join(format!("node-{node}")).to_string_lossy().into_owned();

    let mut cluster = Cluster::alone(&["--shards", "2", "--certs", &certs(&ours, 1)]).await?;
    cluster
        .connect(1)
        .await?
        .batch_execute("CREATE TABLE kept AS SELECT 1 AS id")
        .await?;
    cluster.options = vec!["--shards".into(), "2".into()];
    let join = cluster.node_address(1);
    let second = cluster.add(&["--join", &join, "--certs", &certs(&ours, 2)])?;
    cluster.restart(second).await?;
    let client = cluster.connect(second).await?;
    ensure!(client.query_one("SELECT id FROM kept", &[]).await?.get::<_, i32>(0) == 1);

    // Another authority's, none at all, and one of a node that is there already.
    for certs in [Some(certs(&theirs, 3)), None, Some(certs(&ours, 2))] {
        let mut options = vec!["--join", &join];
        options.extend(certs.iter().flat_map(|certs| ["--certs", certs]));
        let wrong = cluster.add(&options)?;
        cluster.spawn(wrong)?;
        let asked = cluster
            .log_says(wrong, &["does not answer yet", "cannot be given"])
            .await?;
        ensure!(!matches!(cluster.get(wrong, "/ready").await, Ok((200, _))), "{asked}");
        // It may have ended by itself.
        cluster.kill(wrong)?;
        let (_, nodes) = cluster.get(1, "/admin/nodes").await?;
        ensure!(nodes.as_array().map(Vec::len) == Some(2), "{nodes}");
    }
    cluster.restart_all().await?;
    cluster.settle().await?;
    cluster.finish().await
}
