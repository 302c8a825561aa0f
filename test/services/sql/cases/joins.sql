CREATE STREAM l (k INT KEY, v STRING) WITH (KAFKA_TOPIC='l', FORMAT='JSON');
CREATE STREAM r (k INT KEY, v STRING) WITH (KAFKA_TOPIC='r', FORMAT='JSON');
CREATE TABLE a (k INT PRIMARY KEY, v STRING, ref INT) WITH (KAFKA_TOPIC='a', FORMAT='JSON');
CREATE TABLE b (k INT PRIMARY KEY, v STRING) WITH (KAFKA_TOPIC='b', FORMAT='JSON');

--@test: stream, inner, stream: both ends of an asymmetric window are inclusive
CREATE STREAM j AS SELECT l.k AS k, l.v AS x, r.v AS y FROM l JOIN r WITHIN (1 MILLISECOND, 5 MILLISECONDS) ON l.k = r.k;
INSERT INTO r (ROWTIME, k, v) VALUES (8, 1, 'too early');
INSERT INTO r (ROWTIME, k, v) VALUES (9, 1, 'first');
INSERT INTO l (ROWTIME, k, v) VALUES (10, 1, 'left');
INSERT INTO r (ROWTIME, k, v) VALUES (16, 1, 'too late');
INSERT INTO r (ROWTIME, k, v) VALUES (11, 2, 'another key');
INSERT INTO r (ROWTIME, k, v) VALUES (15, 1, 'last');
ASSERT VALUES j (ROWTIME, k, x, y) VALUES (10, 1, 'left', 'first');
ASSERT VALUES j (ROWTIME, k, x, y) VALUES (15, 1, 'left', 'last');

--@test: stream, inner, stream: without GRACE PERIOD a record may be a day late
CREATE STREAM j AS SELECT l.k AS k, l.v AS x, r.v AS y FROM l INNER JOIN r WITHIN 1 SECOND ON r.k = l.k;
INSERT INTO l (ROWTIME, k, v) VALUES (0, 1, 'expired');
INSERT INTO l (ROWTIME, k, v) VALUES (1, 1, 'kept');
INSERT INTO l (ROWTIME, k, v) VALUES (86402000, 2, 'a day later');
INSERT INTO r (ROWTIME, k, v) VALUES (1, 1, 'late');
ASSERT VALUES j VALUES (1, 'kept', 'late');

--@test: stream, left, stream: with ksqlDB's results and no GRACE PERIOD, an unmatched row leaves at once
SET 'ksql.fail.on.error' = 'false';
CREATE STREAM j AS SELECT l.k AS k, l.v AS x, r.v AS y FROM l LEFT OUTER JOIN r WITHIN 1 SECOND ON l.k = r.k;
INSERT INTO r VALUES (2, 'alone');
INSERT INTO l VALUES (1, 'left');
INSERT INTO r VALUES (1, 'right');
ASSERT VALUES j VALUES (1, 'left', NULL);
ASSERT VALUES j VALUES (1, 'left', 'right');

--@test: stream, right, stream: the window is not mirrored, and an unmatched row waits for its grace
CREATE STREAM j AS SELECT r.k AS k, l.v AS x, r.v AS y
  FROM l RIGHT JOIN r WITHIN (0 SECONDS, 5 MILLISECONDS) GRACE PERIOD 10 MILLISECONDS ON l.k = r.k;
INSERT INTO r (ROWTIME, k, v) VALUES (9, 1, 'before');
INSERT INTO l (ROWTIME, k, v) VALUES (10, 1, 'left');
INSERT INTO r (ROWTIME, k, v) VALUES (15, 1, 'after');
INSERT INTO l (ROWTIME, k, v) VALUES (100, 2, 'closes');
ASSERT VALUES j VALUES (1, 'left', 'after');
ASSERT VALUES j (ROWTIME, k, x, y) VALUES (9, 1, NULL, 'before');

--@test: stream, outer, stream: the key gets a column of its own
SET 'ksql.fail.on.error' = 'false';
CREATE STREAM j AS SELECT * FROM l FULL OUTER JOIN r WITHIN 1 SECOND ON l.k = r.k;
ASSERT STREAM j (ROWKEY INT KEY, l_k INT, l_v STRING, r_k INT, r_v STRING);
INSERT INTO l VALUES (1, 'left');
INSERT INTO r VALUES (2, 'right');
INSERT INTO r VALUES (1, 'match');
ASSERT VALUES j VALUES (1, 1, 'left', NULL, NULL);
ASSERT VALUES j VALUES (2, NULL, NULL, 2, 'right');
ASSERT VALUES j VALUES (1, 1, 'left', 1, 'match');

--@test: stream, inner, stream: on expressions
CREATE STREAM j AS SELECT ROWKEY, l.k, r.k FROM l JOIN r WITHIN 1 SECOND ON UCASE(l.v) = UCASE(r.v);
INSERT INTO l VALUES (1, 'Same');
INSERT INTO r VALUES (2, 'sAME');
ASSERT VALUES j (ROWKEY, l_k, r_k) VALUES ('SAME', 1, 2);

--@test: stream, inner, table: a record joins the current row, and a change of the row emits nothing
CREATE STREAM j AS SELECT l.k AS k, l.v AS x, b.v AS y FROM l JOIN b ON l.k = b.k;
INSERT INTO l VALUES (1, 'before the row');
INSERT INTO b VALUES (1, 'old');
INSERT INTO l VALUES (1, 'first');
INSERT INTO b VALUES (1, 'new');
INSERT INTO l VALUES (1, 'second');
ASSERT VALUES j VALUES (1, 'first', 'old');
ASSERT VALUES j VALUES (1, 'second', 'new');

--@test: stream, left, table: on an expression, also if it is null
CREATE STREAM j AS SELECT b.k AS k, l.v AS x, b.v AS y FROM l LEFT JOIN b ON LEN(l.v) = b.k;
INSERT INTO b VALUES (3, 'three');
INSERT INTO l VALUES (7, 'abc');
INSERT INTO l VALUES (7, 'ab');
INSERT INTO l VALUES (7, NULL);
ASSERT VALUES j VALUES (3, 'abc', 'three');
ASSERT VALUES j VALUES (2, 'ab', NULL);
ASSERT VALUES j VALUES (NULL, NULL, NULL);

--@test: stream, inner, table: with other key formats and partition counts
CREATE TABLE c (k INT PRIMARY KEY, v STRING) WITH (KAFKA_TOPIC='c', PARTITIONS=3, KEY_FORMAT='KAFKA', VALUE_FORMAT='JSON');
CREATE STREAM j AS SELECT l.k AS k, c.v AS y FROM l JOIN c ON l.k = c.k;
ASSERT STREAM j WITH (PARTITIONS=1, KEY_FORMAT='JSON');
INSERT INTO c VALUES (1, 'row');
INSERT INTO l VALUES (1, 'left');
ASSERT VALUES j VALUES (1, 'row');

--@test: table, inner, table
CREATE TABLE j AS SELECT a.k AS k, a.v AS x, b.v AS y FROM a JOIN b ON a.k = b.k;
INSERT INTO a VALUES (1, 'a1', NULL);
INSERT INTO b VALUES (2, 'alone');
INSERT INTO b VALUES (1, 'b1');
INSERT INTO a VALUES (1, 'a2', NULL);
ASSERT VALUES j VALUES (1, 'a1', 'b1');
ASSERT VALUES j VALUES (1, 'a2', 'b1');

--@test: table, left, table
CREATE TABLE j AS SELECT a.k AS k, a.v AS x, b.v AS y FROM a LEFT JOIN b ON a.k = b.k;
INSERT INTO b VALUES (2, 'alone');
INSERT INTO a VALUES (1, 'a1', NULL);
INSERT INTO b VALUES (1, 'b1');
ASSERT VALUES j VALUES (1, 'a1', NULL);
ASSERT VALUES j VALUES (1, 'a1', 'b1');

--@test: table, right, table
CREATE TABLE j AS SELECT b.k AS k, a.v AS x, b.v AS y FROM a RIGHT OUTER JOIN b ON a.k = b.k;
INSERT INTO a VALUES (2, 'alone', NULL);
INSERT INTO b VALUES (1, 'b1');
INSERT INTO a VALUES (1, 'a1', NULL);
ASSERT VALUES j VALUES (1, NULL, 'b1');
ASSERT VALUES j VALUES (1, 'a1', 'b1');

--@test: table, outer, table: a row that a filter removes is deleted
CREATE TABLE j AS SELECT ROWKEY AS k, a.v AS x, b.v AS y FROM a FULL JOIN b ON a.k = b.k WHERE a.v IS NULL OR b.v IS NULL;
INSERT INTO a VALUES (1, 'a1', NULL);
INSERT INTO b VALUES (2, 'b2');
INSERT INTO b VALUES (1, 'b1');
ASSERT VALUES j VALUES (1, 'a1', NULL);
ASSERT VALUES j VALUES (2, NULL, 'b2');
ASSERT NULL VALUES j (k) KEY (1);

--@test: table, inner, foreign key: a change of either side updates the rows
CREATE TABLE j AS SELECT a.k AS k, b.v AS y FROM a JOIN b ON ref = b.k;
INSERT INTO a VALUES (1, 'a1', 7);
INSERT INTO a VALUES (2, 'a2', 7);
INSERT INTO b VALUES (7, 'seven');
INSERT INTO a VALUES (1, 'a1', 8);
ASSERT VALUES j VALUES (1, 'seven');
ASSERT VALUES j VALUES (2, 'seven');
ASSERT NULL VALUES j KEY (1);

--@test: table, left, foreign key: on an expression
CREATE TABLE j AS SELECT a.k AS k, a.v AS x, b.v AS y FROM a LEFT JOIN b ON ref + 1 = b.k;
INSERT INTO a VALUES (1, 'a1', 6);
INSERT INTO b VALUES (7, 'seven');
INSERT INTO a VALUES (1, 'a1', NULL);
ASSERT VALUES j VALUES (1, 'a1', NULL);
ASSERT VALUES j VALUES (1, 'a1', 'seven');
ASSERT VALUES j VALUES (1, 'a1', NULL);

--@test: three sources, of which one is a subquery
CREATE STREAM j AS SELECT l.k AS k, n, b.v AS y
  FROM l JOIN (SELECT k, COUNT(*) AS n FROM r GROUP BY k) c ON l.k = c.k LEFT JOIN b ON c.k = b.k;
INSERT INTO r VALUES (1, 'x');
INSERT INTO r VALUES (1, 'y');
INSERT INTO b VALUES (1, 'row');
INSERT INTO l VALUES (1, 'left');
ASSERT VALUES j VALUES (1, 2, 'row');

--@test: a table that gained a column joins with its old rows
CREATE STREAM j AS SELECT l.k AS k, b.v AS y FROM l JOIN b ON l.k = b.k;
INSERT INTO b VALUES (1, 'old');
ALTER TABLE b ADD COLUMN extra INT;
INSERT INTO b VALUES (2, 'new', 5);
INSERT INTO l VALUES (1, 'left');
INSERT INTO l VALUES (2, 'left');
ASSERT VALUES j VALUES (1, 'old');
ASSERT VALUES j VALUES (2, 'new');

--@test: windowed streams of different sizes join by the start of their windows
CREATE TABLE small AS SELECT k, COUNT(*) AS n FROM l WINDOW TUMBLING (SIZE 10 MILLISECONDS) GROUP BY k;
CREATE TABLE large AS SELECT k, COUNT(*) AS m FROM r WINDOW TUMBLING (SIZE 20 MILLISECONDS) GROUP BY k;
CREATE STREAM s1 (k INT KEY, n BIGINT) WITH (KAFKA_TOPIC='SMALL', FORMAT='JSON', WINDOW_TYPE='TUMBLING', WINDOW_SIZE='10 MILLISECONDS');
CREATE STREAM s2 (k INT KEY, m BIGINT) WITH (KAFKA_TOPIC='LARGE', FORMAT='JSON', WINDOW_TYPE='TUMBLING', WINDOW_SIZE='20 MILLISECONDS');
CREATE STREAM j AS SELECT s1.k AS k, n, m, s2.WINDOWEND AS e FROM s1 JOIN s2 WITHIN 1 SECOND ON s1.k = s2.k;
INSERT INTO l (ROWTIME, k) VALUES (35, 1);
INSERT INTO l (ROWTIME, k) VALUES (25, 1);
INSERT INTO r (ROWTIME, k) VALUES (39, 1);
ASSERT VALUES j (k, WINDOWSTART, WINDOWEND, n, m, e) VALUES (1, 20, 30, 1, 1, 40);
