//! The document API on the HTTP port.

use anyhow::{Context, Result};
use serde_json::{Value, json};
use tests::PATIENCE;
use tests::cluster::Cluster;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const JSON: &str = "Content-Type: application/json\r\n";
const MERGE: &str = "Content-Type: application/merge-patch+json\r\n";
const PATCH: &str = "Content-Type: application/json-patch+json\r\n";

#[derive(Debug)]
struct Answer {
    status: u16,
    etag: String,
    body: Value,
}

/// Sends a request such as `GET /cart/1` to the database `cambium`.
async fn send(port: u16, request: &str, headers: &str, body: &str) -> Result<Answer> {
    let (method, path) = request.split_once(' ').unwrap_or((request, ""));
    let mut stream = TcpStream::connect(("127.0.0.1", port)).await?;
    let length = match headers.contains("Content-Length") {
        true => String::new(),
        false => format!("Content-Length: {}\r\n", body.len()),
    };
    let head = format!("{method} /v1/cambium{path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n");
    let request = format!("{head}{length}{headers}\r\n{body}");
    stream.write_all(request.as_bytes()).await?;
    let mut text = String::new();
    tokio::time::timeout(PATIENCE, stream.read_to_string(&mut text)).await??;
    let (head, body) = text.split_once("\r\n\r\n").context("no answer")?;
    let etag = head.lines().find_map(|line| line.strip_prefix("etag: "));
    Ok(Answer {
        status: head[9..12].parse()?,
        etag: etag.unwrap_or_default().to_owned(),
        body: serde_json::from_str(body).unwrap_or_default(),
    })
}

async fn start() -> Result<(Cluster, tokio_postgres::Client, u16)> {
    let cluster = Cluster::alone(&[]).await?;
    let client = cluster.connect(1).await?;
    let table = "CREATE TABLE cart (id int PRIMARY KEY, doc jsonb CHECK (doc->>'state' <> 'bad'))";
    client.batch_execute(table).await?;
    let port = cluster.http_port(1);
    Ok((cluster, client, port))
}

#[tokio::test]
async fn documents_and_their_parts_are_resources() -> Result<()> {
    let (cluster, client, port) = start().await?;
    let odd = r#"CREATE SCHEMA s; CREATE TABLE s."a""b" (k varchar(9) PRIMARY KEY GENERATED ALWAYS AS (d->>'k') STORED, d jsonb)"#;
    client.batch_execute(odd).await?;
    let moved = r#"[{"op": "move", "from": "/0", "path": "/-"}]"#;
    for (request, headers, body, status) in [
        ("GET /cart/1", "", "", 404),
        ("PUT /cart/1/a", JSON, "1", 404),
        ("PUT /cart/1", JSON, "{}", 201),
        ("PUT /cart/1", JSON, r#"{"items": [1, 2], "old": 0}"#, 204),
        ("PUT /cart/1/items/-", JSON, "3", 204),
        ("PUT /cart/1/items/0", JSON, "9", 204),
        ("PUT /cart/1/items/-1", JSON, "9", 404),
        ("GET /cart/1/items/-1", "", "", 404),
        ("PATCH /cart/1/items/01", MERGE, "9", 404),
        ("PATCH /cart/1/items", PATCH, moved, 204),
        ("PUT /cart/1/a~1b%20%22", JSON, "{}", 204),
        ("PATCH /cart/1/a~1b%20%22", MERGE, r#"{"x": 1}"#, 204),
        ("PATCH /cart/1", MERGE, r#"{"state": "open"}"#, 204),
        ("DELETE /cart/1/old", "", "", 204),
        ("DELETE /cart/1/old", "", "", 404),
        ("PATCH /cart/1/none", MERGE, "{}", 404),
        (
            "PATCH /cart/1",
            PATCH,
            r#"[{"op": "test", "path": "/state", "value": 1}]"#,
            409,
        ),
        ("PATCH /cart/1", PATCH, "{}", 400),
        ("PUT /cart/1/state", JSON, "\"bad\"", 422),
        ("PUT /cart/1", JSON, "{", 400),
        ("PUT /cart/1", "", "{}", 415),
        (
            "PUT /cart/1",
            "Content-Type: application/json\r\nContent-Length: 99999999\r\n",
            "",
            413,
        ),
        ("PUT /cart/1", "Origin: http://example.org\r\n", "", 403),
        ("GET /cart/1%20OR%20true", "", "", 400),
        ("GET /cart/1?colour=red", "", "", 400),
        ("GET /cart;DROP%20TABLE%20cart/1", "", "", 404),
        ("PUT /s.a%22b/x'%2Fy", JSON, r#"{"k": "x'/y"}"#, 201),
        ("PUT /s.a%22b/x'%2Fy/k", JSON, "\"z\"", 422),
        ("PUT /s.a%22b/other", JSON, r#"{"k": "z"}"#, 422),
        ("DELETE /s.a%22b/x'%2Fy", "", "", 204),
    ] {
        let answer = send(port, request, headers, body).await?;
        assert_eq!(answer.status, status, "{request}: {answer:?}");
    }
    let expected = json!({"items": [2, 3, 9], "a/b \"": {"x": 1}, "state": "open"});
    assert_eq!(send(port, "GET /cart/1", "", "").await?.body, expected);
    assert_eq!(send(port, "GET /cart/1/items/2", "", "").await?.body, 9);
    assert_eq!(send(port, "GET /s.a%22b", "", "").await?.body["items"], json!([]));
    cluster.finish().await
}

#[tokio::test]
async fn each_path_has_its_own_tag_and_lock() -> Result<()> {
    let (cluster, client, port) = start().await?;
    let absent = format!("{JSON}If-None-Match: *\r\n");
    assert_eq!(
        send(port, "PUT /cart/1", &absent, r#"{"a": 1, "b": 1}"#).await?.status,
        201
    );
    assert_eq!(send(port, "PUT /cart/1", &absent, "{}").await?.status, 412);
    let tag = send(port, "GET /cart/1/a", "", "").await?.etag;
    let unchanged = format!("If-None-Match: \"x\", W/{tag}\r\n");
    assert_eq!(send(port, "GET /cart/1/a", &unchanged, "").await?.status, 304);
    client.batch_execute("BEGIN; UPDATE cart SET doc['b'] = '2'").await?;
    let matching = format!("{JSON}If-Match: {tag}\r\n");
    let stored = send(port, "PUT /cart/1/a", &matching, "5").await?;
    client.batch_execute("COMMIT").await?;
    assert_eq!(
        (stored.status, stored.etag),
        (204, send(port, "GET /cart/1/a", "", "").await?.etag)
    );
    assert_eq!(send(port, "PUT /cart/1/a", &matching, "6").await?.status, 412);

    // Racing increments by compare and swap lose none.
    let increment = async || {
        loop {
            let seen = send(port, "GET /cart/1/a", "", "").await?;
            let next = seen.body.as_i64().context("a number")? + 1;
            let matching = format!("{JSON}If-Match: {}\r\n", seen.etag);
            if send(port, "PUT /cart/1/a", &matching, &next.to_string()).await?.status != 412 {
                return anyhow::Ok(());
            }
        }
    };
    futures::future::try_join_all((0..8).map(|_| increment())).await?;
    assert_eq!(send(port, "GET /cart/1", "", "").await?.body, json!({"a": 13, "b": 2}));
    cluster.finish().await
}

#[tokio::test]
async fn a_batch_is_atomic_and_every_node_lists_it() -> Result<()> {
    let cluster = Cluster::start(3).await?;
    let client = cluster.connect(1).await?;
    let table = "CREATE TABLE cart (id int PRIMARY KEY, doc jsonb)";
    client.batch_execute(table).await?;
    let put = |id: i32| json!({"method": "PUT", "path": format!("/cart/{id}"), "body": {"n": id, "odd": id % 2 == 1}});
    let mut operations: Vec<Value> = (1..=12).map(put).collect();
    let batch = async |operations: &[Value]| {
        let body = json!({ "operations": operations }).to_string();
        send(cluster.http_port(2), "POST", JSON, &body).await
    };
    let list = async |query: &str| {
        let page = send(cluster.http_port(3), &format!("GET /cart?{query}"), "", "")
            .await?
            .body;
        let items = page["items"].as_array().context("no page")?;
        let numbers: Vec<&Value> = items.iter().map(|item| &item["document"]["n"]).collect();
        anyhow::Ok(json!([numbers, page["next"]]))
    };
    operations.push(json!({"method": "DELETE", "path": "/cart/99"}));
    let failed = batch(&operations).await?;
    assert_eq!((failed.status, &failed.body["error"]["operation"]), (404, &json!(12)));
    assert_eq!(list("").await?, json!([[], null]));
    operations[12] = json!({"method": "GET", "path": "/cart/7/n"});
    assert_eq!(batch(&operations).await?.body["results"][12]["body"], 7);
    let odd = "contains=%7B%22odd%22:true%7D&limit=4";
    assert_eq!(list(odd).await?, json!([[1, 3, 5, 7], "7"]));
    assert_eq!(list(&format!("{odd}&after=7")).await?, json!([[9, 11], null]));
    assert_eq!(list("where=$.n+%3E+10").await?, json!([[11, 12], null]));
    cluster.finish().await
}

#[tokio::test]
async fn a_request_has_the_privileges_of_its_role() -> Result<()> {
    let (cluster, client, port) = start().await?;
    let role = "INSERT INTO cart VALUES (1, '{}'); CREATE ROLE ann LOGIN PASSWORD 'pw'; GRANT SELECT ON cart TO ann";
    client.batch_execute(role).await?;
    // ann:pw and ann:no
    let (ann, wrong) = ("Authorization: Basic YW5uOnB3\r\n", "Authorization: Basic YW5uOm5v\r\n");
    let status = async |request, headers| anyhow::Ok(send(port, request, headers, "").await?.status);
    assert_eq!(status("GET /cart/1", "").await?, 200);
    assert_eq!(status("GET /cart/1", ann).await?, 200);
    assert_eq!(status("DELETE /cart/1", ann).await?, 403);
    assert_eq!(status("GET /cart/1", wrong).await?, 401);
    assert_eq!(status("GET /cart/1", "X-Forwarded-For: 192.0.2.1\r\n").await?, 401);
    client.batch_execute("REVOKE SELECT ON cart FROM ann").await?;
    assert_eq!(status("GET /cart", ann).await?, 403);
    client.batch_execute("ALTER ROLE cambium PASSWORD 'x'").await?;
    assert_eq!(status("GET /cart/1", "").await?, 401);
    cluster.finish().await
}
