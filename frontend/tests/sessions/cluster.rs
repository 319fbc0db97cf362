//! Sessions on different nodes: a client cannot tell which one it is connected to.

use std::time::{Duration, Instant};

use crate::client::{Client, Message, extended, frame};
use crate::nodes::Nodes;

async fn ok(client: &mut Client, text: &str) -> Vec<String> {
    let answer = client.query(text).await;
    assert!(!answer.iter().any(|line| line.starts_with("E ")), "{text}: {answer:?}");
    answer
}

async fn value(client: &mut Client, text: &str) -> String {
    let answer = ok(client, text).await;
    let row = answer.iter().find_map(|line| line.strip_prefix("D "));
    row.unwrap_or_else(|| panic!("{text}: {answer:?}")).to_owned()
}

async fn error(client: &mut Client, text: &str) -> String {
    let answer = client.query(text).await;
    let code = answer.iter().find_map(|line| line.strip_prefix("E "));
    code.unwrap_or_else(|| panic!("{text}: {answer:?}")).to_owned()
}

fn pid(client: &Client) -> i32 {
    i32::from_be_bytes(client.key[..4].try_into().expect("a slice of four bytes"))
}

/// Waits until a session is blocked by another, as a third one sees it.
async fn until_blocked(watcher: &mut Client, pid: i32) -> String {
    loop {
        let blocking = value(watcher, &format!("select pg_blocking_pids({pid})")).await;
        if blocking != "{}" {
            return blocking;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn definitions_of_one_node_are_those_of_all_when_their_commit_is_answered() {
    let nodes = Nodes::start().await;
    let [mut a, mut b, mut c] = nodes.connect_all().await;
    for round in 0..3 {
        ok(&mut a, "create table t (id int primary key, v int)").await;
        ok(&mut b, "insert into t select i, i from generate_series(1, 20) i").await;
        // Often enough to have a cached plan.
        for _ in 0..3 {
            assert_eq!(value(&mut c, "select sum(v) from t").await, "210");
            assert_eq!(value(&mut c, "select * from t where id = 7").await, "7|7");
        }
        ok(&mut c, "prepare one (int) as select * from t where id = $1").await;
        assert_eq!(value(&mut c, "execute one (8)").await, "8|8");
        ok(&mut b, "alter table t add column w text default 'new'").await;
        assert_eq!(value(&mut c, "select * from t where id = 7").await, "7|7|new");
        assert_eq!(error(&mut c, "execute one (8)").await, "0A000");
        ok(&mut b, "alter table t drop column v").await;
        assert_eq!(error(&mut c, "select sum(v) from t").await, "42703");
        assert_eq!(value(&mut a, "select * from t where id = 7").await, "7|new");
        ok(&mut a, "create view s as select id from t").await;
        assert_eq!(value(&mut b, "select count(*) from s").await, "20");
        ok(&mut c, "create or replace view s as select id from t where id > 15").await;
        assert_eq!(value(&mut b, "select count(*) from s").await, "5");
        ok(&mut a, "alter table t rename to u").await;
        assert_eq!(error(&mut b, "select count(*) from t").await, "42P01");
        assert_eq!(value(&mut b, "select count(*) from u").await, "20");
        ok(&mut c, "drop view s").await;
        ok(&mut b, "drop table u").await;
        assert_eq!(error(&mut a, "select count(*) from u").await, "42P01");
        ok(&mut c, "deallocate one").await;
        ok(&mut c, &format!("create role r{round} login")).await;
        ok(&mut c, &format!("create database d{round}")).await;
        let mut other = nodes
            .connect_as(round % 3, &format!("r{round}"), &format!("d{round}"))
            .await;
        assert_eq!(value(&mut other, "select current_user").await, format!("r{round}"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_of_all_nodes_are_seen_cancelled_and_ended_from_any() {
    stop_sessions_of_other_nodes().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "bounds elapsed time: make bench"]
async fn timed_cancellation_across_nodes() {
    // The aim is 100 ms for an optimised build on an idle machine.
    tests::within(
        "cancel across nodes",
        stop_sessions_of_other_nodes().await,
        Duration::from_secs(2),
    );
}

/// Cancels, times out and terminates sessions that wait on other nodes. Returns the longest time one took to stop.
async fn stop_sessions_of_other_nodes() -> Duration {
    let nodes = Nodes::start().await;
    let [mut a, mut b, mut c] = nodes.connect_all().await;
    let pids: Vec<i32> = [&a, &b, &c].map(pid).into();
    let seen = value(&mut a, "select count(distinct pid) from pg_stat_activity").await;
    assert_eq!(seen, "3");
    ok(&mut a, "create table t (id int primary key, v int)").await;
    ok(&mut a, "insert into t select i, i from generate_series(1, 9) i").await;
    ok(&mut a, "begin; update t set v = 0").await;
    let mut slowest = Duration::ZERO;
    for way in 0..4 {
        // Whatever shard the row is on, some of these wait on another node.
        let id = way + 1;
        b.send(b'Q', format!("update t set v = 1 where id = {id}\0").as_bytes())
            .await;
        assert_eq!(until_blocked(&mut c, pids[1]).await, format!("{{{}}}", pids[0]));
        let waits = format!("select count(*) from pg_locks where pid = {} and not granted", pids[1]);
        assert_ne!(value(&mut c, &waits).await, "0");
        let began = Instant::now();
        match way {
            0 | 1 => assert_eq!(
                value(&mut c, &format!("select pg_cancel_backend({})", pids[1])).await,
                "t"
            ),
            // To the wrong node, as a load balancer would.
            _ => {
                let mut other = Client::open(nodes.nodes[way % 3].sql).await;
                let packet = [&16_u32.to_be_bytes()[..], &80_877_102_u32.to_be_bytes(), &b.key].concat();
                other.write(&packet).await;
                assert_eq!(other.read().await, None);
            }
        }
        assert_eq!(b.answer().await[0], "E 57014");
        slowest = slowest.max(began.elapsed());
    }
    let began = Instant::now();
    ok(&mut b, "set statement_timeout = '100ms'").await;
    assert_eq!(error(&mut b, "update t set v = 1").await, "57014");
    slowest = slowest.max(began.elapsed());
    assert_eq!(
        value(&mut a, &format!("select pg_terminate_backend({})", pids[2])).await,
        "t"
    );
    assert_eq!(c.read().await.map(|message| message.tag), Some('E'));
    assert_eq!(value(&mut a, "select pg_cancel_backend(2147483647)").await, "f");
    slowest
}

#[tokio::test(flavor = "multi_thread")]
async fn deadlocks_over_nodes_have_one_victim() {
    let nodes = Nodes::start().await;
    let [mut a, _, mut c] = nodes.connect_all().await;
    ok(&mut a, "create table t (id int primary key, v int)").await;
    ok(&mut a, "insert into t values (1, 1), (2, 2)").await;
    for (first, second) in [
        ("update t set v = 3 where id = 1", "update t set v = 3 where id = 2"),
        ("select pg_advisory_xact_lock(7)", "update t set v = 3 where id = 1"),
        ("select pg_advisory_xact_lock(7)", "select pg_advisory_xact_lock(8)"),
    ] {
        let (mut a, mut b) = (nodes.connect(0).await, nodes.connect(1).await);
        ok(&mut a, &format!("begin; {first}")).await;
        ok(&mut b, &format!("begin; {second}")).await;
        a.send(b'Q', format!("{second}\0").as_bytes()).await;
        until_blocked(&mut c, pid(&a)).await;
        b.send(b'Q', format!("{first}\0").as_bytes()).await;
        let (answer, is_first) = tokio::select! {
            answer = a.answer() => (answer, true),
            answer = b.answer() => (answer, false),
        };
        let (mut one, mut other) = if is_first { (a, b) } else { (b, a) };
        ok(&mut one, "rollback").await;
        let rest = other.answer().await;
        ok(&mut other, "rollback").await;
        let victims = [&answer, &rest].map(|answer| answer[0] == "E 40P01");
        assert!(victims[0] != victims[1], "{first}; {second}: {answer:?} {rest:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn advisory_locks_are_those_of_the_cluster() {
    let nodes = Nodes::start().await;
    let [mut a, mut b, mut c] = nodes.connect_all().await;
    ok(&mut a, "select pg_advisory_lock(42)").await;
    assert_eq!(value(&mut b, "select pg_try_advisory_lock(42)").await, "f");
    assert_eq!(value(&mut c, "select pg_try_advisory_lock(42)").await, "f");
    assert_eq!(value(&mut a, "select pg_try_advisory_lock(42)").await, "t");
    assert_eq!(value(&mut b, "select pg_try_advisory_lock(43)").await, "t");
    let shown = "select pid from pg_locks where locktype = 'advisory' and objid = 42";
    assert_eq!(value(&mut c, shown).await, pid(&a).to_string());
    b.send(b'Q', b"select pg_advisory_lock(42)\0").await;
    assert_eq!(until_blocked(&mut c, pid(&b)).await, format!("{{{}}}", pid(&a)));
    assert_eq!(value(&mut a, "select pg_advisory_unlock(42)").await, "t");
    assert_eq!(value(&mut a, "select pg_advisory_unlock(42)").await, "t");
    assert_eq!(b.answer().await[1], "C SELECT 1");
    ok(&mut b, "select pg_advisory_unlock_all()").await;
    ok(&mut c, "begin; select pg_advisory_xact_lock(1, 2)").await;
    assert_eq!(value(&mut a, "select pg_try_advisory_lock(1, 2)").await, "f");
    ok(&mut c, "commit").await;
    assert_eq!(value(&mut a, "select pg_try_advisory_lock(1, 2)").await, "t");
    // A session that ends gives them back.
    drop(a);
    while value(&mut b, "select pg_try_advisory_lock(1, 2)").await == "f" {}
}

/// A notification as `channel payload`.
fn heard(message: &Message) -> String {
    let text = String::from_utf8_lossy(&message.body[4..]).into_owned();
    text.replace('\0', " ").trim_end().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn notifications_reach_the_sessions_of_all_nodes_in_one_order() {
    let nodes = Nodes::start().await;
    let [mut a, mut b, mut c] = nodes.connect_all().await;
    for client in [&mut a, &mut b, &mut c] {
        ok(client, "listen news").await;
    }
    ok(&mut b, "begin; notify news, 'undone'; rollback").await;
    let mut told = Vec::new();
    for round in 0..5 {
        for client in [&mut a, &mut b, &mut c] {
            let payload = format!("{round}.{}", pid(client));
            ok(client, &format!("notify news, '{payload}'")).await;
            told.push(format!("news {payload}"));
        }
    }
    for client in [&mut a, &mut b, &mut c] {
        // What was committed before is there before the answer to the next statement; the rest came with earlier answers.
        client.send(b'Q', b"select 1\0").await;
        let messages = client.until(b'Z').await;
        let last: Vec<String> = messages
            .iter()
            .filter(|message| message.tag == 'A')
            .map(heard)
            .collect();
        assert!(told.ends_with(&last), "{last:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn notifications_commit_while_a_node_is_down() {
    notify_while_a_node_is_down().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "bounds elapsed time: make bench"]
async fn timed_notifications_while_a_node_is_down() {
    // Waiting for that node each time would take a second for each.
    tests::within(
        "five notifications, one node down",
        notify_while_a_node_is_down().await,
        Duration::from_secs(4),
    );
}

/// Returns the duration of five notifications that follow the first one.
async fn notify_while_a_node_is_down() -> Duration {
    let nodes = Nodes::start().await;
    let home = nodes.home().await;
    let mut client = nodes.connect(home).await;
    nodes.network.isolate(1 + (home as u64 + 1) % 3);
    ok(&mut client, "notify news, 'first'").await;
    let began = Instant::now();
    for _ in 0..5 {
        ok(&mut client, "notify news").await;
    }
    began.elapsed()
}

#[tokio::test(flavor = "multi_thread")]
async fn sequences_and_known_paths_are_the_same_on_all_nodes() {
    let nodes = Nodes::start().await;
    let [mut a, mut b, mut c] = nodes.connect_all().await;
    ok(&mut a, "create sequence s").await;
    let mut last = 0;
    for _ in 0..20 {
        for client in [&mut a, &mut b, &mut c] {
            let next: i64 = value(client, "select nextval('s')").await.parse().unwrap();
            assert!(next > last, "{next} after {last}");
            last = next;
        }
    }
    ok(&mut b, "select setval('s', 1000)").await;
    assert_eq!(value(&mut c, "select nextval('s')").await, "1001");
    assert_eq!(value(&mut b, "select currval('s')").await, "1000");
    assert_eq!(value(&mut a, "select last_value from s").await, "1001");
    ok(&mut a, "create table d (id int primary key, doc jsonb)").await;
    for (id, client) in [&mut a, &mut b, &mut c].into_iter().enumerate() {
        let document = format!("{{\"m{id}\": {id}}}");
        ok(client, &format!("insert into d values ({id}, '{document}')")).await;
    }
    let paths = "select string_agg(path, ' ' order by path) from cambium.json_paths where table_name = 'd'";
    for client in [&mut a, &mut b, &mut c] {
        assert_eq!(value(client, paths).await, "$ $.m0 $.m1 $.m2");
    }
    ok(&mut b, "alter table d alter column doc set (closed = true)").await;
    ok(&mut c, "update d set doc = '{\"m1\": 5}'").await;
    assert!(
        error(&mut c, "update d set doc = '{\"m7\": 5}'")
            .await
            .starts_with("23")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn temporary_tables_are_the_sessions_own_and_go_with_their_node() {
    let nodes = Nodes::start().await;
    let [mut a, mut b, mut c] = nodes.connect_all().await;
    for (id, client) in [&mut a, &mut b, &mut c].into_iter().enumerate() {
        ok(client, &format!("create temp table t as select {id} as id")).await;
    }
    for (id, client) in [&mut a, &mut b, &mut c].into_iter().enumerate() {
        assert_eq!(value(client, "select id from t").await, id.to_string());
    }
    drop(a);
    let left = "select count(*) from pg_namespace where nspname like 'pg\\_temp\\_%'";
    while value(&mut b, left).await != "2" {}
}

#[tokio::test(flavor = "multi_thread")]
async fn large_scans_and_sizes_are_right_wherever_the_shards_are() {
    let nodes = Nodes::start_patient().await;
    let [mut a, mut b, mut c] = nodes.connect_all().await;
    ok(&mut a, "create table t (id int primary key, v int, t text)").await;
    ok(
        &mut a,
        "insert into t select i, i % 10, repeat('x', 100) from generate_series(1, 20000) i",
    )
    .await;
    for client in [&mut a, &mut b, &mut c] {
        let sums = "select count(*), sum(v) from t";
        assert_eq!(value(client, sums).await, "20000|90000");
        let joined = "select count(*) from t x join t y on x.id = y.id + 1 where y.v = 3";
        assert_eq!(value(client, joined).await, "2000");
        for id in [1, 77, 4096, 19999] {
            assert_eq!(
                value(client, &format!("select id from t where id = {id}")).await,
                id.to_string()
            );
        }
    }
    ok(&mut b, "checkpoint").await;
    let explained = ok(&mut b, "explain (costs off) select count(*) from t").await;
    assert!(explained.contains(&"D Nodes: 1, 2, 3".to_owned()), "{explained:?}");
    let sizes = "select pg_table_size('t') > 10000";
    for client in [&mut a, &mut b, &mut c] {
        assert_eq!(value(client, sizes).await, "t");
    }
    let id = value(&mut b, "begin; update t set v = 0 where id < 10; select txid_current()").await;
    ok(&mut b, "commit").await;
    assert_eq!(value(&mut c, &format!("select txid_status({id})")).await, "committed");
}

/// The nodes that EXPLAIN names.
async fn nodes_of(client: &mut Client, statement: &str) -> String {
    let explained = ok(client, &format!("explain (costs off) {statement}")).await;
    let nodes = explained.iter().find_map(|line| line.strip_prefix("D Nodes: "));
    nodes.unwrap_or_else(|| panic!("{statement}: {explained:?}")).to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn explain_names_one_node_for_a_change_that_only_concerns_its_shard() {
    let nodes = Nodes::start().await;
    let mut client = nodes.connect(0).await;
    ok(&mut client, "create table t (id int primary key, v int)").await;
    ok(&mut client, "create table u (id int primary key, v int, w int unique)").await;
    for id in 1..=9 {
        for (table, change) in [
            ("t", "delete from t"),
            ("t", "update t set v = v + 1"),
            ("u", "update u set v = 0"),
        ] {
            let read = nodes_of(&mut client, &format!("select v from {table} where id = {id}")).await;
            assert!(["1", "2", "3"].contains(&read.as_str()), "{read}");
            let changed = nodes_of(&mut client, &format!("{change} where id = {id}")).await;
            assert_eq!(changed, read, "{change} where id = {id}");
        }
    }
    // Entries of unique indexes, rows with a new key and what subqueries read may be anywhere.
    for change in [
        "update t set v = 0",
        "update t set id = 2 where id = 1",
        "update t set v = (select max(v) from t) where id = 1",
        "update u set w = 0 where id = 1",
        "delete from u where id = 1",
    ] {
        assert_eq!(nodes_of(&mut client, change).await, "1, 2, 3", "{change}");
    }
}

/// Whoever has seen no row yet is not told to try again.
#[tokio::test(flavor = "multi_thread")]
async fn reads_by_key_outlive_the_leader_of_their_shard() {
    let nodes = Nodes::start().await;
    let [mut a, mut b, _] = nodes.connect_all().await;
    ok(&mut a, "create table t (id int primary key)").await;
    ok(&mut a, "insert into t select generate_series(1, 50)").await;
    let mut id = 1;
    while nodes_of(&mut a, &format!("select id from t where id = {id}")).await != "3" {
        id += 1;
    }
    let read = format!("select id from t where id = {id}");
    nodes.network.isolate(3);
    b.write(&[extended(&read), frame(b'S', &[])].concat()).await;
    assert_eq!(value(&mut a, &read).await, id.to_string());
    let answer = b.answer().await;
    assert!(answer.contains(&format!("D {id}")), "{answer:?}");
}

/// Who needs a snapshot asks the leader of the meta group for it, and waits while there is none.
#[tokio::test(flavor = "multi_thread")]
async fn rows_are_written_by_key_without_a_snapshot() {
    // On a busy machine another leader may be there before the statements are through.
    for _ in 0..5 {
        let nodes = Nodes::start().await;
        let home = nodes.home().await;
        let (asked, leader) = ((home + 1) % 3, (home + 2) % 3);
        let mut client = nodes.connect(asked).await;
        ok(&mut client, "create table t (id int primary key, v int)").await;
        ok(&mut client, "create table log (v int)").await;
        ok(&mut client, "insert into t select i, i from generate_series(1, 50) i").await;
        let mut id = 1;
        while nodes_of(&mut client, &format!("select v from t where id = {id}")).await != (leader + 1).to_string() {
            id += 1;
        }
        let update = format!("update t set v = v + 1 where id = {id}");
        let select = format!("select v from t where id = {id}");
        let insert = "insert into log values (1)";
        // Plans are made, and numbers of rows reserved.
        for statement in ["begin", &update, &select, insert, "commit", "begin"] {
            ok(&mut client, statement).await;
        }
        nodes.network.isolate(home as u64 + 1);
        ok(&mut client, &update).await;
        assert_eq!(value(&mut client, &select).await, (id + 2).to_string());
        ok(&mut client, insert).await;
        let others = [asked, leader].map(|node| &nodes.nodes[node].services.planner.node);
        if others.iter().all(|node| node.home_term().is_none()) {
            return;
        }
    }
    panic!("each time the statements waited for another leader");
}

/// Asks until the answer is this one.
async fn until(client: &mut Client, text: &str, wanted: &str) {
    while value(client, text).await != wanted {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_that_is_content_with_old_rows_reads_on_when_its_node_is_cut_off() {
    const IS_PAST: &str = "select current_setting('cambium.read_timestamp') <> ''";
    let nodes = Nodes::start().await;
    let [mut a, _, mut c] = nodes.connect_all().await;
    ok(&mut a, "create table t (id int primary key, v int)").await;
    ok(&mut a, "insert into t select i, i from generate_series(1, 50) i").await;
    assert_eq!(value(&mut c, IS_PAST).await, "f");
    ok(&mut c, "set cambium.read_staleness = '1min'").await;
    assert_eq!(value(&mut c, "show cambium.read_staleness").await, "1min");
    until(&mut c, IS_PAST, "t").await;
    // What a session has written it sees at once, whatever it is content with.
    ok(&mut c, "insert into t values (51, 51)").await;
    assert_eq!(value(&mut c, "select count(*) from t").await, "51");
    // Elsewhere it has no effect, and says so once.
    let notices = |answer: &[String]| answer.iter().filter(|line| line.starts_with('N')).count();
    assert_eq!(notices(&ok(&mut c, "begin; select v from t where id = 7").await), 1);
    assert_eq!(notices(&ok(&mut c, "select v from t where id = 7; commit").await), 0);
    assert_eq!(error(&mut c, "set cambium.read_timestamp = 'now'").await, "55P02");

    until(&mut c, IS_PAST, "t").await;
    nodes.network.isolate(3);
    ok(&mut a, "update t set v = 0").await;
    for _ in 0..2 {
        assert_eq!(value(&mut c, "select count(*), sum(v) from t").await, "51|1326");
        assert_eq!(value(&mut c, "select v from t where id = 7").await, "7");
    }
    assert_eq!(value(&mut c, "select v from t where v > 50 order by v").await, "51");
    let block = "begin read only; select sum(v) from t; commit";
    assert_eq!(value(&mut c, block).await, "1326");
    let explained = ok(&mut c, "explain (costs off) select count(*) from t").await;
    assert!(explained.contains(&"D Nodes: 3".to_owned()), "{explained:?}");
    assert!(
        explained.iter().any(|line| line.starts_with("D Read Timestamp: 2")),
        "{explained:?}"
    );
    // Rows that are too old are no answer.
    ok(
        &mut c,
        "set cambium.read_staleness = '1ms'; set statement_timeout = '300ms'",
    )
    .await;
    assert_eq!(error(&mut c, "select sum(v) from t").await, "57014");
    ok(&mut c, "set statement_timeout = 0; set cambium.read_staleness = '1h'").await;
    assert_eq!(value(&mut c, "select sum(v) from t").await, "1326");
    nodes.network.heal();
    until(&mut c, "select sum(v) from t", "0").await;
}
