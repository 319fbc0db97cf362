-- A tour of Cambium. With a server running (`cambium start`):
--
--   psql -h 127.0.0.1 -U cambium -f tour.sql cambium
--
-- It needs only psql. It creates the table cambium_tour.device, and replaces it when it is run again.
\set ON_ERROR_STOP on
\pset pager off
\pset footer off
SET client_min_messages = warning;
CREATE SCHEMA IF NOT EXISTS cambium_tour;
SET search_path = cambium_tour;
DROP TABLE IF EXISTS device;
-- The second session of step 5 connects to the same server.
\setenv PGHOST :HOST
\setenv PGPORT :PORT
\setenv PGUSER :USER
\setenv PGDATABASE :DBNAME
\set ECHO all

-- 1. Load documents: the devices of an imaginary plant nursery. The primary key is a member of the document.
CREATE TABLE device (
  id  text PRIMARY KEY GENERATED ALWAYS AS (doc->>'id') STORED,
  doc jsonb NOT NULL
);
COPY device (doc) FROM STDIN;
{"id": "pump-1", "site": "glasshouse", "watts": 750, "config": {"mode": "auto", "bar": 2.5}, "feeds": ["valve-1", "valve-2"], "starts": 412}
{"id": "pump-2", "site": "orchard", "watts": 1100, "config": {"mode": "manual", "bar": 3.0}, "feeds": ["valve-3"], "starts": 97}
{"id": "valve-1", "site": "glasshouse", "watts": 8, "config": {"mode": "auto"}, "waters": "tomatoes"}
{"id": "valve-2", "site": "glasshouse", "watts": 8, "config": {"mode": "off"}, "waters": "basil"}
{"id": "valve-3", "site": "orchard", "watts": 12, "config": {"mode": "auto"}, "waters": "pears"}
{"id": "fan-1", "site": "glasshouse", "watts": 240, "config": {"mode": "auto", "rpm": 900}}
{"id": "lamp-1", "site": "seedbed", "watts": 600, "config": {"mode": "timer", "hours": [6, 22]}}
{"id": "probe-1", "site": "glasshouse", "watts": 1, "readings": [{"hour": 9, "celsius": 21.5}, {"hour": 14, "celsius": 33.0}]}
{"id": "probe-2", "site": "orchard", "watts": 1, "readings": [{"hour": 9, "celsius": 12.0}, {"hour": 14, "celsius": 19.5}]}
{"id": "probe-3", "site": "seedbed", "watts": 1, "readings": [{"hour": 9, "celsius": 30.5}, {"hour": 14, "celsius": 31.0}]}
\.

-- 2. Query them as in PostgreSQL: group by a member, join through an array, filter with an SQL/JSON path.
SELECT doc->>'site' AS site, count(*), sum((doc->>'watts')::int) AS watts
FROM device GROUP BY 1 ORDER BY watts DESC;

SELECT valve.id, valve.doc->>'waters' AS waters
FROM device AS pump, jsonb_array_elements_text(pump.doc['feeds']) AS fed (id)
JOIN device AS valve ON valve.id = fed.id
WHERE pump.id = 'pump-1' ORDER BY 1;

SELECT id, jsonb_path_query_array(doc, '$.readings[*] ? (@.celsius > 30).hour') AS hot_hours
FROM device WHERE doc @? '$.readings[*] ? (@.celsius > 30)' ORDER BY id;

-- 3. Cambium tracks the paths that occur in a jsonb column, and their types.
SELECT path, types FROM cambium.json_paths
WHERE table_schema = 'cambium_tour' AND path LIKE '$.config%' ORDER BY path;

-- 4. An UPDATE locks the paths that it writes and reads. EXPLAIN (LOCKS) predicts them; pg_locks shows those held.
EXPLAIN (LOCKS, COSTS OFF) UPDATE device SET doc['config']['mode'] = '"off"' WHERE id = 'pump-1';

BEGIN;
UPDATE device SET doc['config']['mode'] = '"off"' WHERE id = 'pump-1';
SELECT path, mode FROM pg_locks WHERE locktype = 'path' AND mode = 'X' AND pid = pg_backend_pid();

-- 5. While that transaction is open, a second session changes another path of the same document without waiting.
\! psql -X -c "UPDATE cambium_tour.device SET doc['config']['bar'] = '2.8' WHERE id = 'pump-1'"

-- A write to the locked path waits. This one gives up, so the error is expected.
\! psql -Xq -c "SET lock_timeout = 200" -c "UPDATE cambium_tour.device SET doc['config']['mode'] = '\"manual\"' WHERE id = 'pump-1'"

-- Both changes are in the document, and they survive kill -9 of the server.
COMMIT;
SELECT doc['config'] AS config FROM device WHERE id = 'pump-1';

-- 6. A closed column rejects paths that it has not seen, such as a misspelt name. This error is expected too.
ALTER TABLE device ALTER COLUMN doc SET (closed = true);
\set ON_ERROR_STOP off
UPDATE device SET doc['config']['mdoe'] = '"auto"' WHERE id = 'pump-1';
\set ON_ERROR_STOP on

-- That is the end of the tour. To remove its data: DROP SCHEMA cambium_tour CASCADE;
