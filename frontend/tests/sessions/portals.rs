//! Portals, cursors and prepared statements in the extended protocol.

use crate::client::{Client, Node, bind, execute, extended, frame, lines, parse};

/// Sends messages and a Sync, and returns the answer.
async fn exchange(client: &mut Client, messages: &[Vec<u8>]) -> Vec<String> {
    client.write(&[messages.concat(), frame(b'S', b"")].concat()).await;
    client.answer().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cursor_takes_parameters() {
    let node = Node::start().await;
    let mut client = node.connect().await;
    for types in [&[][..], &[23]] {
        client.query("begin").await;
        let declare = parse("", b"declare k cursor for select $1::int + 1", types);
        client
            .write(&[declare, frame(b'D', b"S\0"), frame(b'S', b"")].concat())
            .await;
        let described = client.until(b'Z').await;
        assert_eq!(lines(&described), ["1", "t", "n", "Z T"]);
        assert_eq!(described[1].body, b"\0\x01\0\0\0\x17");
        let opened = exchange(&mut client, &[bind("", "", &[Some(b"41")], 0), execute("", 0)]).await;
        assert_eq!(opened, ["2", "C DECLARE CURSOR", "Z T"]);
        assert_eq!(client.query("fetch all k").await, ["D 42", "C FETCH 1", "Z T"]);
        let without_value = client.query("declare j cursor for select $1::int").await;
        assert_eq!(without_value, ["E 42P02", "Z E"]);
        client.query("rollback").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn create_table_as_takes_parameters() {
    let node = Node::start().await;
    let mut client = node.connect().await;
    for text in [
        &b"create table made as select $1 + 1 as n, $2 as t"[..],
        b"select $1 + 1 as n, $2 as t into made",
    ] {
        let messages = [
            parse("", text, &[20]),
            bind("", "", &[Some(b"6"), Some(b"x")], 0),
            execute("", 0),
        ];
        assert_eq!(exchange(&mut client, &messages).await, ["1", "2", "C SELECT 1", "Z I"]);
        let rows = client
            .query("select n, pg_typeof(n), t from made; drop table made")
            .await;
        assert_eq!(rows[0], "D 7|bigint|x");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn move_and_fetch_work_on_a_portal_before_and_after_execute() {
    let node = Node::start().await;
    let mut client = node.connect().await;
    client.query("begin").await;
    let series = parse("", b"select generate_series(1, 9)", &[]);
    exchange(&mut client, &[series, bind("p", "", &[], 0)]).await;
    assert_eq!(client.query("move forward 3 p").await, ["C MOVE 3", "Z T"]);
    assert_eq!(exchange(&mut client, &[execute("p", 1)]).await, ["D 4", "s", "Z T"]);
    assert_eq!(client.query("move 4 p").await, ["C MOVE 4", "Z T"]);
    let rest = exchange(&mut client, &[execute("p", 0)]).await;
    assert_eq!(rest, ["D 9", "C SELECT 1", "Z T"]);
    assert_eq!(client.query("fetch p").await, ["C FETCH 0", "Z T"]);

    let show = parse("", b"show work_mem", &[]);
    let fetched = exchange(&mut client, &[show, bind("q", "", &[], 0), extended("fetch q")]).await;
    assert_eq!(fetched, ["1", "2", "1", "2", "D 4MB", "C FETCH 1", "Z T"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_portal_sees_the_rows_of_its_bind() {
    let node = Node::start().await;
    let mut client = node.connect().await;
    client
        .query("create table seat (n int); insert into seat values (1)")
        .await;
    client.query("begin").await;
    exchange(
        &mut client,
        &[parse("", b"select n from seat", &[]), bind("p", "", &[], 0)],
    )
    .await;
    client.query("update seat set n = 2; savepoint s; select 1 / 0").await;
    assert_eq!(exchange(&mut client, &[execute("p", 0)]).await, ["E 25P02", "Z E"]);
    client.query("rollback to s").await;
    let rows = exchange(&mut client, &[execute("p", 0)]).await;
    assert_eq!(rows, ["D 1", "C SELECT 1", "Z T"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn statements_and_portals_that_name_themselves_are_errors() {
    let node = Node::start().await;
    let mut client = node.connect().await;
    for text in [&b"execute me"[..], b"fetch me"] {
        let messages = [parse("me", text, &[]), bind("me", "me", &[], 0), execute("me", 0)];
        let answer = exchange(&mut client, &messages).await;
        assert!(answer[2].starts_with("E "), "{answer:?}");
        assert_eq!(client.query("deallocate me").await, ["C DEALLOCATE", "Z I"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_void_parameter_is_left_out_of_a_call() {
    let node = Node::start().await;
    let mut client = node.connect().await;
    for text in [&b"select * from upper($1, $2)"[..], b"select upper($1, $2)"] {
        let values = bind("", "", &[None, Some(b"a")], 0);
        let answer = exchange(&mut client, &[parse("", text, &[2278, 1043]), values, execute("", 0)]).await;
        assert_eq!(answer, ["1", "2", "D A", "C SELECT 1", "Z I"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_binary_record_names_the_types_of_its_fields() {
    let node = Node::start().await;
    let mut client = node.connect().await;
    let select = parse("", b"select row(pg_sleep(0), null::int, 'a'::varchar)", &[]);
    client
        .write(&[select, bind("", "", &[], 1), execute("", 0), frame(b'S', b"")].concat())
        .await;
    let numbers = [3, 2278, 0, 23, -1, 1043, 1].map(i32::to_be_bytes).concat();
    assert_eq!(client.until(b'Z').await[2].body[6..], [&numbers[..], b"a"].concat());
}

#[tokio::test(flavor = "multi_thread")]
async fn extreme_binary_parameters_are_refused() {
    let node = Node::start().await;
    let mut client = node.connect().await;
    let level = |inner: i32| [1, 2249, 12 * inner + 4].map(i32::to_be_bytes).concat();
    let nested_record: Vec<u8> = (0..100_000).rev().flat_map(level).chain([0; 4]).collect();
    let furthest_zone = [0, 0, i32::MIN].map(i32::to_be_bytes).concat();
    for (oid, value, error) in [
        (2249, &nested_record[..], "E 54001"),
        (1266, &furthest_zone[..], "E 22009"),
    ] {
        let messages = [parse("", b"select $1", &[oid]), bind("", "", &[Some(value)], 1)];
        assert_eq!(exchange(&mut client, &messages).await, ["1", error, "Z I"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn protocol_statements_and_portals_are_listed() {
    let node = Node::start().await;
    let mut client = node.connect().await;
    client.query("begin").await;
    let messages = [
        parse("s", b" select $1::int;", &[]),
        bind("p", "s", &[Some(b"1")], 0),
        parse("", b"select 2", &[]),
    ];
    exchange(&mut client, &messages).await;
    let statements =
        "select name, statement, parameter_types, from_sql, generic_plans + custom_plans from pg_prepared_statements";
    assert_eq!(
        client.query(statements).await,
        ["D s| select $1::int;|{integer}|f|1", "C SELECT 1", "Z T"]
    );
    let cursors = "select name, statement, is_holdable, is_scrollable from pg_cursors";
    assert_eq!(
        client.query(cursors).await,
        ["D p| select $1::int;|f|f", "C SELECT 1", "Z T"]
    );
    assert_eq!(node.connect().await.query(statements).await, ["C SELECT 0", "Z I"]);
    exchange(&mut client, &[frame(b'C', b"Pp\0"), frame(b'C', b"Ss\0")]).await;
    assert_eq!(client.query(statements).await, ["C SELECT 0", "Z T"]);
    assert_eq!(client.query(cursors).await, ["C SELECT 0", "Z T"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn answers_wait_for_flush_but_errors_do_not() {
    let node = Node::start().await;
    let (mut client, mut observer) = (node.connect().await, node.connect().await);
    // Each statement is sent when the one before has run, so the server has had to wait for input in between.
    for key in 1..=3 {
        client
            .write(&extended(&format!("select pg_advisory_lock({key})")))
            .await;
        let held = format!("select count(*) from pg_locks where locktype = 'advisory' and objid = {key}");
        while observer.query(&held).await[0] != "D 1" {}
    }
    let early = client.stream.try_read(&mut [0]);
    assert_eq!(early.map_err(|error| error.kind()), Err(std::io::ErrorKind::WouldBlock));
    client.send(b'H', b"").await;
    for _ in 1..=3 {
        assert_eq!(lines(&client.until(b'C').await), ["1", "2", "D", "C SELECT 1"]);
    }
    client.write(&extended("selec")).await;
    assert_eq!(lines(&client.until(b'E').await), ["E 42601"]);
}
