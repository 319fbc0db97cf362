/** JSON for display. Numbers keep their digits, which a JavaScript number would round. */

/** A scalar is held as its JSON text. */
export type Json = string | Json[] | { [name: string]: Json };

const TOKEN = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|[^\s{}[\],:]+/g;

export function parseJson(text: string): Json {
  const quoteScalar = (token: string, _string: string, colon?: string) => (colon ? token : JSON.stringify(token));
  return JSON.parse(text.replace(TOKEN, quoteScalar)) as Json;
}

/** On one line, or indented from `indent` on. */
export function printJson(value: Json, indent?: string): string {
  if (typeof value === "string") return value;
  const inner = indent === undefined ? undefined : `${indent}  `;
  const [open, close] = Array.isArray(value) ? "[]" : "{}";
  const parts = Object.entries(value).map(
    ([name, member]) => (Array.isArray(value) ? "" : `${JSON.stringify(name)}: `) + printJson(member, inner),
  );
  if (inner === undefined || parts.length === 0) return `${open}${parts.join(", ")}${close}`;
  return `${open}\n${inner}${parts.join(`,\n${inner}`)}\n${indent}${close}`;
}
