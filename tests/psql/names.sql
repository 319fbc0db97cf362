-- A quoted name is an ordinary name, even if it reads like the stored form of a marker (planner/parser/src/marker).
CREATE SCHEMA U&"\0001only";
CREATE TABLE t (a int);
CREATE TABLE child () INHERITS (t);
CREATE TABLE U&"\0001only".t (a int);
INSERT INTO t VALUES (1);
INSERT INTO child VALUES (2);
INSERT INTO U&"\0001only".t VALUES (3);
SELECT a FROM U&"\0001only".t;
CREATE VIEW of_schema AS SELECT a FROM U&"\0001only".t UNION ALL SELECT a FROM ONLY t;
UPDATE U&"\0001only".t SET a = a + 1;
SELECT * FROM of_schema ORDER BY 1;
SELECT pg_get_viewdef('of_schema');
ALTER TABLE U&"\0001only".t RENAME TO U&"\0001as";
SELECT * FROM of_schema ORDER BY 1;
COPY U&"\0001only".U&"\0001as" TO STDOUT;

-- Columns
CREATE TABLE U&"\0001update" (
  U&"\0001star" int PRIMARY KEY CHECK (-U&"\0001star" < 0),
  U&"\0001absent" int DEFAULT 1,
  U&"\0001overriding user" int GENERATED ALWAYS AS (U&"\0001star" * 2) STORED,
  U&"\0001present" int[] CHECK (U&"\0001star" <> ALL (U&"\0001present"))
);
CREATE INDEX ON U&"\0001update" ((U&"\0001star" + 1));
INSERT INTO U&"\0001update" VALUES (1, 2, DEFAULT, '{5,6,7}');
INSERT INTO U&"\0001update" (U&"\0001star") VALUES (-1);
INSERT INTO U&"\0001update" VALUES (5, 2, DEFAULT, '{5}');
UPDATE U&"\0001update" SET U&"\0001present"[U&"\0001absent":3] = '{8,9}' RETURNING *;
SELECT (u).U&"\0001star" FROM U&"\0001update" u;
CREATE VIEW of_field AS SELECT (u).U&"\0001star", (u).U&"\0001absent" FROM U&"\0001update" u;
SELECT * FROM of_field;
SELECT count(*) FROM t LEFT JOIN (SELECT 1 AS U&"\0001present", 2 AS b) s ON s.b = t.a;
SELECT U&"\0001stars" FROM U&"\0001update";
MERGE INTO U&"\0001update" USING t ON false WHEN NOT MATCHED THEN INSERT (U&"\0001overriding user") VALUES (1);
MERGE INTO child USING (SELECT 7 AS U&"\0001default values") s ON false
  WHEN NOT MATCHED THEN INSERT VALUES (U&"\0001default values");
SELECT * FROM child ORDER BY a;
SELECT 1 FROM t FOR UPDATE OF U&"\0001update";
CREATE VIEW of_lock AS SELECT U&"\0001star" FROM U&"\0001update" FOR KEY SHARE OF U&"\0001update";
SELECT * FROM of_lock;
CREATE TABLE renamed (a int CHECK (a > 0));
ALTER TABLE renamed RENAME a TO U&"\0001variadic";
INSERT INTO renamed VALUES (0);

-- Functions
SELECT U&"\0001prefix -"(1);
SELECT U&"\0001any ="(1, ARRAY[1]);
CREATE FUNCTION U&"\0001prefix -"(a int) RETURNS int LANGUAGE sql RETURN a + 10;
CREATE FUNCTION U&"\0001variadic"(a int) RETURNS int LANGUAGE sql AS 'SELECT U&"\0001prefix -"(a)';
CREATE FUNCTION U&"\0001rows from"(a int) RETURNS SETOF int LANGUAGE sql AS 'VALUES (a), (a)';
CREATE FUNCTION U&"\0001domain check"(a int, b oid) RETURNS int LANGUAGE sql RETURN a;
SELECT U&"\0001prefix -"(1), abs(U&"\0001variadic"(2)) FROM U&"\0001rows from"(3);
CREATE VIEW of_calls AS
  SELECT U&"\0001prefix -"(1), abs(U&"\0001variadic"(2)), @ -3 AS three FROM U&"\0001rows from"(3) AS U&"\0001no alias" (a);
SELECT * FROM of_calls;
CREATE TABLE defaults (a int DEFAULT U&"\0001variadic"(1));
INSERT INTO defaults DEFAULT VALUES RETURNING a;

-- Aliases, WITH items and windows
SELECT U&"\0001no alias".a FROM generate_series(1, 2) AS U&"\0001no alias" (a);
CREATE VIEW of_items AS
  WITH w AS (SELECT 1), U&"\0001cycle" (a) AS (SELECT 2), U&"\0001search depth" (b) AS (SELECT 3)
  SELECT a, b FROM U&"\0001cycle", U&"\0001search depth";
SELECT * FROM of_items;
CREATE VIEW of_window AS
  SELECT sum(a) OVER (U&"\0001exclude current row\0001" ROWS UNBOUNDED PRECEDING) AS whole,
         sum(a) OVER (U&"\0001exclude current row\0001" ROWS UNBOUNDED PRECEDING EXCLUDE CURRENT ROW) AS before
  FROM t WINDOW U&"\0001exclude current row\0001" AS (ORDER BY a);
SELECT * FROM of_window;
CREATE VIEW of_alias AS SELECT U&"\0001only".a, U&"\0001as".a AS b FROM ONLY t U&"\0001only" JOIN t u USING (a) AS U&"\0001as";
SELECT * FROM of_alias;

-- A definition that is shown can be sent again, as a dump does.
CREATE VIEW of_forms AS
  SELECT j.a, g, z, sum(j.a) OVER (ORDER BY g ROWS UNBOUNDED PRECEDING EXCLUDE CURRENT ROW)
  FROM t JOIN t u USING (a) AS j, ROWS FROM (generate_series(1, 2)) r (g), json_to_record('{"z": 1}') AS (z int)
  WHERE j.a = ANY (SELECT @ a FROM ONLY t) AND EXISTS (SELECT FROM U&"\0001only".U&"\0001as");
CREATE FUNCTION is_one(a int) RETURNS boolean LANGUAGE sql RETURN a = ANY (ARRAY[1]);
SELECT pg_get_viewdef('of_forms') AS query, pg_get_functiondef('is_one'::regproc) AS function \gset
:query
:function;
SELECT is_one(1), is_one(2);
