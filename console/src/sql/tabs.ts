/** The editor's tabs. Each has its own session, and goes on running while another page is shown. */
import type { EditorState } from "@codemirror/state";
import { useEffect, useMemo, useReducer } from "preact/hooks";
import { type Report, reportOf } from "../api/http";
import { type Answer, Session } from "../api/session";

/** A browser has six connections to a host. Tabs that wait for locks must leave some for the panels and for Cancel. */
export const TABS_MAX = 4;

export const EXPLAIN = { plan: "FORMAT JSON", analyze: "ANALYZE, FORMAT JSON", locks: "LOCKS, FORMAT JSON" };

export type Mode = "run" | keyof typeof EXPLAIN;

export interface Outcome {
  mode: Mode;
  answer?: Answer;
  error?: Report;
}

export interface Tab {
  number: number;
  session: Session;
  text: string;
  /** Selection and undo history, once the tab has been shown. */
  editor?: EditorState;
  isRunning: boolean;
  outcome?: Outcome;
}

function isBusy(tab: Tab): boolean {
  return tab.isRunning || ["transaction", "failed"].includes(tab.session.status);
}

export class Tabs {
  all: Tab[] = [];
  current: Tab;
  private readonly storageKey: string;

  constructor(
    role: string,
    private readonly database: string,
    private readonly changed: () => void,
  ) {
    this.storageKey = JSON.stringify(["drafts", role, database]);
    const [first = "", ...others] = JSON.parse(sessionStorage.getItem(this.storageKey) ?? "[]") as string[];
    this.current = this.create(first);
    others.forEach((text) => this.create(text));
  }

  private create(text: string): Tab {
    const number = Math.max(0, ...this.all.map((tab) => tab.number)) + 1;
    const tab = { number, session: new Session(this.database), text, isRunning: false };
    this.all.push(tab);
    return tab;
  }

  add(): void {
    this.select(this.create(""));
  }

  select(tab: Tab): void {
    this.current = tab;
    this.changed();
  }

  close(tab: Tab): void {
    if (isBusy(tab) && !confirm("This tab has an open transaction. Roll it back?")) return;
    tab.session.close();
    this.all = this.all.filter((other) => other !== tab);
    this.saveDrafts();
    this.select(tab === this.current ? (this.all[0] ?? this.create("")) : this.current);
  }

  edit(tab: Tab, text: string): void {
    tab.text = text;
    this.saveDrafts();
  }

  private saveDrafts(): void {
    try {
      sessionStorage.setItem(this.storageKey, JSON.stringify(this.all.map((tab) => tab.text)));
    } catch {
      // Drafts beyond the browser's quota do not survive a reload.
    }
  }

  async run(tab: Tab, sql: string, mode: Mode): Promise<Outcome> {
    tab.isRunning = true;
    this.changed();
    const outcome = await tab.session.query(sql).then(
      (answer) => ({ mode, answer, error: answer.error ?? undefined }),
      (error: unknown) => ({ mode, error: reportOf(error) }),
    );
    Object.assign(tab, { outcome, isRunning: false });
    this.changed();
    return outcome;
  }

  hasOpenWork(): boolean {
    return this.all.some(isBusy);
  }
}

export function useTabs(role: string, database: string): Tabs {
  const [, render] = useReducer<number, undefined>((count) => count + 1, 0);
  const tabs = useMemo(() => new Tabs(role, database, () => render(undefined)), [role, database]);
  useEffect(() => {
    const warn = (event: Event) => tabs.hasOpenWork() && event.preventDefault();
    const close = () => tabs.all.forEach((tab) => tab.session.close());
    addEventListener("beforeunload", warn);
    addEventListener("pagehide", close);
    return () => {
      removeEventListener("beforeunload", warn);
      removeEventListener("pagehide", close);
      close();
    };
  }, [tabs]);
  return tabs;
}
