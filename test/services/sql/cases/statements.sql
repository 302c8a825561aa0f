CREATE STREAM s (k INT KEY, v STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON');
-- Its null value writes a record without a value to the topic of s.
CREATE STREAM raw (k INT KEY, v STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='KAFKA');

--@test: a record without a value passes a projection, but no filter, aggregate or table function
CREATE STREAM projected AS SELECT k, 1 AS one FROM s;
CREATE STREAM filtered AS SELECT * FROM s WHERE k > 0;
CREATE STREAM exploded AS SELECT k, EXPLODE(ARRAY[k]) AS n FROM s;
CREATE TABLE counted AS SELECT k, COUNT(*) AS n FROM s GROUP BY k;
INSERT INTO raw VALUES (1, NULL);
INSERT INTO s VALUES (2, 'x');
ASSERT NULL VALUES projected KEY (1);
ASSERT VALUES filtered (k) VALUES (2);
ASSERT VALUES exploded (k) VALUES (2);
ASSERT VALUES counted VALUES (2, 1);

--@test: a record without a value gets its new key from its old key alone
CREATE STREAM from_key AS SELECT k + 1 AS n, v FROM s PARTITION BY k + 1;
CREATE STREAM from_value AS SELECT IFNULL(v, 'none') AS n, k FROM s PARTITION BY IFNULL(v, 'none');
INSERT INTO raw VALUES (1, NULL);
ASSERT NULL VALUES from_key KEY (2);
ASSERT NULL VALUES from_value KEY (NULL);

--@test: PARTITION BY with * puts the old key last, and names a computed key
CREATE STREAM by_column AS SELECT * FROM s PARTITION BY v;
CREATE STREAM by_two WITH (KEY_FORMAT='JSON') AS SELECT * FROM s PARTITION BY (LEN(v), ROWTIME);
CREATE STREAM by_none AS SELECT * FROM s PARTITION BY NULL;
ASSERT STREAM by_column (v STRING KEY, k INT);
ASSERT STREAM by_two (KSQL_COL_0 INT KEY, ROWTIME BIGINT KEY, v STRING, k INT);
ASSERT STREAM by_none (v STRING, k INT);
INSERT INTO s (ROWTIME, k, v) VALUES (9, 1, 'abc');
ASSERT VALUES by_two VALUES (3, 9, 'abc', 1);
ASSERT VALUES by_none VALUES ('abc', 1);

--@test: a group may have a null in its key
CREATE TABLE t WITH (KEY_FORMAT='JSON') AS SELECT k, v, COUNT(*) AS n FROM s GROUP BY k, v;
INSERT INTO s VALUES (1, NULL);
INSERT INTO s VALUES (1, 'x');
ASSERT VALUES t VALUES (1, NULL, 1);
ASSERT VALUES t VALUES (1, 'x', 1);

--@test: pseudo-columns, and the fields of a struct or of an aggregate
CREATE STREAM r AS SELECT k, ROWTIME AS t, ROWPARTITION AS p, ROWOFFSET AS o, STRUCT(a := 1, b := v)->*, STRUCT(k := 2)->k FROM s;
CREATE TABLE t AS SELECT k, LATEST_BY_OFFSET(STRUCT(x := v))->* FROM s GROUP BY k;
ASSERT STREAM r (k INT KEY, t BIGINT, p INT, o BIGINT, a INT, b STRING, k_1 INT);
INSERT INTO s VALUES (1, 'x');
INSERT INTO s (ROWTIME, k, v) VALUES (5, 2, 'y');
ASSERT VALUES r (o) VALUES (0);
ASSERT VALUES r VALUES (2, 5, 0, 1, 1, 'y', 2);
ASSERT VALUES t (k, x) VALUES (1, 'x');

--@test: a table with only a key tells a row from a tombstone
CREATE TABLE keys (k INT PRIMARY KEY) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON');
CREATE TABLE t AS SELECT k, TRUE AS present FROM keys;
INSERT INTO s VALUES (1, 'x');
INSERT INTO raw VALUES (1, NULL);
ASSERT VALUES t VALUES (1, TRUE);
ASSERT NULL VALUES t KEY (1);

--@test: INSERT INTO adds a query, which pauses, resumes and ends
CREATE STREAM sink (id INT KEY, v STRING) WITH (KAFKA_TOPIC='sink', VALUE_FORMAT='AVRO');
INSERT INTO sink WITH (QUERY_ID='mine') SELECT * FROM s;
PAUSE mine;
INSERT INTO s VALUES (1, 'waits');
INSERT INTO sink VALUES (2, 'direct');
RESUME ALL;
TERMINATE mine;
INSERT INTO s VALUES (3, 'never');
INSERT INTO sink VALUES (4, 'last');
ASSERT VALUES sink (id) VALUES (2);
ASSERT VALUES sink (id) VALUES (1);
ASSERT VALUES sink (id) VALUES (4);

--@test: DROP ends the query, and DELETE TOPIC removes the records
CREATE STREAM r AS SELECT * FROM s WHERE k = 1;
INSERT INTO s VALUES (1, 'x');
DROP STREAM r DELETE TOPIC;
DROP STREAM IF EXISTS r;
CREATE STREAM r AS SELECT * FROM s WHERE k = 2;
CREATE STREAM IF NOT EXISTS r AS SELECT * FROM s;
INSERT INTO s VALUES (1, 'y');
INSERT INTO s VALUES (2, 'z');
ASSERT VALUES r VALUES (2, 'z');

--@test: ALTER and OR REPLACE append columns, and types and variables can be dropped
CREATE TYPE IF NOT EXISTS pair AS ARRAY<INT>;
CREATE TYPE IF NOT EXISTS pair AS INT;
DEFINE name = 'a';
ALTER STREAM s ADD ${NAME} pair, ADD COLUMN b VARCHAR(STRING);
CREATE OR REPLACE STREAM s (k INT KEY, v STRING, a pair, b STRING, c DECIMAL(2)) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON');
DROP TYPE pair;
DROP TYPE IF EXISTS pair;
ASSERT STREAM s (k INT KEY, v STRING, a ARRAY<INT>, b STRING, c DECIMAL(2, 0));
INSERT INTO s (v, b) VALUES ('${name}', '$${name}');
UNDEFINE name;
ASSERT VALUES s (v, b) VALUES ('a', '${name}');
DEFINE name = 'a';
SET 'ksql.variable.substitution.enable' = 'false';
INSERT INTO s (v) VALUES ('${name}');
ASSERT VALUES s (v) VALUES ('$' || '{name}');
