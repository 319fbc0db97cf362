-- Run in every copy of `definitions.sql`, with default settings.
INSERT INTO defaults (id) VALUES (1);
INSERT INTO inherited (id) VALUES (2);
INSERT INTO checked VALUES
    (4, 'a\', '2020-03-01 16:00+00', (12, 'x', 'small'), '{a}'),
    (4, 'b', '2020-03-02 14:00+00', (12, 'x', 'small'), '{a}'),
    (10, 'c', '2020-03-02 16:00+00', (12, 'x', 'small'), '{a}'),
    (10, 'd', '2020-03-03 01:00+00', (12, 'x', 'small'), '{a}')
ON CONFLICT DO NOTHING;
INSERT INTO log VALUES ('2020-03-01 00:00+00', 0), ('2020-03-02 00:00+00', 0), ('2020-03-02 00:00+00', 1);
REFRESH MATERIALIZED VIEW late;

SELECT format('SELECT %L, r::text FROM ONLY %I r ORDER BY r::text COLLATE "C"', relname, relname)
FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'v', 'm') ORDER BY relname \gexec
SELECT relname, attname, format_type(atttypid, atttypmod), atthasdef
FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'v', 'm') AND attnum > 0 AND NOT attisdropped
    -- A view's column has the base type of a domain in Cambium.
    AND (relname, attname) NOT IN (('casts', 'i'), ('fields', 'count'), ('from_rows', 'count'))
ORDER BY relname, attnum;
SELECT pg_get_viewdef('locked') ~ 'FOR KEY SHARE.*FOR NO KEY UPDATE OF t SKIP LOCKED';
CALL inn.rename(1, 'Walking Bears');
INSERT INTO inn.guest (id, name) VALUES (2, 'Ann');
SELECT * FROM inn.guest ORDER BY id;
SELECT inn.name_of(1), inn.glue(is_near::text), has_column_privilege('public', 'inn.guest', 'name', 'update') FROM inn.near;
SELECT policyname, permissive, cmd, qual, with_check FROM pg_policies;
SELECT reloptions, relrowsecurity FROM pg_class WHERE oid IN ('inn.near'::regclass, 'inn.guest'::regclass) ORDER BY relname;
DO $$ BEGIN
  INSERT INTO inn.booking (guest, room, nights) VALUES ('Cy', 1, '[3,5)');
  RAISE 'the exclusion constraint is lost';
EXCEPTION WHEN exclusion_violation THEN END $$;
DO $$ BEGIN
  INSERT INTO inn.booking (guest, room, nights) VALUES ('ANN', 2, '[3,5)');
  RAISE 'the key no longer ignores case';
EXCEPTION WHEN unique_violation THEN END $$;
INSERT INTO inn.booking (guest, room, nights) VALUES ('bob', 1, '[4,5)');
SELECT * FROM inn.booking ORDER BY guest;
SELECT indexdef FROM pg_indexes WHERE tablename = 'booking' ORDER BY indexname;
SELECT convalidated FROM pg_constraint WHERE conname = 'some_beds';
