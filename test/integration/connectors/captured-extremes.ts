/** Captures the extremes of each column type, and passes them through each converter into each kind of sink. */
import { beforeAll, describe, expect, it } from 'vitest'
import { blameOf } from '../../../src/common/failures.ts'
import { testSink, testSource } from '../../../src/services/connect/api/index.ts'
import { postgresSource } from '../../../src/services/connect/connectors/cdc/postgres/connector.ts'
import { elasticsearchSink } from '../../../src/services/connect/connectors/elasticsearch/connector.ts'
import { jdbcSink } from '../../../src/services/connect/connectors/jdbc/sink/connector.ts'
import { startTask } from '../../interop/support/cdc-mysql/comparison.ts'
import { FakeSearch } from '../../services/connect/connectors/fake-servers.ts'
import { TABLE_DEFAULTS } from '../../services/connect/connectors/iceberg/documents.ts'
import { FakeLake } from '../../services/connect/connectors/iceberg/fake-lake.ts'
import { start as startS3Sink } from '../../services/connect/connectors/s3-support.ts'
import { open } from '../../services/connect/converters-support.ts'
import { binlogConfig } from './cdc-mysql-support.ts'
import { captureConfig } from './cdc-support.ts'

const BIG = '9'.repeat(200)

/** The values that the capture refuses, such as a decimal's NaN, are left out. */
const POSTGRES_VALUES = {
  boolean: ['true', 'false'],
  smallint: ['-32768', '32767'],
  integer: ['-2147483648', '2147483647'],
  bigint: ['-9223372036854775808', '9223372036854775807'],
  oid: ['0', '4294967295'],
  real: ['3.4028235e38', '1e-45', '1.1', 'NaN', 'Infinity', '-Infinity', '-0'],
  float8: ['1.7976931348623157e308', '5e-324', 'NaN', 'Infinity', '-Infinity', '-0'],
  'numeric(38,10)': [`-${'9'.repeat(28)}.${'9'.repeat(10)}`, '0'],
  'numeric(1000,500)': [`${BIG}.${BIG}`],
  'numeric(2,-3)': ['99000'],
  'numeric(2,5)': ['-0.00099'],
  numeric: [`-${BIG}.${BIG}`, '1e-900', '1e900', '0'],
  money: ['-92233720368547758.08', '92233720368547758.07'],
  text: ['', 'é😀 "a" \\ \u0001\n\uFEFF\uFFFF '],
  'char(5)': ['ab'],
  bytea: ['\\x', '\\x00fffe'],
  date: ['4713-01-01 BC', '0001-12-31 BC', '0001-01-01', '1582-10-10', '9999-12-31', '270000-01-01'],
  'time(3)': ['00:00:00', '23:59:59.999', '24:00:00'],
  time: ['00:00:00', '23:59:59.999999', '24:00:00'],
  timetz: ['00:00:00+00', '23:59:59.999999+00'],
  ...Object.fromEntries(
    ['timestamp(3)', 'timestamp', 'timestamptz'].map((type) => [
      type,
      [
        ...['4713-01-01 00:00:00 BC', '0001-12-31 23:59:59.5 BC', '0001-01-01', '1969-12-31 23:59:59.999'],
        ...['9999-12-31 23:59:59.999', '10000-01-01', '270000-01-01 01:02:03.004', 'infinity', '-infinity'],
      ],
    ]),
  ),
  interval: ['0', '-00:00:00.000001', '2562047788:00:54.775807'],
  json: ['null', '{"a":  1e400, "a": 9007199254740993}'],
  jsonb: ['[1.0, 9007199254740993]'],
  xml: ['<a>é</a>'],
  uuid: ['ffffffff-ffff-ffff-ffff-ffffffffffff'],
  tsvector: ['', 'a fat:2 cat'],
  'bit(1)': ['1', '0'],
  'bit(70)': ['0'.repeat(70), '1'.repeat(70)],
  varbit: ['101'],
  point: ['(1.5,-1.7976931348623157e308)', '(NaN,Infinity)'],
  inet: ['::1', '192.168.0.1/24'],
  int8range: ['empty', '(,9223372036854775807)'],
  'integer[]': ['{}', '{-2147483648,NULL}'],
  'text[]': ['{"",NULL,"NULL","q\\"\\\\"}'],
  'float8[]': ['{NaN,-Infinity}'],
  'numeric[]': [`{${BIG}.5}`],
  'bytea[]': ['{"\\\\x00ff"}'],
  'date[]': ['{"4713-01-01 BC",270000-01-01}'],
  'time[]': ['{24:00:00}'],
  'timestamp[]': ['{infinity,"0044-03-15 12:00:00 BC"}'],
  'timestamptz[]': ['{-infinity,"12026-03-01 12:00:00+00"}'],
}

const MYSQL_VALUES = {
  TINYINT: ['-128', '127'],
  'TINYINT UNSIGNED': ['255'],
  'SMALLINT UNSIGNED': ['65535'],
  MEDIUMINT: ['-8388608'],
  'INT UNSIGNED': ['4294967295'],
  BIGINT: ['-9223372036854775808', '9223372036854775807'],
  'BIGINT UNSIGNED': ['18446744073709551615'],
  'BIT(1)': ['1', '0'],
  'BIT(64)': ['18446744073709551615', '258', '0'],
  'DECIMAL(65, 30)': [`-${'9'.repeat(35)}.${'9'.repeat(30)}`],
  'DECIMAL(65, 0)': ['9'.repeat(65)],
  FLOAT: ['-3.4028234e38', '1.1', '1.2e-38'],
  DOUBLE: ['-1.7976931348623157e308', '5e-324'],
  DATE: ["'0000-01-01'", "'1000-01-01'", "'9999-12-31'"],
  TIME: ["'-838:59:59'", "'838:59:59'", "'24:00:00'"],
  'TIME(6)': ["'-00:00:00.000001'", "'23:59:59.999999'"],
  DATETIME: ["'0000-01-01 00:00:00'", "'9999-12-31 23:59:59'"],
  'DATETIME(6)': ["'1000-01-01 00:00:00.000001'", "'9999-12-31 23:59:59.999999'"],
  'TIMESTAMP(6) NULL': ["'1970-01-01 03:00:01'", "'2038-01-19 06:14:07.999999'"],
  YEAR: ['0', '1901', '2155'],
  'VARCHAR(20)': ["''", "'é😀 \"\\\\\\0 '"],
  "ENUM('a,b', 'é')": ["'a,b'", "'é'"],
  "SET('a', 'b')": ["''", "'a,b'"],
  'BINARY(4)': ["X'00FF'"],
  LONGBLOB: ["X''", "X'00FF'"],
  JSON: ["'null'", "'[18446744073709551615, 1.0]'"],
  POINT: ['POINT(1.5, -2)', "ST_GeomFromText('POINT(1 2)', 3857)"],
  GEOMETRY: ["ST_GeomFromText('LINESTRING(0 0, 1 1)', 3857)"],
  'VECTOR(2)': ["STRING_TO_VECTOR('[1.1, -3.4e38]')"],
}

/** What a format has no place for, by the type and the value. It must be refused, and everything else accepted. */
const NOT_FINITE = /NaN|Infinity/
const NO_TIME_OF_DAY = /^time(\(\d\)|\[\])? .*(24:00|838|-00)/i
const REFUSED = {
  JsonSchema: [NOT_FINITE],
  // A time in milliseconds is a plain number there.
  Protobuf: [/^(?!time\(3\))(time(\[\])?|TIME(\(6\))?) .*(24:00|838|-00)/, /,NULL/],
  ParquetFormat: [NO_TIME_OF_DAY],
  Elasticsearch: [NOT_FINITE, /^timestamp(\[\])? .*infinity/],
}
/** Protobuf drops Debezium's names, so a sink gets the counts, texts and structs that store these types. */
const NAMED_TYPES =
  /^(numeric(\[\])?$|date|time\(3|timetz|timestamp(\(3|tz)|interval|bit\(70|varbit|point|DATE$|DATETIME$|TIMESTAMP|BIT\(64|POINT|GEOMETRY|VECTOR)/

const DATABASES = {
  postgres: {
    values: POSTGRES_VALUES,
    literal: (text: string) => `'${text}'`,
    session: "SET TimeZone = 'UTC'",
    isSame: (type: string) => `a.v::text = b.v::${type === 'bit(1)' ? 'int' : 'text'}::${type}::text`,
    start(server, more) {
      const { 'connector.class': _, ...config } = captureConfig(server, 'edge', more)
      return testSource(postgresSource, config)
    },
  },
  mysql: {
    values: MYSQL_VALUES,
    literal: (text: string) => text,
    session: "SET time_zone = '+00:00'",
    isSame: (type: string) =>
      /CHAR|ENUM|SET|JSON|POINT|GEOMETRY|VECTOR/.test(type)
        ? 'CAST(a.v AS BINARY) = CAST(b.v AS BINARY)'
        : 'a.v = b.v',
    start: (server, more) =>
      startTask(
        binlogConfig(server, 'edge', {
          ...more,
          'include.schema.changes': false,
          'bigint.unsigned.handling.mode': 'precise',
        }),
      ),
  },
}

export function describeExtremes(servers): void {
  describe.each(Object.keys(DATABASES))('the extremes of %s', (flavor) => {
    const { values, literal, session, isSame, start } = DATABASES[flavor]
    const types = Object.keys(values)
    const typeOf = ({ value }) => types[value.source.table.slice('edge'.length)]
    const labelOf = (event) => `${typeOf(event)} ${values[typeOf(event)][event.value.after.id]}`
    const refusedBy = (name: string, events) =>
      events.map(labelOf).filter((label) => REFUSED[name]?.some((pattern) => pattern.test(label)))
    let captured = []

    beforeAll(async () => {
      const tables = types.map((type, index) => {
        const rows = values[type].map((text, id) => `(${id}, ${literal(text)})`)
        return `CREATE TABLE edge${index} (id INT PRIMARY KEY, v ${type}); INSERT INTO edge${index} VALUES ${rows}`
      })
      await servers[flavor].sql(tables.join(';'))
      const config = { 'table.include.list': '.*\\.edge\\d+', 'snapshot.mode': 'initial_only' }
      await using source = await start(servers[flavor], config)
      captured = await source.take(Object.values(values).flat().length)
      expect(captured.flatMap(({ error }) => error?.message ?? [])).toEqual([])
    })

    describe.each(['Json', 'Avro', 'JsonSchema', 'Protobuf'])('in %s', (format) => {
      const events = []
      const refusals = []

      beforeAll(async () => {
        const converter = await open(`${format}Converter`)
        for (const event of captured) {
          const topic = `${flavor}_${format}_${event.value.source.table}`.toLowerCase()
          try {
            const bytes = await converter.serialize(topic, event.valueSchema, event.value)
            const { value, schema } = await converter.deserialize(topic, Buffer.from(bytes))
            events.push({ topic, value, valueSchema: schema })
          } catch (error) {
            expect(blameOf(error, 'record')).toBe('record')
            refusals.push(labelOf(event))
          }
        }
      })

      /** Each event has its own partition, so that a halt hides no other. */
      async function haltsOf(sink, given = events): Promise<string[]> {
        await sink.put(given.map((event, partition) => ({ ...event, partition })))
        return sink.halts.map(({ record }) => labelOf(given[record.original.partition]))
      }

      it('pass the converter', () => {
        expect(refusals).toEqual(refusedBy(format, captured))
      })

      it('are the same after the JDBC sink', async () => {
        // JSON's -0.0 is read as a decimal, which has no negative zero.
        const typed = events
          .filter((event) => format !== 'Protobuf' || !NAMED_TYPES.test(typeOf(event)))
          .filter((event) => !format.startsWith('Json') || !labelOf(event).endsWith(' -0'))
        await using sink = await testSink(jdbcSink, { ...servers[flavor].config, 'auto.create': 'true' })
        expect(await haltsOf(sink, typed)).toEqual([])

        const queries = typed.map(
          (
            event,
            index,
          ) => `SELECT ${index} FROM ${event.value.source.table} a JOIN ${event.topic} b USING (id)
            WHERE id = ${event.value.after.id} AND ${isSame(typeOf(event))}`,
        )
        const connection = await servers[flavor].connect()
        await connection.sql(session)
        const same = (await connection.sql(queries.join(' UNION ALL '))).map(([index]) => Number(index))
        await connection.end()
        expect(typed.filter((_, index) => !same.includes(index)).map(labelOf)).toEqual([])
      })

      it.each(['JsonFormat', 'AvroFormat', 'ParquetFormat'])('are written to S3 in %s', async (name) => {
        const sink = await startS3Sink({ 'flush.size': '1', 'format.class': name })
        const halts = await haltsOf({ ...sink, put: (records) => sink.put(...records) })
        // Protobuf has turned a time in milliseconds into a number.
        expect(halts).toEqual(
          refusedBy(name, events).filter((label) => format !== 'Protobuf' || !label.startsWith('time(3)')),
        )
        expect(sink.store.objects.size).toBe(events.length - halts.length)
      })

      it('are sent to Elasticsearch', async () => {
        const { url, http } = new FakeSearch()
        await using sink = await testSink(
          elasticsearchSink,
          { 'connection.url': url, 'key.ignore': 'true' },
          { http },
        )
        expect((await haltsOf(sink)).sort()).toEqual(refusedBy('Elasticsearch', events).sort())
      })

      it('are committed to Iceberg', async () => {
        const halts = []
        for (const [type, own] of Map.groupBy(events, typeOf)) {
          const sink = await new FakeLake().start({
            ...TABLE_DEFAULTS,
            'iceberg.tables.change-column': '_change',
          })
          await sink.commit(
            own.map(({ value }) => value),
            { schema: own[0].valueSchema, key: { id: 1 } },
          )
          halts.push(...sink.halts.map((message) => `${type}: ${message}`))
        }
        expect(halts).toEqual([])
      })
    })
  })
}
