/** The routes under /console/api, on one node. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import type { Report } from "../src/api/http";
import type { Answer } from "../src/api/session";
import { Node, SLEEP } from "./node";

let node: Node;

/** Stands in for the page: sends its header, and keeps its cookie. */
class Client {
  cookie = "";

  async send(
    method: string,
    path: string,
    body?: unknown,
    headers: Record<string, string | undefined> = {},
    signal?: AbortSignal,
  ) {
    const all = { "x-cambium-console": "1", "content-type": "application/json", cookie: this.cookie, ...headers };
    const given = Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined));
    const sent = request(`${node.url}/console/api/${path}`, { method, headers: given, agent: false, signal });
    const [reply] = (await once(sent.end(JSON.stringify(body)), "response")) as [IncomingMessage];
    const json = JSON.parse((await text(reply)) || "{}") as Answer & { id: number; role: string; error: Report | null };
    const [setCookie] = reply.headers["set-cookie"] ?? [];
    this.cookie = setCookie?.split(";")[0] ?? this.cookie;
    return { ...json, http: reply.statusCode, code: json.error?.code, setCookie };
  }

  /** Opens a session, and returns its id and a function that runs SQL in it. */
  async open() {
    const { id, http } = await this.send("POST", "sessions", { database: "cambium" });
    assert.equal(http, 200);
    return { id, query: (sql: string) => this.send("POST", `sessions/${id}/query`, { sql }) };
  }
}

async function logIn(role = "cambium", password = ""): Promise<Client> {
  const client = new Client();
  assert.equal((await client.send("POST", "login", { role, password })).http, 200);
  return client;
}

const sleeps = (id: number) => node.waitFor(`SELECT FROM pg_locks WHERE pid = ${id} AND locktype = 'advisory'`);
const ends = (id: number) => node.waitFor(`SELECT WHERE NOT EXISTS (SELECT FROM pg_stat_activity WHERE pid = ${id})`);

describe("the API", () => {
  before(async () => {
    node = await Node.start();
    await node.sql("CREATE TABLE t (id int PRIMARY KEY); CREATE ROLE ann LOGIN PASSWORD 'secret'");
  });
  after(() => node.kill());

  test("serves the page with a strict policy, and the licences of its libraries", async () => {
    const page = await fetch(node.url);
    assert.match(await page.text(), /console\.js/);
    assert.match(page.headers.get("content-security-policy") ?? "", /^default-src 'none'; script-src 'self'; /);
    assert.match(await (await fetch(`${node.url}/console/licenses.txt`)).text(), /--- uplot/);
    assert.equal((await fetch(`${node.url}/console/missing.js`)).status, 404);
  });

  test("wants the role's password, and a login for everything else", async () => {
    const client = new Client();
    const wrong = await client.send("POST", "login", { role: "ann", password: "" });
    assert.deepEqual([wrong.http, wrong.code, wrong.setCookie], [401, "28P01", undefined]);
    assert.equal((await client.send("POST", "sessions", { database: "cambium" })).http, 401);
    for (const path of ["cluster", "latencies"]) assert.equal((await client.send("GET", path)).http, 401);
    const right = await client.send("POST", "login", { role: "ann", password: "secret" });
    assert.match(right.setCookie ?? "", /; HttpOnly; SameSite=Strict$/);
    assert.equal((await client.send("GET", "login")).role, "ann");
  });

  test("trusts no client behind a proxy or under another host name", async () => {
    for (const headers of [{ "x-forwarded-for": "192.0.2.1" }, { host: "other.example" }]) {
      const reply = await new Client().send("POST", "login", { role: "cambium", password: "" }, headers);
      assert.ok([401, 403].includes(reply.http ?? 0) && !reply.setCookie, JSON.stringify(headers));
    }
  });

  test("refuses requests of other sites", async () => {
    const client = await logIn();
    const { id } = await client.open();
    const foreign = [
      { "x-cambium-console": undefined },
      { origin: "http://other.example" },
      { origin: "null" },
      { "sec-fetch-site": "same-site" },
    ];
    for (const headers of foreign) {
      const reply = await client.send("POST", `sessions/${id}/query`, { sql: "INSERT INTO t VALUES (99)" }, headers);
      assert.equal(reply.http, 403, JSON.stringify(headers));
    }
    assert.deepEqual(await node.sql("SELECT FROM t WHERE id = 99"), []);
  });

  test("runs with the role's present privileges, in its own sessions only", async () => {
    const ann = await logIn("ann", "secret");
    const { query } = await ann.open();
    assert.equal((await query("TABLE t")).code, "42501");
    await node.sql("GRANT SELECT ON t TO ann");
    assert.equal((await query("TABLE t")).error, null);
    await node.sql("REVOKE SELECT ON t FROM ann; REVOKE CONNECT ON DATABASE postgres FROM PUBLIC");
    assert.equal((await query("TABLE t")).code, "42501");
    assert.equal((await ann.send("POST", "sessions", { database: "postgres" })).code, "42501");
    assert.equal((await ann.send("POST", "sessions", { database: "missing" })).code, "3D000");
    const { id } = await (await logIn()).open();
    assert.equal((await ann.send("POST", `sessions/${id}/query`, { sql: "SELECT" })).http, 410);
  });

  test("ends a login and its sessions when the role is dropped, locked out or given a new password", async () => {
    const changes = [
      "DROP ROLE eve; CREATE ROLE eve LOGIN SUPERUSER",
      "ALTER ROLE eve NOLOGIN",
      "ALTER ROLE eve PASSWORD 'new'",
    ];
    for (const change of changes) {
      await node.sql("DROP ROLE IF EXISTS eve; CREATE ROLE eve LOGIN");
      const { id, query } = await (await logIn("eve")).open();
      await node.sql(change);
      assert.equal((await query("SELECT")).http, 401, change);
      await ends(id);
    }
  });

  test("keeps a transaction between requests, and rolls it back at logout", async () => {
    const client = await logIn();
    const { id, query } = await client.open();
    assert.equal((await query("BEGIN; INSERT INTO t VALUES (1); SAVEPOINT s")).status, "transaction");
    const failed = await query("SELECT nothing");
    assert.deepEqual([failed.status, failed.code, failed.error?.position], ["failed", "42703", 8]);
    assert.deepEqual((await query("ROLLBACK TO s; SELECT id, NULL FROM t")).results[1]?.rows, [["1", null]]);
    const { cookie } = client;
    await client.send("DELETE", "login");
    await ends(id);
    assert.deepEqual(await node.sql("TABLE t"), []);
    assert.equal((await client.send("GET", "login", undefined, { cookie })).http, 401);
  });

  test("cancels a statement, and runs one at a time", async () => {
    const client = await logIn();
    const { id, query } = await client.open();
    const running = query(SLEEP);
    await sleeps(id);
    assert.equal((await query("SELECT")).http, 409);
    await client.send("POST", `sessions/${id}/cancel`);
    assert.equal((await running).code, "57014");
    assert.equal((await query("SELECT")).status, "idle");
  });

  test("never replaces a session that has ended", async () => {
    const client = await logIn();
    const terminated = await client.open();
    await node.sql(`SELECT pg_terminate_backend(${terminated.id})`);
    await ends(terminated.id);
    const last = await terminated.query("SELECT");
    assert.deepEqual([last.code, last.status], ["57P01", "closed"]);

    const [abandoned, abort] = [await client.open(), new AbortController()];
    const running = client.send("POST", `sessions/${abandoned.id}/query`, { sql: SLEEP }, {}, abort.signal);
    await sleeps(abandoned.id);
    abort.abort();
    await assert.rejects(running);
    await ends(abandoned.id);
    for (const { query } of [terminated, abandoned]) assert.equal((await query("SELECT")).code, "08003");
  });

  test("bounds rows, bytes and sessions", async () => {
    const client = await logIn();
    const { query } = await client.open();
    const sizes = ({ results: [result], is_truncated }: Answer) => [
      result?.rows.length,
      result?.row_count,
      is_truncated,
    ];
    assert.deepEqual(sizes(await query("SELECT generate_series(1, 10001)")), [10_000, 10_001, true]);
    assert.deepEqual(sizes(await query("VALUES ('a'), (repeat('x', 9000000)), ('b')")), [1, 3, true]);
    const long = await query(`SELECT '${"x".repeat(1 << 20)}'`);
    assert.deepEqual([long.http, long.code], [413, "54000"]);
    for (let count = 1; count < 16; count++) await client.open();
    assert.equal((await client.send("POST", "sessions", { database: "cambium" })).code, "53300");
  });

  test("answers what a page cannot send or show with an error", async () => {
    const client = await logIn();
    const { id, query } = await client.open();
    assert.equal((await client.send("POST", `sessions/${id}/query`, { sql: 1 })).code, "08P01");
    assert.equal((await query("SELECT '\0'")).code, "22021");
    assert.equal((await query("COPY t FROM STDIN")).code, "57014");
    assert.deepEqual((await query("COPY (SELECT 1, 'é') TO STDOUT")).results[0]?.rows, [["1\té"]]);
    assert.equal((await query("DROP TABLE IF EXISTS missing")).notices[0]?.severity, "NOTICE");
    const recoded = await query("SET client_encoding = LATIN1");
    assert.deepEqual([recoded.code, recoded.status], ["0A000", "closed"]);
  });
});
