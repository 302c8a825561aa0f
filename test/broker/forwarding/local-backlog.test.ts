/** A gateway serves a backlog from its own replica, and the end of the log from the leader. */
import { expect, it, vi } from 'vitest'
import { emptyPart } from '../../../src/broker/fetch/partition-fetch.ts'
import { LeaderFetch } from '../../../src/broker/forwarding/leader-fetch.ts'
import { LocalBacklog } from '../../../src/broker/forwarding/local-backlog.ts'
import { RemotePartition } from '../../../src/broker/forwarding/remote-partition.ts'
import { deleteRecords } from '../../../src/protocol/messages/delete-records.ts'
import { BufferPool } from '../../../src/storage/segment/buffer-pool.ts'
import { forwardingCluster, TOPIC, TUNNEL_CLIENT_ID } from './support.ts'

const VALUE_BYTES = 10_000
/** Two records fit. */
const LIMITS = { maxBytes: 25_000, maxWaitMs: 100 }

/** Node 2 leads partition 1, which has the records `a` to `f`. The consumer's gateway is node 1. */
async function backlogCluster({ clientId = undefined, ...options } = {}) {
  const cluster = await forwardingCluster(options)
  const { connect, run, simulation } = cluster
  const write = (value: string) =>
    run(
      connect(2).send(
        { key: Buffer.from(value), value: Buffer.from(`<${value}>`.padEnd(VALUE_BYTES)) },
        { partition: 1 },
      ),
    )
  for (const value of 'abcdef') await write(value)
  await simulation.pass(1_000)

  const consumer = connect(1, clientId)
  return {
    ...cluster,
    poll: async (offset: number, request = {}) =>
      (await run(consumer.poll({ 1: offset }, { ...LIMITS, ...request })))[1],
    highWatermark: () => Number(consumer.lastFetch.responses[0].partitions[0].highWatermark),
    cutLeader: () => simulation.links.cut('node-2', 'node-1'),
  }
}

it('needs the leader only for a read that reaches the end', async () => {
  const { poll, cutLeader, highWatermark } = await backlogCluster()
  cutLeader()
  expect(await poll(0)).toEqual(['a', 'b'])
  expect(await poll(3)).toEqual(['d', 'e'])
  expect(highWatermark()).toBe(6)
  expect(await poll(4)).toEqual([])
})

it('reads the leader if the records at the end are smaller than the average', async () => {
  const { poll, connect, run, simulation, cutLeader } = await backlogCluster()
  for (const value of 'ghijklmn') await run(connect(2).send(`<${value}>`, { partition: 1 }))
  await simulation.pass(1_000)
  expect(await poll(6)).toEqual([...'ghijklmn'])
  cutLeader()
  expect(await poll(6)).toEqual([])
})

it('sends the leader no request while the backlog lasts', async () => {
  const { poll } = await backlogCluster()
  using send = vi.spyOn(LeaderFetch.prototype, 'send')
  for (const offset of [0, 2]) expect(await poll(offset)).toHaveLength(2)
  expect(send.mock.calls.filter(([partitions]) => partitions.size > 0)).toEqual([])
})

it.each([
  ['of a compacted topic', { configs: { 'cleanup.policy': 'compact' } }, {}],
  [
    'for a consumer in another rack',
    { settings: { 'replica.selector.class': 'RackAwareReplicaSelector' } },
    { rackId: 'b' },
  ],
])('leaves the backlog %s to the leader', async (_name, options, request) => {
  const { poll, cutLeader } = await backlogCluster(options)
  expect(await poll(0, request)).toEqual(['a', 'b'])
  cutLeader()
  expect(await poll(2, request)).toEqual([])
})

it('serves no record that was deleted while the gateway was cut off', async () => {
  const { poll, connect, run, simulation, partitions, until } = await backlogCluster({
    clientId: TUNNEL_CLIENT_ID,
  })
  for (const other of ['node-2', 'node-3']) simulation.links.cut('node-1', other)
  await until('node 1 has left the ISR', 20_000, () => !partitions(TOPIC)[1].isr.includes(1))
  const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 1, offset: 4n }] }]
  const response = await run(connect(2).request(deleteRecords, 1, { topics, timeoutMs: 20_000 }))
  expect(response.topics[0].partitions[0]).toMatchObject({ errorCode: 0, lowWatermark: 4n })
  expect(await poll(0)).toEqual([])
})

it('delivers no deleted record, although its replica may have it', async () => {
  const { poll, connect, run } = await backlogCluster()
  const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 1, offset: 1n }] }]
  await run(connect(2).request(deleteRecords, 1, { topics, timeoutMs: 5_000 }))
  expect(await poll(0)).toEqual([])
  expect(await poll(1)).toEqual(['b', 'c'])
})

it('uses only a replica that is in the ISR, holds the lease and has the offset in its local log', () => {
  const target = { topic: TOPIC, index: 0, fetchOffset: 0n }
  function mayFill({ isr = [2, 1], holdsLease = true, logStartOffset = 0 }) {
    const log = { logStartOffset, logEndOffset: 9, sizeBytes: 900, config: {} }
    return new LocalBacklog(
      {
        config: { nodeId: 1 },
        partitions: { byName: () => ({ log, assigned: { isr }, readableOffset: () => 9 }) },
      },
      { reader: { kind: 'consumer', holdsLease: () => holdsLease } },
      '',
    ).mayFill(target, new RemotePartition('id', target, false), { sizeBytesMax: 200 })
  }
  expect({
    usual: mayFill({}),
    outsideIsr: mayFill({ isr: [2, 3] }),
    withoutLease: mayFill({ holdsLease: false }),
    tiered: mayFill({ logStartOffset: 1 }),
  }).toEqual({ usual: true, outsideIsr: false, withoutLease: false, tiered: false })
})

it('reports no lower high watermark than the leader has', () => {
  const target = { index: 0, fetchOffset: 0n }
  const remote = new RemotePartition('id', target, false)
  const fromLeader = { highWatermark: 9n, lastStableOffset: 8n, logStartOffset: 0n }
  remote.onResponse({ errorCode: 0, preferredReadReplica: -1, ...fromLeader }, { sizeBytesMax: 0 }, 0)
  const local = { ...emptyPart(target, 0), highWatermark: 7, lastStableOffset: 6, logStartOffset: 0 }
  expect(remote.onReadLocally(local)).toMatchObject({ highWatermark: 9, lastStableOffset: 8 })
})

it('frees the memory of the backlog', async () => {
  const { connect, run, simulation } = await backlogCluster()
  await run(Promise.resolve(simulation.node(1).stop()))
  await simulation.start()
  await simulation.pass(3_000)
  using acquire = vi.spyOn(BufferPool.prototype, 'acquire')
  expect(await run(connect(1, TUNNEL_CLIENT_ID).poll({ 1: 0 }, LIMITS))).toEqual({ 1: ['a', 'b'] })
  await simulation.pass(100)
  expect(acquire.mock.contexts.map(({ inUseCount }) => inUseCount)).toEqual([0])
})
