/** The console's entry point: the login form, or the pages of a logged-in role. */
import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call, callJson, type Identity, loginEvents } from "./api/http";
import { Login } from "./app/login";
import { Shell } from "./app/shell";
import "./styles/base.css";
import "./styles/shell.css";
import "./styles/panels.css";
import "./styles/locks.css";
import "./styles/sql.css";

function App() {
  // Undefined until the node has said whether the cookie is valid.
  const [identity, setIdentity] = useState<Identity | null>();
  const [database, setDatabase] = useState(sessionStorage.getItem("database") ?? "cambium");
  const [hasEnded, setHasEnded] = useState(false);
  useEffect(() => {
    callJson<Identity>("GET", "login").then(setIdentity, () => setIdentity(null));
  }, []);
  useEffect(() => {
    if (!identity) return undefined;
    const end = () => {
      setHasEnded(true);
      setIdentity(null);
    };
    loginEvents.addEventListener("ended", end);
    return () => loginEvents.removeEventListener("ended", end);
  }, [identity]);

  const chooseDatabase = (name: string) => {
    sessionStorage.setItem("database", name);
    setDatabase(name);
  };
  const enter = (role: Identity, name: string) => {
    chooseDatabase(name);
    setIdentity(role);
  };
  const leave = async () => {
    await call("DELETE", "login");
    sessionStorage.clear();
    setHasEnded(false);
    setIdentity(null);
  };
  if (identity === undefined) return null;
  if (identity === null) return <Login database={database} hasEnded={hasEnded} onLogin={enter} />;
  return <Shell key={database} identity={identity} database={database} onDatabase={chooseDatabase} onLogout={leave} />;
}

render(<App />, document.body);
