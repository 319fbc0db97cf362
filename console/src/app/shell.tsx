/** The frame around the pages: navigation, the database, and who is logged in. */
import { useEffect, useState } from "preact/hooks";
import { type Identity, type Report, reportOf } from "../api/http";
import { health } from "../cluster/model";
import { ClusterPage } from "../cluster/page";
import { LocksPage } from "../locks/page";
import { OverviewPage } from "../overview/page";
import { SqlPage } from "../sql/page";
import { useTabs } from "../sql/tabs";
import { StatementsPage } from "../statements/page";
import { TablesPage } from "../tables/page";
import { Icon } from "../ui/icon";
import { Badge, Message } from "../ui/panel";
import { useLive } from "./live";

const PAGES = {
  overview: "Overview",
  locks: "Locks",
  sql: "SQL",
  tables: "Tables",
  statements: "Statements",
  cluster: "Cluster",
};

type Page = keyof typeof PAGES;

const PAGE_NAMES = Object.keys(PAGES) as Page[];

function usePage(): Page {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const follow = () => setHash(location.hash);
    follow();
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  return PAGE_NAMES.find((name) => `#${name}` === hash) ?? "overview";
}

interface Props {
  identity: Identity;
  database: string;
  onDatabase: (name: string) => void;
  onLogout: () => Promise<void>;
}

export function Shell({ identity, database, onDatabase, onLogout }: Props) {
  const page = usePage();
  const [isLive, setLive] = useState(true);
  const [error, setError] = useState<Report>();
  const live = useLive(database, isLive);
  const tabs = useTabs(identity.role, database);
  const state = health(live.cluster);
  const waiting = live.locks.value?.sessions.filter((session) => session.is_waiting).length ?? 0;
  const mayLeave = () => !tabs.hasOpenWork() || confirm("An editor has an open transaction. Roll it back?");
  const changeDatabase = (select: HTMLSelectElement) => {
    if (mayLeave()) onDatabase(select.value);
    else select.value = database;
  };
  const logOut = () => mayLeave() && onLogout().catch((failure: unknown) => setError(reportOf(failure)));
  return (
    <div class="shell">
      <aside>
        <div class="brand">
          <img src="/console/icon.svg" alt="" width="28" height="28" />
          Cambium
        </div>
        <nav>
          {PAGE_NAMES.map((name) => (
            <a key={name} href={`#${name}`} aria-current={name === page ? "page" : undefined}>
              <Icon name={name} />
              {PAGES[name]}
              {name === "locks" && waiting > 0 && <Badge tone="warn">{waiting}</Badge>}
            </a>
          ))}
        </nav>
        <footer>
          <div>
            <b>{identity.role}</b>
            <small>
              node {identity.node} · <a href="/console/licenses.txt">v{identity.version}</a>
            </small>
          </div>
          <button class="quiet" aria-label="Log out" title="Log out" onClick={logOut}>
            <Icon name="leave" />
          </button>
        </footer>
      </aside>
      <header>
        <h1>{PAGES[page]}</h1>
        <a href="#cluster">
          <Badge tone={state.tone}>{state.text}</Badge>
        </a>
        <select aria-label="Database" value={database} onChange={(event) => changeDatabase(event.currentTarget)}>
          {[...new Set([...(live.databases.value ?? []), database])].map((name) => (
            <option key={name} value={name}>
              {name}
            </option>
          ))}
        </select>
        <button onClick={() => setLive(!isLive)}>
          <Icon name={isLive ? "pause" : "run"} />
          {isLive ? "Pause" : "Resume"}
        </button>
      </header>
      <main>
        {error && <Message report={error} />}
        {page === "overview" && <OverviewPage live={live} />}
        {page === "locks" && <LocksPage live={live} />}
        {page === "sql" && <SqlPage live={live} tabs={tabs} />}
        {page === "tables" && <TablesPage live={live} />}
        {page === "statements" && <StatementsPage live={live} />}
        {page === "cluster" && <ClusterPage live={live} />}
      </main>
    </div>
  );
}
