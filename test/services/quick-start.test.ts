/** No service waits for other members of its group, in virtual time. */
import { expect, it } from 'vitest'
import { connectService } from '../../src/services/connect/connect.ts'
import { registryService } from '../../src/services/registry/registry.ts'
import { EARLIEST } from './sql/api.ts'
import { startSqlCluster, stream } from './sql/servers.ts'
import { startVirtual } from './virtual.ts'

const DELAY_MS = 60_000
const DELAYED = { configs: { 'group.initial.rebalance.delay.ms': DELAY_MS } }

async function virtualMsOf({ world: { clock } }, work) {
  const startMs = clock.monotonicMs()
  await work()
  return clock.monotonicMs() - startMs
}

it.each([
  ['the registry', registryService, 'POST /subjects/s/versions', { schema: '"string"' }],
  [
    'a Connect worker',
    connectService,
    'PUT /connectors/c/config',
    { 'connector.class': 'FileStreamSink', topics: 't' },
  ],
])('%s starts and restarts within a second', async (_, service, request, body) => {
  await using virtual = await startVirtual(DELAYED)
  for (const _round of ['start', 'restart']) {
    const elapsedMs = await virtualMsOf(virtual, async () => {
      await using started = await virtual.start(service.start)
      expect((await started.call(request, body)).status).toBeOneOf([200, 201])
    })
    expect(elapsedMs).toBeLessThan(1_000)
  }
})

it('an aggregating push query sends its first row within a second', async () => {
  await using cluster = await startSqlCluster(DELAYED)
  const server = await cluster.start()
  await server.execute(`${stream('S', 'shop STRING')} INSERT INTO s VALUES ('lisbon');`)
  const elapsedMs = await virtualMsOf(cluster.virtual, async () => {
    const rows = await server.rows(
      'SELECT shop, COUNT(*) FROM s GROUP BY shop EMIT CHANGES LIMIT 1;',
      EARLIEST,
    )
    expect(rows).toEqual([['lisbon', 1]])
  })
  expect(elapsedMs).toBeLessThan(1_000)
})

it("an application's group still waits for its other members", async () => {
  await using virtual = await startVirtual({ ...DELAYED, topics: ['t'] })
  const options = { groupId: 'g', topics: ['t'], protocol: 'classic' }
  const consumer = virtual.client().consumer(options)
  await virtual.run(consumer.poll({ timeoutMs: DELAY_MS / 10 }))
  expect(consumer.assignment).toEqual([])
  await virtual.run(consumer.poll({ timeoutMs: DELAY_MS }))
  expect(consumer.assignment).toHaveLength(1)
})
