//! Bounds on connections: before login, when idle, and when sessions or open files run out.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use tests::cluster::Cluster;
use tests::{PATIENCE, Server, binary};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_postgres::error::SqlState;

use crate::client::{Client, Node};
use crate::secured::{log_in, refuses, until};

/// A client that has been asked for its SCRAM mechanism.
async fn asked_for_a_password(node: &Node) -> Result<Client> {
    let mut client = Client::open(node.running.sql).await;
    client.startup(3 << 16, &[("user", "cambium")]).await;
    ensure!(client.read().await.is_some_and(|request| request.tag == 'R'));
    Ok(client)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_message_before_login_is_refused_by_its_header() -> Result<()> {
    let node = Node::start_with(&["--auth", "scram", "--max-connections", "1"]).await;
    // It takes no session from the others.
    let _stalled = asked_for_a_password(&node).await?;
    for (tag, length) in [(b'Q', 150_u32 << 20), (b'd', 1 << 20), (b'p', 70_000)] {
        let mut client = asked_for_a_password(&node).await?;
        client.write(&[&[tag][..], &length.to_be_bytes()].concat()).await;
        ensure!(client.read().await.is_some_and(|error| error.text() == "08P01"));
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_sessions_are_for_superusers() -> Result<()> {
    let options = [
        "--shards",
        "1",
        "--max-connections",
        "3",
        "--superuser-reserved-connections",
        "1",
    ];
    let mut cluster = Cluster::alone(&options).await?;
    let port = cluster.sql_port(1);
    let is_refused = async |user, words: &str| {
        let error = log_in(port, user, "").await.err();
        let error = error.as_ref().and_then(|error| error.as_db_error());
        error.is_some_and(|error| *error.code() == SqlState::TOO_MANY_CONNECTIONS && error.message().contains(words))
    };
    let root = cluster.connect(1).await?;
    root.batch_execute("CREATE ROLE ann LOGIN").await?;
    let ann = log_in(port, "ann", "").await?;
    ensure!(
        ann.query_one("SHOW superuser_reserved_connections", &[])
            .await?
            .get::<_, &str>(0)
            == "1"
    );
    ensure!(is_refused("ann", "reserved for non-replication superuser connections").await);
    let last = cluster.connect(1).await?;
    ensure!(is_refused("cambium", "too many clients already").await);
    drop((ann, last));
    until("a session is free", async || Ok(log_in(port, "ann", "").await.is_ok())).await?;
    cluster.options.clear();
    refuses(
        &mut cluster,
        &["--max-connections", "2", "--superuser-reserved-connections", "2"],
        "less than",
    )
    .await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_connections_are_closed() -> Result<()> {
    let node = Node::start_with(&["--node", "off", "--authentication-timeout", "1"]).await;
    let (sql, http) = (node.running.sql, node.running.http.context("an HTTP port")?);
    let mut streams = Vec::new();
    for (address, sent) in [
        (sql, ""),
        (sql, "\0\0"),
        (http, ""),
        (http, "GET /hea"),
        (http, "GET /health HTTP/1.1\r\nhost: localhost\r\n\r\n"),
        (
            http,
            "POST /admin/orders HTTP/1.1\r\ncontent-type: application/json\r\ncontent-length: 9\r\n\r\n[",
        ),
    ] {
        let mut stream = TcpStream::connect(address).await?;
        stream.write_all(sent.as_bytes()).await?;
        streams.push((stream, sent));
    }
    for (mut stream, sent) in streams {
        // An orderly end or a reset.
        let ended = timeout(PATIENCE, stream.read_to_end(&mut Vec::new())).await;
        ensure!(ended.is_ok(), "{sent:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn silent_connections_leave_files_for_storage_and_room_for_clients() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut command = Command::new("sh");
    command.args(["-c", r#"ulimit -Sn 128 && ulimit -Hn 256 && exec "$0" "$@""#]);
    command.arg(binary()?);
    let options = ["--shards", "1", "--node", "127.0.0.1:0", "--max-connections", "50"];
    let server = Server::start_by(command, &folder.path().join("data"), &options)?;
    let limits = std::fs::read_to_string(format!("/proc/{}/limits", server.pid()))?;
    let files = limits.lines().find_map(|line| line.strip_prefix("Max open files"));
    ensure!(files.and_then(|line| line.split_whitespace().next()) == Some("256"));

    let client = server.connect().await?;
    let row = client
        .query_one("SELECT sql_address, http_address, node_address FROM cambium.nodes", &[])
        .await?;
    let addresses: [&str; 3] = [row.get(0), row.get(1), row.get(2)];
    let mut silent = Vec::new();
    for address in addresses {
        for _ in 0..100 {
            silent.push(TcpStream::connect(address).await?);
        }
    }
    // Both queue behind the silent ones, so that those have all been accepted by then.
    let mut probe = TcpStream::connect(addresses[1]).await?;
    probe.write_all(b"GET /health HTTP/1.0\r\n\r\n").await?;
    let mut answer = String::new();
    probe.read_to_string(&mut answer).await?;
    ensure!(answer.starts_with("HTTP/1.0 200"), "{answer}");
    let client = server.connect().await?;
    client
        .batch_execute("CREATE TABLE t AS SELECT generate_series(1, 100) AS id")
        .await?;
    client.batch_execute("CHECKPOINT").await?;
    let open_count = std::fs::read_dir(format!("/proc/{}/fd", server.pid()))?.count();
    ensure!(open_count < 200, "{open_count} files are open");
    server.stop()
}
