/** The SQL editor: tabs, the toolbar, and what the last run produced. */
import { closeCompletion } from "@codemirror/autocomplete";
import type { EditorView } from "@codemirror/view";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Report, reportOf } from "../api/http";
import type { Status } from "../api/session";
import type { Live } from "../app/live";
import { Icon } from "../ui/icon";
import { Badge, Empty, Message, type Tone } from "../ui/panel";
import { createEditor } from "./editor";
import { Results } from "./results";
import { statementAt } from "./split";
import { EXPLAIN, type Mode, type Tab, type Tabs, TABS_MAX } from "./tabs";

const STATES: Record<Status, [Tone, string]> = {
  idle: ["plain", "autocommit"],
  transaction: ["warn", "in transaction"],
  failed: ["bad", "transaction failed"],
  closed: ["plain", "no session"],
};

const EXPLAIN_BUTTONS: [Mode, string, string][] = [
  ["plan", "Explain", "Show the plan of the statement at the cursor"],
  ["analyze", "Run and explain", "Run the statement at the cursor, and show its plan with times and rows"],
  ["locks", "Explain locks", "Show the locks that the statement at the cursor would take"],
];

/** Runs the selection or else everything, or explains the statement at the cursor. The cursor goes to an error. */
async function submit(tabs: Tabs, tab: Tab, view: EditorView, mode: Mode): Promise<void> {
  // Also cancels completions that are still being computed, which would open over an editor without focus.
  closeCompletion(view);
  const { doc, selection } = view.state;
  const chosen = selection.main.empty ? { from: 0, to: doc.length } : selection.main;
  const span = mode === "run" ? chosen : statementAt(doc.toString(), selection.main.from);
  if (tab.isRunning || !span || span.from === span.to) return;
  const prefix = mode === "run" ? "" : `EXPLAIN (${EXPLAIN[mode]}) `;
  const sql = prefix + doc.sliceString(span.from, span.to);
  const { error } = await tabs.run(tab, sql, mode);
  if (!error?.position || view.state.doc !== doc || !view.dom.isConnected) return;
  const offset = [...sql].slice(0, error.position - 1).join("").length - prefix.length;
  view.dispatch({ selection: { anchor: span.from + Math.max(offset, 0) }, scrollIntoView: true });
  view.focus();
}

export function SqlPage({ live, tabs }: { live: Live; tabs: Tabs }) {
  const tab = tabs.current;
  const host = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>();
  const [refusal, setRefusal] = useState<Report>();
  // The editor is rebuilt for completion only when the tables have changed, not at each refresh.
  const tables = JSON.stringify(live.tables.value ?? []);
  useLayoutEffect(() => {
    if (!host.current) return undefined;
    const editor = createEditor(host.current, tab, {
      tables: JSON.parse(tables) as NonNullable<Live["tables"]["value"]>,
      onRun: () => void submit(tabs, tab, editor, "run"),
      onEdit: (text) => tabs.edit(tab, text),
    });
    view.current = editor;
    editor.focus();
    return () => {
      tab.editor = editor.state;
      editor.destroy();
    };
  }, [tabs, tab, tables]);

  const start = (mode: Mode) => view.current && submit(tabs, tab, view.current, mode);
  const cancel = () =>
    tab.session
      .cancel()
      .then(() => undefined, reportOf)
      .then(setRefusal);
  const isWaiting = tab.isRunning && live.locks.value?.blockers.has(tab.session.id ?? 0);
  const [tone, state] = STATES[tab.session.status];
  return (
    <div class="sql">
      <section class="panel">
        <TabBar tabs={tabs} />
        <div class="editor" ref={host} />
        <div class="toolbar">
          <button class="primary" disabled={tab.isRunning} title="Ctrl+Enter" onClick={() => start("run")}>
            <Icon name="run" />
            Run
          </button>
          {EXPLAIN_BUTTONS.map(([mode, label, title]) => (
            <button key={mode} disabled={tab.isRunning} title={title} onClick={() => start(mode)}>
              {label}
            </button>
          ))}
          <button disabled={!tab.isRunning} onClick={cancel}>
            <Icon name="stop" />
            Cancel
          </button>
          <span class="note">{isWaiting && <a href="#locks">Waiting for a lock</a>}</span>
          {tab.session.id !== undefined && <small>session {tab.session.id}</small>}
          {tab.isRunning ? <Badge tone="good">running</Badge> : <Badge tone={tone}>{state}</Badge>}
        </div>
      </section>
      <section class={tab.isRunning ? "panel results stale" : "panel results"} aria-label="Results">
        {refusal && <Message report={refusal} />}
        {tab.outcome ? (
          <Results outcome={tab.outcome} />
        ) : (
          <Empty title="No results yet">Ctrl+Enter runs the selection, or else the whole text.</Empty>
        )}
      </section>
    </div>
  );
}

function TabBar({ tabs }: { tabs: Tabs }) {
  return (
    <div class="tabs">
      {tabs.all.map((tab) => (
        <span key={tab.number} class={tab === tabs.current ? "tab current" : "tab"}>
          <button class="quiet" onClick={() => tabs.select(tab)}>
            <i class={`dot ${tab.isRunning ? "good" : STATES[tab.session.status][0]}`} />
            Query {tab.number}
          </button>
          <button class="quiet" aria-label={`Close query ${tab.number}`} onClick={() => tabs.close(tab)}>
            <Icon name="close" />
          </button>
        </span>
      ))}
      <button class="quiet" aria-label="New tab" disabled={tabs.all.length >= TABS_MAX} onClick={() => tabs.add()}>
        <Icon name="add" />
      </button>
    </div>
  );
}
