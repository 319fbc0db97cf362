/** The building blocks of every page. */
import type { ComponentChildren } from "preact";
import type { Report } from "../api/http";

export type Tone = "good" | "warn" | "bad" | "plain";

interface PanelProps {
  title: string;
  note?: string;
  actions?: ComponentChildren;
  /** Shown above the content, which is then dimmed as out of date. */
  error?: Report;
  children: ComponentChildren;
}

export function Panel({ title, note, actions, error, children }: PanelProps) {
  return (
    <section class="panel" aria-label={title}>
      <header>
        <h2>{title}</h2>
        <span class="note">{note}</span>
        {actions}
      </header>
      {error && <Message report={error} />}
      <div class={error ? "content stale" : "content"}>{children}</div>
    </section>
  );
}

export function Message({ report }: { report: Report }) {
  const isError = ["ERROR", "FATAL"].includes(report.severity);
  return (
    <div class={isError ? "message bad" : "message warn"} role={isError ? "alert" : "status"}>
      <b>{isError ? report.code || "Error" : report.severity}</b>
      <span>
        {report.message}
        {report.detail && <small>{report.detail}</small>}
        {report.hint && <small>Hint: {report.hint}</small>}
      </span>
    </div>
  );
}

export function Warnings({ texts = [] }: { texts?: string[] }) {
  return (
    <>
      {texts.map((message) => (
        <Message key={message} report={{ severity: "WARNING", code: "01000", message }} />
      ))}
    </>
  );
}

export function Empty({ title, children }: { title: string; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <b>{title}</b>
      {children}
    </div>
  );
}

export function Badge({ tone = "plain", children }: { tone?: Tone; children: ComponentChildren }) {
  return <span class={`badge ${tone}`}>{children}</span>;
}

export function Tile({ label, value, note, tone }: { label: string; value: string; note?: string; tone?: Tone }) {
  return (
    <div class={`tile ${tone ?? ""}`} role="group" aria-label={label}>
      <span>{label}</span>
      <b>{value}</b>
      <small>{note}</small>
    </div>
  );
}

/** A bar filled to a share between 0 and 1. */
export function Bar({ share, tone = "good" }: { share: number; tone?: Tone }) {
  return (
    <div class={`bar ${tone}`}>
      <div style={{ width: `${Math.min(share || 0, 1) * 100}%` }} />
    </div>
  );
}

export function Choice<T extends string>(props: { options: readonly T[]; value: T; onChange: (value: T) => void }) {
  return (
    <div class="choice">
      {props.options.map((option) => (
        <button key={option} aria-pressed={option === props.value} onClick={() => props.onChange(option)}>
          {option}
        </button>
      ))}
    </div>
  );
}
