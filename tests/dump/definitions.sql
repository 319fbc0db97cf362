-- Definitions of many forms, for `a_dump_keeps_what_definitions_mean`. Names are chosen so that alphabetical order is the wrong
-- order to restore them in. Every view is compared, and every table after `writes.sql`.
SET TimeZone = 'Asia/Tokyo';
SET DateStyle = 'SQL, DMY';
SET IntervalStyle = sql_standard;

CREATE SCHEMA "Far Away";
CREATE TYPE size AS ENUM ('small', 'it''s big');
CREATE FUNCTION "Far Away".is_even(n int) RETURNS boolean LANGUAGE sql IMMUTABLE RETURN n % 2 = 0;
CREATE FUNCTION triple(n int) RETURNS int LANGUAGE sql AS 'SELECT n * 3';
CREATE FUNCTION ninefold(n int DEFAULT triple(1)) RETURNS int LANGUAGE sql IMMUTABLE RETURN triple(triple(n));
CREATE FUNCTION deadline(at timestamptz DEFAULT '02/03/2020 10:00') RETURNS boolean LANGUAGE sql RETURN at < '03/02/2020';
CREATE FUNCTION total(VARIADIC ns int[]) RETURNS int LANGUAGE sql IMMUTABLE RETURN ns[1] + ns[2];
CREATE DOMAIN even AS int DEFAULT ninefold(2) CHECK ("Far Away".is_even(VALUE));
CREATE DOMAIN dozen AS even CHECK (VALUE % 12 = 0);
CREATE TYPE crate AS (count dozen, "Label" text, size size);
CREATE SEQUENCE ticket;

CREATE TABLE tool (
    id int PRIMARY KEY, name varchar(20), code char(4), price numeric(6, 2), tags text[], doc jsonb, at timestamptz, day date,
    box crate, size size
);
INSERT INTO tool VALUES
    (1, 'Saw', 'a', 1.5, '{x,y}', '{"n": 1, "l": [1, 2]}', '2020-03-01 20:00+00', '2020-03-01', (12, 'one', 'small'), 'small'),
    (2, 'o''''k\''', 'bb', 20, '{}', '{"n": 2}', '2020-03-02 20:00+00', '2020-02-03', (24, 'two', NULL), 'it''s big'),
    (3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
CREATE TABLE loan (id int, who text);
INSERT INTO loan VALUES (1, 'ann'), (1, 'bob'), (4, 'cy');
CREATE TABLE archive (was tool);
CREATE FUNCTION tools() RETURNS SETOF tool LANGUAGE sql STABLE AS 'SELECT * FROM public.tool';
CREATE FUNCTION loans() RETURNS bigint LANGUAGE sql STABLE RETURN (SELECT count(*) FROM loan);

CREATE TABLE defaults (
    id int, a int DEFAULT NULL, b timestamptz DEFAULT NULL, c varchar(5) DEFAULT NULL, d even DEFAULT NULL, e even,
    f timestamptz DEFAULT '02/03/2020 10:00', g date DEFAULT '02/03/2020', h interval DEFAULT '-1 2:03', i int DEFAULT - -4,
    j text DEFAULT 'a''''b\''', k int[] DEFAULT ARRAY[]::int[], l crate DEFAULT ROW(12, 'x', 'small'),
    m bigint DEFAULT nextval('ticket') * 2, n regclass DEFAULT 'tool', o text DEFAULT concat_ws('-', VARIADIC ARRAY['a', 'b']),
    p boolean DEFAULT (current_timestamp(3) >= localtimestamp(0) - interval '2 days'), q int DEFAULT total(1, 2),
    r date[] DEFAULT '{02/03/2020}', s size DEFAULT 'it''s big', t text DEFAULT ('{a,b}'::text[])[2], u numeric(4, 1) DEFAULT 1.25,
    v text DEFAULT upper('abcdef'::text::varchar(2)), w int DEFAULT (ROW(12, 'x', 'small')::crate).count, x jsonb DEFAULT 'null',
    y float8 DEFAULT '-0.1', z interval DEFAULT interval(1) '1.26 seconds'
);
CREATE TABLE inherited (f timestamptz DEFAULT NULL) INHERITS (defaults);

CREATE TABLE checked (
    n int CHECK (n NOT BETWEEN SYMMETRIC 9 AND 5 AND - -n <> 1 AND (n IS NULL) IS NOT TRUE AND n NOT IN (2, 3)),
    word varchar(9) CHECK (word SIMILAR TO '[a-z\\]+' AND word NOT ILIKE 'x!%' ESCAPE '!' AND length(trim(word)) > 0),
    at timestamptz CHECK (at > '02/03/2020' AND extract(year FROM at AT TIME ZONE 'UTC') < 2100),
    box crate CHECK ((box)."Label" <> '' AND (box).size IN ('small', 'it''s big')),
    tags text[] CHECK ((tags || 'z'::text)[1] <> 'q' AND tags <> '{}' AND CASE n WHEN 4 THEN true ELSE (n, n) > (0, 0) END),
    tripled int GENERATED ALWAYS AS (triple(n)) STORED,
    label text GENERATED ALWAYS AS (n || ':' || coalesce(word, '') || (box)."Label") STORED,
    is_late boolean GENERATED ALWAYS AS (at > '03/03/2020 09:00') STORED
);
CREATE INDEX ON checked (triple(n), "Far Away".is_even(n), (- n), (n::text), ((box)."Label"), (tags[1]), left(word, 1));
CREATE INDEX ON checked (nullif(n, 0), (word || 'x') DESC, ((at AT TIME ZONE 'UTC')::date), (n IS NULL), greatest(n, 1));
CREATE UNIQUE INDEX ON checked (n) WHERE at >= '03/03/2020';

CREATE TABLE log (at timestamptz, n int) PARTITION BY RANGE ((at AT TIME ZONE 'UTC'), ninefold(n));
CREATE TABLE log_early PARTITION OF log FOR VALUES FROM (MINVALUE, MINVALUE) TO ('02/03/2020', - -4);
CREATE TABLE log_late PARTITION OF log DEFAULT;

CREATE VIEW by_key AS SELECT name, count(*) FROM tool GROUP BY id;
CREATE VIEW by_key_again AS SELECT count(*) FROM by_key;
CREATE VIEW nulls AS SELECT id, day, '1' AS n FROM tool UNION ALL SELECT NULL, '02/03/2020', 2 UNION ALL SELECT '7', NULL, NULL;
CREATE VIEW listed (n, day) AS VALUES (NULL, '02/03/2020'), (1, date '03/02/2020');
CREATE VIEW listed_first (n) AS VALUES (1) UNION SELECT 2;
CREATE VIEW signs AS SELECT - -4 AS a, + -id AS b, -(-id) AS c, (SELECT - - -id) AS d, 1 - -1 AS e, (-2) ^ 2 AS f FROM tool;
CREATE VIEW quotes AS SELECT 'a''''b' AS "a""""b", (SELECT 'c\''') AS "c\""", id FROM tool WHERE name = 'o''''k\''';
CREATE VIEW clock AS
SELECT current_timestamp(0) IS NULL AS a, localtime(1) IS NULL AS b, current_date IS NULL AS c, current_time IS NULL AS d;
CREATE VIEW fields AS SELECT (box).* AS ignored, (t).id, (t.box)."Label" || 'x' AS longer, t.tags[1], tags[1:1] AS head FROM tool t;
CREATE VIEW whole AS SELECT t, to_jsonb(t) AS doc, ROW(l.*)::text AS copy FROM tool t NATURAL JOIN loan l;
CREATE VIEW casts AS
SELECT name::text AS a, doc ->> 'n' AS b, (doc ->> 'n')::varchar AS c, name::varchar(2)::text AS d, code::text AS e, tags::varchar[] AS f,
       coalesce(name, 'x')::text AS g, NULL::numeric(3, 1) AS h, (id * 2)::even AS i, 'tool'::regclass::text AS j, ARRAY[]::size[] AS k
FROM tool;
CREATE VIEW names AS SELECT (SELECT 'tool'::regclass)::text AS a, (SELECT 'size'::regtype = pg_typeof(size)) AS b FROM tool;
CREATE VIEW calls AS
SELECT total(1, 2) AS a, total(VARIADIC ARRAY[3, 4]) AS b, ninefold() AS c, deadline() AS d, loans() AS e, concat(VARIADIC tags) AS f,
       (SELECT "Far Away".is_even(n => id)) AS g, jsonb_extract_path(doc, 'l', '0') AS h, (SELECT substring(name, 1, 1) || left(name, 1)) AS i
FROM tool;
CREATE VIEW from_calls AS
SELECT id, unnest, r.*, key FROM tools(), unnest(tags), jsonb_each(doc),
    ROWS FROM (generate_series(1, 2), unnest(ARRAY['p'])) WITH ORDINALITY r (n, letter, place);
CREATE VIEW from_rows AS SELECT * FROM unnest(ARRAY[ROW(12, 'x', 'small')::crate]), jsonb_to_record('{"s": "small"}') AS r (s size);
CREATE FUNCTION label(tool) RETURNS text LANGUAGE sql RETURN ($1).name || '!';
CREATE VIEW notation AS SELECT t.label, (t).label AS again, r.* FROM tool t, ROWS FROM (unnest(tags, ARRAY[1])) r (tag, n);
CREATE VIEW by_name AS SELECT count(*) FROM tool WHERE tableoid = 'tool'::regclass;
CREATE VIEW nothing AS SELECT;
CREATE VIEW tied AS SELECT id FROM loan ORDER BY id FETCH FIRST 1 ROW WITH TIES;
CREATE VIEW merged AS SELECT id, id + 1 AS next, who FROM tool FULL JOIN loan USING (id) WHERE id > 1 ORDER BY id;
CREATE VIEW grouped (a, b, c) AS SELECT 1 AS one, who COLLATE "C" AS name, count(*) FROM loan GROUP BY 1, name ORDER BY one, 2;
CREATE VIEW rolled AS SELECT id, who, grouping(id, who), count(*) FROM loan GROUP BY ROLLUP (id), GROUPING SETS ((who), ());
CREATE VIEW ordered AS
SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY id DESC), string_agg(DISTINCT who, ',' ORDER BY who DESC), sum((SELECT id)),
       count(*) FILTER (WHERE who > 'ann')
FROM loan;
CREATE VIEW windows AS
SELECT id, count(*) OVER (ORDER BY at RANGE '1 0:00' PRECEDING) AS a, sum(id) OVER (w ROWS 1 PRECEDING EXCLUDE CURRENT ROW) AS b
FROM tool WINDOW w AS (ORDER BY id);
CREATE VIEW sets AS
SELECT lower, n FROM (SELECT lower(who), 1 AS n FROM loan EXCEPT (SELECT 'ann', 1 UNION SELECT 'x', 2) ORDER BY lower DESC LIMIT 1) s;
CREATE VIEW sorted AS (SELECT id FROM tool ORDER BY id USING > FETCH FIRST 1 ROW ONLY) UNION ALL (SELECT min(id) FROM loan);
CREATE VIEW locked AS SELECT t.id FROM tool t, (SELECT FROM loan FOR KEY SHARE) l FOR NO KEY UPDATE OF t SKIP LOCKED;
CREATE VIEW walk AS
WITH RECURSIVE r (day) AS (SELECT date '02/03/2020' UNION ALL SELECT day + 1 FROM r WHERE day < '04/03/2020') TABLE r;
CREATE MATERIALIZED VIEW late AS SELECT id, deadline(at) FROM tool WHERE at > '02/03/2020 06:00';

ALTER FUNCTION "Far Away".is_even RENAME TO "Is Even";
ALTER FUNCTION label RENAME TO caption;
ALTER TABLE loan RENAME TO lent;
ALTER TABLE lent ADD name text;

-- Routines, triggers, policies, extensions and the types that are held like others.
CREATE SCHEMA inn;
CREATE EXTENSION pgcrypto SCHEMA inn;
CREATE EXTENSION pg_trgm SCHEMA inn;
CREATE TABLE inn.guest (
  id int PRIMARY KEY, name text, edits int DEFAULT 0, token bytea DEFAULT inn.digest('a', 'md5'), addr inet DEFAULT '::1',
  flags bit(3) DEFAULT B'101', fee money CHECK (fee < '100'), stay daterange CHECK (NOT isempty(stay)), seat point,
  words tsvector GENERATED ALWAYS AS (to_tsvector('english', name)) STORED
);
CREATE INDEX ON inn.guest USING gin (words, name inn.gin_trgm_ops);
INSERT INTO inn.guest (id, name, fee, stay, seat) VALUES (1, 'Running Bear', '12.5', '[2024-01-01,2024-01-05]', '(1,2)');
CREATE FUNCTION inn.count_edit() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = inn AS $$
BEGIN NEW.edits := OLD.edits + TG_ARGV[0]::int; RETURN NEW; END $$;
CREATE TRIGGER edited BEFORE UPDATE OF name ON inn.guest FOR EACH ROW WHEN (OLD.name <> NEW.name) EXECUTE FUNCTION inn.count_edit(2);
CREATE TRIGGER idle BEFORE UPDATE ON inn.guest FOR EACH ROW EXECUTE FUNCTION inn.count_edit(100);
ALTER TABLE inn.guest DISABLE TRIGGER idle;
CREATE CONSTRAINT TRIGGER late AFTER UPDATE ON inn.guest INITIALLY DEFERRED FOR EACH ROW WHEN (OLD.* IS DISTINCT FROM NEW.*)
  EXECUTE FUNCTION inn.count_edit(1);
CREATE PROCEDURE inn.rename(n int, new_name text) LANGUAGE plpgsql AS $$
BEGIN UPDATE inn.guest SET name = new_name WHERE id = n; END $$;
CREATE FUNCTION inn.name_of(n int) RETURNS text BEGIN ATOMIC SELECT name FROM inn.guest WHERE id = n; END;
CREATE AGGREGATE inn.glue(text) (sfunc = textcat, stype = text, initcond = '>');
CREATE VIEW inn.near WITH (security_barrier, security_invoker) AS SELECT id, addr << '::/0' AS is_near FROM inn.guest;
ALTER TABLE inn.guest ENABLE ROW LEVEL SECURITY;
CREATE POLICY some_rows ON inn.guest AS RESTRICTIVE FOR UPDATE USING (id < 5) WITH CHECK (edits < 9);
GRANT SELECT (id), UPDATE (name) ON inn.guest TO PUBLIC;

CREATE EXTENSION btree_gist;
CREATE EXTENSION citext;
CREATE EXTENSION hstore SCHEMA inn;
CREATE EXTENSION ltree;
CREATE DOMAIN inn.beds AS int;
CREATE TABLE inn.booking (guest citext PRIMARY KEY CHECK (guest <> 'nobody'), room int NOT NULL, nights int4range,
  wishes inn.hstore DEFAULT 'a=>1', wing ltree, size inn.beds, note text,
  EXCLUDE USING gist (room WITH =, nights WITH &&) WHERE (room > 0) DEFERRABLE);
CREATE INDEX ON inn.booking USING brin (room) WITH (pages_per_range = 4);
CREATE INDEX ON inn.booking USING gist (wing);
CREATE INDEX ON inn.booking USING gin (wishes);
CREATE INDEX ON inn.booking USING hash (note);
CREATE INDEX ON inn.booking (note text_pattern_ops);
ALTER TABLE inn.booking REPLICA IDENTITY FULL;
INSERT INTO inn.booking VALUES ('Ann', 1, '[1,4)', 'view=>"the \"sea\"", pets=>NULL', 'East.First', 1);
ALTER DOMAIN inn.beds ADD CONSTRAINT some_beds CHECK (VALUE > 0) NOT VALID;
