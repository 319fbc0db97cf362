/** The text editor, on CodeMirror. */
import { acceptCompletion, autocompletion, closeBrackets } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { PostgreSQL, sql } from "@codemirror/lang-sql";
import { bracketMatching, HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { EditorState, type Extension, StateEffect } from "@codemirror/state";
import { drawSelection, EditorView, keymap, lineNumbers, placeholder } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import type { Table } from "../tables/schema";
import type { Tab } from "./tabs";

const HIGHLIGHT = HighlightStyle.define([
  { tag: tags.keyword, color: "var(--violet)" },
  { tag: [tags.string, tags.special(tags.string)], color: "var(--good)" },
  { tag: [tags.number, tags.bool, tags.null], color: "var(--blue)" },
  { tag: tags.typeName, color: "var(--warn)" },
  { tag: tags.comment, color: "var(--faint)", fontStyle: "italic" },
]);

const THEME = EditorView.theme({
  "&": { height: "100%", fontSize: "13.5px" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "var(--mono)", lineHeight: "1.65" },
  ".cm-content": { padding: "12px 0" },
  ".cm-gutters": { background: "var(--surface)", border: "none", color: "var(--faint)", padding: "0 6px 0 10px" },
  ".cm-cursor": { borderLeftColor: "var(--text)" },
  ".cm-selectionBackground": { background: "color-mix(in srgb, var(--blue) 28%, transparent) !important" },
  ".cm-tooltip": { background: "var(--raised)", border: "1px solid var(--line)", borderRadius: "6px" },
});

interface Options {
  tables: Table[];
  onRun: () => void;
  onEdit: (text: string) => void;
}

function extensions({ tables, onRun, onEdit }: Options): Extension {
  const schema: Record<string, string[]> = {};
  for (const table of tables) schema[`${table.schema}.${table.name}`] = table.columns.map((column) => column.name);
  const run = () => {
    onRun();
    return true;
  };
  return [
    keymap.of([{ key: "Mod-Enter", run }, { key: "Tab", run: acceptCompletion }, ...defaultKeymap, ...historyKeymap]),
    sql({ dialect: PostgreSQL, schema, defaultSchema: "public", upperCaseKeywords: true }),
    [lineNumbers(), history(), drawSelection(), bracketMatching(), closeBrackets(), autocompletion()],
    [syntaxHighlighting(HIGHLIGHT), THEME, placeholder("SELECT * FROM cambium.nodes")],
    EditorView.contentAttributes.of({ "aria-label": "SQL" }),
    EditorView.updateListener.of((update) => update.docChanged && onEdit(update.state.doc.toString())),
  ];
}

/** Shows a tab's text in an element, with the selection and history that it had. */
export function createEditor(host: HTMLElement, tab: Tab, options: Options): EditorView {
  // In a shadow root CodeMirror uses constructed style sheets, which the Content-Security-Policy allows.
  const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
  const before = tab.editor ?? EditorState.create({ doc: tab.text });
  const { state } = before.update({ effects: StateEffect.reconfigure.of(extensions(options)) });
  return new EditorView({ state, root, parent: root });
}
