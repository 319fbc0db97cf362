//! Clients and COPY data in other encodings than UTF-8.

use crate::client::{Client, Message, Node, bind, execute, frame, lines, parse};

async fn query(client: &mut Client, text: &[u8]) -> Vec<Message> {
    client.send(b'Q', &[text, b"\0"].concat()).await;
    client.until(b'Z').await
}

/// The body of the first message with a tag.
fn body(messages: &[Message], tag: char) -> &[u8] {
    let found = messages.iter().find(|message| message.tag == tag);
    &found
        .unwrap_or_else(|| panic!("no {tag} in {:?}", lines(messages)))
        .body
}

/// The value in a result of one row and one column.
fn value(messages: &[Message]) -> &[u8] {
    &body(messages, 'D')[6..]
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

/// Runs COPY FROM with one byte in each message. Returns the tag, or the error's code and context.
async fn copy_in(client: &mut Client, target: &str, options: &str, data: &[u8]) -> String {
    let statement = format!("copy {target} from stdin ({options})\0");
    client.send(b'Q', statement.as_bytes()).await;
    client.until(b'G').await;
    let chunks: Vec<u8> = data.iter().flat_map(|byte| frame(b'd', &[*byte])).collect();
    client.write(&[chunks, frame(b'c', b"")].concat()).await;
    let outcome = client.until(b'Z').await.remove(0);
    let context = outcome.field(b'W').unwrap_or_default();
    format!("{} {context}", outcome.text()).trim_end().to_owned()
}

async fn copy_out(client: &mut Client, statement: &str) -> Vec<u8> {
    let messages = query(client, statement.as_bytes()).await;
    let data = messages.into_iter().filter(|message| message.tag == 'd');
    data.flat_map(|message| message.body).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_message_with_text_is_converted() {
    let node = Node::start().await;
    let mut client = Client::open(node.running.sql).await;
    client
        .startup(3 << 16, &[("user", "cambium"), ("client_encoding", "windows-1252")])
        .await;
    let greeting = client.until(b'Z').await;
    assert!(
        greeting
            .iter()
            .any(|message| message.body == b"client_encoding\0WIN1252\0")
    );

    assert_eq!(value(&query(&mut client, b"select ascii('\x80')").await), b"8364");
    let named = query(&mut client, b"select array[chr(8364)] as \"\xe9\"").await;
    assert_eq!(value(&named), b"{\x80}");
    assert!(body(&named, 'T').starts_with(b"\0\x01\xe9\0"));
    let error = query(&mut client, b"select '\x80'::int").await;
    assert!(contains(body(&error, 'E'), b"\"\x80\""));
    let notice = query(&mut client, b"drop table if exists \"\x80\"").await;
    assert!(contains(body(&notice, 'N'), b"\"\x80\""));
    let notified = query(&mut client, b"listen \"\xe9\"; notify \"\xe9\", '\x80'").await;
    assert_eq!(&body(&notified, 'A')[4..], b"\xe9\0\x80\0");

    for (text, code) in [
        (&b"select '\x81'"[..], "E 22P05"),
        (b"select chr(1046)", "E 22P05"),
        (b"select 1 as U&\"\\0416\"", "E 22P05"),
        (b"select chr(1046)::int", "E 22P05"),
    ] {
        assert_eq!(lines(&query(&mut client, text).await), [code, "Z I"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn parameters_and_binary_values_are_converted() {
    let node = Node::start().await;
    let mut client = node.connect().await;
    client.query("create type tone as enum ('é'); set names 'latin1'").await;
    let array = [[1, 0, 25, 1, 1, 1].map(i32::to_be_bytes).concat(), vec![0xe9]].concat();
    for (ty, format, bytes, in_utf8) in [
        ("text", 0, &b"\xe9"[..], "é"),
        ("text", 1, b"\xe9", "é"),
        ("tone", 1, b"\xe9", "é"),
        ("jsonb", 1, b"\x01\"\xe9\"", "\"é\""),
        ("text[]", 1, &array, "{é}"),
        ("bytea", 1, b"\xe9", "\\xe9"),
    ] {
        let text = format!(
            "select $1::{ty} where convert_to($1::{ty}::text, 'utf8') = '\\x{}'",
            hexadecimal(in_utf8)
        );
        let messages = [
            parse("", text.as_bytes(), &[]),
            bind("", "", &[Some(bytes)], format),
            execute("", 0),
            frame(b'S', b""),
        ];
        client.write(&messages.concat()).await;
        assert_eq!(value(&client.until(b'Z').await), bytes, "{ty}");
    }
}

fn hexadecimal(text: &str) -> String {
    text.bytes().map(|byte| format!("{byte:02x}")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_encoding_is_a_transactional_setting() {
    let node = Node::start().await;
    let mut client = node.connect().await;
    let local = query(
        &mut client,
        b"begin; set local client_encoding = koi8; select chr(1046)",
    )
    .await;
    assert_eq!(value(&local), b"\xf6");
    assert_eq!(body(&local, 'S'), b"client_encoding\0KOI8R\0");
    client.query("commit").await;
    assert_eq!(client.query("select chr(1046)").await[0], "D Ж");
    client.query("set names 'sjis'; select 1 / 0").await;
    assert_eq!(client.query("select pg_client_encoding()").await[0], "D UTF8");

    // The second byte of this character is a backslash in ASCII.
    client.query("set names 'sjis'").await;
    assert_eq!(value(&query(&mut client, b"select ascii(E'\x95\x5c')").await), b"34920");
    assert_eq!(lines(&query(&mut client, b"select '\x95'").await), ["E 22021", "Z I"]);
    assert_eq!(client.query(r"select E'it\'s'").await, ["E 22P06", "Z I"]);
    assert_eq!(client.query(r"select E'a\\', 'b\'").await[0], r"D a\|b\");
    client.query("set backslash_quote = on").await;
    assert_eq!(client.query(r"select E'it\'s'").await[0], "D it's");
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_reads_and_writes_other_encodings() {
    let node = Node::start().await;
    let mut client = node.connect().await;
    client.query("create table guest (id int, name text)").await;
    for (encoding, options, data, name) in [
        (
            "LATIN1",
            "format csv, header",
            &b"id,name\n1,Ren\xe9e\x80\n"[..],
            "Renée\u{80}",
        ),
        (
            "WIN1252",
            "format csv, header",
            b"id,name\n1,9 \x80 \x96 th\xe9\n",
            "9 € – thé",
        ),
        ("WIN1251", "format csv", b"1,\xdf\xed\xe0\n", "Яна"),
        // Second bytes that are a backslash or the delimiter in ASCII.
        ("SJIS", "delimiter '|'", b"1|\x95\x5c\x83\x7c\\\\\n", "表ポ\\"),
        ("BIG5", "format csv, escape '\\'", b"1,\"\xb3\x5c,\\\"\"\n", "許,\""),
        ("GB18030", "format text", b"1\t\x94\x39\xfc\x36\n", "\u{1f600}"),
    ] {
        let named = format!("{options}, encoding '{encoding}'");
        for (client_encoding, options) in [("UTF8", named.as_str()), (encoding, options)] {
            client
                .query(&format!("truncate guest; set names '{client_encoding}'"))
                .await;
            assert_eq!(copy_in(&mut client, "guest", options, data).await, "COPY 1");
            assert_eq!(
                copy_out(&mut client, &format!("copy guest to stdout ({options})")).await,
                data
            );
            let stored = client.query("reset client_encoding; select name from guest").await;
            assert_eq!(stored[1], format!("D {name}"));
        }
    }
    let lacking = client.query("copy guest to stdout (encoding 'latin1')").await;
    assert_eq!(lacking, ["H", "E 22P05", "Z I"]);
    // The yen sign becomes a real backslash, which needs its escape.
    assert_eq!(
        copy_out(&mut client, "copy (select '¥') to stdout (encoding 'sjis')").await,
        b"\\\\\n"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_errors_name_their_line() {
    let node = Node::start().await;
    let mut client = node.connect().await;
    client
        .query("create table log (id int primary key check (id < 9), doc jsonb)")
        .await;
    for (options, data, expected) in [
        (
            "format csv, header",
            &b"\xff\xfei\0d\0\n\0"[..],
            "22021 COPY log, line 1",
        ),
        ("format csv, header", b"i\0d\0\n\0", "22021 COPY log, line 1"),
        ("format csv", b"1,1\n2,\xe9\n3,3\n", "22021 COPY log, line 2"),
        ("format csv", b"1,1\n2,\xc3", "22021 COPY log, line 2"),
        (
            "format csv, encoding 'win1252'",
            b"1,1\n2,\x81\n",
            "22P05 COPY log, line 2",
        ),
        ("format csv, header match", b"", "22P04 COPY log, line 1: \"\""),
        (
            "format csv",
            b"1,1\n2,\"[\n]\"\nx,3\n",
            "22P02 COPY log, line 4, column id: \"x\"",
        ),
        (
            "format csv",
            b"1,1\n2,2\n3,[x]\n",
            "22P02 JSON data, line 1: [x...\nCOPY log, line 3, column doc: \"[x]\"",
        ),
        ("format csv", b"1,1\n9,9\n", "23514 COPY log, line 2: \"9,9\""),
        ("format csv", b"1;1\n", "22P02 COPY log, line 1, column id: \"1;1\""),
        ("format csv", b"1\n", "22P04 COPY log, line 1: \"1\""),
        ("format csv", b"1,1\n1,1\n", "23505 COPY log, line 2"),
    ] {
        assert_eq!(copy_in(&mut client, "log", options, data).await, expected);
    }
    assert_eq!(client.query("select count(*) from log").await[0], "D 0");
}
