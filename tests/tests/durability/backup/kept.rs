//! Backups that released versions wrote restore with this build. `tests/fixtures/make-backup` describes them.

use std::process::Command;

use anyhow::{Result, ensure};
use tests::cluster::Cluster;

use super::{Location, answers};
use crate::released::{fixtures, read_transcript, replay};

#[tokio::test]
async fn a_backup_of_format_1_restores() -> Result<()> {
    let mut cluster = Cluster::empty()?;
    let mut tar = Command::new("tar");
    tar.arg("-xJf").arg(fixtures().join("backup-1.tar.xz"));
    ensure!(tar.arg("-C").arg(cluster.directory()).status()?.success());
    let location = Location(cluster.directory().join("backups"));
    cluster.add(&[])?;
    let moment = std::fs::read_to_string(cluster.directory().join("moment"))?;
    location.restore(&cluster.data(1), &["--at", &moment, "--shards", "2"])?;
    cluster.restart(1).await?;
    let found = answers(
        &cluster.connect(1).await?,
        &["TABLE kept ORDER BY 1", "DROP TABLE kept"],
    )
    .await?;
    assert_eq!(found, ["2|b|{\"n\": 1}\n3|c|{\"n\": 2}", ""]);
    replay(&cluster, 1, &read_transcript(&fixtures().join("format-8/reads.txt"))?).await?;
    cluster.stop_all().await?;
    tests::check(&cluster.data(1))?;
    cluster.finish().await
}
