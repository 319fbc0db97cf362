-- Built-in functions and operators, family by family, on the notes of a forest survey.
SET timezone = 'UTC';
\pset format unaligned
\pset tuples_only on
-- Arithmetic.
select 17 + 26, 8 - 31, - 12, 7 * 13, 9.0 / 4, 19 / 4, (-19) / 4, 19 % 7, 3 ^ 4, 3 ^ 2 ^ 4, |/ 144.0, ||/ 8.0, @ -6.25;
select 108 & 58, 65 | 12, 44 # 25, ~37, 5 << 3, 200 >> 4;
select abs(-3.08), sign(-0.7), ceil(6.01), ceil(-6.99), ceiling(0.2), floor(6.99), floor(-6.01), trunc(7.9), trunc(-7.9), trunc(3.14159, 3), round(7.49), round(3.14159, 3), round(8765.4, -2);
select div(47, 6), mod(47, 6), gcd(252, 198), lcm(252, 198), factorial(9), scale(3.0700), min_scale(3.0700), trim_scale(3.0700);
select sqrt(7), cbrt(8.0), power(6, 4), exp(2.5), ln(7.0), log(10000), log10(100000), log(3.0, 243.0), pi(), degrees(2.25), radians(135.0);
select width_bucket(7.62, 0.15, 12.4, 8), width_bucket(date '2019-06-01', array['2018-01-01', '2019-01-01', '2020-01-01']::date[]);
select sin(0.7), cos(0.7), tan(0.7), cot(0.7), asin(0.3), acos(0.3), atan(3), atan2(-2, 5), sinh(0.7), cosh(0.7), tanh(0.7), asinh(3), acosh(3), atanh(0.3);
select sind(210), cosd(-120), tand(135), cotd(225), asind(-0.5), acosd(-0.5), atand(-1), atan2d(-3, -3);
-- Text.
select 'heart' || 'wood', 'ring ' || 58, lower('ELM'), upper('yew'), initcap('silver BIRCH'), reverse('leaf'), repeat('na', 3), ascii('Q'), chr(119), to_hex(48879), md5('acorn');
select length('cedar'), char_length('Föhre'), character_length('Föhre'), octet_length('Föhre'), bit_length('Föhre'), octet_length('fir'::character(7)), pg_client_encoding();
select U&'Fo\0308hre' is nfd normalized, normalize(U&'Fo\0308hre', nfc), unistr('l\0065a\+000066');
select substring('juniper' from 3 for 2), substring('juniper' from 5), substring('juniper' for 4), substr('sycamore', 5), substr('sycamore', 2, 3), left('hazel', 3), left('hazel', -1), right('hazel', 3);
select substring('juniper' from 'n.*e'), substring('juniper' similar '__!"n%p!"%' escape '!'), substring('juniper' from '%!"p_r!"' for '!');
select position('nut' in 'walnut'), strpos('larch', 'rc'), starts_with('sycamore', 'syc'), overlay('j----er' placing 'unip' from 2 for 4), replace('treetop tree', 'ee', 'unk'), translate('walnut', 'wtl', 'Wz');
select trim(both '-+' from '+-twig-'), trim(both from '+-twig-', '-+'), btrim('*twig**', '*'), ltrim('00420', '0'), rtrim('4.200', '0'), lpad('ox', 7, '.:'), rpad('ox', 7, '.:');
select concat('plot', 7, null, 1.5), concat_ws('/', 'plot', 7, null, 1.5), split_part('ash<>elm<>fir', '<>', 3), split_part('ash elm fir', ' ', -3), string_to_array('ash//none//fir', '//', 'none');
select quote_ident('Tree ring'), quote_literal(E'wren\'s nest'), quote_literal(17.25), quote_nullable(null), parse_ident('"Old Forest".tallTrees');
select format('%s by %1$s', 'ring'), format('%s of %s is 50%%', 4, 8), format('COMMENT ON TABLE %I IS %L', 'Tree ring', E'wren\'s nest'), format('%I = %L', 'folder', 'plots\north'), format('%2$s %3$s %1$s', 'ash', 'elm', 'fir'), format('%2$s %1$s %s', 'ash', 'elm');
select format('[%7s]', 'oak'), format('[%-7s]', 'oak'), format('[%*s]', 6, 'oak'), format('[%*s]', -6, 'oak'), format('[%-*s]', 6, 'oak'), format('[%*2$s]', 'ash', 5, 'elm'), format('[%1$*2$s]', 'ash', 5, 'elm');
-- Bytes.
select '\xa1b2'::bytea || '\x00c3'::bytea, length('\xa1b2c3'::bytea), octet_length('\xa1b2c3'::bytea), bit_length('\xa1b2c3'::bytea), bit_count('\xa1b2c3'::bytea), position('\xc3d4'::bytea in '\xa1b2c3d4'::bytea);
select overlay(b placing '\007'::bytea from 3 for 2), substring(b from 2 for 3), substr(b, 4, 1), trim('\xe5a1'::bytea from b), btrim(b, '\xa1'), ltrim(b, '\xb2a1'), rtrim(b, '\xe5'), get_bit(b, 21), get_byte(b, 1), set_bit(b, 21, 1), set_byte(b, 3, 17) from (values ('\xa1b2c3d4e5'::bytea)) t(b);
select md5(b), sha224(b), sha256(b), sha384(b), sha512(b) from (values ('ac\000rn'::bytea)) t(b);
select convert('F\303\266hre', 'UTF8', 'LATIN1'), convert_from('F\303\266hre', 'UTF8'), convert_to('Föhre', 'UTF8'), encode('oak\000\377', 'base64'), encode('oak', 'hex'), encode('\x6f00ff'::bytea, 'escape'), decode('b2FrAP8=', 'base64');
-- Patterns.
select w like 'maple', w like 'ma%', w like '_a_l_', w like 'ple', w ilike 'MAP%', w ~~ '%e', w !~~* '%PLE', 'n_1' like 'n\_1', '5%' like '5!%' escape '!', 'a\b' like 'a\b' escape '' from (values ('maple')) t(w);
select w similar to 'maple', w similar to 'map', w similar to '%(pl|rch)%', w similar to '(a|p)%', 'red maple' similar to '%\mmaple\M', 'maples' similar to '%\mmaple\M%', w ~ 'a.l', w ~* 'A.L', w !~ '^a', w !~* 'LE$' from (values ('maple')) t(w);
select 'plot9' ~ 't(?=\d)', 'lot7395' ~ '\d{4}', 'oak_2' ~ '^\w+$', E'up\ndown' ~ 'p.d', E'up\ndown' ~ '(?n)p.d', '1+1' ~ '***=1+1', 'Yew' ~ '[[:upper:]][[:lower:]]{2}', 'x9' ~ '[^[:space:]]\d';
select substring('pqq58207r', 'q*([0-9]{1,4})'), substring('pqq58207r', 'q*?([0-9]{1,4})'), regexp_match('lot7395east', '(.+)(\d+)(.+)'), regexp_match('lot7395east', '(?:(.+?)(\d+)(.+)){1,1}'), regexp_match('oldoaktreetop', '(oak)(t.*e)');
select regexp_replace('red fir, fig', 'f..', '?'), regexp_replace('red fir, fig', 'f..', '?', 'g'), regexp_replace('red fir, fig', 'f(..)', '\1f', 'g'), regexp_replace('red fir, fig', '(?i)F..', '[\&]', 'g'), regexp_replace('sequoia', '[aeiou]', '*', 3, 2);
select regexp_count('12m 7m 31m 9m', '\d+m', 3), regexp_instr('bark; sapwood; pith', '\w+', 1, 3), regexp_substr('bark; sapwood; pith', '\w+', 1, 2), regexp_like('Silver Birch', '^silver', 'i'), regexp_split_to_array('ash,  elm,fir', ',\s*');
select regexp_matches('12m 7m 31m', '(\d+)m', 'g');
select regexp_split_to_table('ash,  elm', ',\s*'), string_to_table('north/?/south', '/', '?');
-- Templates.
select to_char(t, 'HH12:MI:SS'), to_char(t, 'Day DD Month'), to_char(t, 'FMDay FMDD FMMonth'), to_char(interval '31h 7m 45s', 'HH24:MI:SS'), to_char(interval '-4 days 11:09', 'DD HH24:MI') from (values (timestamp '2016-05-06 21:08:47.35')) v(t);
select to_char(timestamptz '2016-05-06 21:08:47.35+00', 'YYYY-MM-DD"T"HH24:MI:SS.US TZ OF tz'), to_char(date '2021-01-03', 'IYYY-IW-ID IDDD Q WW W J CC DDD D DY dy Dy MON mon RM rm Month|FMMonth|TMMonth AD b.c. AM p.m. YY Y,YYY SSSS SSSSS MS FF3 FF6');
select f, to_char(763, f), to_char(-763, f) from unnest(array['9999', '9 99', '999S', '999MI', 'FM999MI', 'PL999', 'SG999', '99SG9', '999PR', 'L9999', '999th', '990999.9', 'FM990999.9', '999V99', '"girth "999']) f;
select f, to_char(2907.25, f), to_char(-0.4, f) from unnest(array['9,999', '9G999', '9999.999', '9990.9', 'FM9999.999', 'FM9990.990', '9999D9S', '9G999D999', '9999V9', '9999" and ".99', '9.999EEEE']) f;
select to_char(1666, 'RN'), to_char(1666, 'FMRN'), to_char(8.6, 'FMRN'), to_char(61.7::real, '99D99'), to_number('7,031.25-', '9G999D99S');
select to_date('23 Aug 1994', 'DD Mon YYYY'), to_date('2020-366', 'YYYY-DDD'), to_date('9/11/87', 'DD/MM/YY'), to_timestamp('23 Aug 1994', 'DD Mon YYYY'), to_timestamp('1994 AUG', 'YYYY   MON'), to_timestamp('31994-0823', 'YYYY-MMDD'), to_timestamp('12:10 AM 7/3/2011', 'HH12:MI AM DD/MM/YYYY'), to_timestamp(1500000777);
-- Dates and times.
select d + 45, d - 45, d - date '2014-12-24', d + interval '90 minutes', d - interval '90 minutes', d + time '07:45' from (values (date '2015-06-19')) t(d);
select t + interval '19 hours', t - interval '19 hours', t - timestamp '2015-02-03 18:30', age(t, timestamp '1966-08-21'), time '22:15' + interval '4 hours', time '11:20' - time '07:45', time '01:10' - interval '2 hours' from (values (timestamp '2015-06-19 06:15')) v(t);
select interval '2 days' + interval '5 hours', interval '2 days' - interval '5 hours', - interval '40 minutes', interval '7 seconds' * 600, interval '3 days' * 11, interval '2 hours' * 1.75, interval '3 hours' / 2.5;
select justify_days(interval '71 days'), justify_hours(interval '53 hours'), justify_interval(interval '2 mons -5 hours'), isfinite(date '-infinity'), isfinite(interval '9 years');
select date_bin('20 minutes', t, timestamp '2013-10-22 00:07'), date_part('minute', t), date_trunc('hour', t), date_trunc('day', t at time zone 'UTC', 'Pacific/Auckland'), date_part('month', interval '5 years 8 months'), extract(month from interval '17 months'), date_trunc('hour', interval '6 days 11:29:52') from (values (timestamp '2013-10-22 18:47:09')) v(t);
select make_date(2017, 6, 22), make_time(19, 4, 51.25), make_interval(weeks => 3), make_timestamp(2017, 6, 22, 19, 4, 51.25), make_timestamptz(2017, 6, 22, 19, 4, 51.25), make_timestamptz(2017, 6, 22, 19, 4, 51.25, 'Europe/Lisbon');
select extract(millennium from t), extract(century from t), extract(decade from t), extract(year from t), extract(isoyear from t::date), extract(quarter from t), extract(week from t), extract(doy from t), extract(dow from t), extract(isodow from t), extract(julian from t::date), extract(hour from t), extract(minute from t) from (values (timestamp '2012-01-01 18:47:09')) v(t);
select extract(second from t), extract(milliseconds from t), extract(microseconds from t), extract(day from interval '52 days 8 minutes'), extract(epoch from interval '9 days 7 hours'), extract(epoch from timestamptz '2013-10-22 18:47:09.75+03'), extract(timezone from timestamptz '2013-10-22 18:47+03') from (values (time '14:53:36.25')) v(t);
select (date '2018-03-01', date '2018-09-30') overlaps (date '2018-08-15', date '2019-02-01'), (date '2018-03-01', interval '80 days') overlaps (date '2018-08-15', date '2019-02-01');
select timestamp '2013-10-22 18:47:09' at time zone 'America/Chicago', timestamptz '2013-10-22 18:47:09+03' at time zone 'America/Chicago', timezone('UTC', timestamp '2013-10-22 18:47:09');
select date 'epoch', timestamptz 'epoch', timestamp '-infinity', date 'infinity', date 'March 6, 1987', date '3/6/1987', date '19870306', date 'J2446861', date 'March 6, 87 BC', time '094127', time '09:41 PM', time '09:41:27.352', time with time zone '09:41:27 EST';
select interval '3-7', interval '12 9:41:27', interval '-3-7 +12 -9:41:27', interval 'P3Y7M12DT9H41M27S', interval 'P0003-07-12T09:41:27', interval '2.25 months';
set datestyle = 'SQL, DMY'; select timestamp '2013-10-22 18:47:09', date '3/6/1987', timestamptz '2013-10-22 18:47:09+03';
set datestyle = 'German'; select timestamp '2013-10-22 18:47:09', date '3/6/1987';
set datestyle = 'Postgres'; select timestamp '2013-10-22 18:47:09', date '3/6/1987', timestamptz '2013-10-22 18:47:09+03'; reset datestyle;
set intervalstyle = 'sql_standard'; select interval '43 months', interval '12 days 9:41:27', interval '-43 months +12 days -9:41:27';
set intervalstyle = 'postgres_verbose'; select interval '43 months', interval '12 days 9:41:27', interval '-43 months +12 days -9:41:27';
set intervalstyle = 'iso_8601'; select interval '43 months', interval '12 days 9:41:27', interval '-43 months +12 days -9:41:27'; reset intervalstyle;
-- Enums and UUIDs.
create type stage as enum ('seed', 'sprout', 'sapling', 'mature', 'snag');
select enum_first(null::stage), enum_last(null::stage), enum_range(null::stage), enum_range('sprout'::stage, 'mature'::stage), enum_range(null, 'sapling'::stage), 'sprout'::stage < 'mature', max(s) from unnest(enum_range(null::stage)) s;
select gen_random_uuid() is not null, uuid '6F1C2D9E-40AB-4C37-9D05-E2B7715A88F3', '{6f1c2d9e40ab4c379d05e2b7715a88f3}'::uuid;
-- JSON.
select j -> 'trees' -> 1, j -> 'plot', j -> 'trees' ->> 0, j #> '{plot,soil}', j #>> '{plot,soil}', json_extract_path(j, 'trees', '1'), jsonb_extract_path_text(j::jsonb, 'plot', 'soil') from (values ('{"plot": {"soil":"loam"}, "trees": ["ash","elm"]}'::json)) t(j);
select j @> '{"age":80}', '{"kind":"oak"}' <@ j, j ? 'age', j ?| array['girth', 'kind'], j ?& array['girth', 'kind'], j - 'age', j - '{age,kind}'::text[], j #- '{rings,0}', (j -> 'rings') - 1, j @? '$.rings[*] ? (@ < 3)', j @@ '$.rings[*] > 9' from (values ('{"kind":"oak", "age":80, "rings":[4,2,7]}'::jsonb)) t(j);
select '["ash"]'::jsonb || '["elm", "ash"]'::jsonb, '{"age": 80}'::jsonb || '{"kind": "oak"}'::jsonb, '[4, 2]'::jsonb || '7'::jsonb, '{"age": 80}'::jsonb || 'true'::jsonb;
select to_json('the "old" oak'::text), to_jsonb(row(80, 'the "old" oak'::text)), array_to_json('{{4,2},{7,11}}'::int[]), array_to_json('{{4,2},{7,11}}'::int[], true), row_to_json(row('elm', 35)), row_to_json(row('elm', 35), true);
select json_build_array('elm', 35, null, 1.5), json_build_object('kind', 'elm', 7, row(35, true)), jsonb_build_object('kind', 'elm', 'age', null), json_object('{kind, elm, soil, "wet clay"}'), json_object('{{kind, elm}, {age, 35}}'), json_object('{kind,age}', '{elm,35}');
select * from json_array_elements('["ash", null, {"age": [35]}]');
select * from json_array_elements_text('["ash", 35]');
select * from json_each('{"kind":"elm", "age":35}');
select * from jsonb_each_text('{"kind":"elm", "girth":null}');
select * from json_object_keys('{"plot":{"soil":"loam"},"trees":[]}');
select json_array_length('[[4,2],{"age":35},7]'), jsonb_array_length('[]'), json_typeof('6.5e1'), json_typeof('null'), jsonb_typeof('{}'), json_strip_nulls('{"girth":null, "rings":[4,null]}'), jsonb_pretty('{"rings":[4,2],"girth":null}');
create type site as (plot int, soil text);
create type tree as (age int, tags text[], site site);
select * from json_populate_record(null::tree, '{"site": {"plot": 7, "soil": "wet clay"}, "tags": ["old", "bee hive"], "age": 80, "seen": true}');
select * from json_populate_recordset(null::site, '[{"plot":7,"soil":"loam"}, {"plot":8}]');
select * from json_to_record('{"n":2,"raw":[4,2],"rings":[4,2],"other":0,"oldest":{"age":80,"tags":["bee hive"]}}') as r(n int, raw text, rings int[], note text, oldest tree);
select * from json_to_recordset('[{"age":35,"kind":"elm"}, {"age":"80","girth":3}]') as r(age int, kind text);
select jsonb_set(j, '{rings,1}', '[0]', false), jsonb_set(j, '{kind}', '"oak"'), jsonb_set_lax(j, '{rings}', null), jsonb_set_lax(j, '{kind}', null, true, 'return_target'), jsonb_insert(j, '{rings,0}', '9'), jsonb_insert(j, '{rings,0}', '9', true) from (values ('{"rings":[4,2]}'::jsonb)) t(j);
select jsonb_path_exists(j, '$[*] ? (@ > $low && @ < $high)', v), jsonb_path_match(j, 'exists($[*] ? (@ > $high))', v), jsonb_path_query_array(j, '$[*] ? (@ > $low && @ < $high)', v), jsonb_path_query_first(j, '$[*] ? (@ > 5)') from (values ('[4,2,7,11]'::jsonb, '{"low":3,"high":10}'::jsonb)) t(j, v);
select * from jsonb_path_query('{"rings":[4,2,7,11]}', '$.rings[*] ? (@ > $low)', '{"low":3}');
select jsonb_path_query('{"lean": [1.5, -0.25]}', '-$.lean.floor()'), jsonb_path_query('[null, "elm", []]', '$[*].type()'), jsonb_path_query('{"rings": [4, 2, 7]}', '$.rings.size()'), jsonb_path_query('{"girth": "2.25"}', '$.girth.double() * 4'), jsonb_path_query('{"age": 35, "kind": "elm"}', '$.keyvalue()');
select jsonb_path_query('["Larch", "birch", "LIME"]', '$[*] ? (@ like_regex "^l" flag "i")'), jsonb_path_query('["2019-4-9", "2019-11-30"]', '$[*] ? (@.datetime() > "2019-10-1".datetime())');
-- Conditions and rows.
select coalesce(null, 'elm'), nullif(7, 7), greatest(4, null, 11), least(4, 2), case when 4 > 7 then 'tall' when 4 > 2 then 'short' end, case 9 when 7 then 'loam' else 'clay' end, num_nonnulls('ash', null, 7, 0), num_nulls('ash', null, 7, 0);
select row(7, 1.5, 'elm') = row(7, 1.25, 'ash'), row(7, null) is null, row(null, null) is null, row(7, 2) < row(7, 11), row(7, 2) is distinct from row(7, null), 7 is distinct from null, null is not distinct from null, false is not unknown, 5 between symmetric 9 and 1, 7 in (4, 7), 7 not in (4, null), 12 > all (array[4, 11]), 2 = any ('{4,2}');
-- Arrays.
select array[3.9,2.2]::int[] = array[4,2], array[4,2,7] @> array[7,7], array[2,4,2] <@ array[4,2,7], array[4,2] && array[9,4], array[4,2] < array[4,11], array[4,2] || array[7], array[4,2] || array[[7,11],[0.5,6]], 9 || array[4,2], array[4,2] || 9;
select array_append(a, 9), array_prepend(9, a), array_cat(a, array[0]), array_position(a, 7), array_positions(a, 4), array_remove(a, 4), array_replace(a, 4, 0), trim_array(a, 3), array_length(a, 1), array_upper(a, 1) from (values (array[4,2,7,4])) t(a);
select array_dims(a), array_ndims(a), cardinality(a), array_lower('[-2:-1]={4,2}'::integer[], 1), array_fill(0, array[3,2]), array_fill(5, array[2], array[-1]), array_to_string(array['ash', null, 'fir'], '/', '?') from (values (array[[4,2],[7,11],[0,6]])) t(a);
select * from unnest(array['ash','elm','fir'], array[35,80]) as t(kind, age);
select * from unnest(array[['ash','elm'],['fir','oak']]) with ordinality;
select (array[4,2,7,11])[3:4], (array[[4,2],[7,11]])[1:2][1:1], (array[4,2])[3], '{4,2}'::int[], '{"red oak",elm,NULL,"NULL"}'::text[], array(select generate_series(7,9)), array[]::int[], array_agg(x order by x desc) from unnest(array[4,2,7]) x;
-- Aggregates and windows.
select count(*), sum(x), avg(x), min(x), max(x), bool_and(x > 0), bool_or(x > 3), every(x < 9), string_agg(x::text, ',' order by x), stddev(x), stddev_pop(x), variance(x), var_pop(x), var_samp(x), bit_and(x), bit_or(x), bit_xor(x), json_agg(x), jsonb_object_agg(x, x * 2), array_agg(x) filter (where x > 1) from generate_series(1, 4) x;
select corr(y, x), covar_pop(y, x), covar_samp(y, x), regr_avgx(y, x), regr_count(y, x), regr_intercept(y, x), regr_r2(y, x), regr_slope(y, x), regr_sxx(y, x), regr_sxy(y, x) from (values (1, 2), (2, 4), (3, 5)) t(x, y);
select mode() within group (order by x), percentile_cont(0.5) within group (order by x), percentile_cont(array[0.25, 0.75]) within group (order by x), percentile_disc(0.5) within group (order by x), rank(3) within group (order by x), dense_rank(3) within group (order by x), percent_rank(3) within group (order by x), cume_dist(3) within group (order by x) from (values (1), (1), (2), (3), (5)) t(x);
select x, row_number() over w, rank() over w, dense_rank() over w, percent_rank() over w, cume_dist() over w, ntile(2) over w, lag(x) over w, lag(x, 2, 0) over w, lead(x) over w, first_value(x) over w, last_value(x) over w, nth_value(x, 2) over w from (values (1), (1), (2), (3)) t(x) window w as (order by x);
select x, sum(x) over (order by x rows between 1 preceding and 1 following), sum(x) over (order by x range between 1 preceding and current row), sum(x) over (order by x groups between 1 preceding and current row exclude ties), avg(x) over () from (values (1), (1), (2), (4)) t(x);
select a, b, sum(c), grouping(a, b) from (values ('x', 'p', 1), ('x', 'q', 2), ('y', 'p', 3)) t(a, b, c) group by rollup (a, b) order by 1, 2;
select a, b, sum(c) from (values ('x', 'p', 1), ('x', 'q', 2), ('y', 'p', 3)) t(a, b, c) group by grouping sets ((a), (b), ()) order by 1, 2;
-- Series and the session.
select * from generate_series(11, 13); select * from generate_series(20, 5, -7); select * from generate_series(0.25, 2, 0.75);
select current_date + n as due from generate_series(0, 60, 30) as t(n) limit 0;
select * from generate_series('2019-12-30 06:00'::timestamp, '2020-01-02', '19 hours'); select generate_subscripts('{ash,NULL,fir}'::text[], 1) as n;
select version() like 'PostgreSQL 15%', current_user, session_user, current_schema, current_schemas(true), pg_typeof(80), pg_typeof('x'), pg_typeof(1.5), pg_typeof(array[1]), format_type('numeric'::regtype, 655366), to_regclass('pg_class'), to_regtype('int4'), to_regclass('nosuch'), obj_description('pg_class'::regclass), has_table_privilege('pg_class', 'select'), current_setting('search_path'), current_setting('nosuch', true), set_config('work_mem', '5MB', false), pg_size_pretty(1234567::bigint), pg_size_bytes('1 GB'), inet_server_port() is not null, pg_backend_pid() > 0, txid_current() > 0;
CREATE TABLE parity (n int);
CREATE UNIQUE INDEX ON parity ((n % 2), abs(n));
INSERT INTO parity VALUES (1), (1);
COPY nosuch TO STDOUT;
COPY parity (nosuch) TO STDOUT;
COPY nosuch FROM STDIN;
EXPLAIN (VERBOSE, COSTS OFF) SELECT n, n + 1 AS next FROM parity ORDER BY n DESC;
