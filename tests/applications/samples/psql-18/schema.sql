-- One object of each kind that psql describes and pg_dump writes.
CREATE ROLE librarian;
CREATE EXTENSION pgcrypto;
CREATE SCHEMA library;
COMMENT ON SCHEMA library IS 'books on loan';
SET search_path = library;
CREATE TYPE binding AS ENUM ('paper', 'cloth');
CREATE TYPE shelf AS (room text, position integer);
CREATE DOMAIN isbn AS text NOT NULL CHECK (length(VALUE) = 13);
CREATE SEQUENCE ticket START 100 INCREMENT 5;
CREATE TABLE book (
  id integer GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  code isbn UNIQUE,
  title text NOT NULL,
  cover binding DEFAULT 'paper',
  place shelf,
  price numeric(6, 2) CONSTRAINT priced CHECK (price > 0),
  facts jsonb,
  words tsvector GENERATED ALWAYS AS (to_tsvector('english', title)) STORED
);
COMMENT ON TABLE book IS 'what can be lent';
COMMENT ON COLUMN book.title IS 'as on the cover';
COMMENT ON CONSTRAINT priced ON book IS 'no free books';
CREATE INDEX book_words ON book USING gin (words);
CREATE INDEX book_title ON book (lower(title) DESC) INCLUDE (price) WHERE price > 5;
CREATE TABLE loan (book integer REFERENCES book ON DELETE CASCADE, day date NOT NULL, reader name, span daterange, terminal inet)
  PARTITION BY RANGE (day);
CREATE TABLE loan_2024 PARTITION OF loan FOR VALUES FROM ('2024-01-01') TO ('2025-01-01');
CREATE TABLE loan_other PARTITION OF loan DEFAULT;
CREATE INDEX loan_book ON loan (book);
CREATE TABLE note (id serial PRIMARY KEY, body text);
CREATE TABLE urgent_note (due date) INHERITS (note);
CREATE VIEW cheap WITH (security_barrier) AS SELECT id, title FROM book WHERE price < 10;
CREATE MATERIALIZED VIEW demand AS SELECT book, count(*) AS loans FROM loan GROUP BY book;

CREATE FUNCTION log_book() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN
  INSERT INTO library.note (body) VALUES (NEW.title);
  RETURN NEW;
END $$;
CREATE TRIGGER logged AFTER INSERT ON book FOR EACH ROW WHEN (NEW.price > 1) EXECUTE FUNCTION log_book();
CREATE FUNCTION fine(days integer, rate numeric DEFAULT 0.5) RETURNS numeric LANGUAGE sql IMMUTABLE AS 'SELECT days * rate';
CREATE PROCEDURE forget(INOUT wanted integer) LANGUAGE plpgsql AS 'BEGIN DELETE FROM library.note WHERE id = wanted; END';
CREATE FUNCTION multiply(numeric, numeric) RETURNS numeric LANGUAGE sql STRICT AS 'SELECT $1 * $2';
CREATE AGGREGATE product(numeric) (sfunc = multiply, stype = numeric, initcond = '1');

ALTER TABLE loan ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON loan TO librarian USING (reader = CURRENT_USER);
GRANT USAGE ON SCHEMA library TO librarian;
GRANT SELECT, UPDATE (price) ON book TO librarian;
ALTER DEFAULT PRIVILEGES IN SCHEMA library GRANT SELECT ON TABLES TO librarian;

INSERT INTO book (code, title, place, price, facts)
  VALUES ('9780000000001', 'Running water', '(east,4)', 8, '{"pages": 90}'), ('9780000000002', 'Stones', NULL, 20, NULL);
INSERT INTO loan VALUES (1, '2024-03-01', 'ada', '[2024-03-01,2024-03-15)', '10.0.0.7'), (2, '2030-01-01', 'bob', NULL, NULL);
REFRESH MATERIALIZED VIEW demand;
