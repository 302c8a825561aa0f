/** Inserts into a table that a connector writes. In virtual time. */
import { afterAll, expect, it } from 'vitest'
import { startSqlCluster } from './servers.ts'

const own = await startSqlCluster()
const api = await own.start()
afterAll(() => own[Symbol.asyncDispose]())

const declare = (name, format, kind = 'TABLE') =>
  api.execute(`CREATE ${kind} ${name} (id INT ${kind === 'TABLE' ? 'PRIMARY' : ''} KEY, n INT)
    WITH (KAFKA_TOPIC='${name}', PARTITIONS=3, FORMAT='${format}');`)
const insert = (name) => api.execute(`INSERT INTO ${name} VALUES (7, 2);`)
async function countOf(topic) {
  const ends = await own.virtual.run(own.client.admin.listOffsets([topic], 'latest'))
  return ends.reduce((sum, { offset }) => sum + offset, 0)
}

const schema = { type: 'struct', fields: [{ type: 'int32', optional: false, field: 'id' }], name: 'shop.Key' }
const CAPTURED = { partition: 2, key: JSON.stringify({ schema, payload: { id: 7 } }), value: '{"n":1}' }

it.each(['JSON', 'JSON_CONNECT'])(
  "refuses a row in %s once the table has a connector's key",
  async (format) => {
    const name = `captured_${format}`
    await declare(name, format)
    await insert(name)
    await insert(name)
    await own.send(name, [CAPTURED])

    await expect(insert(name)).rejects.toThrow(/400: .*envelope.*Change the row in the connector's source/)
    expect(await countOf(name)).toBe(3)
  },
)

it("accepts a record in a stream with a connector's keys, where it replaces none", async () => {
  await declare('events', 'JSON', 'STREAM')
  await own.send('events', [CAPTURED])
  await insert('events')
  expect(await countOf('events')).toBe(2)
})

it.each([
  ['{"a": [{"m": {"x": {"n": 1}}}]}', 'ok'],
  ['{"a": [{"m": {"x": {"nn": 1}}}]}', 'error'],
  ['{"a": [{"mm": null}]}', 'error'],
])('answers the streamed row %s with %s, because a struct must have each field', async (row, status) => {
  await api.execute(`CREATE STREAM IF NOT EXISTS nested (a ARRAY<STRUCT<m MAP<STRING, STRUCT<n INT>>>>)
    WITH (KAFKA_TOPIC='nested', PARTITIONS=1, VALUE_FORMAT='JSON');`)
  const { body } = await api.call('POST /inserts-stream', `{"target":"nested"}\n${row}`, {
    accept: 'application/json',
  })
  expect(body).toMatchObject([{ status }])
})
