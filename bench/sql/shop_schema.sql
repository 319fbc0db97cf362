-- A shop. At scale 1: 50,000 customers, 5,000 products, 300,000 orders with a document each, 900,000 order lines.
create table customer (id int primary key, email text not null, name text, country text, profile jsonb);
create table product (id int primary key, category int, title text, price numeric(10,2));
create table category (id int primary key, parent int, name text);
create table orders (id bigint primary key, customer int not null, status text, created timestamptz, total numeric(12,2), coupon text, doc jsonb);
create table line (order_id bigint, n int, product int, qty int, price numeric(10,2), primary key (order_id, n));
insert into category select g, nullif(g / 5, 0), 'category ' || g from generate_series(1, 100) g;
insert into product select g, 1 + g % 100, 'product ' || md5(g::text), (g * 37 % 9000) / 100.0 + 1 from generate_series(1, 5000) g;
insert into customer select g, 'user' || g || '@example.com', initcap(left(md5(g::text), 10)), (array['US','US','US','DE','FR','JP','BR'])[1 + g % 7],
  jsonb_build_object('tier', case when g % 500 = 0 then 'gold' else 'basic' end, 'age', 18 + g % 60) from generate_series(1, 50000 * :scale) g;
insert into orders select g, 1 + (g::bigint * 7919) % (49000 * :scale), case when g % 1000 = 0 then 'open' else 'done' end,
  timestamptz '2025-01-01 00:00+00' + g * interval '100 s', (g * 31 % 50000) / 100.0, case when g % 10000 <> 0 then 'c' || g % 50 end,
  jsonb_build_object('ref', md5(g::text), 'channel', (array['web','app','shop'])[1 + g % 3], 'ship', jsonb_build_object('city', 'city ' || g % 400, 'cost', g % 15),
    'tags', jsonb_build_array('t' || g % 20, 'u' || g % 5000)) from generate_series(1, 300000 * :scale) g;
insert into line select g, n, 1 + (g * 13 + n * 101) % 5000, 1 + (g + n) % 5, (g * n % 9000) / 100.0 from generate_series(1, 300000 * :scale) g, generate_series(1, 3) n;
create unique index on customer (email);
create index on customer (lower(name));
create index on orders (status);
create index on orders (customer, created);
create index on orders (created);
create index on orders (coupon);
create index on orders ((doc->>'ref'));
create index on line (product);
create index on product (category);
create index on orders using gin (doc jsonb_path_ops);
vacuum analyze;
