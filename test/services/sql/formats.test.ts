import avro from 'avsc'
import protobuf from 'protobufjs'
import { describe, expect, it } from 'vitest'
import { writeFrame } from '../../../src/serde/framing.ts'
import { Sandbox } from '../../../src/services/sql/testing/sandbox.ts'
import { printField } from '../../../src/services/sql/types/sql-types.ts'
import { on, rowsOf, run } from './sandbox.ts'

const FLAT =
  'i INT, l BIGINT, d DOUBLE, m DECIMAL(30, 2), s STRING, b BYTES, day DATE, t TIME, ts TIMESTAMP, yes BOOLEAN'
const FLAT_VALUES = `-1, 9223372036854775807, 1e-7, 1234567890123456789012345.10, 'é,"😀', TO_BYTES('00ff', 'hex'), '1969-12-31', '23:59:58', '2026-01-02T03:04:05.678', TRUE`
const FLAT_ROW =
  '-1 9223372036854775807 1.0E-7 1234567890123456789012345.10 é,"😀 AP8= 1969-12-31 23:59:58 2026-01-02T03:04:05.678 true'
const NESTED = ', nested MAP<STRING, STRUCT<items ARRAY<BIGINT>>>'

const columnsOf = (sandbox: Sandbox, name: string) =>
  sandbox.catalog.sources.get(name).columns.map(printField).join(', ').replaceAll('`', '')
const produce = (sandbox: Sandbox, value: Buffer) =>
  sandbox.produce('t', { key: null, value, timestampMs: 0, headers: [] })

describe('formats', () => {
  it.each(['DELIMITED', 'JSON', 'JSON_SR', 'AVRO', 'PROTOBUF', 'PROTOBUF_NOSR'])(
    '%s keeps every type exact',
    async (format) => {
      const [columns, values, row] =
        format === 'DELIMITED'
          ? ['', '', '']
          : [NESTED, ", MAP('k' := STRUCT(items := ARRAY[1]))", ' {k=Struct{ITEMS=[1]}}']
      const sandbox = await run(`
      CREATE STREAM s (k1 INT KEY, k2 STRING KEY, ${FLAT}${columns}) ${on('t', `FORMAT='${format}'`)};
      CREATE STREAM copy AS SELECT * FROM s;
      INSERT INTO s VALUES (1, 'x', ${FLAT_VALUES}${values});`)
      expect(await rowsOf(sandbox, 'COPY')).toEqual([`1 x: ${FLAT_ROW}${row}`])
    },
  )

  it.each(['JSON_SR', 'AVRO', 'PROTOBUF'])('infers the columns that it registered in %s', async (format) => {
    const clause = on('t', `VALUE_FORMAT='${format}'`)
    const sandbox = await run(
      `CREATE STREAM declared (${FLAT}${NESTED}) ${clause}; CREATE STREAM inferred ${clause};`,
    )
    expect(columnsOf(sandbox, 'INFERRED')).toBe(columnsOf(sandbox, 'DECLARED'))
  })

  it("writes KAFKA as Java's serializers do", async () => {
    const sandbox = await run(
      `CREATE STREAM s (k INT KEY, v BIGINT) ${on('t', "FORMAT='KAFKA'")}; INSERT INTO s VALUES (1, -2);`,
    )
    const [{ key, value }] = sandbox.recordsOf('t')
    expect([key.toString('hex'), value.toString('hex')]).toEqual(['00000001', 'fffffffffffffffe'])
  })

  it("reads another producer's Avro, and inserts with its schema", async () => {
    const fields = [
      { name: 'level', type: { type: 'enum', name: 'Level', symbols: ['LOW'] } },
      { name: 'either', type: ['null', 'int', 'string'] },
      { name: 'counts', type: { type: 'map', values: 'int' }, default: {} },
    ]
    const [schema, sandbox] = [{ type: 'record', name: 'Event', fields }, new Sandbox()]
    const [id, type] = [
      await sandbox.schemas.register('t-value', 'AVRO', JSON.stringify(schema)),
      avro.Type.forSchema(schema),
    ]
    await run(`CREATE STREAM s ${on('t', "VALUE_FORMAT='AVRO'")};`, sandbox)
    await produce(sandbox, writeFrame(id, type.toBuffer({ level: 'LOW', either: 'x', counts: { a: 1 } })))
    await run("INSERT INTO s (level, either) VALUES ('LOW', STRUCT(int := 5));", sandbox)
    expect(await rowsOf(sandbox, 'S')).toEqual([': LOW Struct{STRING=x} {a=1}', ': LOW Struct{INT=5} {}'])
    expect(type.fromBuffer(sandbox.recordsOf('t')[1].value.subarray(5))).toEqual({
      level: 'LOW',
      either: 5,
      counts: {},
    })
    expect((await sandbox.schemas.latest('t-value')).id).toBe(id)
  })

  it('reads the declared part of a recursive Protobuf message, and refuses to infer it', async () => {
    const [text, sandbox] = [
      'syntax = "proto3"; message Node { uint32 id = 1; Node next = 2; map<int32, string> names = 3; oneof kind { string leaf = 4; } }',
      new Sandbox(),
    ]
    const id = await sandbox.schemas.register('t-value', 'PROTOBUF', text)
    const clause = on('t', "VALUE_FORMAT='PROTOBUF'")
    await expect(run(`CREATE STREAM s ${clause};`, sandbox)).rejects.toThrow('recursive')
    await run(
      `CREATE STREAM s (next STRUCT<id BIGINT>, names MAP<STRING, STRING>, kind_0 STRUCT<leaf STRING>) ${clause};`,
      sandbox,
    )
    const message = protobuf
      .parse(text)
      .root.lookupType('Node')
      .encode({ next: { id: 4_000_000_000 }, names: { 1: 'a' }, leaf: 'x' })
      .finish()
    await produce(sandbox, writeFrame(id, Buffer.concat([Buffer.of(0), message])))
    expect(await rowsOf(sandbox, 'S')).toEqual([': Struct{ID=4000000000} {1=a} Struct{LEAF=x}'])
  })

  it.each([
    ['{"l": 9007199254740993, "s": {"a": 1.10}}', '9007199254740993 {"a":1.10} null'],
    ['{"l": 12, "s": 1.0, "d": 1e2}', '12 1.0 100.0'],
    ['{"L": "7", "l": 8, "s": true}', '7 true null'],
  ])('reads the JSON %s without rounding', async (json, row) => {
    const sandbox = await run(`CREATE STREAM s (l BIGINT, s STRING, d DOUBLE) ${on('t')};`)
    await produce(sandbox, Buffer.from(json))
    expect(await rowsOf(sandbox, 'S')).toEqual([`: ${row}`])
  })

  it.each([
    '{"m": 1.234}',
    '{"m": 1000}',
    '{"i": 2147483648}',
    '{"i": "x"}',
    '{"i": 9.99}',
    '{"i": 9.99999999999999999999}',
    '{"l": 4503599627370497.5}',
    '[]',
    `{"i": ${'['.repeat(500)}`,
  ])('halts at the JSON %s instead of changing it', async (json) => {
    // A decimal column would send every record to the exact parser.
    const columns = json.includes('"m"') ? 'm DECIMAL(4, 2)' : 'i INT, l BIGINT'
    const sandbox = await run(
      `CREATE STREAM s (${columns}) ${on('t')}; CREATE STREAM copy AS SELECT * FROM s;`,
    )
    await expect(produce(sandbox, Buffer.from(json))).rejects.toThrow('Failed to decode the record')
  })

  it.each(['KAFKA', 'DELIMITED', 'JSON'])(
    'halts at %s that is not UTF-8, and reads the replacement character',
    async (format) => {
      const sandbox = await run(
        `CREATE STREAM s (v STRING) ${on('t', `VALUE_FORMAT='${format}', WRAP_SINGLE_VALUE=FALSE`)}; CREATE STREAM copy AS SELECT * FROM s;`,
      )
      await produce(sandbox, Buffer.from('"\ufffd"'))
      expect(await rowsOf(sandbox, 'COPY')).toEqual([expect.stringContaining('\ufffd')])
      await expect(produce(sandbox, Buffer.from('"\xe9"', 'latin1'))).rejects.toThrow('not text in UTF-8')
    },
  )
})
