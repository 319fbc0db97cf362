/** A SQL session on the node. It is opened by its first statement. */
import { ApiError, call, callJson, type Report } from "./http";

export interface ResultSet {
  columns: { name: string; type_oid: number }[];
  rows: (string | null)[][];
  /** All rows, including those that were left out. */
  row_count: number;
  tag: string;
}

export type Status = "idle" | "transaction" | "failed" | "closed";

export interface Answer {
  results: ResultSet[];
  notices: Report[];
  error: Report | null;
  status: Status;
  is_truncated: boolean;
  elapsed_ms: number;
}

export class Session {
  /** `pg_backend_pid()`, while the session is open. */
  id: number | undefined;
  status: Status = "closed";
  /** Counts the calls of `close`, so that an opening that it overtakes can tell. */
  private closings = 0;

  constructor(private readonly database: string) {}

  /** Runs SQL. If the session has ended on the server this fails, and the next call opens another. */
  async query(sql: string): Promise<Answer> {
    if (this.id === undefined) await this.open();
    try {
      const answer = await callJson<Answer>("POST", `sessions/${this.id}/query`, { sql });
      this.status = answer.status;
      if (answer.status === "closed") this.close();
      return answer;
    } catch (error) {
      // A request that was refused for its content leaves the session as it was.
      if (!(error instanceof ApiError && [400, 409, 413].includes(error.status))) this.close();
      throw error;
    }
  }

  private async open(): Promise<void> {
    const closings = this.closings;
    this.id = (await callJson<{ id: number }>("POST", "sessions", { database: this.database })).id;
    this.status = "idle";
    if (closings !== this.closings) {
      this.close();
      throw new Error("the session was closed");
    }
  }

  async cancel(): Promise<void> {
    if (this.id !== undefined) await call("POST", `sessions/${this.id}/cancel`);
  }

  close(): void {
    // If the node does not hear of it, the session expires there.
    if (this.id !== undefined) call("DELETE", `sessions/${this.id}`).catch(() => undefined);
    this.id = undefined;
    this.status = "closed";
    this.closings += 1;
  }
}
