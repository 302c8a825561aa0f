/** The schemas that SQL registers, the columns that it infers from those of others, and how it reads their records. */
import { describe, expect, it } from 'vitest'
import { writeFrame } from '../../../src/serde/framing.ts'
import { readableTopic } from '../../../src/services/sql/execution/topics.ts'
import { Sandbox } from '../../../src/services/sql/testing/sandbox.ts'
import { printField } from '../../../src/services/sql/types/sql-types.ts'
import { on, rowsOf, run } from './sandbox.ts'

const FORMATS = { AVRO: 'AVRO', JSON: 'JSON_SR', PROTOBUF: 'PROTOBUF' }
const record = (...fields) => ({
  type: 'record',
  name: 'R',
  fields: fields.map(([name, type, more]) => ({ name, type, ...more })),
})
const proto = (body, more = '') => `syntax = "proto3"; ${more} message M { ${body} }`
const produce = (sandbox, value, more = {}) =>
  sandbox.produce('t', { key: null, value, timestampMs: 0, headers: [], ...more })

/** A stream `s` on a topic with another producer's schema. Without `columns`, they are inferred. */
async function declared(schemaType, schema, { columns = '', more = '', dependencies } = {}) {
  const sandbox = new Sandbox()
  await sandbox.schemas.register(
    't-value',
    schemaType,
    typeof schema === 'string' ? schema : JSON.stringify(schema),
    { dependencies },
  )
  await run(
    `CREATE STREAM s ${columns && `(${columns})`} ${on('t', `VALUE_FORMAT='${FORMATS[schemaType]}'${more}`)};`,
    sandbox,
  )
  const inferred = sandbox.catalog.sources.get('S').columns.map(printField).join(', ').replaceAll('`', '')
  const roundTrip = async (values) =>
    (await rowsOf(await run(`INSERT INTO s ${values};`, sandbox), 'S')).at(-1).slice(2)
  return { sandbox, inferred, roundTrip }
}

it('registers the schemas that consumers of its results depend on', async () => {
  const columns =
    'k INT KEY, d DECIMAL(4, 2), day DATE, t TIME, ts TIMESTAMP, b BYTES, x DOUBLE, yes BOOLEAN, list ARRAY<BIGINT>, m MAP<STRING, STRUCT<f STRING>>'
  const clauses = [
    "FORMAT='AVRO'",
    "FORMAT='JSON_SR'",
    "FORMAT='PROTOBUF', VALUE_SCHEMA_FULL_NAME='com.shop.Order'",
    "VALUE_FORMAT='PROTOBUF', VALUE_PROTOBUF_NULLABLE_REPRESENTATION='OPTIONAL'",
    "VALUE_FORMAT='PROTOBUF', VALUE_PROTOBUF_NULLABLE_REPRESENTATION='WRAPPER'",
  ]
  const texts = []
  for (const clause of clauses) {
    const { schemas } = await run(
      `CREATE STREAM s (${columns}) ${on('t')}; CREATE STREAM r WITH (${clause}) AS SELECT * FROM s;`,
    )
    for (const side of ['key', 'value'])
      texts.push(`# ${clause}: ${side}\n${(await schemas.latest(`R-${side}`))?.parsed.canonical ?? 'none'}\n`)
  }
  const { schemas } = await run(`CREATE STREAM s (a INT KEY, b INT KEY, v INT) ${on('t', "FORMAT='JSON'")};
    CREATE STREAM \`2_order_totals\` WITH (FORMAT='AVRO', VALUE_SCHEMA_FULL_NAME='a.B') AS SELECT * FROM s;`)
  for (const side of ['key', 'value'])
    texts.push(`# Names: ${side}\n${(await schemas.latest(`2_order_totals-${side}`)).parsed.canonical}\n`)
  await expect(texts.join('\n')).toMatchFileSnapshot('schemas.snapshot.txt')
})

it('registers for a query, but for a declared source only if its subject is empty, and never for a read-only one', async () => {
  const avro = on('t', "VALUE_FORMAT='AVRO'")
  const sandbox = await run(`CREATE SOURCE STREAM fixed (z INT) ${avro};`)
  const idAfter = async (sql) => (await (await run(sql, sandbox)).schemas.latest('t-value'))?.id
  expect(await idAfter('')).toBeUndefined()
  expect(await idAfter(`CREATE STREAM first (a INT) ${avro};`)).toBe(1)
  expect(
    await idAfter(
      `CREATE STREAM second (b INT) ${avro}; CREATE STREAM input (b INT) ${on('in')}; INSERT INTO second SELECT * FROM input;`,
    ),
  ).toBe(1)
  expect(await idAfter(`CREATE STREAM third ${avro} AS SELECT * FROM input;`)).toBe(2)
  expect(
    await idAfter(
      `CREATE STREAM fourth WITH (KAFKA_TOPIC='t', VALUE_FORMAT='AVRO', VALUE_SCHEMA_ID=1) AS SELECT b AS a FROM input;`,
    ),
  ).toBe(2)
})

describe('Avro', () => {
  const logical = (type, logicalType) => ({ type, logicalType })

  it('has a column for each of its types', async () => {
    const entry = {
      type: 'record',
      name: 'io.confluent.connect.avro.MapEntry',
      fields: [
        { name: 'key', type: 'string' },
        { name: 'value', type: 'int' },
      ],
    }
    const { inferred, roundTrip } = await declared(
      'AVRO',
      record(
        ['f', 'float'],
        ['fx', { type: 'fixed', name: 'F', size: 1 }],
        ['micros', logical('long', 'timestamp-micros')],
        ['clock', logical('long', 'time-micros')],
        ['entries', { type: 'array', items: entry }],
        ['pairs', { type: 'array', items: { ...entry, name: 'Pair' } }],
        ['nothing', ['null']],
      ),
    )
    expect(inferred).toBe(
      'F DOUBLE, FX BYTES, MICROS BIGINT, CLOCK BIGINT, ENTRIES MAP<STRING, INTEGER>, PAIRS ARRAY<STRUCT<KEY STRING, VALUE INTEGER>>, NOTHING STRING',
    )
    expect(
      await roundTrip(
        "VALUES (0.5, TO_BYTES('01', 'hex'), 1001, 7, MAP('a' := 1), ARRAY[STRUCT(key := 'b', value := 2)], NULL)",
      ),
    ).toBe('0.5 AQ== 1001 7 {a=1} [Struct{KEY=b,VALUE=2}] null')
  })

  it.each([
    [['null', 'int', 'long'], 'STRUCT(long := 5)', 'Struct{LONG=5}'],
    [['null', 'int', 'long'], 'STRUCT(int := CAST(NULL AS INT))', 'null'],
    [
      ['string', 'bytes', { type: 'array', items: 'int' }],
      "STRUCT(bytes := TO_BYTES('a', 'utf8'))",
      'Struct{BYTES=YQ==}',
    ],
    [
      ['string', 'bytes', { type: 'array', items: 'int' }],
      'STRUCT(`ARRAY` := ARRAY[1])',
      'Struct{ARRAY=[1]}',
    ],
    [
      ['string', { ...record(['n', 'int']), name: 'a.Inner' }],
      'STRUCT(`INNER` := STRUCT(n := 1))',
      'Struct{INNER=Struct{N=1}}',
    ],
    [
      [
        { ...record(['n', 'int']), name: 'A' },
        { ...record(['n', 'int']), name: 'B' },
      ],
      'STRUCT(b := STRUCT(n := 1))',
      'Struct{B=Struct{N=1}}',
    ],
  ])('has a struct for the union %j', async (union, value, expected) => {
    expect(await (await declared('AVRO', record(['u', union]))).roundTrip(`VALUES (${value})`)).toBe(expected)
  })

  it('keeps the case of names if its schema is chosen by id, beside a header column', async () => {
    const { inferred } = await declared('AVRO', record(['mixedCase', 'int']), {
      columns: "h BYTES HEADER('h')",
      more: ', VALUE_SCHEMA_ID=1',
    })
    expect(inferred).toBe('mixedCase INTEGER, H BYTES')
  })

  it.each([
    ['int', 'INT', '7', 'DOUBLE', '7.0'],
    ['int', 'INT', '7', 'DATE', '1970-01-08'],
    [logical('int', 'date'), 'DATE', "'1970-01-08'", 'INT', '7'],
    [logical('long', 'timestamp-millis'), 'TIMESTAMP', "'1970-01-01T00:00:01'", 'BIGINT', '1000'],
    [
      { ...logical('bytes', 'decimal'), precision: 3, scale: 1 },
      'DECIMAL(3, 1)',
      '1.5',
      'DECIMAL(5, 2)',
      '1.50',
    ],
    [{ ...logical('bytes', 'decimal'), precision: 3, scale: 1 }, 'DECIMAL(3, 1)', '1.5', 'DOUBLE', '1.5'],
    ['string', 'STRING', "'7'", 'STRING', '7'],
    ['long', 'BIGINT', '7', 'INT', "The schema's BIGINT does not match the column's INTEGER"],
    ['double', 'DOUBLE', '7', 'BIGINT', "The schema's DOUBLE does not match"],
    ['string', 'STRING', "'7'", 'INT', "The schema's STRING does not match"],
    [
      { type: 'array', items: 'int' },
      'ARRAY<INT>',
      'ARRAY[7]',
      'STRUCT<a INT>',
      "The schema's array does not match",
    ],
    [
      { ...record(['a', 'int']), name: 'I' },
      'STRUCT<a INT>',
      'STRUCT(a := 7)',
      'ARRAY<INT>',
      "The schema's struct does not match",
    ],
    [
      { ...record(['a', 'int']), name: 'I' },
      'STRUCT<a INT>',
      'STRUCT(a := 7)',
      'MAP<STRING, INT>',
      "The schema's struct does not match",
    ],
  ])('%j, written as %s %s, is read as %s: %s', async (type, written, value, read, expected) => {
    const { sandbox, roundTrip } = await declared('AVRO', record(['v', type]), { columns: `v ${written}` })
    await roundTrip(`VALUES (${value})`)
    await run(`CREATE STREAM other (v ${read}) ${on('t', "VALUE_FORMAT='AVRO'")};`, sandbox)
    const outcome = await rowsOf(sandbox, 'OTHER').then(
      ([row]) => row.slice(2),
      ({ message }) => message.slice('V: '.length, 'V: '.length + expected.length),
    )
    expect(outcome).toBe(expected)
  })

  it('refuses to write what the schema cannot hold, and prefers a field of the same case', async () => {
    const schema = record(
      ['n', ['null', 'int']],
      ['N', ['null', 'int']],
      ['list', ['null', { type: 'array', items: 'int' }]],
      ['inner', ['null', { ...record(), name: 'I' }]],
    )
    const { sandbox, roundTrip } = await declared('AVRO', schema, {
      columns: 'n INT, extra INT, `LIST` STRUCT<a INT>, `INNER` ARRAY<INT>',
    })
    await roundTrip('(n) VALUES (1)')
    expect(sandbox.recordsOf('t')[0].value.subarray(5).toString('hex')).toBe('0002020000')
    await expect(roundTrip('(extra) VALUES (1)')).rejects.toThrow('The schema has no field EXTRA')
    await expect(roundTrip('(`LIST`) VALUES (STRUCT(a := 1))')).rejects.toThrow(
      "The schema's array does not match",
    )
    await expect(roundTrip('(`INNER`) VALUES (ARRAY[1])')).rejects.toThrow(
      "The schema's struct does not match",
    )
    await run(`CREATE STREAM wrong (n INT) ${on('t', "VALUE_FORMAT='PROTOBUF'")};`, sandbox)
    await expect(run('INSERT INTO wrong VALUES (1);', sandbox)).rejects.toThrow(
      'has no schema for the format PROTOBUF',
    )
  })

  it('asks the registry once for each schema, and again after a failure', async () => {
    const { sandbox } = await declared('AVRO', record(['n', 'int']))
    const asked = []
    const byId = (id) => asked.push(id) && sandbox.schemas.byId(id)
    const { value } = readableTopic(sandbox.catalog.sources.get('S'), { byId })
    const read = (id) => value.deserialize(writeFrame(id, Buffer.of(2)))
    expect([await Promise.all([read(1), read(1)]), read(1)]).toEqual([[[1], [1]], [1]])
    for (const _attempt of [1, 2]) await expect(read(9)).rejects.toThrow('no AVRO schema with the id 9')
    expect(asked).toEqual([1, 9, 9])
  })
})

describe('Protobuf', () => {
  describe.each([
    ['google.protobuf.Timestamp', 'google/protobuf/timestamp.proto', 'TIMESTAMP', '1970-01-01T00:00:00', 2],
    ['google.type.TimeOfDay', 'google/type/timeofday.proto', 'TIME', '00:00:00', 4],
  ])('with a %s that is finer than a millisecond', (message, file, type, seconds, nanosField) => {
    const schema = proto(`repeated ${message} at = 1;`, `import "${file}";`)
    /** One item, whose nanoseconds are a varint of four bytes. */
    async function copy(columns, nanos = 123_456_000) {
      const { sandbox } = await declared('PROTOBUF', schema, { columns })
      await run('CREATE STREAM r AS SELECT * FROM s;', sandbox)
      const varint = [0, 7, 14, 21].map((shift) => ((nanos >> shift) & 0x7f) | (shift < 21 ? 0x80 : 0))
      await produce(sandbox, writeFrame(1, Buffer.of(0, 0x0a, 5, nanosField << 3, ...varint)))
      return (await rowsOf(sandbox, 'R'))[0]
    }

    it('refuses the record for an inferred column, which takes whole milliseconds', async () => {
      await expect(copy('')).rejects.toThrow(`${seconds}.123456 is finer than the milliseconds of a ${type}`)
      expect(await copy('', 123_000_000)).toBe(`: [${seconds}.123]`)
    })

    it('keeps the digits in a STRING, and drops them in a column that is declared so', async () => {
      expect(await copy('at ARRAY<STRING>', 123_456_789)).toBe(`: [${seconds}.123456789]`)
      expect(await copy('at ARRAY<STRING>', 123_000_000)).toBe(`: [${seconds}.123]`)
      expect(await copy(`at ARRAY<${type}>`)).toBe(`: [${seconds}.123]`)
    })
  })

  it('has a column for each of its types, and for each oneof', async () => {
    const text = proto(
      'uint64 big = 1; fixed32 u = 2; float f = 3; E e = 4; map<string, sint32> flags = 5; repeated PairEntry pairs = 6; repeated OtherEntry others = 7; repeated Pair plain = 8; oneof a { int32 x = 9; string y = 10; } oneof b { bytes z = 11; }',
      'enum E { NO = 0; YES = 1; } message PairEntry { string key = 1; int32 value = 2; } message OtherEntry { string key = 1; } message Pair { string key = 1; int32 value = 2; }',
    )
    const { inferred, roundTrip } = await declared('PROTOBUF', text, { more: ", VALUE_SCHEMA_FULL_NAME='M'" })
    expect(inferred).toBe(
      'A_0 STRUCT<X INTEGER, Y STRING>, B_1 STRUCT<Z BYTES>, BIG BIGINT, U BIGINT, F DOUBLE, E STRING, FLAGS MAP<STRING, INTEGER>, PAIRS MAP<STRING, INTEGER>, OTHERS ARRAY<STRUCT<KEY STRING>>, PLAIN ARRAY<STRUCT<KEY STRING, VALUE INTEGER>>',
    )
    expect(
      await roundTrip(
        "(a_0, big, u, f, e, flags) VALUES (STRUCT(y := 'y'), 5, 4000000000, 0.5, 'YES', MAP('a' := 1, 'b' := -1))",
      ),
    ).toBe('Struct{Y=y} null 5 4000000000 0.5 YES {a=1, b=-1} {} [] []')
  })

  it('reads a date without a month and a day as the first, and keeps the milliseconds of a time', async () => {
    const imports = 'import "google/type/date.proto"; import "google/type/timeofday.proto";'
    const { sandbox, roundTrip } = await declared(
      'PROTOBUF',
      proto('google.type.Date d = 1; google.type.TimeOfDay t = 2;', imports),
    )
    await roundTrip("VALUES ('2026-03-04', '01:02:03.004')")
    await produce(sandbox, writeFrame(1, Buffer.from('000a0308b30f', 'hex')))
    const { value } = readableTopic(sandbox.catalog.sources.get('S'), sandbox.schemas)
    expect(await Promise.all(sandbox.recordsOf('t').map((one) => value.deserialize(one.value)))).toEqual([
      [20_516, 3_723_004],
      [365, null],
    ])
  })

  it('names a message that the schema lacks', async () => {
    await expect(
      declared('PROTOBUF', proto('int32 a = 1;'), { more: ", VALUE_SCHEMA_FULL_NAME='N'" }),
    ).rejects.toMatchObject({ name: 'SqlError' })
  })
})

describe('JSON Schema', () => {
  const object = (properties, more = {}) => ({ type: 'object', properties, ...more })

  it.each([
    [{ type: 'integer' }, 'BIGINT'],
    [{ type: 'integer', 'connect.type': 'int16' }, 'INTEGER'],
    [{ type: ['null', 'number'] }, 'DOUBLE'],
    [{ type: ['boolean', 'number'] }, 'STRING'],
    [{ anyOf: [{ type: 'boolean' }, { type: 'null' }] }, 'BOOLEAN'],
    [{ oneOf: [{ type: 'boolean' }, { type: 'integer' }] }, 'STRING'],
    [{ allOf: [{ required: ['a'] }], properties: { a: {} } }, 'STRUCT<A STRING>'],
    [{ type: 'array' }, 'ARRAY<STRING>'],
    [{ type: 'object' }, 'MAP<STRING, STRING>'],
    [
      {
        type: 'array',
        'connect.type': 'map',
        items: object({ key: { type: 'string' }, value: { type: 'integer' } }),
      },
      'MAP<STRING, BIGINT>',
    ],
    [
      { type: 'array', 'connect.type': 'map', items: object({ key: { type: 'string' } }) },
      'ARRAY<STRUCT<KEY STRING>>',
    ],
    [
      object({ b: { 'connect.index': 1 }, c: { 'connect.index': 0 }, a: { 'connect.index': 2 } }),
      'STRUCT<C STRING, B STRING, A STRING>',
    ],
    [{ type: 'number', title: 'org.apache.kafka.connect.data.Decimal' }, 'DECIMAL(64, 0)'],
    [{ $ref: '#/definitions/a~1b' }, 'BOOLEAN'],
    [{ $ref: 'other.json#/definitions/outer' }, 'DOUBLE'],
  ])('%j is %s', async (property, type) => {
    const other = { definitions: { outer: { $ref: '#/definitions/inner' }, inner: { type: 'number' } } }
    const dependencies = [{ name: 'other.json', schema: JSON.stringify(other) }]
    const { inferred } = await declared(
      'JSON',
      object({ v: property }, { definitions: { 'a/b': { type: 'boolean' } } }),
      { dependencies },
    )
    expect(inferred).toBe(`V ${type}`)
  })

  it('is not inferred through a cycle of references', async () => {
    await expect(declared('JSON', object({ next: { $ref: '#' } }))).rejects.toThrow('The schema is recursive')
  })

  it('is written with the spelling of the schema, at every level', async () => {
    const inner = object({ innerName: { type: 'integer' } })
    const schema = object({
      theList: { type: 'array', items: inner },
      theMap: { type: 'object', additionalProperties: inner },
    })
    const { sandbox, roundTrip } = await declared('JSON', schema)
    await roundTrip("VALUES (ARRAY[STRUCT(innername := 1)], MAP('k' := STRUCT(innername := 2)))")
    expect(String(sandbox.recordsOf('t')[0].value.subarray(5))).toBe(
      '{"theList":[{"innerName":1}],"theMap":{"k":{"innerName":2}}}',
    )
  })
})

it.each([
  ['INT', '1.9', '! as INTEGER'],
  ['INT', '1.0e2', '100'],
  ['DOUBLE', '1e999', '! does not fit DOUBLE'],
  ['INT', '-0', '0'],
  ['INT', '"12"', '12'],
  ['INT', 'true', '! Cannot read "true" as INTEGER'],
  ['BIGINT', '1e3', '1000'],
  ['BIGINT', '9223372036854775808', '! is not a BIGINT'],
  ['DOUBLE', '"1.5"', '1.5'],
  ['DECIMAL(30, 20)', '1.00000000000000000001', '1.00000000000000000001'],
  ['ARRAY<DECIMAL(30, 20)>', '[1.00000000000000000001]', '[1.00000000000000000001]'],
  ['MAP<STRING, DECIMAL(30, 20)>', '{"a":1.00000000000000000001}', '{a=1.00000000000000000001}'],
  ['STRING', '10e-1', '10e-1'],
  ['STRING', '[1, "a"]', '[1,"a"]'],
  ['BOOLEAN', '"true"', '! as BOOLEAN'],
  ['BYTES', '1', '! as BYTES'],
  ['BYTES', '"!"', '! is not base64'],
  ['DATE', '"2026-01-02"', '2026-01-02'],
  ['DATE', '"1"', '1970-01-02'],
  ['TIME', '0', '00:00'],
  ['TIME', '86399999', '23:59:59.999'],
  ['TIME', '86400000', '24:00'],
  ['TIME', '-1', '-00:00:00.001'],
  ['TIME', '3020400000', '! does not fit TIME'],
  ['TIMESTAMP', '4294967296000', '2106-02-07T06:28:16.000'],
  ['ARRAY<INT>', '{}', '! as ARRAY<INTEGER>'],
  ['MAP<STRING, INT>', '[]', '! as MAP<STRING, INTEGER>'],
  ['STRUCT<a INT, `b` INT>', '{"a":1,"B":2,"z":3}', 'Struct{A=1}'],
  ['STRUCT<a INT>', '{"a":1,"A":2}', 'Struct{A=2}'],
])('reads a column of %s from the JSON %s: %s', async (type, json, expected) => {
  const sandbox = await run(`CREATE STREAM s (v ${type}) ${on('t')};`)
  await produce(sandbox, Buffer.from(`{"v":${json}}`))
  const rows = rowsOf(sandbox, 'S')
  if (expected.startsWith('! ')) await expect(rows).rejects.toThrow(expected.slice(2))
  else expect(await rows).toEqual([`: ${expected}`])
})

it('reads all headers, and the last one of a key', async () => {
  const sandbox =
    await run(`CREATE STREAM s (one BYTES HEADER('a'), v INT, none BYTES HEADER('z'), every ARRAY<STRUCT<key STRING, value BYTES>> HEADERS) ${on('t')};
    CREATE STREAM r AS SELECT * FROM s;`)
  const headers = [
    ['a', '1'],
    ['a', '2'],
    ['b', '3'],
  ].map(([key, value]) => ({ key, value: Buffer.from(value) }))
  await produce(sandbox, Buffer.from('{"v":7}'), { headers })
  expect(await rowsOf(sandbox, 'R')).toEqual([
    ': Mg== 7 null [Struct{KEY=a,VALUE=MQ==}, Struct{KEY=a,VALUE=Mg==}, Struct{KEY=b,VALUE=Mw==}]',
  ])
})

it('gives a tombstone the time of its record, even if time comes from a column', async () => {
  const sandbox = await run(
    `CREATE TABLE s (k STRING PRIMARY KEY, t BIGINT) ${on('t', "VALUE_FORMAT='JSON', TIMESTAMP='t'")}; CREATE TABLE r AS SELECT * FROM s;`,
  )
  for (const value of [Buffer.from('{"t":5}'), null, Buffer.from('null')])
    await produce(sandbox, value, { key: Buffer.from('k'), timestampMs: 9 })
  expect(
    sandbox.recordsOf('R').map(({ value, timestampMs }) => [value && String(value), timestampMs]),
  ).toEqual([
    ['{"T":5}', 5],
    [null, 9],
    [null, 9],
  ])
})

it('stops at a row that cannot be written, instead of losing it', async () => {
  const { sandbox } = await declared('AVRO', record(['n', 'int']))
  await run(`CREATE STREAM input (n INT) ${on('in')}; INSERT INTO s SELECT * FROM input;`, sandbox)
  await expect(run('INSERT INTO input VALUES (NULL);', sandbox)).rejects.toThrow(
    'Failed to process the record at offset 0 of in-0',
  )
})
