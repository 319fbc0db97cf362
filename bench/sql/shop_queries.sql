-- What applications and dashboards ask of shop_schema.sql: one statement a line, its name behind it.
select * from customer where email = 'user4711@example.com'; -- by unique key
select id, total from orders where customer = 77 order by created desc limit 5; -- newest of one parent
select id from orders order by created desc limit 20; -- newest page
select id from orders order by id desc limit 20; -- last ids
select order_id, n from line where (order_id, n) > (250000, 2) order by order_id, n limit 20; -- keyset page
select max(id), min(created) from orders; -- min and max
select count(*) from orders; -- count
select id from orders where status = 'done' and created between '2025-03-01' and '2025-03-01 02:00' order by id; -- the selective of two indexes
select id from orders where id = 5 or customer = 77 order by id; -- OR over two indexes
select id from orders where coupon is null order by id; -- IS NULL
select id from customer where email like 'user4711%' order by id; -- LIKE prefix
select id from orders where doc->>'ref' = md5('4711'); -- expression index
select id from orders where doc @> '{"tags": ["u4711"]}' order by id; -- containment
select o.id, p.title, l.qty from customer c join orders o on o.customer = c.id join line l on l.order_id = o.id join product p on p.id = l.product where c.email = 'user77@example.com' order by 1, 2; -- four tables from one row
select o.id, c.name from orders o join customer c on c.id = o.customer order by o.created desc limit 20; -- page with a join
select id from orders where customer in (select id from customer where lower(name) = left(md5('9'), 10)) order by 1; -- IN subquery
select count(*) from customer c where not exists (select 1 from orders o where o.customer = c.id); -- anti join
select date_trunc('month', created), count(*), sum(total) from orders where status = 'done' group by 1 order by 1; -- months
select doc->>'channel', avg((doc#>>'{ship,cost}')::int) from orders group by 1 order by 1; -- group by path
select k.name, sum(l.qty * l.price) from line l join product p on p.id = l.product join category k on k.id = p.category group by 1 order by 2 desc limit 5; -- star join
select count(distinct customer) from orders; -- count distinct
select count(*) from (select row_number() over (partition by customer order by total desc) r from orders) x where r = 1; -- window
select t, count(*) from orders, jsonb_array_elements_text(doc->'tags') t group by 1 order by 2 desc, 1 limit 5; -- unnest
update orders o set total = v.t from (values (5, 1.0), (70000, 2.0)) v (id, t) where o.id = v.id; -- update from values
