/** The login form. */
import { useState } from "preact/hooks";
import { call, callJson, type Identity, type Report, reportOf } from "../api/http";
import { Session } from "../api/session";
import { Message, Warnings } from "../ui/panel";

interface Props {
  database: string;
  hasEnded: boolean;
  onLogin: (identity: Identity, database: string) => void;
}

/** Logs in, and out again if the role cannot use the database. */
async function logIn(role: string, password: string, database: string): Promise<Identity> {
  const identity = await callJson<Identity>("POST", "login", { role, password });
  const session = new Session(database);
  try {
    await session.query("");
  } catch (error) {
    await call("DELETE", "login");
    throw error;
  }
  session.close();
  return identity;
}

export function Login({ database, hasEnded, onLogin }: Props) {
  const [error, setError] = useState<Report>();
  const [isBusy, setBusy] = useState(false);
  const submit = (form: HTMLFormElement) => {
    const field = (name: string) => String(new FormData(form).get(name));
    const chosen = field("database");
    setBusy(true);
    logIn(field("role"), field("password"), chosen)
      .then((identity) => onLogin(identity, chosen))
      .catch((failure: unknown) => setError(reportOf(failure)))
      .finally(() => setBusy(false));
  };
  return (
    <main class="login">
      <form
        onSubmit={(event) => {
          event.preventDefault();
          submit(event.currentTarget);
        }}
      >
        <img src="/console/icon.svg" alt="" width="44" height="44" />
        <h1>Cambium</h1>
        <p>Log in with a database role.</p>
        {hasEnded && !error && <Warnings texts={["Your login has ended."]} />}
        {error && <Message report={error} />}
        <label>
          Role
          <input name="role" defaultValue="cambium" autocomplete="username" autocapitalize="off" required />
        </label>
        <label>
          Password
          <input name="password" type="password" autocomplete="current-password" autofocus />
        </label>
        <label>
          Database
          <input name="database" defaultValue={database} autocapitalize="off" required />
        </label>
        <button class="primary" disabled={isBusy}>
          Log in
        </button>
        <small>On the node's own machine, a role without a password needs none by default.</small>
      </form>
    </main>
  );
}
