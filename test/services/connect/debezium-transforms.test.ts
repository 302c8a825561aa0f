/** What the recorded results of Debezium's transforms cannot show. */
import { expect, it } from 'vitest'
import { parseConfig, schemas } from '../../../src/services/connect/api/index.ts'
import { Plugins } from '../../../src/services/connect/plugins/plugins.ts'
import { struct } from './values.ts'

const TEXTS = ['id', 'aggregatetype', 'aggregateid', 'payload'].map((name) => [name, schemas.string()])
const ROW = struct({
  ...Object.fromEntries(TEXTS),
  at: schemas.string({ name: 'io.debezium.time.ZonedTimestamp' }),
})
const valueSchema = { ...struct({ before: ROW, after: ROW, op: schemas.string() }), name: 't.Envelope' }
const row = {
  id: '1',
  aggregatetype: 'a',
  aggregateid: 'k',
  payload: '{"n":1}',
  at: '1970-01-01T00:00:01.5Z',
}
const event = (op) => ({ topic: 't', valueSchema, value: { before: row, after: row, op, ts_ms: 1n } })

async function create(name, properties) {
  const plugin = await new Plugins().load('transformation', name)
  return plugin.create(parseConfig(plugin.config, properties))
}

it.each([
  [{ 'drop.tombstones': 'false' }, [undefined, null]],
  [{ 'delete.handling.mode': 'none' }, [null, undefined]],
  [{ 'delete.handling.mode': 'rewrite', 'drop.tombstones': 'false' }, [{ ...row, __deleted: 'true' }, null]],
  [{ 'drop.tombstones': 'false', 'delete.tombstone.handling.mode': 'drop' }, [undefined, undefined]],
])('takes the old name, and the old configs %j', async (properties, values) => {
  const unwrap = await create('io.debezium.transforms.UnwrapFromEnvelope', properties)
  expect([event('d'), { topic: 't', value: null }].map((record) => unwrap(record)?.value)).toEqual(values)
})

it('drops a truncate if the config says so', async () => {
  const unwrap = await create('ExtractNewRecordState', { 'truncate.handling.mode': 'drop' })
  expect(unwrap(event('t'))).toBeNull()
})

it('halts at a truncate if it drops deletes, but passes their tombstones', async () => {
  const unwrap = await create('ExtractNewRecordState', { 'drop.tombstones': 'false' })
  expect(() => unwrap(event('t'))).toThrow('The event is a truncate')
})

it("takes an outbox's timestamp from a column with a zone", async () => {
  const route = await create('EventRouter', { 'table.field.event.timestamp': 'at' })
  expect(route(event('c')).timestampMs).toBe(1500)
})

it('does not blame the record for a column that the outbox lacks', async () => {
  const route = await create('EventRouter', { 'table.field.event.payload': 'body' })
  expect(() => route(event('c'))).toThrow(
    expect.objectContaining({ name: 'Error', message: expect.stringContaining('no column body') }),
  )
})

it.each([
  ['ExtractNewRecordState', { 'add.fields': 'op' }],
  [
    'EventRouter',
    { 'table.expand.json.payload': 'true', 'table.fields.additional.placement': 'id:envelope' },
  ],
  ['ByLogicalTableRouter', { 'topic.regex': 't', 'topic.replacement': 'u' }],
])('returns one schema object from %s, because converters cache by identity', async (name, properties) => {
  const transform = await create(name, properties)
  expect(transform(event('c')).valueSchema).toBe(transform(event('r')).valueSchema)
})
