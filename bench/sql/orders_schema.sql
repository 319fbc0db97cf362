-- A wholesale business after the outline of TPC-C: 8 warehouses with 10 districts, each with 300 customers and their orders.
CREATE TABLE item (i_id int PRIMARY KEY, name text NOT NULL, price numeric(5, 2) NOT NULL);
CREATE TABLE warehouse (w_id int PRIMARY KEY, name text NOT NULL, tax numeric(4, 4) NOT NULL, ytd numeric(14, 2) NOT NULL);
CREATE TABLE district (w_id int, d_id int, tax numeric(4, 4) NOT NULL, ytd numeric(14, 2) NOT NULL, next_o_id int NOT NULL,
    PRIMARY KEY (w_id, d_id));
CREATE TABLE customer (w_id int, d_id int, c_id int, name text NOT NULL, discount numeric(4, 4) NOT NULL,
    balance numeric(14, 2) NOT NULL, payment_count int NOT NULL, data text NOT NULL, PRIMARY KEY (w_id, d_id, c_id));
CREATE TABLE history (w_id int, h_id uuid DEFAULT gen_random_uuid(), d_id int, c_id int, paid timestamptz, amount numeric(6, 2),
    PRIMARY KEY (w_id, h_id));
CREATE TABLE stock (w_id int, i_id int, quantity int NOT NULL, ytd int NOT NULL, data text NOT NULL, PRIMARY KEY (w_id, i_id));
CREATE TABLE orders (w_id int, d_id int, o_id int, c_id int NOT NULL, entered timestamptz NOT NULL, carrier int,
    PRIMARY KEY (w_id, d_id, o_id));
CREATE INDEX ON orders (w_id, d_id, c_id, o_id);
CREATE TABLE new_order (w_id int, d_id int, o_id int, PRIMARY KEY (w_id, d_id, o_id));
CREATE TABLE order_line (w_id int, d_id int, o_id int, number int, i_id int NOT NULL, supply_w_id int NOT NULL,
    delivered timestamptz, quantity int NOT NULL, amount numeric(6, 2) NOT NULL, PRIMARY KEY (w_id, d_id, o_id, number));
-- rows
INSERT INTO item SELECT i, 'item ' || i, 1 + i % 9900 / 100.0 FROM generate_series(1, 10000) i;
INSERT INTO warehouse SELECT w, 'warehouse ' || w, 0.01 * w, 0 FROM generate_series(1, 8) w;
INSERT INTO district SELECT w_id, d, 0.01 * d, 0, 301 FROM warehouse, generate_series(1, 10) d;
INSERT INTO customer SELECT w_id, d_id, c, 'customer ' || c, c % 50 / 100.0, 0, 0, repeat(md5(c::text), 10)
    FROM district, generate_series(1, 300) c;
INSERT INTO stock SELECT w_id, i_id, 10 + i_id % 91, 0, repeat(md5(i_id::text), 8) FROM warehouse, item;
INSERT INTO orders SELECT w_id, d_id, c_id, c_id, '2025-01-01', CASE WHEN c_id <= 210 THEN 1 END FROM customer;
INSERT INTO new_order SELECT w_id, d_id, o_id FROM orders WHERE carrier IS NULL;
INSERT INTO order_line SELECT w_id, d_id, o_id, n, 1 + (o_id * 31 + n * 997) % 10000, w_id, NULL, 5, 20
    FROM orders, generate_series(1, 10) n;
ANALYZE;
