-- Each function on the columns of a row, and then on nulls. expressions.test.ts and edges.test.ts have the boundaries.
CREATE STREAM numbers (x DOUBLE, d DECIMAL(4, 2), n INT) WITH (KAFKA_TOPIC='numbers', VALUE_FORMAT='JSON');
CREATE STREAM texts (t STRING) WITH (KAFKA_TOPIC='texts', VALUE_FORMAT='JSON');
CREATE STREAM lists (a ARRAY<INT>, b ARRAY<INT>, m MAP<STRING, INT>) WITH (KAFKA_TOPIC='lists', VALUE_FORMAT='JSON');
CREATE STREAM times (ms BIGINT) WITH (KAFKA_TOPIC='times', VALUE_FORMAT='JSON');
CREATE STREAM groups (k STRING KEY, n INT, t STRING) WITH (KAFKA_TOPIC='groups', VALUE_FORMAT='JSON');

--@test: trigonometry and logarithms
CREATE STREAM r AS SELECT
  TRANSFORM(ARRAY[SIN(x), COS(x), TAN(x), COT(x), ASIN(x), ACOS(x), ATAN(x), ATAN2(x, 2), SINH(x), COSH(x), TANH(x)], y => ROUND(y, 3)),
  TRANSFORM(ARRAY[EXP(x), LN(x), LOG(x), LOG(4, x), SQRT(x), CBRT(x), POWER(x, 3), DEGREES(x), RADIANS(x), PI()], y => ROUND(y, 3)),
  ROUND(GEO_DISTANCE(0, 0, x, 0)), RANDOM() < 1
  FROM numbers;
INSERT INTO numbers (x) VALUES (0.5);
ASSERT VALUES r VALUES (
  ARRAY[0.479, 0.878, 0.546, 1.830, 0.524, 1.047, 0.464, 0.245, 0.521, 1.128, 0.462],
  ARRAY[1.649, -0.693, -0.693, -0.5, 0.707, 0.794, 0.125, 28.648, 0.009, 3.142], 56, TRUE);

--@test: rounding and choosing
CREATE STREAM r AS SELECT ABS(d), CEIL(d), FLOOR(x), ROUND(d, 1), TRUNC(d), SIGN(x), GREATEST(n, 0), LEAST(n, 0),
  COALESCE(n, 7), IFNULL(n, 8), NULLIF(n, -3), AS_VALUE(n) FROM numbers;
INSERT INTO numbers VALUES (-2.5, -1.26, -3);
INSERT INTO numbers VALUES (NULL, NULL, NULL);
ASSERT VALUES r VALUES (1.26, -1, -3, -1.3, -1, -1, 0, -3, -3, -3, NULL, -3);
ASSERT VALUES r VALUES (NULL, NULL, NULL, NULL, NULL, NULL, 0, 0, 7, 8, NULL, NULL);

--@test: text
CREATE STREAM r AS SELECT
  ARRAY[LCASE(t), UCASE(t), INITCAP(t), TRIM(t), SUBSTRING(t, 2, 3), LPAD(t, 8, '<>'), RPAD(t, 8, '<>'), REPLACE(t, 'b', '_')],
  ARRAY[CONCAT(t, CHR(33)), CONCAT_WS('+', t, 'z'), ELT(2, 'z', t)], ARRAY[LEN(t), INSTR(t, 'C'), FIELD(t, 'z', t)],
  SPLIT(t, ' '), SPLIT_TO_MAP(t, ' ', 'b'),
  ARRAY[MASK(t), MASK_LEFT(t, 2), MASK_RIGHT(t, 2), MASK_KEEP_LEFT(t, 2), MASK_KEEP_RIGHT(t, 2)]
  FROM texts;
INSERT INTO texts VALUES ('ab C1 ');
INSERT INTO texts VALUES (NULL);
ASSERT VALUES r VALUES (
  ARRAY['ab c1 ', 'AB C1 ', 'Ab C1 ', 'ab C1', 'b C', '<>ab C1 ', 'ab C1 <>', 'a_ C1 '],
  ARRAY['ab C1 !', 'ab C1 +z', 'ab C1 '], ARRAY[6, 4, 2], ARRAY['ab', 'C1', ''], MAP('a' := ''),
  ARRAY['xx-Xn-', 'xx C1 ', 'ab Cn-', 'ab-Xn-', 'xx-X1 ']);
ASSERT VALUES r (KSQL_COL_1, KSQL_COL_2, KSQL_COL_3, KSQL_COL_4) VALUES (ARRAY['!', 'z', NULL], ARRAY[NULL, 0, 0], NULL, NULL);

--@test: bytes
CREATE STREAM r AS SELECT ENCODE(t, 'hex', 'base64'), FROM_BYTES(TO_BYTES(t, 'hex'), 'base64'), MD5(SUBSTRING(t, 1, 1)),
  INT_FROM_BYTES(SUBSTRING(TO_BYTES(t, 'hex'), 1, 4)), BIGINT_FROM_BYTES(TO_BYTES(t, 'hex'), 'LITTLE_ENDIAN'),
  DOUBLE_FROM_BYTES(TO_BYTES(t, 'hex')), UUID(TO_BYTES(t || t, 'hex')) FROM texts;
INSERT INTO texts VALUES ('4000000000000000');
ASSERT VALUES r VALUES ('QAAAAAAAAAA=', 'QAAAAAAAAAA=', 'a87ff679a2f3e71d9181a67b7542122c', 1073741824, 64, 2, '40000000-0000-0000-4000-000000000000');

--@test: regular expressions
CREATE STREAM r AS SELECT REGEXP_EXTRACT('(\w)=(\d+)', t, 2), REGEXP_EXTRACT_ALL('(\w)=', t, 1), REGEXP_REPLACE(t, '(\w)=(\d+)', '$2$1'),
  REGEXP_SPLIT_TO_ARRAY(t, ',\s*') FROM texts;
INSERT INTO texts VALUES ('a=1, b=22');
INSERT INTO texts VALUES ('none');
ASSERT VALUES r VALUES ('1', ARRAY['a', 'b'], '1a, 22b', ARRAY['a=1', 'b=22']);
ASSERT VALUES r VALUES (NULL, ARRAY_REMOVE(ARRAY[''], ''), 'none', ARRAY['none']);

--@test: URLs
CREATE STREAM r AS SELECT
  ARRAY[URL_EXTRACT_PROTOCOL(t), URL_EXTRACT_HOST(t), URL_EXTRACT_PATH(t), URL_EXTRACT_QUERY(t), URL_EXTRACT_FRAGMENT(t), URL_EXTRACT_PARAMETER(t, 'q')],
  URL_EXTRACT_PORT(t), URL_DECODE_PARAM(URL_ENCODE_PARAM(t)) FROM texts;
INSERT INTO texts VALUES ('https://ada@example.org:8443/a?p=1&q=x%20y#end');
INSERT INTO texts VALUES ('/a');
ASSERT VALUES r VALUES (ARRAY['https', 'example.org', '/a', 'p=1&q=x y', 'end', 'x y'], 8443, 'https://ada@example.org:8443/a?p=1&q=x%20y#end');
ASSERT VALUES r VALUES (ARRAY[NULL, NULL, '/a', NULL, NULL, NULL], NULL, '/a');

--@test: JSON
CREATE STREAM r AS SELECT IS_JSON_STRING(t), EXTRACTJSONFIELD(t, '$.a[1]'), JSON_KEYS(t), JSON_RECORDS(t), JSON_CONCAT(t, '{"b":2}'),
  JSON_ITEMS(t), JSON_ARRAY_LENGTH(t), JSON_ARRAY_CONTAINS(t, 2), TO_JSON_STRING(t) FROM texts;
INSERT INTO texts VALUES ('{"a":[1,2.50]}');
INSERT INTO texts VALUES ('[2,null]');
INSERT INTO texts VALUES (NULL);
ASSERT VALUES r VALUES (TRUE, '2.50', ARRAY['a'], MAP('a' := '[1,2.50]'), '{"a":[1,2.50],"b":2}', NULL, NULL, FALSE, '"{\"a\":[1,2.50]}"');
ASSERT VALUES r VALUES (TRUE, NULL, NULL, NULL, '[2,null,{"b":2}]', ARRAY['2', 'null'], 2, TRUE, '"[2,null]"');
ASSERT VALUES r VALUES (FALSE, NULL, NULL, NULL, NULL, NULL, NULL, FALSE, 'null');

--@test: arrays
CREATE STREAM r AS SELECT ARRAY_CONCAT(a, b), ARRAY_UNION(a, b), ARRAY_INTERSECT(a, b), ARRAY_EXCEPT(a, b), ARRAY_DISTINCT(a), ARRAY_REMOVE(a, 3),
  ARRAY_SORT(a), SLICE(a, 2, 3), ARRAY_JOIN(a), ARRAY_CONTAINS(a, 2), ARRAY[ARRAY_LENGTH(a), ARRAY_MIN(a), ARRAY_MAX(a)],
  GENERATE_SERIES(b[1], b[2]) FROM lists;
INSERT INTO lists (a, b) VALUES (ARRAY[3, 1, 3, 2], ARRAY[2, 4]);
INSERT INTO lists (a, b) VALUES (NULL, ARRAY[2, 2]);
ASSERT VALUES r VALUES (ARRAY[3, 1, 3, 2, 2, 4], ARRAY[3, 1, 2, 4], ARRAY[2], ARRAY[3, 1], ARRAY[3, 1, 2], ARRAY[1, 2],
  ARRAY[1, 2, 3, 3], ARRAY[1, 3], '3,1,3,2', TRUE, ARRAY[4, 1, 3], ARRAY[2, 3, 4]);
ASSERT VALUES r VALUES (ARRAY[2, 2], NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, FALSE, ARRAY[CAST(NULL AS INT), NULL, NULL], ARRAY[2]);

--@test: maps and lambdas
CREATE STREAM r AS SELECT MAP_KEYS(m), MAP_VALUES(m), MAP_UNION(m, MAP('a' := 9)), AS_MAP(MAP_KEYS(m), a), ENTRIES(m, FALSE)[1],
  FILTER(a, x => x > 5), TRANSFORM(m, (k, v) => UCASE(k), (k, v) => v + a[1]), REDUCE(m, 100, (s, k, v) => s + v), REDUCE(a, 0, (s, x) => s - x) FROM lists;
INSERT INTO lists (a, m) VALUES (ARRAY[5, 6], MAP('b' := 1, 'a' := 2));
INSERT INTO lists (a, m) VALUES (NULL, NULL);
ASSERT VALUES r VALUES (ARRAY['b', 'a'], ARRAY[1, 2], MAP('a' := 9, 'b' := 1), MAP('b' := 5, 'a' := 6), STRUCT(k := 'b', v := 1),
  ARRAY[6], MAP('B' := 6, 'A' := 7), 103, -11);
ASSERT VALUES r VALUES (NULL, NULL, MAP('a' := 9), NULL, NULL, NULL, NULL, 100, 0);

--@test: table functions: a null or empty array gives no row
CREATE STREAM r AS SELECT EXPLODE(a) * 10, CUBE_EXPLODE(b) FROM lists;
INSERT INTO lists (a, b) VALUES (NULL, NULL);
INSERT INTO lists (a, b) VALUES (ARRAY[1], ARRAY[7, NULL]);
ASSERT VALUES r VALUES (10, ARRAY[CAST(NULL AS INT), NULL]);
ASSERT VALUES r VALUES (NULL, ARRAY[7, NULL]);

--@test: dates and times
CREATE STREAM typed AS SELECT ms, FROM_UNIXTIME(ms) AS ts, FROM_DAYS(CAST(ms / 86400000 AS INT)) AS d, CAST(FROM_UNIXTIME(ms) AS TIME) AS t FROM times;
CREATE STREAM r AS SELECT
  ARRAY[TIMESTAMPADD(HOURS, 2, ts), TIMESTAMPSUB(DAYS, 1, ts), CONVERT_TZ(ts, 'Europe/Lisbon', '+09:00')],
  ARRAY[DATEADD(DAYS, 1, d), DATESUB(DAYS, 29, d)], ARRAY[TIMEADD(HOURS, 1, t), TIMESUB(SECONDS, 1, t)], UNIX_DATE(d), UNIX_TIMESTAMP(ts),
  ARRAY[FORMAT_TIMESTAMP(ts, 'd MMM HH:mm X', 'Asia/Kolkata'), FORMAT_DATE(d, 'EEEE'), FORMAT_TIME(t, 'h:mm a'), TIMESTAMPTOSTRING(ms, 'D'), DATETOSTRING(UNIX_DATE(d), 'yy')]
  FROM typed;
INSERT INTO times VALUES (1709249400000);
ASSERT VALUES r VALUES (ARRAY['2024-03-01T01:30', '2024-02-28T23:30', '2024-03-01T08:30'], ARRAY['2024-03-01', '2024-01-31'], ARRAY['00:30', '23:29:59'],
  19782, 1709249400000, ARRAY['1 Mar 05:00 +0530', 'Thursday', '11:30 PM', '60', '24']);

--@test: parsing times: text that does not fit gives null
SET 'ksql.fail.on.error' = 'false';
CREATE STREAM r AS SELECT PARSE_DATE(t, 'yy MM'), PARSE_TIME(t, 'HH mm'), PARSE_TIMESTAMP(t, 'yy HH', '-02:00'), STRINGTODATE(t, 'dd MM'),
  STRINGTOTIMESTAMP(t, 'mm ss') FROM texts;
INSERT INTO texts VALUES ('10 02');
INSERT INTO texts VALUES ('10');
ASSERT VALUES r VALUES ('2010-02-01', '10:02', '2010-01-01T04:00', 40, 602000);
ASSERT VALUES r VALUES (NULL, NULL, NULL, NULL, NULL);

--@test: aggregates of numbers, starting with a null
CREATE TABLE r AS SELECT k, COUNT(*), COUNT(n), COUNT_DISTINCT(n), SUM(n), SUM_LIST(ARRAY[n, n]), AVG(n), MIN(n), MAX(n), ROUND(STDDEV_SAMP(n), 2),
  ROUND(STDDEV_SAMPLE(n), 2), CAST(CORRELATION(n, LEN(t)) AS STRING) FROM groups GROUP BY k;
INSERT INTO groups VALUES ('k', NULL, 'a');
INSERT INTO groups VALUES ('k', 4, 'aaa');
INSERT INTO groups VALUES ('k', 2, 'a');
INSERT INTO groups VALUES ('k', 3, NULL);
ASSERT VALUES r VALUES ('k', 1, 0, 0, 0, 0, NULL, NULL, NULL, NULL, NULL, 'NaN');
ASSERT VALUES r VALUES ('k', 2, 1, 1, 4, 8, 4, 4, 4, NULL, NULL, 'NaN');
ASSERT VALUES r VALUES ('k', 3, 2, 2, 6, 12, 3, 2, 4, 1.41, 1.41, '1.0');
ASSERT VALUES r VALUES ('k', 4, 3, 3, 9, 18, 3, 2, 4, 1, 1, '1.0');

--@test: TRY gives null for what fails, and COALESCE evaluates no more than it needs
CREATE STREAM r AS SELECT k, COALESCE(TRY(CAST(t AS INT)), TRY(6 / n), 0), IFNULL(n, 6 / n) FROM groups;
INSERT INTO groups VALUES ('k', 0, '7');
INSERT INTO groups VALUES ('k', 2, 'a');
INSERT INTO groups VALUES ('k', 0, 'a');
ASSERT VALUES r VALUES ('k', 7, 0);
ASSERT VALUES r VALUES ('k', 3, 2);
ASSERT VALUES r VALUES ('k', 0, 0);

--@test: the estimate of distinct values is exact for a few
CREATE TABLE r AS SELECT k, APPROX_COUNT_DISTINCT(n) FROM groups GROUP BY k HAVING COUNT(*) = 3;
INSERT INTO groups VALUES ('k', 1, 'a');
INSERT INTO groups VALUES ('k', 2, 'a');
INSERT INTO groups VALUES ('k', 1, 'a');
ASSERT VALUES r VALUES ('k', 2);

--@test: aggregates that keep values, within their limits
SET 'ksql.functions.collect_list.limit' = '2';
SET 'ksql.functions.collect_set.limit' = '2';
CREATE TABLE r AS SELECT k, COLLECT_LIST(n), COLLECT_SET(n), TOPK(n, 2), TOPKDISTINCT(n, 2), TOPK(n, t, 1), HISTOGRAM(t), ATTR(n),
  EARLIEST_BY_OFFSET(t), EARLIEST_BY_OFFSET(t, FALSE), LATEST_BY_OFFSET(t, 2), LATEST_BY_OFFSET(n, 2, FALSE) FROM groups GROUP BY k HAVING COUNT(*) = 5;
INSERT INTO groups VALUES ('k', 5, NULL);
INSERT INTO groups VALUES ('k', 5, 'a');
INSERT INTO groups VALUES ('k', 1, 'b');
INSERT INTO groups VALUES ('k', 3, 'a');
INSERT INTO groups VALUES ('k', NULL, NULL);
ASSERT VALUES r VALUES ('k', ARRAY[5, 5], ARRAY[5, 1], ARRAY[5, 5], ARRAY[5, 3], ARRAY[STRUCT(`sort_col` := 5, `col0` := CAST(NULL AS STRING))],
  MAP('null' := 2, 'a' := 2, 'b' := 1), NULL, 'a', NULL, ARRAY['b', 'a'], ARRAY[3, NULL]);

--@test: aggregates of a table take back the old row
CREATE TABLE items (id INT PRIMARY KEY, g STRING, n INT) WITH (KAFKA_TOPIC='items', VALUE_FORMAT='JSON');
CREATE TABLE r AS SELECT g, COUNT(n), SUM(n), SUM(CAST(n AS BIGINT)), SUM(n * 0.5), SUM(n * 1e0), SUM_LIST(ARRAY[n]), AVG(n), ROUND(STDDEV_SAMP(n), 2),
  COLLECT_LIST(n), HISTOGRAM(CAST(n AS STRING)), ATTR(n) FROM items GROUP BY g;
INSERT INTO items VALUES (1, 'g', 2);
INSERT INTO items VALUES (1, 'g', 4);
INSERT INTO items VALUES (2, 'g', 8);
INSERT INTO items VALUES (3, 'g', 4);
INSERT INTO items VALUES (3, NULL, 4);
INSERT INTO items VALUES (2, NULL, 8);
ASSERT VALUES r VALUES ('g', 1, 2, 2, 1, 2, 2, 2, NULL, ARRAY[2], MAP('2' := 1), 2);
ASSERT VALUES r VALUES ('g', 1, 4, 4, 2, 4, 4, 4, NULL, ARRAY[4], MAP('4' := 1), 4);
ASSERT VALUES r VALUES ('g', 2, 12, 12, 6, 12, 12, 6, 2.83, ARRAY[4, 8], MAP('4' := 1, '8' := 1), NULL);
ASSERT VALUES r (KSQL_COL_8) VALUES (ARRAY[4, 8, 4]);
ASSERT VALUES r (KSQL_COL_6, KSQL_COL_8, KSQL_COL_9) VALUES (6, ARRAY[4, 8], MAP('4' := 1, '8' := 1));
ASSERT VALUES r (KSQL_COL_0, KSQL_COL_1, KSQL_COL_7, KSQL_COL_10) VALUES (1, 4, NULL, 4);
