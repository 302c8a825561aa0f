/** A repair deletes only what is provably its own, shows nothing that is hidden today, and closes only the gaps that it has closed. */
import { describe, expect, it } from 'vitest'
import { isProven } from '../../../../src/admin-tools/connector-verification.ts'
import { Decimal, schemas } from '../../../../src/services/connect/api/index.ts'
import { startRegistry } from '../../../../src/services/registry/registry.ts'
import { briefOf, column, diverge, FLAT, flat, listed, PATH, SCHEMALESS, startCapture } from './support.ts'

const ROUTED = {
  transforms: 'route',
  'transforms.route.type': 'org.apache.kafka.connect.transforms.RegexRouter',
  'transforms.route.regex': '.*',
  'transforms.route.replacement': 'all',
}
const FLAT_AND_ROUTED = { ...FLAT, ...ROUTED, transforms: 'flat,route' }
const UNMARKED = { ...FLAT_AND_ROUTED, ...SCHEMALESS }
const BY_TABLE_ROUTER = {
  ...{ ...FLAT, ...SCHEMALESS, transforms: 'route,flat' },
  'transforms.route.type': 'io.debezium.transforms.ByLogicalTableRouter',
  'transforms.route.topic.regex': '.*',
  'transforms.route.topic.replacement': 'all',
}
const INTO_OWN_TOPIC = { 'transforms.route.replacement': 'p.db.t' }

const removeRow = ({ database }, id = 2) => database.tables.get('t').rows.delete(id)

describe('in a topic that has had another table', () => {
  it.each([
    ['envelopes', { ...ROUTED, ...SCHEMALESS }, 1],
    ['flat rows with the name of their key schema', FLAT_AND_ROUTED, 1],
    ['flat rows with fields for their source', { ...UNMARKED, 'transforms.flat.add.fields': 'db,table' }, 1],
    [
      'flat rows with headers for their source',
      { ...UNMARKED, 'transforms.flat.add.headers': 'db,table' },
      1,
    ],
    ['keys that name their table', BY_TABLE_ROUTER, 1],
    ['flat rows without a mark', UNMARKED, 0],
    ['flat rows that do not name their database', { ...UNMARKED, 'transforms.flat.add.fields': 'table' }, 0],
    [
      'flat rows that do not name their connector',
      { ...UNMARKED, 'transforms.flat.add.fields': 'db,table', 'extended.headers.enabled': false },
      0,
    ],
    ["flat rows in the table's own topic", { ...UNMARKED, ...INTO_OWN_TOPIC }, 0],
    [
      "keys under the name of the table's own schema",
      {
        ...BY_TABLE_ROUTER,
        'transforms.route.topic.replacement': 'p.db.t',
        'key.converter.schemas.enable': true,
        'transforms.route.key.enforce.uniqueness': false,
      },
      0,
    ],
  ])('deletes no row of that table: %s', async (_, config, repaired) => {
    await using capture = await startCapture(config)
    const { database, virtual } = capture
    database.define('u')
    database.write('u', 9, 'a', 'b')
    await virtual.pass(1_000)
    database.tables.delete('u')
    removeRow(capture)

    expect(await capture.verify({ repair: true })).toMatchObject({
      totals: { surplus: 2, repaired },
      notes: expect.arrayContaining([expect.stringContaining('another table or connector')]),
    })
    const events = await capture.events(
      config['transforms.route.replacement'] ?? config['transforms.route.topic.replacement'],
    )
    expect(events.filter(({ key }) => key.id === 9)).toHaveLength(1)
  })
})

it.each([
  ['envelopes', ROUTED],
  ['flat rows', { ...FLAT_AND_ROUTED, ...INTO_OWN_TOPIC }],
])('deletes none of the %s of another connector', async (_, config) => {
  await using capture = await startCapture({ ...config, 'topic.prefix': 'q' })
  removeRow(capture)
  capture.database.log.splice(0)
  await capture.configure({ 'topic.prefix': 'p' })
  expect((await capture.verify({ repair: true })).notes).toContainEqual(
    expect.stringContaining('another table or connector'),
  )
  expect((await capture.events(config['transforms.route.replacement'])).map(briefOf)).not.toContain('2 null')
})

it("takes the table's own topic as proof if nothing routes, unless the record names another connector", async () => {
  await using capture = await startCapture({ ...flat('tombstone'), ...SCHEMALESS })
  const headers = { '__debezium.context.connectorLogicalName': 'q' }
  await capture.virtual.run(() =>
    capture.client.producer().send('p.db.t', { key: '{"id":9}', value: '{"id":9}', headers }),
  )
  removeRow(capture)
  await capture.verify({ repair: true })
  expect((await capture.events()).slice(5).map(briefOf)).toEqual(['2 null'])
})

describe("a repair's delete", () => {
  const RENAMED = {
    ...flat('rewrite'),
    transforms: 'flat,rename',
    'transforms.rename.type': 'org.apache.kafka.connect.transforms.ReplaceField$Value',
    'transforms.rename.renames': 'v:text,id:number',
  }
  const MASKED = { 'column.mask.with.3.chars': 'db.t.v' }
  const BY_TRANSFORM = {
    transforms: 'flat,mask',
    'transforms.mask.type': 'org.apache.kafka.connect.transforms.MaskField$Value',
    'transforms.mask.fields': 'v',
  }

  it.each([
    ['a mask', {}, MASKED, { id: 2, v: '***', body: 'large' }],
    ['an exclusion', {}, { 'column.exclude.list': 'db.t.body' }, { id: 2, v: 'old', body: null }],
    ['an exclusion without schemas', SCHEMALESS, { 'column.exclude.list': 'db.t.body' }, { id: 2, v: 'old' }],
    ['a truncation', {}, { 'column.truncate.to.2.chars': 'db.t.body' }, { id: 2, v: 'old', body: null }],
    ['a mask on a renamed field', RENAMED, MASKED, { number: 2, text: '***', body: 'large' }],
    [
      'a transform that masks',
      flat('rewrite'),
      BY_TRANSFORM,
      { id: 2, v: expect.toBeOneOf(['', null]), body: 'large' },
    ],
  ])('applies %s that is newer than the record', async (_, config, later, expected) => {
    // An empty table has no row to learn from.
    for (const removed of [[2], [1, 2, 3, 4]]) {
      await using capture = await startCapture(config)
      await capture.configure(later)
      for (const id of removed) removeRow(capture, id)
      expect(isProven(await capture.verify({ repair: true }))).toBe(true)

      const { value } = (await capture.events()).slice(4).find(({ key }) => key.id === 2)
      const { __deleted, __op, __ts_ms, ...row } = value.before ?? value
      expect([row, value.op ?? `${__op} ${__deleted}`]).toEqual([expected, value.op ? 'd' : 'd true'])
    }
  })

  it('has no value of another row, whatever a transform makes of a column', async () => {
    await using capture = await startCapture({
      ...flat('rewrite'),
      transforms: 'flat,cast',
      'transforms.cast.type': 'org.apache.kafka.connect.transforms.Cast$Value',
      'transforms.cast.spec': 'flag:boolean',
    })
    const { database } = capture
    database.define('t', [column('id', 'int32'), column('flag', 'int16')])
    database.tables.get('t').rows.clear()
    database.write('t', 5, 1)
    database.write('t', 7, 0)
    await capture.virtual.pass(1_000)
    removeRow(capture, 7)
    await capture.verify({ repair: true })
    expect((await capture.events()).at(-1).value).toMatchObject({ id: 7, flag: false, __deleted: 'true' })
  })

  it('has a zero for a required column that is excluded now', async () => {
    await using capture = await startCapture()
    capture.database.define('t', [column('id', 'int32'), { ...column('n', 'int32'), isOptional: false }])
    capture.database.write('t', 7, 77)
    await capture.virtual.pass(1_000)
    await capture.configure({ 'column.exclude.list': 'db.t.n' })
    removeRow(capture, 7)
    await capture.verify({ repair: true })
    expect((await capture.events())[5].value.before).toEqual({ id: 7, n: 0 })
  })
})

it("sends only the rows of the table's snapshot query, and as it returns them", async () => {
  await using capture = await startCapture({
    'snapshot.select.statement.overrides': 'db.t',
    'snapshot.select.statement.overrides.db.t': 'with consent; ',
  })
  const { database } = capture
  database.queries.set('with consent', ([id, v]) => (v === 'private' ? null : [id, v, 'hidden']))
  database.silently(() => {
    database.write('t', 5, 'private', 'secret')
    database.write('t', 6, 'public', 'secret')
  })
  const report = await capture.verify({ repair: true })
  expect([listed(report), isProven(report), report.totals.rows]).toEqual([['missing {"id":6}'], true, 6])

  database.silently(() => database.write('t', 1, 'private', 'secret'))
  expect(await capture.verify({ repair: true })).toMatchObject({
    totals: { stale: 1, repaired: 0 },
    notes: [expect.stringContaining('snapshot query withholds')],
  })
  expect((await capture.events()).slice(4).map(({ value }) => value.after)).toEqual([
    { id: 6, v: 'public', body: 'hidden' },
  ])
})

describe('after the bytes of the keys have changed', () => {
  async function widenKey(policy: string, partitions = 1, config = {}) {
    const topics = [{ name: 'p.db.t', partitions, configs: { 'cleanup.policy': policy } }]
    const capture = await startCapture(config, {}, { topics })
    capture.database.define('t', [column('id', 'int64'), column('v'), column('body')])
    capture.database.write('t', 2)
    capture.database.write('t', 3, 'new', 'large')
    expect(await capture.warnings()).toEqual([expect.stringContaining('other bytes')])
    return capture
  }

  /** What is left after compaction, and after the tombstones have expired. */
  async function compacted({ events }, partitions: number): Promise<string[]> {
    const last = new Map()
    for (let partition = 0; partition < partitions; partition++)
      for (const event of await events('p.db.t', partition)) last.set(`${partition} ${event.keyBytes}`, event)
    return [...last.values()].flatMap(({ key, value }) => (value ? `${key.id} ${value.after?.v}` : [])).sort()
  }

  it.each([1, 3])(
    'the old ones get tombstones in a compacted topic with %i partitions',
    async (partitions) => {
      await using capture = await widenKey('compact', partitions)
      const report = await capture.verify({ repair: true })
      expect(listed(report)).toEqual(
        [1, 3, 4].map((id) => `stale {"id":${id}} (key bytes)`).concat('surplus {"id":2} (key bytes)'),
      )
      expect([isProven(report), await capture.warnings()]).toEqual([true, []])
      expect(await compacted(capture, partitions)).toEqual(['1 old', '3 new', '4 old'])
    },
  )

  it('a live row follows its tombstone, also if it keeps changing', async () => {
    await using capture = await widenKey('compact')
    capture.database.onChunk = () => capture.database.write('t', 1, 'hot', 'large')
    expect(isProven(await capture.verify({ repair: true }))).toBe(true)
    expect(await compacted(capture, 1)).toEqual(['1 hot', '3 new', '4 old'])
    const byId = new Map((await capture.events()).map(({ key, value }) => [key.id, value?.after?.v]))
    expect([...byId.values()]).toEqual(['hot', undefined, 'new', 'old'])
  })

  it('a row that is deleted during the comparison keeps the gap open', async () => {
    await using capture = await widenKey('compact')
    await capture.verify({ repair: true })
    await capture.configure()
    capture.database.define('t')
    capture.database.write('t', 9, 'a', 'b')
    await capture.virtual.pass(1_000)
    let chunks = 0
    capture.database.onChunk = () => ++chunks === 3 && capture.database.write('t', 4)
    expect(listed(await capture.verify())).toContain('surplus {"id":4} (key bytes)')
  })

  it('a repair that stops between the tombstones and the rows leaves a gap', async () => {
    await using capture = await widenKey('compact')
    await capture.verify({ accept: true })
    await capture.worker.call(`POST ${PATH}`, { repair: true, rowsPerSecond: 1 })
    await capture.virtual.until(async () => expect((await capture.events()).map(briefOf)).toContain('4 null'))
    await capture.restart()
    expect(await capture.warnings()).toEqual([expect.stringContaining('has not yet sent them again')])
    expect([isProven(await capture.verify({ repair: true })), await capture.warnings()]).toEqual([true, []])
  })

  it.each([flat('rewrite'), { 'tombstones.on.delete': false }])(
    'nothing is sent without tombstones (%#)',
    async (config) => {
      await using capture = await widenKey('compact', 1, config)
      expect(await capture.verify({ repair: true })).toMatchObject({ differences: [], notes: [] })
    },
  )

  it('nothing is sent to a topic that is not compacted', async () => {
    await using capture = await widenKey('delete')
    expect(await capture.verify({ repair: true })).toMatchObject({ differences: [], notes: [] })
    expect(await capture.warnings()).toEqual([])
  })
})

it.each([
  ['deletes', 1],
  ['rows', 0],
])('a gap in the %s of a topic that has lost its beginning leaves %i warning', async (kind, left) => {
  await using capture = await startCapture()
  capture.database.ledger.openGap(['db.t'], kind, 'it was truncated')
  for (const id of [1, 2]) removeRow(capture, id)
  await capture.virtual.run(() =>
    capture.client.admin.deleteRecords([{ topic: 'p.db.t', partition: 0, offset: 2 }]),
  )

  const report = await capture.verify({ repair: true })
  expect(report.notes).toEqual(
    [expect.stringContaining('lost its beginning'), expect.stringContaining('with --accept')].slice(
      0,
      2 * left,
    ),
  )
  expect([isProven(report), (await capture.warnings()).length]).toEqual([left === 0, left])
  expect([isProven(await capture.verify({ accept: true })), await capture.warnings()]).toEqual([true, []])
})

it('skips an outbox, repairs the table beside it, and accepts only the gaps that are named', async () => {
  await using capture = await startCapture({
    transforms: 'o',
    'transforms.o.type': 'io.debezium.transforms.outbox.EventRouter',
    'transforms.o.predicate': 'outbox',
    predicates: 'outbox',
    'predicates.outbox.type': 'org.apache.kafka.connect.transforms.predicates.TopicNameMatches',
    'predicates.outbox.pattern': 'p.db.outbox',
  })
  const { database } = capture
  database.define('outbox')
  database.ledger.openGap(['db.t', 'db.outbox'], 'deletes', 'it was truncated')
  diverge(database)
  expect(await capture.verify({ repair: true })).toMatchObject({
    totals: { tables: 1, skipped: 1, repaired: 3 },
    notes: [expect.stringContaining('it is an outbox'), expect.stringMatching(/^db.outbox keeps its gap/)],
  })
  await capture.verify({ accept: true, tables: ['db.t'] })
  expect(await capture.warnings()).toHaveLength(1)
  await capture.verify({ accept: true, tables: ['db.outbox'] })
  expect(await capture.warnings()).toEqual([])
})

it.each([
  [
    'its event',
    {
      'transforms.flat.add.fields': 'op,ts_ms,source.position',
      'transforms.flat.add.fields.prefix': '_cdc_',
    },
  ],
  [
    'the clock',
    {
      transforms: 'flat,now',
      'transforms.now.type':
        'com.github.jcustenborder.kafka.connect.transform.common.TimestampNowField$Value',
      'transforms.now.fields': 'seen',
    },
  ],
])('a field that comes from %s makes no row stale', async (_, config) => {
  await using capture = await startCapture({ ...flat('rewrite'), ...config })
  diverge(capture.database)
  const report = await capture.verify({ repair: true })
  expect([listed(report), isProven(report)]).toEqual([
    ['missing {"id":5}', 'stale {"id":3} v', 'surplus {"id":2}'],
    true,
  ])
})

it.each([
  [undefined, null],
  [true, 'none'],
])('with replace.null.with.default=%s, captures a NULL as %s, and verifies that', async (replaces, value) => {
  await using capture = await startCapture({ 'value.converter.replace.null.with.default': replaces })
  capture.database.define('t', [
    column('id', 'int32'),
    { ...column('v'), defaultValue: 'none' },
    column('body'),
  ])
  expect((await capture.verify()).notes).toEqual([])
  for (const id of [1, 2]) capture.database.write('t', id, null, null)
  const report = await capture.verify()
  expect((await capture.events()).at(-1).value.after.v).toBe(value)
  expect(isProven(report)).toBe(true)
})

it("takes no registered key schema as proof, because one table's keys get the id of another's", async () => {
  await using capture = await startCapture({ ...FLAT_AND_ROUTED, 'key.converter': 'StringConverter' })
  const registry = await capture.virtual.start(startRegistry)
  await capture.configure({
    'key.converter': 'AvroConverter',
    'key.converter.schema.registry.url': registry.url,
    'transforms.route.replacement': 'avro',
  })
  const { database } = capture
  database.define('u')
  for (const [table, id] of [
    ['t', 1],
    ['u', 9],
  ])
    database.write(table, id, 'a', 'b')
  await capture.virtual.pass(2_000)
  database.tables.delete('u')
  expect(await capture.verify({ repair: true })).toMatchObject({
    totals: { surplus: 1, missing: 3, repaired: 3 },
  })
})

it.each([
  ['int64', []],
  ['float64', ['stale {"id":5} v']],
])('after a change from int32 to %s, finds %j', async (type, differences) => {
  await using capture = await startCapture()
  const { database } = capture
  const define = (own) => database.define('u', [column('id', 'int32'), column('v', own)])
  define('int32')
  database.write('u', 5, 7)
  database.write('u', 6, null)
  await capture.virtual.pass(1_000)
  define(type)
  expect(listed(await capture.verify({ repair: true }))).toEqual(differences)
  expect(listed(await capture.verify())).toEqual([])
})

it('builds a delete in Avro for columns that allow few values', async () => {
  await using capture = await startCapture()
  const registry = await capture.virtual.start(startRegistry)
  const { database } = capture
  database.tables.delete('t')
  await capture.configure({
    'value.converter': 'AvroConverter',
    'value.converter.schema.registry.url': registry.url,
  })
  const rate = schemas.decimal(2, { precision: 3 })
  const typed = (name, schema, value) => ({ name, isOptional: false, type: { schema, decode: () => value } })
  database.define('u', [
    column('id', 'int32'),
    typed('rate', rate, Decimal.from('1.25')),
    typed('rates', schemas.array(rate), [Decimal.from('1.25')]),
    typed('byName', schemas.map(schemas.string(), rate), new Map()),
  ])
  database.write('u', 2, 0, 0, 0)
  await capture.virtual.pass(1_000)
  database.tables.get('u').rows.delete(2)
  expect(await capture.verify({ repair: true })).toMatchObject({
    notes: [],
    totals: { surplus: 1, repaired: 1 },
  })
})
