-- A second stream on a topic, in the format KAFKA, shows the bytes that another format wrote.
CREATE STREAM bytes (k BYTES KEY, v BYTES) WITH (KAFKA_TOPIC='t', FORMAT='KAFKA');
CREATE STREAM hex WITH (VALUE_FORMAT='JSON') AS SELECT k, FROM_BYTES(k, 'hex') AS hex_key, FROM_BYTES(v, 'hex') AS v FROM bytes;
CREATE STREAM text (k STRING KEY, v STRING) WITH (KAFKA_TOPIC='t', FORMAT='KAFKA');

--@test: KAFKA writes what Java's serializers do
CREATE STREAM s (k DOUBLE KEY, v TIMESTAMP) WITH (KAFKA_TOPIC='t', FORMAT='KAFKA');
INSERT INTO s VALUES (1.5, '1970-01-01T00:00:00.255');
INSERT INTO s VALUES (NULL, NULL);
ASSERT VALUES hex (hex_key, v) VALUES ('3FF8000000000000', '00000000000000FF');
ASSERT VALUES s VALUES (1.5, '1970-01-01T00:00:00.255');
ASSERT VALUES s VALUES (NULL, NULL);

--@test: KAFKA cannot read a record of the wrong size
SET 'ksql.fail.on.error' = 'false';
CREATE STREAM s (v INT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='KAFKA');
CREATE STREAM copy AS SELECT * FROM s;
INSERT INTO text (v) VALUES ('12345');
INSERT INTO s VALUES (-7);
ASSERT VALUES copy VALUES (-7);

--@test: NONE ignores a key, and a result with a key gets the default format
CREATE STREAM s (v STRING) WITH (KAFKA_TOPIC='t', KEY_FORMAT='NONE', VALUE_FORMAT='KAFKA');
CREATE STREAM copy AS SELECT * FROM s;
CREATE STREAM keyed AS SELECT v, LEN(v) AS n FROM s PARTITION BY v;
ASSERT STREAM copy WITH (KEY_FORMAT='NONE');
ASSERT STREAM keyed WITH (KEY_FORMAT='KAFKA');
INSERT INTO text VALUES ('ignored', 'abc');
ASSERT VALUES keyed VALUES ('abc', 3);

--@test: DELIMITED quotes as Commons CSV does
CREATE STREAM s (a STRING, b STRING, c DATE, d BOOLEAN) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='DELIMITED', VALUE_DELIMITER=';');
CREATE STREAM copy WITH (VALUE_FORMAT='JSON') AS SELECT * FROM s;
INSERT INTO s VALUES ('a,b', '-x', '1970-01-03', TRUE);
INSERT INTO s VALUES ('-x', 'a;b', NULL, FALSE);
INSERT INTO s VALUES ('say "x"', 'end ', NULL, NULL);
ASSERT VALUES text (v) VALUES ('a,b;-x;2;true');
ASSERT VALUES text (v) VALUES ('"-x";"a;b";;false');
ASSERT VALUES text (v) VALUES ('"say ""x""";"end ";;');
ASSERT VALUES copy VALUES ('a,b', '-x', '1970-01-03', TRUE);
ASSERT VALUES copy VALUES ('-x', 'a;b', NULL, FALSE);

--@test: DELIMITED needs every field, and a result inherits the delimiter
SET 'ksql.fail.on.error' = 'false';
CREATE STREAM s (a INT, b DECIMAL(3, 2), c BOOLEAN) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='DELIMITED', VALUE_DELIMITER='SPACE');
CREATE STREAM copy AS SELECT * FROM s;
CREATE STREAM tabs WITH (VALUE_DELIMITER='TAB') AS SELECT a, c FROM s;
CREATE STREAM copy_text (v STRING) WITH (KAFKA_TOPIC='COPY', VALUE_FORMAT='KAFKA');
CREATE STREAM tabs_text (v STRING) WITH (KAFKA_TOPIC='TABS', VALUE_FORMAT='KAFKA');
INSERT INTO text (v) VALUES ('1 2');
INSERT INTO text (v) VALUES ('1 2.125 true');
INSERT INTO text (v) VALUES ('2 2.5 maybe');
INSERT INTO text (v) VALUES ('2 2.5 no' || CHR(10) || '2 2.5 no');
INSERT INTO text (v) VALUES ('3 2.5 no');
ASSERT VALUES copy_text VALUES ('3 2.50 false');
ASSERT VALUES tabs_text VALUES ('3' || CHR(9) || 'false');

--@test: DELIMITED writes a single null as an empty line, and not as a tombstone
CREATE TABLE s (k STRING PRIMARY KEY, a INT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='DELIMITED');
INSERT INTO s VALUES ('k', NULL);
ASSERT VALUES text VALUES ('k', '');

--@test: JSON has times as numbers, bytes as base64, and a single key unwrapped
CREATE STREAM s (k STRING KEY, d DATE, t TIME, b BYTES, x DOUBLE, `Mixed` MAP<STRING, STRUCT<f DECIMAL(3, 2)>>) WITH (KAFKA_TOPIC='t', FORMAT='JSON');
INSERT INTO s VALUES ('k', '1970-01-02', '00:00:01', TO_BYTES('hi', 'utf8'), CAST('Infinity' AS DOUBLE), MAP('a' := STRUCT(f := 1.1)));
ASSERT VALUES text VALUES ('"k"', '{"D":1,"T":1000,"B":"aGk=","X":"Infinity","Mixed":{"a":{"F":1.10}}}');

--@test: JSON unwraps a single value if asked to, and then null is a tombstone
CREATE TABLE s (k1 INT PRIMARY KEY, k2 INT PRIMARY KEY, v ARRAY<INT>) WITH (KAFKA_TOPIC='t', FORMAT='JSON', WRAP_SINGLE_VALUE=FALSE);
INSERT INTO s VALUES (1, 2, ARRAY[3]);
INSERT INTO s VALUES (1, 2, NULL);
ASSERT VALUES text VALUES ('{"K1":1,"K2":2}', '[3]');
ASSERT NULL VALUES s KEY (1, 2);
INSERT INTO s VALUES (1, 2, ARRAY[3]);
ASSERT VALUES s VALUES (1, 2, ARRAY[3]);

--@test: JSON_SR is JSON after the id of its schema, and JSON reads it
CREATE STREAM s (n INT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON_SR');
CREATE STREAM plain (n INT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON');
INSERT INTO s VALUES (7);
ASSERT VALUES hex (v) VALUES ('00000000017B224E223A377D');
ASSERT VALUES plain VALUES (7);

--@test: AVRO makes every column optional, and a reader may declare fewer, wider or more columns
CREATE STREAM s (n INT, word STRING) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='AVRO');
CREATE STREAM other (extra STRING, n BIGINT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='AVRO');
INSERT INTO s VALUES (-2, NULL);
ASSERT VALUES hex (v) VALUES ('0000000001020300');
ASSERT VALUES other VALUES (NULL, -2);

--@test: AVRO infers a single key as ROWKEY, and an unwrapped value as ROWVAL
CREATE STREAM s (k INT KEY, v STRING) WITH (KAFKA_TOPIC='u', FORMAT='AVRO', WRAP_SINGLE_VALUE=FALSE);
CREATE STREAM inferred WITH (KAFKA_TOPIC='u', FORMAT='AVRO', WRAP_SINGLE_VALUE=FALSE);
ASSERT STREAM inferred (ROWKEY INT KEY, ROWVAL STRING) WITH (FORMAT='AVRO', WRAP_SINGLE_VALUE=FALSE);
INSERT INTO s VALUES (1, 'x');
ASSERT VALUES inferred VALUES (1, 'x');

--@test: PROTOBUF reads null as zero by default
CREATE STREAM s (n INT, word STRING) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='PROTOBUF');
INSERT INTO s VALUES (NULL, 'a');
ASSERT VALUES hex (v) VALUES ('000000000100120161');
ASSERT VALUES s VALUES (0, 'a');

--@test: PROTOBUF keeps nulls as optional fields or wrappers, and a result inherits that
CREATE STREAM s (n INT, m BIGINT, yes BOOLEAN) WITH (KAFKA_TOPIC='u', VALUE_FORMAT='PROTOBUF', VALUE_PROTOBUF_NULLABLE_REPRESENTATION='OPTIONAL');
CREATE STREAM copy AS SELECT * FROM s;
CREATE STREAM wrapped WITH (VALUE_PROTOBUF_NULLABLE_REPRESENTATION='WRAPPER') AS SELECT * FROM s;
INSERT INTO s VALUES (NULL, 0, FALSE);
ASSERT VALUES copy VALUES (NULL, 0, FALSE);
ASSERT VALUES wrapped VALUES (NULL, 0, FALSE);

--@test: PROTOBUF_NOSR is a bare message with the columns as fields 1 and 2
CREATE STREAM s (n INT, word STRING) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='PROTOBUF_NOSR');
INSERT INTO s VALUES (5, 'a');
ASSERT VALUES hex (v) VALUES ('0805120161');

--@test: the session chooses the default formats, the wrapping and the prefix of topics
SET 'ksql.persistence.default.format.key' = 'json';
SET 'ksql.persistence.default.format.value' = 'AVRO';
SET 'ksql.persistence.wrap.single.values' = 'FALSE';
SET 'ksql.output.topic.name.prefix' = 'out-';
CREATE STREAM s (k INT KEY, n INT) WITH (KAFKA_TOPIC='u');
CREATE STREAM two AS SELECT k, n, n AS m FROM s;
UNSET 'ksql.persistence.wrap.single.values';
CREATE STREAM one AS SELECT k, n FROM s;
ASSERT STREAM s WITH (FORMAT='JSON and AVRO', WRAP_SINGLE_VALUE=FALSE);
ASSERT STREAM two WITH (KAFKA_TOPIC='out-TWO', WRAP_SINGLE_VALUE=TRUE);
ASSERT STREAM one WITH (WRAP_SINGLE_VALUE=TRUE);

--@test: JSON_CONNECT writes each record with its schema, also a key of one column
CREATE STREAM s (k INT KEY, v DECIMAL(3, 2)) WITH (KAFKA_TOPIC='t', FORMAT='JSON_CONNECT');
CREATE STREAM payloads WITH (VALUE_FORMAT='JSON') AS SELECT k, EXTRACTJSONFIELD(k, '$.payload') AS key_json, EXTRACTJSONFIELD(v, '$.schema.fields[0].name') AS type FROM text;
INSERT INTO s VALUES (1, 9.90);
ASSERT VALUES payloads (key_json, type) VALUES ('{"K":1}', 'org.apache.kafka.connect.data.Decimal');
ASSERT VALUES s VALUES (1, 9.90);
