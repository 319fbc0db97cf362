/** The session in which panels read system views, one query after another. */
import { ApiError } from "./http";
import { type Answer, Session } from "./session";

/** An alias in every query of a monitor, by which statistics and activity leave the console's own queries out. */
export const MARKER = "cambium_console";

// Whatever the role's defaults are, a monitor takes no row locks, calls no user's function and never waits for long.
const SETUP = `SELECT pg_catalog.set_config(name, value, false) FROM (VALUES ('search_path', 'pg_catalog'),
  ('default_transaction_isolation', 'read committed'), ('default_transaction_read_only', 'on'),
  ('statement_timeout', '15s'), ('lock_timeout', '500ms')) ${MARKER} (name, value)`;

export function quoteLiteral(text: string): string {
  return `E'${text.replaceAll("\\", "\\\\").replaceAll("'", "''")}'`;
}

export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

export class Monitor {
  private readonly session: Session;
  private queue: Promise<unknown> = Promise.resolve();
  private isStopped = false;

  constructor(database: string) {
    this.session = new Session(database);
  }

  /** The rows of a query as objects. */
  async rows<Row>(sql: string): Promise<Row[]> {
    return (await this.read<Row>(sql)).rows;
  }

  /** As `rows`, with the server's warnings, such as that a node does not answer. */
  async read<Row>(sql: string): Promise<{ rows: Row[]; warnings: string[] }> {
    const turn = this.queue.then(() => this.runInOpenSession(`SELECT to_jsonb(${MARKER}) FROM (${sql}) ${MARKER}`));
    this.queue = turn.catch(() => undefined);
    const answer = await turn;
    const rows = (answer.results[0]?.rows ?? []).map(([json]) => JSON.parse(json ?? "null") as Row);
    const warnings = answer.notices.map((notice) => notice.message);
    return { rows, warnings: answer.is_truncated ? [...warnings, "some rows are left out"] : warnings };
  }

  /** Closes the session. A later query opens another, unless this is for good. */
  close({ forGood }: { forGood: boolean }): void {
    this.isStopped ||= forGood;
    this.session.close();
  }

  private async runInOpenSession(sql: string): Promise<Answer> {
    if (this.isStopped) throw new Error("the session was closed");
    if (this.session.id === undefined) {
      await this.run(SETUP).catch((error: unknown) => {
        this.session.close();
        throw error;
      });
    }
    return this.run(sql);
  }

  private async run(sql: string): Promise<Answer> {
    const answer = await this.session.query(sql);
    if (answer.error) throw new ApiError(answer.error, 200);
    return answer;
  }
}
