/** Finds the statements of a text, so that EXPLAIN is put before one and the others do not run. */

export interface Span {
  from: number;
  to: number;
}

const TOKEN = new RegExp(
  [
    /--[^\n\r]*/,
    /\/\*/,
    /[eE]'(?:[^'\\]|\\[^]|'')*'?/,
    /'[^']*'?/,
    /"[^"]*"?/,
    /(\$(?:[\p{L}_][\p{L}\d_]*)?\$)[^]*?(?:\1|$)/u,
    /[\p{L}_][\p{L}\d_$]*/u,
    /\S/,
  ]
    .map((part) => part.source)
    .join("|"),
  "gu",
);

/** The end of a block comment, which may nest. */
function commentEnd(text: string, start: number): number {
  let depth = 0;
  for (const mark of text.slice(start).matchAll(/\/\*|\*\//g)) {
    depth += mark[0] === "/*" ? 1 : -1;
    if (depth === 0) return start + mark.index + 2;
  }
  return text.length;
}

/** The statements, without their semicolons and the comments around them. */
export function statements(text: string): Span[] {
  const spans: Span[] = [];
  const tokens = new RegExp(TOKEN);
  let current: Span | undefined;
  for (let token = tokens.exec(text); token; token = tokens.exec(text)) {
    if (token[0] === "/*") tokens.lastIndex = commentEnd(text, token.index);
    else if (token[0] === ";") current = undefined;
    else if (!token[0].startsWith("--")) {
      if (!current) spans.push((current = { from: token.index, to: 0 }));
      current.to = tokens.lastIndex;
    }
  }
  return spans;
}

/** The last statement that starts at or before a position, or else the first. */
export function statementAt(text: string, position: number): Span | undefined {
  const spans = statements(text);
  return spans.filter((span) => span.from <= position).at(-1) ?? spans[0];
}
