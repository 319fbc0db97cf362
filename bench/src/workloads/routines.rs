//! PL/pgSQL: a loop that only computes, and inserts through a row trigger.

use anyhow::Result;

use super::{Pair, Plan};
use crate::pgbench::Script;
use crate::report::Report;

const DEFINITIONS: &str = "CREATE FUNCTION sum_of_thirds(n int) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE total bigint := 0;
BEGIN
  FOR i IN 1..n LOOP
    IF i % 3 = 0 THEN total := total + i; END IF;
  END LOOP;
  RETURN total;
END $$;
CREATE TABLE notes (id bigserial PRIMARY KEY, body text, length int, changed timestamptz);
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN NEW.length := length(NEW.body); NEW.changed := now(); RETURN NEW; END $$;
CREATE TRIGGER stamp BEFORE INSERT ON notes FOR EACH ROW EXECUTE FUNCTION stamp()";

/// The name, the number of clients and the script of each workload.
const WORKLOADS: [(&str, usize, &str); 3] = [
    ("PL/pgSQL loop of 100,000 steps", 1, "SELECT sum_of_thirds(100000);\n"),
    (
        "1 row through a trigger, 8 clients",
        8,
        "INSERT INTO notes (body) VALUES ('note');\n",
    ),
    (
        "1,000 rows through a trigger",
        1,
        "INSERT INTO notes (body) SELECT 'note ' || n FROM generate_series(1, 1000) AS n;\n",
    ),
];

/// Runs each workload on both sides.
///
/// # Errors
/// What a server or pgbench reports.
pub fn run(plan: &Plan, report: &mut Report) -> Result<()> {
    let pair = Pair::start(plan, None)?;
    pair.sql(DEFINITIONS)?;
    for (name, clients, script) in WORKLOADS {
        pair.compare(
            plan,
            &plan.load(clients, "simple", Script::Text(script.into())),
            name,
            None,
            report,
        )?;
    }
    Ok(())
}
