//! What operators use: the admin pages of every node, orders in SQL, `cambium node` and `cambium shard`, readiness, metrics, logs.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tests::binary;
use tests::cluster::{Cluster, PATIENCE, read_past};
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;

/// Runs `cambium node …` against a node, and returns what it prints.
async fn tool(cluster: &Cluster, asked: usize, arguments: &[&str]) -> Result<String> {
    run(cluster, asked, &[&["node"][..], arguments].concat()).await
}

/// Runs a subcommand of `cambium` against a node, and returns what it prints.
async fn run(cluster: &Cluster, asked: usize, arguments: &[&str]) -> Result<String> {
    let mut command = Command::new(binary()?);
    let http = format!("127.0.0.1:{}", cluster.http_port(asked));
    command.args(arguments).args(["--http", &http]);
    let output = tokio::task::spawn_blocking(move || command.output()).await??;
    ensure!(
        output.status.success(),
        "{arguments:?}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?)
}

/// Waits until a page of a node is as it should be.
async fn wait(cluster: &Cluster, node: usize, path: &str, is_so: impl Fn(u16, &Value) -> bool) -> Result<()> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let (status, page) = cluster.get(node, path).await?;
        if is_so(status, &page) {
            return Ok(());
        }
        ensure!(Instant::now() < deadline, "{path} of node {node}: {status} {page}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_answers_for_the_cluster_and_takes_orders() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "3"]).await?;
    let alone = cluster.get(1, "/admin/cluster").await?.1;
    ensure!(
        alone["nodes"].as_array().map(Vec::len) == Some(1) && alone["cluster"].is_null(),
        "{alone}"
    );
    cluster.join(1).await?;
    cluster.join(2).await?;
    cluster.settle().await?;

    for node in 1..=3 {
        let get = async |path: &str| cluster.get(node, path).await;
        for path in [
            "/health",
            "/ready",
            "/admin/health",
            "/admin/moves",
            "/admin/nodes/2/health",
            "/admin/shards/1/health",
        ] {
            let (status, page) = get(path).await?;
            ensure!(status == 200 && !page.is_null(), "{path}: {status} {page}");
        }
        for path in [
            "/admin/nodes/9",
            "/admin/shards/9",
            "/admin/replicas/1/9",
            "/admin/nodes/9/health",
        ] {
            ensure!(get(path).await?.0 == 404, "{path}");
        }
        ensure!(get("/admin/nodes").await?.1.as_array().map(Vec::len) == Some(3));
        ensure!(get("/admin/nodes/2").await?.1["state"] == "active");
        ensure!(get("/admin/shards").await?.1.as_array().map(Vec::len) == Some(4));
        ensure!(get("/admin/shards/1").await?.1["voters"] == json!([1, 2, 3]));
        ensure!(get("/admin/replicas").await?.1.as_array().map(Vec::len) == Some(12));
        ensure!(get("/admin/replicas/1/3").await?.1["is_healthy"] == true);
        let (_, metrics) = cluster.page(node, "GET", "/metrics", "").await?;
        ensure!(metrics.contains("cambium_replica_leads{shard=\"1\"}"), "{metrics}");
    }

    // Settings told to one node are those of all.
    let (status, changed) = cluster.ask(2, "PUT", "/admin/settings", r#"{"moves_max": 2}"#).await?;
    ensure!(
        status == 200 && changed["moves_max"] == 2 && changed["replicas"] == 3,
        "{changed}"
    );
    ensure!(cluster.get(3, "/admin/settings").await?.1 == changed);
    let both = r#"{"replicas": 2, "shard_bytes_max": 1073741824}"#;
    let (status, refused) = cluster.ask(2, "PUT", "/admin/settings", both).await?;
    ensure!(status == 409 && refused["error"].is_string(), "{refused}");
    ensure!(cluster.get(3, "/admin/settings").await?.1 == changed, "all or none");

    // Orders, by the tool.
    let listed = tool(&cluster, 3, &["list"]).await?;
    ensure!(listed.lines().count() == 4 && listed.contains("active"), "{listed}");
    let status = tool(&cluster, 1, &["status"]).await?;
    ensure!(
        status.starts_with("3 of 3 nodes are up, 4 of 4 shards are healthy"),
        "{status}"
    );
    let drained = tool(&cluster, 1, &["drain", "2"]).await?;
    ensure!(drained.ends_with("node 2 is draining\n"), "{drained}");
    ensure!(cluster.get(1, "/admin/nodes/2").await?.1["leader_count"] == 0);
    ensure!(
        tool(&cluster, 2, &["status", "2"]).await?.contains("voter"),
        "it keeps its replicas"
    );
    let activated = tool(&cluster, 3, &["activate", "2"]).await?;
    ensure!(activated == "node 2 is active\n", "{activated}");
    let unknown = tool(&cluster, 1, &["drain", "9"]).await;
    ensure!(unknown.is_err_and(|error| error.to_string().contains("there is no node 9")));
    cluster.settle().await?;

    // A node that is registered and never comes can be taken away again.
    let uuid = "6f1c3f0a-8a53-4b5e-9f0e-3f7f0f9a0b11";
    let new = json!({ "uuid": uuid, "node": "127.0.0.1:1" }).to_string();
    let (status, registered) = cluster.ask(3, "POST", "/admin/nodes", &new).await?;
    ensure!(status == 200 && registered["node"] == 4, "{registered}");
    ensure!(cluster.ask(3, "DELETE", "/admin/nodes/4", "").await?.0 == 200);
    wait(&cluster, 1, "/admin/nodes/4", |_, node| {
        node["state"] == "decommissioned"
    })
    .await?;
    // Nobody misses it.
    wait(&cluster, 1, "/admin/health", |_, health| {
        health["nodes_down"] == json!([])
    })
    .await?;
    for node in 1..=3 {
        let (_, metrics) = cluster.page(node, "GET", "/metrics", "").await?;
        ensure!(!metrics.contains("cambium_node_up{node=\"4\"}"), "{metrics}");
    }

    // Web pages that are open on this machine, and whoever is behind a proxy there, have no say.
    for header in [
        "Origin: http://example.com",
        "Sec-Fetch-Site: cross-site",
        "X-Forwarded-For: 10.0.0.9",
        "Forwarded: for=10.0.0.9",
    ] {
        let headers = format!("{header}\r\n");
        let (status, text) = cluster
            .page_with(3, "POST", "/admin/shards/2/split", &headers, "")
            .await?;
        ensure!(status == 403 && text.contains("proxies"), "{header}: {status} {text}");
        let (status, _) = cluster.page_with(3, "GET", "/admin/shards/2", &headers, "").await?;
        ensure!(status == 200, "{header}: they may look");
        let (status, _) = cluster.page_with(3, "GET", "/admin/digests", &headers, "").await?;
        ensure!(status == 403, "{header}: all data is read for that");
    }

    // A shard is split whichever node is asked.
    a_split_tells_how_much_is_copied(&cluster).await?;
    wait(&cluster, 1, "/admin/shards/2", |_, shard| {
        shard["split_into"] == json!([4, 5])
    })
    .await?;
    let (status, refused) = cluster.ask(2, "POST", "/admin/shards/2/split", "").await?;
    ensure!(status == 409 && refused["error"].is_string(), "{refused}");
    cluster.settle().await?;
    ensure!(cluster.get(2, "/admin/shards/5").await?.1["voters"] == json!([1, 2, 3]));

    // Ready means that a linearizable read is possible; one node of three cannot promise it.
    read_past(&cluster.connect(1).await?).await?;
    cluster.kill(2)?;
    cluster.kill(3)?;
    wait(&cluster, 1, "/ready", |status, _| status == 503).await?;
    wait(&cluster, 1, "/admin/health", |status, _| status == 503).await?;
    ensure!(
        cluster.get(1, "/health").await?.0 == 200,
        "its process is worth keeping"
    );
    the_last_node_tells_of_the_others(&cluster).await?;
    cluster.restart(2).await?;
    wait(&cluster, 1, "/ready", |status, _| status == 200).await?;
    cluster.restart(3).await?;
    cluster.settle().await?;
    cluster.finish().await
}

/// Begins to split shard 2. Somebody holds locks of it for long: its halves are made, and do not take over before he has ended.
async fn a_split_tells_how_much_is_copied(cluster: &Cluster) -> Result<()> {
    let holder = cluster.connect(1).await?;
    for statements in [
        "CREATE TABLE item (id int PRIMARY KEY)",
        "INSERT INTO item SELECT i FROM generate_series(1, 100) AS g(i)",
        "BEGIN; SELECT id FROM item FOR UPDATE; SELECT pg_sleep(1.1)",
    ] {
        holder.batch_execute(statements).await?;
    }
    let (status, moved) = cluster.ask(3, "POST", "/admin/shards/2/split", "").await?;
    ensure!(status == 200, "{moved}");
    let is_copied = |moved: &Value| {
        let copied = &moved["copied"];
        moved["phase"] == "split: copied"
            && copied["bytes"].as_u64() > Some(0)
            && copied["bytes"] == copied["total_bytes"]
    };
    wait(cluster, 1, "/admin/moves", |_, moves| {
        moves.as_array().is_some_and(|moves| moves.iter().any(is_copied))
    })
    .await?;
    let query = "SELECT copied_bytes, total_bytes FROM cambium.moves WHERE shard_id = 2";
    let row = cluster.connect(2).await?.query_one(query, &[]).await?;
    let (copied, total): (i64, i64) = (row.get(0), row.get(1));
    ensure!(copied > 0 && copied == total, "{copied} of {total} bytes");
    Ok(holder.batch_execute("ROLLBACK").await?)
}

/// Node 1 is the last of three. It knows from what they said who is dead, since when, where that was and what it had.
async fn the_last_node_tells_of_the_others(cluster: &Cluster) -> Result<()> {
    // Longer than any node could be thought to be dead for that was never heard of.
    let is_dead = |node: &Value| node["is_alive"] == false && node["down_ms"].as_u64().is_some_and(|ms| ms > 5000);
    wait(cluster, 1, "/admin/nodes", |_, nodes| {
        nodes[0]["is_alive"] == true && is_dead(&nodes[1]) && is_dead(&nodes[2])
    })
    .await?;
    let (_, nodes) = cluster.get(1, "/admin/nodes").await?;
    for id in [2, 3] {
        let node = &nodes[id - 1];
        let is_known = node["addresses"]["node"] == cluster.node_address(id)
            && node["addresses"]["sql"] == format!("127.0.0.1:{}", cluster.sql_port(id))
            && node["is_ready"] == false
            && node["leader_count"] == 0
            && node["replica_count"].as_u64() > Some(1)
            && node["bytes"].as_u64() > Some(0);
        ensure!(is_known, "{node}");
    }
    ensure!(
        nodes[0]["is_ready"] == false,
        "it cannot promise a linearizable read: {nodes}"
    );
    let listed = tool(cluster, 1, &["list"]).await?;
    ensure!(listed.contains(&cluster.node_address(3)), "{listed}");
    let metrics = cluster.page(1, "GET", "/metrics", "").await?.1;
    ensure!(metrics.contains("cambium_nodes_alive 1"), "{metrics}");

    let client = cluster.connect(1).await?;
    let query = "SELECT node_id FROM cambium.nodes";
    let answered = client.query(query, &[]).await;
    ensure!(
        answered
            .as_ref()
            .is_err_and(|error| error.code() == Some(&SqlState::CANNOT_CONNECT_NOW)),
        "it cannot know what is true now: {answered:?}"
    );
    client.batch_execute("SET cambium.read_staleness = '1h'").await?;
    let rows = client
        .query(
            "SELECT node_id, is_alive, sql_address FROM cambium.nodes WHERE state = 'active' ORDER BY node_id",
            &[],
        )
        .await?;
    let told: Vec<(i64, bool, String)> = rows.iter().map(|row| (row.get(0), row.get(1), row.get(2))).collect();
    let expected = |id: usize| (id as i64, id == 1, format!("127.0.0.1:{}", cluster.sql_port(id)));
    ensure!(told == [expected(1), expected(2), expected(3)], "{told:?}");
    Ok(())
}

/// Whether a node has a replica of a shard that votes.
fn votes(shard: &Value, node: i64) -> bool {
    let voters = shard["voters"].as_array();
    voters.is_some_and(|voters| voters.contains(&json!(node)))
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_are_obeyed_whichever_way_they_come() -> Result<()> {
    let mut cluster = Cluster::alone(&["--shards", "2", "--log-format", "json"]).await?;
    for _ in 0..3 {
        cluster.join(1).await?;
    }
    cluster.settle().await?;
    let client = cluster.connect(2).await?;

    replicas_go_where_they_are_told(&cluster, &client).await?;
    settings_are_set_in_sql(&cluster, &client).await?;
    numbers_are_those_of_now(&cluster, &client).await?;

    // Several orders at once, each with its answer.
    let orders = r#"[{"drain": 3}, {"drain": 9}, {"split": 0}]"#;
    let (status, answers) = cluster.ask(1, "POST", "/admin/orders", orders).await?;
    let refused = [0usize, 1, 2].map(|at| answers[at]["error"].is_string());
    ensure!(status == 409 && refused == [false, true, true], "{answers}");
    ensure!(cluster.get(2, "/admin/nodes/3").await?.1["state"] == "draining");
    let (status, answers) = cluster.ask(1, "POST", "/admin/orders", r#"[{"activate": 3}]"#).await?;
    ensure!(status == 200, "{answers}");
    cluster.settle().await?;

    client.execute("SELECT cambium.decommission_node(4)", &[]).await?;
    cluster.wait(4).await?;
    cluster.settle().await?;
    nodes_are_ready_if_every_shard_is_served(&mut cluster, &client).await?;

    let log = std::fs::read_to_string(cluster.log(1))?;
    let lines = log.lines().filter(|line| line.starts_with('{'));
    let events: Vec<Value> = lines.map(serde_json::from_str).collect::<Result<_, _>>()?;
    ensure!(events.iter().any(|event| event["node"] == 1), "{log}");
    cluster.finish().await
}

async fn replicas_go_where_they_are_told(cluster: &Cluster, client: &Client) -> Result<()> {
    let healthy = "SELECT node_id FROM cambium.replicas WHERE shard_id = 1 AND is_healthy ORDER BY node_id";
    let rows = client.query(healthy, &[]).await?;
    let held: Vec<i64> = rows.iter().map(|row| row.get(0)).collect();
    let shard = cluster.get(3, "/admin/shards/1").await?.1;
    ensure!(shard["voters"] == json!(held), "{held:?}: {shard}");
    let spare = (1..=4).find(|node| !held.contains(node)).context("three of four")?;

    let place = format!("/admin/replicas/1/{spare}");
    let (status, shard) = cluster.ask(3, "PUT", &place, "").await?;
    ensure!(status == 200, "{shard}");
    wait(cluster, 1, "/admin/shards/1", |_, shard| votes(shard, spare)).await?;
    cluster.settle().await?;
    let away = "SELECT cambium.move_replica(1, $1, NULL)";
    client.execute(away, &[&spare]).await?;
    wait(cluster, 1, "/admin/shards/1", |_, shard| !votes(shard, spare)).await?;
    cluster.settle().await?;
    run(cluster, 2, &["shard", "move", "1", "--to", &spare.to_string()]).await?;
    wait(cluster, 1, "/admin/shards/1", |_, shard| votes(shard, spare)).await?;
    cluster.settle().await?;
    let listed = run(cluster, 4, &["shard", "list"]).await?;
    ensure!(listed.lines().count() == 4, "{listed}");

    for (method, path) in [("PUT", "/admin/replicas/1/9"), ("DELETE", "/admin/replicas/9/1")] {
        let (status, refused) = cluster.ask(1, method, path, "").await?;
        ensure!(status == 409 && refused["error"].is_string(), "{path}: {refused}");
    }
    Ok(())
}

async fn settings_are_set_in_sql(cluster: &Cluster, client: &Client) -> Result<()> {
    client
        .batch_execute(
            "SELECT cambium.set_moves_max(3);
             SELECT cambium.set_dead_after('10 min');
             SELECT cambium.set_shard_limit(pg_size_bytes('20 GB'))",
        )
        .await?;
    let (_, settings) = cluster.get(4, "/admin/settings").await?;
    let expected = json!({
        "replicas": 3,
        "dead_ms": 600_000,
        "moves_max": 3,
        "node_moves_max": 2,
        "shard_bytes_max": 20u64 << 30,
    });
    ensure!(settings == expected, "{settings}");
    for refused in [
        "set_replicas(2)",
        "set_moves_max(0)",
        "set_dead_after('1 ms')",
        "set_shard_limit(1)",
        "drain_node(9)",
        "split_shard(9)",
    ] {
        let answered = client.batch_execute(&format!("SELECT cambium.{refused}")).await;
        let code = answered.as_ref().err().and_then(|error| error.code());
        ensure!(
            code == Some(&SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE),
            "{refused}: {answered:?}"
        );
    }
    Ok(())
}

/// Commits are counted by shard and phase; and who leads the meta group no more says nothing of the cluster.
async fn numbers_are_those_of_now(cluster: &Cluster, client: &Client) -> Result<()> {
    let metrics = async |node: usize| anyhow::Ok(cluster.page(node, "GET", "/metrics", "").await?.1);
    client
        .batch_execute("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 100)")
        .await?;
    let of_client = metrics(2).await?;
    for shard in ["shard=\"1\"", "shard=\"2\""] {
        let is_counted = of_client.lines().any(|line| {
            line.starts_with("cambium_commit_seconds_count")
                && line.contains("phase=\"prepare\"")
                && line.contains(shard)
        });
        ensure!(is_counted, "{shard}: {of_client}");
    }

    let leader = cluster.get(1, "/admin/shards/0").await?.1["leader"].as_i64();
    let leader = leader.context("the meta group has a leader")?;
    ensure!(metrics(leader as usize).await?.contains("cambium_node_up"));
    client.execute("SELECT cambium.drain_node($1)", &[&leader]).await?;
    wait(cluster, 1, &format!("/admin/nodes/{leader}"), |_, node| {
        node["state"] == "draining" && node["leader_count"] == 0
    })
    .await?;
    let later = metrics(leader as usize).await?;
    ensure!(
        later.contains("cambium_nodes_alive 4") && !later.contains("cambium_node_up"),
        "{later}"
    );
    client.execute("SELECT cambium.activate_node($1)", &[&leader]).await?;
    cluster.settle().await
}

/// Three nodes are left. With one replica of each shard, one of them is enough to take a shard away, and not the registry.
async fn nodes_are_ready_if_every_shard_is_served(cluster: &mut Cluster, client: &Client) -> Result<()> {
    client.execute("SELECT cambium.set_replicas(1)", &[]).await?;
    wait(cluster, 1, "/admin/shards", |_, shards| {
        let voters = |at: usize| shards[at]["voters"].as_array().map(Vec::len);
        (voters(1), voters(2)) == (Some(1), Some(1))
    })
    .await?;
    cluster.settle().await?;
    let lone = cluster.get(1, "/admin/shards/1").await?.1["voters"][0].as_u64();
    let lone = lone.context("somebody has shard 1")? as usize;
    let other = if lone == 1 { 2 } else { 1 };
    cluster.kill(lone)?;
    wait(cluster, other, "/ready", |status, page| {
        status == 503 && page["shards_missing"] == json!([1])
    })
    .await?;
    cluster.restart(lone).await?;
    wait(cluster, other, "/ready", |status, page| {
        status == 200 && page["shards_missing"] == json!([])
    })
    .await
}

/// The usual way: the same machine, with a new disk.
#[tokio::test(flavor = "multi_thread")]
async fn a_dead_node_is_replaced_at_its_own_address() -> Result<()> {
    let mut cluster = Cluster::start(3).await?;
    cluster.kill(3)?;
    let http = format!("127.0.0.1:{}", cluster.http_port(1));
    let mut tool = Command::new(binary()?)
        .args(["node", "decommission", "3", "--http", &http])
        .stdout(Stdio::piped())
        .spawn()?;
    let said = BufReader::new(tool.stdout.take().context("its output is piped")?);
    let mut said = said.lines().map_while(Result::ok);
    ensure!(said.any(|line| line.contains("start one with --join")));
    std::fs::remove_dir_all(cluster.data(3))?;
    cluster.restart(3).await?;
    ensure!(said.any(|line| line == "node 3 is decommissioned"));
    ensure!(tool.wait()?.success());
    let (_, node) = cluster.get(3, "/admin/nodes/4").await?;
    ensure!(node["addresses"]["node"] == cluster.node_address(3), "{node}");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_escalation_is_counted() -> Result<()> {
    let cluster = Cluster::alone(&["--shards", "1"]).await?;
    let members: Vec<String> = (0..1010).map(|at| format!("\"k{at}\": 1")).collect();
    let update = format!("UPDATE t SET doc = doc || '{{{}}}'", members.join(", "));
    let client = cluster.connect(1).await?;
    client
        .batch_execute("CREATE TABLE t (doc jsonb); INSERT INTO t VALUES ('{}')")
        .await?;
    client.batch_execute(&update).await?;
    let (_, metrics) = cluster.page(1, "GET", "/metrics", "").await?;
    ensure!(
        metrics.contains("cambium_lock_escalations_total{level=\"row\"} 1"),
        "{metrics}"
    );
    Ok(())
}
