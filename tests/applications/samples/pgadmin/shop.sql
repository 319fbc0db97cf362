-- One object of each common kind, for the tree to show.
CREATE EXTENSION citext;
CREATE SCHEMA shop;
CREATE TYPE shop.state AS ENUM ('new', 'paid');
CREATE TYPE shop.size AS (width int, height int);
CREATE DOMAIN shop.price AS numeric(10, 2) CHECK (VALUE >= 0);
CREATE SEQUENCE shop.tickets START 100;
CREATE TABLE shop.customers (id serial PRIMARY KEY, email citext NOT NULL UNIQUE);
CREATE TABLE shop.orders (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    customer_id int NOT NULL REFERENCES shop.customers ON DELETE CASCADE,
    state shop.state DEFAULT 'new',
    amount shop.price CONSTRAINT small CHECK (amount < 1000),
    changed timestamptz
);
COMMENT ON TABLE shop.orders IS 'What was bought';
CREATE INDEX open_orders ON shop.orders (customer_id DESC) WHERE state = 'new';
GRANT SELECT ON shop.orders TO PUBLIC;
ALTER TABLE shop.orders ENABLE ROW LEVEL SECURITY;
CREATE POLICY paid_only ON shop.orders FOR SELECT USING (state = 'paid');
CREATE FUNCTION shop.touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.changed := now(); RETURN NEW; END $$;
CREATE TRIGGER touch BEFORE UPDATE ON shop.orders FOR EACH ROW EXECUTE FUNCTION shop.touch();
CREATE FUNCTION shop.taxed(amount numeric, rate numeric DEFAULT 0.2) RETURNS numeric LANGUAGE sql AS 'SELECT amount * (1 + rate)';
CREATE PROCEDURE shop.pay(wanted bigint) LANGUAGE sql AS $$ UPDATE shop.orders SET state = 'paid' WHERE id = wanted $$;
CREATE VIEW shop.paid AS SELECT id, amount FROM shop.orders WHERE state = 'paid';
CREATE TABLE shop.visits (day date NOT NULL) PARTITION BY RANGE (day);
CREATE TABLE shop.visits_2024 PARTITION OF shop.visits FOR VALUES FROM ('2024-01-01') TO ('2025-01-01');
INSERT INTO shop.customers (email) VALUES ('ada@example.com');
INSERT INTO shop.orders (customer_id, amount) VALUES (1, 12.50), (1, 7.25);
CREATE MATERIALIZED VIEW shop.totals AS SELECT customer_id, sum(amount) AS total FROM shop.orders GROUP BY 1;
