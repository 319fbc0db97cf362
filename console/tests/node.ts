/** Cambium nodes for tests, on free ports and in temporary folders. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import pg from "pg";

/** How long anything may take before it counts as hanging. */
export const PATIENCE_MS = 180_000;

/** A statement that runs until it is stopped. Its lock shows that it has begun to execute. */
export const SLEEP = "SELECT pg_advisory_xact_lock(pg_backend_pid()), pg_sleep(3600)";

const BINARY = process.env.CAMBIUM_BINARY ?? `${process.env.CARGO_TARGET_DIR ?? "../target"}/debug/cambium`;

/** Waits until a condition holds. */
export async function until(what: string, condition: () => Promise<boolean> | boolean): Promise<void> {
  const deadline = Date.now() + PATIENCE_MS;
  while (!(await condition())) {
    if (Date.now() > deadline) throw new Error(`gave up waiting until ${what}`);
    await setTimeout(100);
  }
}

export class Node {
  id = 0;
  /** The console's address, without a final slash. */
  url = "";
  /** The address that other nodes join. */
  address = "";
  private port = 0;
  private readonly clients: pg.Client[] = [];
  private admin?: pg.Client;

  private constructor(
    private readonly child: ChildProcess,
    private readonly folder: string,
  ) {}

  static async start(...flags: string[]): Promise<Node> {
    const folder = mkdtempSync(join(tmpdir(), "cambium-console-"));
    const ports = ["--sql", "--http", "--node"].flatMap((flag) => [flag, "127.0.0.1:0"]);
    const child = spawn(BINARY, ["start", "--data", join(folder, "data"), ...ports, ...flags]);
    process.once("exit", () => child.kill("SIGKILL"));
    let log = "";
    child.stderr.on("data", (text: Buffer) => (log += text.toString()));
    await once(child, "spawn");
    const node = new Node(child, folder);
    for await (const line of createInterface(child.stdout)) {
      node.port = Number(/is ready on [\d.]+:(\d+)/.exec(line)?.[1] ?? 0);
      if (node.port) break;
    }
    if (!node.port) throw new Error(`the node did not start:\n${log}`);
    await until("the node is listed", async () => {
      const [row] = await node.sql(`SELECT * FROM cambium.nodes WHERE sql_address = '127.0.0.1:${node.port}'`);
      if (row)
        [node.id, node.url, node.address] = [Number(row.node_id), `http://${row.http_address}`, `${row.node_address}`];
      return row !== undefined;
    });
    return node;
  }

  /** A superuser's session with this `application_name`. */
  async connect(name: string): Promise<pg.Client> {
    const client = new pg.Client({
      host: "127.0.0.1",
      port: this.port,
      user: "cambium",
      database: "cambium",
      application_name: name,
    });
    // Tests end sessions and nodes on purpose. A running query still fails.
    client.on("error", () => undefined);
    await client.connect();
    this.clients.push(client);
    return client;
  }

  /** Runs SQL as the superuser. Rows are returned for a single statement. */
  async sql(text: string): Promise<Record<string, unknown>[]> {
    this.admin ??= await this.connect("test");
    return (await this.admin.query<Record<string, unknown>>(text)).rows;
  }

  /** Waits until a query returns a row. */
  async waitFor(query: string): Promise<void> {
    await until(query, async () => (await this.sql(query)).length > 0);
  }

  /** Kills the node with SIGKILL, and removes its data. */
  async kill(): Promise<void> {
    if (this.child.kill("SIGKILL")) await once(this.child, "exit");
    await Promise.all(this.clients.splice(0).map((client) => client.end()));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Starts two more nodes, and waits until every shard has three healthy voters. */
export async function growToThree(first: Node, started: Node[]): Promise<void> {
  for (let count = 0; count < 2; count++) started.push(await Node.start("--join", first.address));
  await first.waitFor("SELECT FROM cambium.shards HAVING min(healthy) = 3 AND NOT EXISTS (SELECT FROM cambium.moves)");
}
