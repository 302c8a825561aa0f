/** `sluice schema`, and the registry flags of `produce` and `consume`, against real registries. */
import { startCluster } from 'sluice/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { runProgram } from '../../src/cli/program.ts'
import { createNodeClientWorld } from '../../src/client/node-world.ts'
import { nodeHttpClient } from '../../src/runtime/node/http/client.ts'
import { decodeRecord, RegistryClient } from '../../src/serde/index.ts'
import { startRegistry } from '../../src/services/registry/registry.ts'
import { streamOf } from '../cli/simulated-terminal.ts'
import { serviceContext } from '../services/support.ts'
import { ORDER_SCHEMA, ORDER_TEXT, SHOP } from './shop-schemas.ts'
import { field, record } from './support.ts'

let cluster = null
beforeAll(async () => {
  cluster = await startCluster({ registry: true })
})
afterAll(() => cluster.close())

/** `content` is both standard input and every file, unless `files` has them by path. */
async function sluice(
  words: string,
  content: string | Buffer | object = '',
  files?: Record<string, string>,
  http = nodeHttpClient,
) {
  const result = { output: '', errors: '', exitCode: 0 }
  const read = () =>
    streamOf(typeof content === 'string' || Buffer.isBuffer(content) ? content : JSON.stringify(content))
  const terminal = {
    arguments: words.split(' '),
    environment: { SLUICE_BOOTSTRAP: cluster.bootstrap.join(), SLUICE_REGISTRY: cluster.registryUrl },
    write: async (text) => void (result.output += text),
    writeError: (text) => void (result.errors += text),
    setExitCode: (code) => void (result.exitCode = code),
    readInput: read,
    readFile(path) {
      if (files && !(path in files)) throw Object.assign(new Error(path), { code: 'ENOENT' })
      return files ? streamOf(files[path]) : read()
    },
    onSignal() {},
    stayAlive() {},
  }
  await runProgram({ terminal, world: { ...createNodeClientWorld(), http } })
  return result
}

const jsonOf = async (words: string, content?) =>
  JSON.parse((await sluice(`${words} -o json`, content)).output)

it.each(Object.entries(SHOP))(
  'registers %s with a reference, from files in any encoding',
  async (type, { name, money, order }) => {
    await sluice(`schema register money-${type} -`, money)
    const text = `\uFEFF${order}\n`
    const files = [
      order,
      text.replaceAll('\n', '\r\n'),
      text.replaceAll('\n', '\r'),
      Buffer.from(text, 'utf16le'),
      Buffer.from(text, 'utf16le').swap16(),
    ]
    for (const file of files)
      expect(
        await jsonOf(`schema register ${type}-value order.txt -r ${name}=money-${type}:latest`, file),
      ).toMatchObject({ version: 1 })
    expect(await jsonOf(`schema list ${type}-value`)).toMatchObject([{ version: 1, type }])
    expect((await sluice(`schema types ${type}-value`)).output).toMatch(
      /export type Order = \{[^}]*total\??: Money/,
    )

    const line = '{"note":"é","total":{"cents":5}}\n'
    expect((await sluice(`produce ${type} --value-encoding schema`, line)).errors).toContain('1 record sent')
    expect((await sluice(`consume ${type} --value-encoding schema`)).output).toBe(line)
    expect(await sluice(`produce ${type} --value-schema ${type}-value:1`, '{"note":1}')).toMatchObject({
      exitCode: 1,
      errors: expect.stringContaining('note'),
    })
  },
)

describe('an order with a decimal, a time and an optional field', () => {
  const typed =
    '{"id":"9007199254740993","amount":"9.9","placed":"2026-03-01T13:00+01:00","coupon":"WINTER"}\n'

  it('is stored as it was typed, printed readably, and copied through JSON records', async () => {
    for (const topic of ['typed', 'copied'])
      await sluice(`schema register ${topic}-value a.avsc`, ORDER_SCHEMA)
    await sluice('produce typed --value-encoding readable --value-schema typed-value:1', `\n${typed} \r\n`)
    expect((await sluice('consume typed --value-encoding readable')).output).toBe(`${ORDER_TEXT}\n`)

    const { output } = await sluice('consume typed --value-encoding readable -o jsonl')
    expect(output).toContain(`"key":null,"value":${ORDER_TEXT},"headers":[]}`)
    await sluice('produce copied --value-encoding readable --input json', output)
    const stored = Buffer.from((await sluice('consume copied --format %v{hex}')).output, 'hex')
    const { value } = await decodeRecord(new RegistryClient({ url: cluster.registryUrl }), stored)
    expect(value).toMatchObject({
      id: 2n ** 53n + 1n,
      amount: { unscaled: 990n, scale: 2 },
      coupon: 'WINTER',
    })

    expect(
      await sluice('produce typed --value-encoding readable', typed + typed.replace('coupon', 'cupon')),
    ).toMatchObject({
      exitCode: 1,
      errors: expect.stringMatching(/line 2: .*shop.Order has no field "cupon"/),
    })
  })

  it("causes one warning if its digits are taken as bytes in Avro's JSON encoding", async () => {
    await sluice('schema register spelt-value a.avsc', ORDER_SCHEMA)
    const produce = async (amount: string) =>
      (
        await sluice(
          'produce spelt --value-encoding schema',
          `{"id":1,"amount":${amount},"placed":0}\n`.repeat(2),
        )
      ).errors
    expect(await produce('"9.90"')).toMatch(
      /^[^\n]*the decimal amount looks like a number[^\n]*--value-encoding readable.\nWarning: topic spelt did not exist.*\n2 records sent/,
    )
    expect(await produce('"\\u0003Þ"')).toBe('2 records sent to spelt\n')
    expect(await produce('12.50')).toContain("expected the decimal's bytes, not its digits")
  })
})

it('keeps a null and a string of a schema apart from a tombstone in JSON records', async () => {
  await sluice('schema register notes-value a.avsc', '["null","string"]')
  await sluice('produce notes --value-encoding readable -Z -k k', 'null\n"null"\n\n')
  const records = await sluice('consume notes --value-encoding readable -o json-array')
  expect(JSON.parse(records.output).map(({ value }) => value)).toEqual(['null', '"null"', null])
})

it('prints a decimal beyond its precision, and the records before one that cannot be decoded', async () => {
  const schema = record('R', { n: { type: 'bytes', logicalType: 'decimal', precision: 3, scale: 1 } })
  const { id } = await jsonOf('schema register loose-value a.avsc', schema)
  const frames = ['0205', '042710', '0206', '7f'].map(
    (payload) => `${id.toString(16).padStart(10, '0')}${payload}`,
  )
  await sluice('produce loose --value-encoding hex -p 0', frames.join('\n'))
  expect(await sluice('consume loose --value-encoding readable')).toEqual({
    output: '{"n":0.5}\n{"n":1000.0}\n{"n":0.6}\n',
    errors: expect.stringContaining('loose-0 at offset 3'),
    exitCode: 1,
  })
  expect((await sluice('consume loose --value-encoding schema')).output.match(/\n/g)).toHaveLength(3)
})

describe('the timestamp of a JSON record', () => {
  it.each([
    ['"timestamp":1772366400', 1_772_366_400_000],
    ['"timestamp":1772366400001', 1_772_366_400_001],
    ['"timestamp":"2026-03-01T13:00+01:00"', 1_772_366_400_000],
    ['"timestamp":1772366400,"offset":0', 1_772_366_400],
  ])('%s is %d ms', async (fields, ms) => {
    await sluice('produce times --input json -p 0', `{"value":"a",${fields}}`)
    expect((await sluice('consume times -p 0 --offset -1 --format %T')).output).toBe(String(ms))
  })

  it.each(['2026-03-01T12:00', '2026-02-30T12:00Z', '01/03/2026', '1969-12-31T23:59Z'])(
    'is not %s',
    async (text) => {
      expect((await sluice('produce times --input json', { value: 'a', timestamp: text })).errors).toContain(
        'a time since 1970 with an offset',
      )
    },
  )
})

it('checks, warns, prints and deletes', async () => {
  const version = (scale, more = {}) =>
    record('R', { price: { type: 'bytes', logicalType: 'decimal', precision: 9, scale }, ...more })
  const { id } = await jsonOf('schema register prices a.avsc', version(2))
  expect(await sluice('schema check prices a.avsc', version(2, { id: 'int' }))).toMatchObject({
    exitCode: 1,
    output: expect.stringContaining('R.id'),
  })
  expect(
    await sluice('schema check prices a.avsc', version(3, { id: field('int', { default: 0 }) })),
  ).toMatchObject({ exitCode: 0, errors: expect.stringContaining('Warning: R.price') })
  expect(JSON.parse((await sluice(`schema get --id ${id}`)).output)).toEqual(version(2))
  expect(await sluice('schema delete prices --permanent --dry-run')).toMatchObject({
    output: 'Would delete version 1 of prices\n',
    errors: expect.stringContaining(
      'loses 1 version, and records that were written with them can become unreadable',
    ),
  })
  expect((await sluice('schema delete prices --version 9 --dry-run')).exitCode).toBe(3)
  expect((await sluice('schema delete prices --version latest --execute')).output).toBe(
    'Soft-deleted version 1 of prices\n',
  )
  expect(await jsonOf('schema list prices --deleted')).toMatchObject([{ id, deleted: true }])
  expect(await jsonOf('schema delete prices --permanent --execute')).toMatchObject({ versions: [1] })
})

it.each([
  ['schema get', '', 'name a subject'],
  ['schema get nothing', '', 'not found'],
  ['schema register s a.json', '{"type":"string"}', 'add --type'],
  ['schema register s a.avsc', Buffer.of(0x22, 0xe9, 0x22), '--input-encoding'],
  ['schema register s a.avsc -r money', '', 'NAME=SUBJECT:VERSION'],
  ['schema import a.json', '{"schemas":[]}', 'is not a file of sluice schema export'],
])('%s fails', async (words, content, message) => {
  expect(await sluice(words, content)).toMatchObject({
    exitCode: words.includes('get nothing') ? 3 : 1,
    errors: expect.stringContaining(message),
  })
})

it('accounts for an import whose registry fails half way, also for the modes that it leaves', async () => {
  await using target = await startRegistry(
    serviceContext(cluster, { 'schema.registry.group.id': 'half', 'kafkastore.topic': 'half' }),
  )
  const schemas = ['int', 'long', 'string'].map((type, index) => ({
    ...{ subject: type, version: 1, id: index + 1 },
    ...{ schemaType: 'AVRO', schema: `"${type}"`, references: [] },
  }))
  const archive = { format: 'sluice-schemas/1', configs: [], schemas }
  const words = `schema import - --registry ${target.url}`
  let isFailing = false
  const request = async (message) => {
    isFailing ||= message.url.includes('/subjects/long/versions')
    return isFailing ? { status: 403, headers: {}, body: '{}' } : nodeHttpClient.request(message)
  }
  const { errors, exitCode } = await sluice(words, archive, undefined, { request })
  expect([exitCode, errors]).toEqual([
    1,
    expect.stringMatching(/version 1 of long.*\n1 of 3 new versions imported/),
  ])

  for (const [, method, path] of errors.matchAll(/^ {2}(DELETE) (\S+)$/gm))
    await fetch(target.url + path, { method })
  expect(await jsonOf(words, archive)).toMatchObject({ imported: 2 })
  const registry = new RegistryClient({ url: target.url })
  expect(await Promise.all(schemas.map(({ subject }) => registry.getMode(subject)))).toEqual([
    null,
    null,
    null,
  ])
})

it('exports and imports ids, versions, references, soft deletes and configs', async () => {
  const source = new RegistryClient({ url: cluster.registryUrl })
  await source.setConfig({ compatibilityLevel: 'NONE' }, 'gaps')
  for (const schema of ['"int"', '"string"', '"boolean"']) await source.register('gaps', { schema })
  for (const [version, permanent] of [
    [1, false],
    [1, true],
    [2, false],
  ])
    await source.deleteVersion('gaps', version, { permanent })
  await source.register(':.old:z', { schema: SHOP.AVRO.money })
  await source.register(':.old:a', {
    schema: SHOP.AVRO.order,
    references: [{ name: 'shop.Money', subject: 'z', version: 1 }],
  })
  for (const subject of [':.old:a', ':.old:z']) await source.deleteSubject(subject)
  const { output: archive } = await sluice('schema export')
  expect(JSON.parse(archive).schemas.filter(({ subject }) => subject === 'gaps')).toMatchObject([
    { version: 2, deleted: true },
    { version: 3, deleted: false },
  ])

  await using target = await startRegistry(
    serviceContext(cluster, { 'schema.registry.group.id': 'copy', 'kafkastore.topic': 'copy' }),
  )
  expect(await jsonOf(`schema import - --registry ${target.url}`, archive)).toMatchObject({
    present: 0,
    configs: 2,
  })
  expect(await jsonOf(`schema import - --registry ${target.url}`, archive)).toMatchObject({ imported: 0 })
  expect((await sluice(`schema export --registry ${target.url}`)).output).toBe(archive)
  expect(await jsonOf(`schema register gaps a.avsc --registry ${target.url}`, '"double"')).toMatchObject({
    version: 4,
  })
  const conflicting = await sluice(
    `schema import - --registry ${target.url}`,
    archive.replace('\\"boolean\\"', '\\"float\\"'),
  )
  expect(conflicting).toMatchObject({ exitCode: 1, errors: expect.stringContaining('nothing was imported') })
})

it('recognizes an Avro schema that starts with a comment', async () => {
  expect((await sluice('schema register commented -', '// A count.\n"int"')).output).toContain('Registered')
})

describe('--proto-path', () => {
  const proto = (body: string) => `syntax = "proto3"; ${body}`
  const FILES = {
    'visit.proto': proto(
      'import "t/id.proto"; import "t/user.proto"; message Visit { Id id = 1; User user = 2; }',
    ),
    'own/t/user.proto': proto(
      'import "t/id.proto"; import "google/protobuf/empty.proto"; message User { Id id = 1; }',
    ),
    'vendor/t/id.proto': proto('message Id { int32 n = 1; }'),
  }
  const run = (words: string, changes = {}) =>
    sluice(`schema ${words} visit.proto -I own -I vendor`, '', { ...FILES, ...changes })

  it('registers the imports under their paths, and a new version of whatever imports a changed file', async () => {
    expect((await run('types --file')).output).toContain('export type User')
    expect((await run('check visits-value')).errors).toContain(
      'the import t/id.proto: it is new or has changed',
    )
    for (const _ of [1, 2])
      expect((await run('register visits-value')).output).toContain('version 1 of visits-value')
    expect((await run('check visits-value')).output).toContain('is compatible')

    const withId = (fields) => ({ 'vendor/t/id.proto': proto(`message Id { ${fields} }`) })
    expect((await run('register visits-value', withId('string n = 1;'))).errors).toMatch(
      /the import t.id.proto: .*incompatible/,
    )
    await run('register visits-value', withId('int32 n = 1; int32 m = 2;'))
    expect((await jsonOf('schema get visits-value')).references).toEqual(
      ['t/id.proto', 't/user.proto'].map((name) => ({ name, subject: name, version: 2 })),
    )
  })

  it.each([
    [proto('import "lost.proto";'), 't/user.proto imports lost.proto, which is not in own or vendor'],
    [proto('import "t/user.proto";'), 'cycle: t/user.proto -> t/user.proto'],
    [proto('message {'), 't/user.proto: Invalid Protobuf schema'],
  ])('registers nothing if an import is %s', async (text, reason) => {
    const before = await jsonOf('schema list')
    const changes = {
      'own/t/user.proto': text,
      'own/t/id.proto': proto('message Id { int32 n = 1; } message More {}'),
    }
    expect(await run('register broken-value', changes)).toMatchObject({
      exitCode: 1,
      errors: expect.stringContaining(reason),
    })
    expect(await jsonOf('schema list')).toEqual(before)
  })
})

describe('produce --input csv', () => {
  const CSV =
    'Order ID;zip;amount;paid;placed;tags;note\r\n9007199254740993;01234;9,90;TRUE;2026-01-02T03:04:05.678Z;"[""a""]";\r\n'
  const START =
    '{"order_id":9007199254740993,"zip":"01234","amount":9.90,"paid":true,"placed":"2026-01-02T03:04:05.678Z","tags":["a"]'
  const avro = {
    order_id: 'long',
    zip: 'string',
    amount: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 },
    paid: 'boolean',
    placed: { type: 'long', logicalType: 'timestamp-millis' },
    tags: { type: 'array', items: 'string' },
    note: ['null', 'string'],
  }
  const properties = {
    order_id: { $ref: '#/definitions/id' },
    zip: { type: 'string' },
    amount: { anyOf: [{ type: 'null' }, { type: 'number' }] },
    paid: { type: 'boolean' },
    placed: { type: 'string', format: 'date-time' },
    tags: { type: 'array' },
    note: { type: ['string', 'null'] },
  }
  const fields = Object.entries(avro).map(([name, type]) => ({ name, type }))

  it.each([
    ['avro', { type: 'record', name: 'Row', fields }, ',"note":null}'],
    ['json', { type: 'object', properties, definitions: { id: { type: 'integer' } } }, ',"note":null}'],
    [
      'protobuf',
      `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "confluent/type/decimal.proto";
       message Row { int64 order_id = 1; string zip = 2; confluent.type.Decimal amount = 3; bool paid = 4;
         google.protobuf.Timestamp placed = 5; repeated string tags = 6; optional string note = 7; }`,
      '}',
    ],
  ])('takes the types of the cells from a schema in %s', async (type, schema, end) => {
    const topic = `rows-${type}`
    await sluice(`schema register ${topic}-value - --type ${type}`, schema)
    await sluice(`schema register ${topic}-key - --type avro`, '"int"')
    const produce = `produce ${topic} --input csv --value-schema ${topic}-value`
    expect((await sluice(`${produce} --key-column zip --key-encoding readable`, CSV)).exitCode).toBe(0)
    const consumed = await sluice(
      `consume ${topic} --key-encoding readable --value-encoding readable -f %k=%v`,
    )
    expect(consumed.output).toBe(`1234=${START}${end}`)

    expect((await sluice(produce, CSV.replace('note', 'remark'))).errors).toMatch(/row 2: .*remark/)
    expect((await sluice(produce, CSV.replace('9,90', '9 EUR'))).errors).toContain('row 2: column "amount"')
  })
})

it('warns of a decimal that Avro ignores', async () => {
  const decimal = { type: 'bytes', logicalType: 'decimal', precision: 10, scale: 2 }
  const fields = [
    { name: 'valid', type: decimal },
    { name: 'quoted', type: ['null', { ...decimal, scale: '2' }] },
    { name: 'flat', ...decimal },
    { name: 'next', type: ['null', 'Pay'] },
  ]
  const { errors, exitCode } = await sluice('schema register ignored -', {
    type: 'record',
    name: 'Pay',
    fields,
  })
  expect(errors.match(/(?<=ignores the logical type of )\w+\.\w+/g)).toEqual(['Pay.quoted', 'Pay.flat'])
  expect(exitCode).toBe(0)
})

it.each([
  ['{\n  "password": "hunter2",\n}', 'line 3, column 1'],
  ['{\n  // hunter2\n}', 'line 2, column 3'],
])("locates the error in a connector's file %j without quoting it", async (text, place) => {
  const { errors } = await sluice('connector validate -f c.json', text)
  expect(errors).toContain(`c.json is not valid JSON at ${place}`)
  expect(errors).not.toContain('hunter2')
})

it('warns of plain values for a topic that has a schema', async () => {
  expect((await sluice('produce plain', '"a"')).errors).not.toContain('has a schema')
  await sluice('schema register plain-value - --type avro', '"string"')
  expect((await sluice('produce plain', '"a"')).errors).toMatch(/has a schema.*--value-encoding readable/)
  for (const encoding of ['raw', 'readable'])
    expect((await sluice(`produce plain --value-encoding ${encoding}`, '"a"')).errors).toBe(
      '1 record sent to plain\n',
    )
})
