//! Where passwords are demanded, all three ports want a credential.

use anyhow::{Result, ensure};
use clap::Parser;
use frontend::server::options::{Command, Options};
use frontend::server::run::Running;
use tests::cluster::Cluster;
use tokio::net::TcpStream;
use tokio_postgres::error::SqlState;

use crate::secured::{
    CLUSTER_SECRET, PASSWORD, basic, demanding_passwords, file, log_in, metric, refuses, start, tool,
};

#[tokio::test(flavor = "multi_thread")]
async fn http_wants_a_role_to_look_and_a_superuser_to_change() -> Result<()> {
    let mut cluster = demanding_passwords()?;
    start(&mut cluster, &[]).await?;
    let client = log_in(cluster.sql_port(1), "cambium", PASSWORD).await?;
    let roles = "CREATE ROLE ann LOGIN PASSWORD 'a'; CREATE ROLE bare LOGIN; CREATE ROLE team PASSWORD 't'";
    client.batch_execute(roles).await?;
    let (root, ann) = (basic("cambium", PASSWORD), basic("ann", "a"));
    let change = async |headers: &str| cluster.page_with(1, "POST", "/admin/orders", headers, "[]").await;
    for (path, anonymous, plain) in [
        ("/health", 200, 200),
        ("/ready", 200, 200),
        ("/metrics", 401, 200),
        ("/admin/cluster", 401, 200),
        ("/admin/digests", 401, 403),
    ] {
        for (headers, expected) in [("", anonymous), (&ann, plain), (&root, 200)] {
            let (status, page) = cluster.page_with(1, "GET", path, headers, "").await?;
            ensure!(status == expected, "{path} with {headers}: {status} {page}");
        }
    }
    for (headers, expected) in [
        (String::new(), 401),
        ("authorization: Basic !!\r\n".to_owned(), 401),
        (ann.clone(), 403),
        (format!("{root}origin: http://elsewhere.test\r\n"), 403),
        (format!("{root}forwarded: for=proxy\r\n"), 200),
        (root, 200),
    ] {
        ensure!(change(&headers).await?.0 == expected, "{headers}");
    }
    // A wrong password, no such role, no password, no right to log in: the same answer.
    for (user, password) in [("ann", "b"), ("nobody", "a"), ("bare", ""), ("team", "t")] {
        let (status, page) = change(&basic(user, password)).await?;
        ensure!(status == 401 && page.contains(&format!(r#"password authentication failed for user \"{user}\""#)));
    }
    client.batch_execute("ALTER ROLE ann SUPERUSER PASSWORD 'new'").await?;
    ensure!(change(&ann).await?.0 == 401 && change(&basic("ann", "new")).await?.0 == 200);

    let http = format!("127.0.0.1:{}", cluster.http_port(1));
    let refused = tool(&["node", "list", "--http", &http], None).err();
    ensure!(refused.is_some_and(|error| error.to_string().contains("--password-file")));
    ensure!(tool(&["node", "list", "--http", &http], Some(PASSWORD))?.contains("active"));
    let password = file(cluster.directory(), "ann", "new\n", 0o600)?;
    tool(
        &[
            "shard",
            "split",
            "1",
            "--http",
            &http,
            "--user",
            "ann",
            "--password-file",
            &password,
        ],
        None,
    )?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_initial_password_is_set_once() -> Result<()> {
    let mut cluster = Cluster::empty()?;
    let node = cluster.add(&["--shards", "1", "--auth", "scram", "--public-metrics"])?;
    cluster.set_environment(node, "CAMBIUM_INITIAL_PASSWORD", PASSWORD);
    cluster.restart(node).await?;
    let client = log_in(cluster.sql_port(node), "cambium", PASSWORD).await?;
    client.batch_execute("ALTER ROLE cambium PASSWORD 'second'").await?;
    cluster.restart_all().await?;
    log_in(cluster.sql_port(node), "cambium", "second").await?;
    let refused = log_in(cluster.sql_port(node), "cambium", PASSWORD).await.err();
    ensure!(refused.is_some_and(|error| error.code() == Some(&SqlState::INVALID_PASSWORD)));
    ensure!(cluster.get(node, "/admin/nodes").await?.0 == 401);
    for port in ["sql", "http"] {
        ensure!(metric(&cluster, node, &format!("failed_logins_total{{port=\"{port}\"")).await? == Some(1.0));
    }
    for (text, words) in [("\n", "is empty"), ("a\nb\n", "one line")] {
        let path = file(cluster.directory(), "password", text, 0o600)?;
        refuses(&mut cluster, &["--initial-password-file", &path], words).await?;
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn joining_needs_the_secret() -> Result<()> {
    let mut cluster = demanding_passwords()?;
    let (demanding, folder) = (cluster.options.clone(), cluster.directory().to_owned());
    let demanding: Vec<&str> = demanding.iter().map(String::as_str).collect();
    let secret = file(&folder, "secret", CLUSTER_SECRET, 0o600)?;
    let with_secret = ["--cluster-secret-file", &secret];

    // Without a credential the node serves, and its node port is closed.
    start(&mut cluster, &[]).await?;
    let first = cluster.node_address(1);
    ensure!(TcpStream::connect(&first).await.is_err());
    cluster.set_options(1, &[&demanding[..], &with_secret, &["--public-metrics"]].concat());
    cluster.restart_all().await?;
    for _ in 2..=3 {
        let node = start(&mut cluster, &[&with_secret[..], &["--join", &first]].concat()).await?;
        log_in(cluster.sql_port(node), "cambium", PASSWORD).await?;
    }
    refuses(&mut cluster, &["--join", &first], "--cluster-secret-file").await?;
    for (text, mode, words) in [
        ("short", 0o600, "shorter than 32"),
        (CLUSTER_SECRET, 0o644, "chmod 600"),
    ] {
        let path = file(&folder, "bad", text, mode)?;
        refuses(&mut cluster, &["--cluster-secret-file", &path], words).await?;
    }

    // A process that demands no passwords itself, with another secret or none.
    cluster.options.clear();
    let other = file(&folder, "other", &CLUSTER_SECRET.replace('0', "1"), 0o600)?;
    for options in [&["--cluster-secret-file", &other][..], &[]] {
        let node = cluster.add(&[options, &["--join", &first]].concat())?;
        cluster.spawn(node)?;
        cluster.log_says(node, &["does not answer yet"]).await?;
        cluster.kill(node)?;
    }
    ensure!(metric(&cluster, 1, "failed_logins_total{port=\"node\"").await? >= Some(1.0));
    let client = log_in(cluster.sql_port(3), "cambium", PASSWORD).await?;
    ensure!(client.query("SELECT 1 FROM cambium.nodes", &[]).await?.len() == 3);

    // A member does not go on without its credential.
    cluster.stop(3).await?;
    cluster.set_options(3, &demanding);
    ensure!(
        cluster
            .refused(3)
            .await?
            .contains("node 3 of a cluster: where passwords are demanded")
    );
    cluster.set_environment(3, "CAMBIUM_CLUSTER_SECRET", CLUSTER_SECRET);
    cluster.restart(3).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_foreign_host_is_refused_on_loopback() -> Result<()> {
    let cluster = Cluster::alone(&["--shards", "1", "--http-host", "proxy.test,other.test"]).await?;
    for (host, expected) in [
        ("localhost:8080", 200),
        ("127.0.0.1", 200),
        ("[::1]:1", 200),
        ("Proxy.test:443", 200),
        ("elsewhere.test", 403),
        ("localhost.elsewhere.test", 403),
        ("elsewhere.test@localhost", 403),
        ("localhost\r\nhost: elsewhere.test", 403),
        ("", 403),
    ] {
        for path in ["/admin/cluster", "/metrics"] {
            let (status, _) = cluster
                .page_with(1, "GET", path, &format!("host: {host}\r\n"), "")
                .await?;
            ensure!(status == expected, "{host}{path}: {status}");
        }
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_http_and_node_ports_can_be_off() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data").display().to_string();
    let arguments = [
        "cambium",
        "start",
        "--data",
        &data,
        "--sql",
        "127.0.0.1:0",
        "--http",
        "off",
        "--node",
        "off",
    ];
    let Command::Start(options) = Options::parse_from(arguments).command else {
        panic!("the arguments are those of `start`");
    };
    let running = Running::start(&options).await?;
    ensure!(running.http.is_none());
    let client = log_in(running.sql.port(), "cambium", "").await?;
    let row = client
        .query_one(
            "SELECT node_address IS NULL AND http_address IS NULL FROM cambium.nodes",
            &[],
        )
        .await?;
    ensure!(row.get::<_, bool>(0));
    running.stop().await;
    Ok(())
}
