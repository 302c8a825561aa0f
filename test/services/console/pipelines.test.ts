/** What the console says of queries and connectors that drop, wait and fail. In virtual time. */

import { afterAll, expect, it } from 'vitest'
import { plainPayload } from '../../../src/admin-tools/records/decoders.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { windowOf } from '../../../src/services/console/records/windowed-keys.ts'
import { startWorker } from '../connect/virtual.ts'
import { conforming } from '../openapi.ts'
import { startSqlCluster, stream } from '../sql/servers.ts'
import { startVirtual } from '../virtual.ts'

const own = await startSqlCluster()
const { virtual, client, send } = own
const sql = await own.start()
const worker = await startWorker(virtual, { 'allowed.directories': own.directory })
const service = await virtual.start(startConsole, { 'sql.url': sql.url, 'connect.url': worker.url })
afterAll(() => own[Symbol.asyncDispose]())

const get = async (path: string) => (await conforming(service.call)(`GET /api/${path}`)).body
const troubleOf = async (name: string) => (await get('cluster/trouble')).filter((one) => one.name === name)
const stepOf = async (name: string) => (await get('pipelines')).steps.find((step) => step.name === name)

/** Problems take 20 s to show, and each request to the console makes several to the services. */
async function eventually(check: () => Promise<unknown>): Promise<void> {
  await virtual.until(async () => {
    await virtual.pass(2_000)
    await check()
  }, 120_000)
}

it("shows a query's error while it lasts, and then as a past one", { timeout: 180_000 }, async () => {
  await sql.execute(stream('sizes', 'text STRING'))
  await virtual.run(
    client.admin.createTopics([{ name: 'small', partitions: 1, configs: { 'max.message.bytes': 500 } }]),
  )
  const [{ commandStatus }] = await sql.execute(
    "CREATE STREAM copy WITH (KAFKA_TOPIC='small') AS SELECT * FROM sizes;",
  )
  const { queryId: id } = commandStatus
  const text = Array.from({ length: 900 }, (_, index) => index.toString(36)).join()
  await send('sizes', { value: JSON.stringify({ text }) })

  const status = () => get(`sql/query/status?id=${id}`)
  await eventually(async () =>
    expect(await status()).toMatchObject({
      state: 'ERROR',
      problems: [expect.stringContaining('small')],
      pastErrors: [],
    }),
  )
  expect(await troubleOf(id)).toMatchObject([{ kind: 'query', severity: 'bad' }])

  await virtual.run(
    client.admin.alterConfigs([{ type: 'topic', name: 'small', set: { 'max.message.bytes': 100_000 } }]),
  )
  await eventually(async () =>
    expect(await status()).toMatchObject({
      state: 'RUNNING',
      problems: [],
      pastErrors: expect.arrayContaining([expect.anything()]),
    }),
  )
  expect(await troubleOf(id)).toEqual([])
})

it('names the paused query that another one waits for', { timeout: 180_000 }, async () => {
  const [, writer, reader] = (
    await sql.execute(`${stream('visits', 'k STRING KEY, n INT')}
      CREATE STREAM passed AS SELECT * FROM visits;
      CREATE TABLE finals AS SELECT k, COUNT(*) AS n FROM passed WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 0 SECONDS) GROUP BY k EMIT FINAL;`)
  ).map(({ commandStatus }) => commandStatus.queryId)
  await send('visits', { key: 'a', value: '{"n":1}' })
  await virtual.pass(5_000)
  await sql.execute(`PAUSE ${writer};`)
  await virtual.pass(2_000)
  await send('visits', { key: 'a', value: '{"n":2}' })

  const message = expect.stringContaining(`waits for the paused query ${writer}`)
  await eventually(async () => expect(await troubleOf(reader)).toMatchObject([{ message }]))
  expect([await stepOf(writer), await stepOf(reader)]).toMatchObject([
    { state: 'PAUSED', lag: 1 },
    { attention: { message } },
  ])
  await sql.execute(`TERMINATE ${reader}; TERMINATE ${writer};`)
})

it('counts the dead letters of a running sink, and lists it as needing attention', {
  timeout: 180_000,
}, async () => {
  await send('letters', Array(3).fill({ value: 'no JSON' }))
  await worker.create('archive', {
    'connector.class': 'FileStreamSink',
    topics: 'letters',
    file: `${own.directory}/letters`,
    'value.converter': 'JsonConverter',
    'errors.tolerance': 'all',
    'errors.deadletterqueue.topic.name': 'dead',
  })
  const attention = {
    severity: 'warning',
    message: expect.stringMatching(
      /^It has skipped 3 records. The last: The record at offset 2 of letters-0 failed/,
    ),
  }
  await eventually(async () =>
    expect(await stepOf('archive')).toMatchObject({
      kind: 'sink',
      state: 'RUNNING',
      dropped: 3,
      inputs: ['topic letters'],
      attention,
    }),
  )
  expect(await troubleOf('archive')).toEqual([{ kind: 'connector', name: 'archive', ...attention }])
})

it('keeps the count and the cause of skipped records through restarts, until the connector is deleted', {
  timeout: 180_000,
}, async () => {
  await using other = await startVirtual()
  let host = await startWorker(other, { 'allowed.directories': own.directory })
  const config = {
    'connector.class': 'FileStreamSink',
    topics: 'rows',
    file: `${own.directory}/rows`,
    'value.converter': 'JsonConverter',
    'errors.tolerance': 'all',
  }
  const producer = other.client().producer()
  await other.run(other.client().admin.createTopics([{ name: 'rows', partitions: 1 }]))
  const skip = () => other.run(producer.send('rows', { value: 'no JSON' }))
  const skipped = (count: number) => ({
    skipped_records: count,
    last_skipped: expect.stringContaining(`offset ${count - 1} of rows-0`),
  })
  const statusIs = (expected: object) =>
    other.until(async () => expect(await host.status('c')).toMatchObject(expected))
  const warned = (count: number) => ({
    tasks: [
      {
        state: 'RUNNING',
        figures: skipped(count),
        problems: [{ message: expect.stringContaining(`dead letter: ${count}.`) }],
      },
    ],
  })

  await skip()
  await host.create('c', config)
  await statusIs(warned(1))
  // Within the interval at which the count is stored.
  await skip()
  await other.pass(1_000)
  await host.call('PUT /connectors/c/stop')
  await statusIs({ connector: { figures: skipped(2) }, tasks: [] })

  await host.close()
  host = await startWorker(other, { 'allowed.directories': own.directory })
  await other.until(async () => (await host.call('PUT /connectors/c/resume')).status === 202)
  await statusIs(warned(2))

  await host.call('DELETE /connectors/c')
  await other.pass(5_000)
  await host.create('c', config)
  await statusIs({ tasks: [{ state: 'RUNNING' }] })
  expect((await host.status('c')).tasks[0].figures).toEqual({})
})

it('dates the lag of a capture that has stopped advancing', async () => {
  const figures = { delay_ms: 12, last_change_ms: 0 }
  const status = {
    name: 'capture',
    type: 'source',
    connector: { state: 'RUNNING' },
    tasks: [{ id: 0, state: 'RUNNING', figures }],
  }
  const mock = await virtual.serve('quiet-worker', (_request, response) =>
    response.end(JSON.stringify({ capture: { status } })),
  )
  await using watcher = await virtual.start(startConsole, { 'connect.url': mock.url })
  const delay = async () => (await watcher.call('GET /api/pipelines')).body.steps[0].delayMs

  figures.last_change_ms = virtual.clock.wallMs()
  expect(await delay()).toEqual({ status: 'current', value: 12 })
  await virtual.pass(30_000)
  const { ageMs, ...stale } = await delay()
  expect(stale).toMatchObject({ status: 'stale', value: 12 })
  expect(ageMs).toBeGreaterThanOrEqual(30_000)
})

it('says which service is missing from the graph', async () => {
  const alone = await virtual.start(startConsole, { 'sql.url': sql.url, 'connect.url': `${sql.url}/none` })
  const { steps, omissions } = (await alone.call('GET /api/pipelines')).body
  expect({ kinds: [...new Set(steps.map(({ kind }) => kind))], omissions }).toEqual({
    kinds: ['query', 'topic'],
    omissions: [expect.stringMatching(/^Connectors are missing\. /)],
  })
})

it('finds the window after a key only where the bytes are a likely time', () => {
  const keyWith = (...times: number[]) =>
    Buffer.concat([
      Buffer.from('oslo'),
      ...times.map((ms) => Buffer.from(ms.toString(16).padStart(16, '0'), 'hex')),
    ])
  const [startMs, endMs] = [Date.UTC(2026, 0), Date.UTC(2026, 1)]
  const key = { format: 'text', text: 'oslo' }
  expect(
    [keyWith(startMs), keyWith(endMs, startMs), keyWith(7), keyWith(startMs).subarray(4)].map((bytes) =>
      windowOf(bytes, plainPayload),
    ),
  ).toEqual([{ key, startMs }, { key, startMs, endMs }, undefined, undefined])
})
