/** Calls of the node's routes under /console/api. */

/** An error or notice of the server. */
export interface Report {
  severity: string;
  code: string;
  message: string;
  detail?: string | null;
  hint?: string | null;
  /** In characters of the statement, from 1. */
  position?: number | null;
}

export interface Identity {
  role: string;
  node: number;
  version: string;
}

/** A refused request or a failed statement. `status` is the HTTP status, or 0 if no reply came. */
export class ApiError extends Error {
  constructor(
    readonly report: Report,
    readonly status: number,
  ) {
    super(report.message);
  }
}

/** Dispatches `ended` when the server no longer knows the login. */
export const loginEvents = new EventTarget();

export function reportOf(error: unknown): Report {
  if (error instanceof ApiError) return error.report;
  return { severity: "ERROR", code: "", message: error instanceof Error ? error.message : String(error) };
}

export async function call(method: "GET" | "POST" | "DELETE", path: string, body?: object): Promise<Response> {
  const response = await fetch(`/console/api/${path}`, {
    method,
    headers: { "x-cambium-console": "1", "content-type": "application/json" },
    body: body && JSON.stringify(body),
    // A session is also closed while the page unloads.
    keepalive: method === "DELETE",
  }).catch(() => {
    throw new ApiError({ severity: "ERROR", code: "08006", message: "the node does not answer" }, 0);
  });
  if (response.ok) return response;
  if (response.status === 401 && path !== "login") loginEvents.dispatchEvent(new Event("ended"));
  const { error } = (await response.json().catch(() => ({}))) as { error?: Report | string };
  const plain = { severity: "ERROR", code: "", message: typeof error === "string" ? error : `HTTP ${response.status}` };
  throw new ApiError(typeof error === "object" ? error : plain, response.status);
}

export async function callJson<T>(method: "GET" | "POST", path: string, body?: object): Promise<T> {
  return (await (await call(method, path, body)).json()) as T;
}
