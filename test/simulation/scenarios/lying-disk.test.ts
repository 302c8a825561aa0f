/** Changes of one disk that leave every checksum valid. */
import { expect, it } from 'vitest'
import { recover } from '../../../src/broker/node/offline/recover.ts'
import { quorumOf } from '../../../src/client/internal.ts'
import { setLeaderEpoch } from '../../../src/protocol/records/batch.ts'
import { contentOf } from '../../../src/simulation/observers/replica-tracker.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { testBatch } from '../../storage/support/batches.ts'
import { replicaCluster } from './replica-cluster.ts'

const SEGMENT = `/data/t-0/${'0'.repeat(20)}.log`

it.each([
  ['epoch', 14, 0],
  ['offset', 7, 4],
])(
  'repairs a flipped %s in the last batch before a crash, on whichever replica leads',
  async (_, byte, bit) => {
    for (const id of [1, 2, 3]) {
      const { simulation, write, until, partition } = await replicaCluster({ replicas: [1, 2, 3] })
      await write('key', 'first')
      await simulation.pass(6_000)
      // This batch bypasses the journal, and lies above the recovery point.
      const batchAt = simulation.node(id).segmentBytes('t', 0).length
      await write('key', 'large'.padEnd(40_000))
      const intact = simulation.node(id).segmentBytes('t', 0)
      for (const node of simulation.nodes) node.kill()
      simulation.node(id).disk.flipBit(SEGMENT, batchAt + byte, bit)

      await simulation.start()
      await write('key', 'later')
      await until(async () => (await partition()).isrNodes.length === 3)
      const logs = simulation.nodes.map((node) => node.segmentBytes('t', 0))
      expect(logs.map((log) => log.subarray(0, intact.length).equals(intact))).toEqual([true, true, true])
      expect(logs.map((log) => log.toString().match(/large|later/g))).toEqual(
        Array(3).fill(['large', 'later']),
      )
    }
  },
)

/** One voter misses a topic and a record. Another has them, and returns with an older disk before the third. */
async function olderVoter() {
  const cluster = await replicaCluster({ replicas: [1, 2, 3] })
  const { simulation, client, write, until, partition } = cluster
  const intact = simulation.node((await simulation.settled(quorumOf(client))).quorum.leaderId)
  const [older, lagging] = simulation.nodes.filter((node) => node !== intact)
  await write('key', 'first')
  await simulation.pass(1_000)
  const copy = older.copyDisk()
  lagging.kill()
  await until(async () => (await partition()).isrNodes.length === 2)
  await write('key', 'second')
  await simulation.settled(createTopic(client, { name: 'later', replicas: [[older.id, intact.id]] }))
  await simulation.pass(6_000)

  older.kill()
  intact.kill()
  older.disk = copy
  return { ...cluster, intact, older, lagging }
}

it('a voter stops before it overwrites committed metadata, and keeps its records', async () => {
  const { simulation, intact, older, lagging, log, until } = await olderVoter()
  const metadata = contentOf(intact.disk, `/data/__cluster_metadata-0/${'0'.repeat(20)}.log`)
  await simulation.settled(Promise.all([older.start(), lagging.start()]))
  void intact.start()
  await simulation.pass(10_000)

  expect(intact.isRunning).toBe(false)
  expect(log()).toMatch(
    /lacks metadata that this node knows to be committed.*run `sluice recover --data-dir DIR` on this one/,
  )
  expect(contentOf(intact.disk, `/data/__cluster_metadata-0/${'0'.repeat(20)}.log`)).toEqual(metadata)
  expect(intact.segmentBytes('t', 0).includes('second')).toBe(true)
  expect(intact.disk.list('/data').map(({ name }) => name)).toContain('later-0')

  // The first remedy.
  for (const node of [older, lagging]) node.wipe()
  await simulation.settled(
    intact.offline((world) => recover(world, { directories: ['/data'], keep: [], execute: true })),
  )
  await simulation.start()
  await until(() => simulation.nodes.every((node) => node.segmentBytes('t', 0).includes('second')))
})

it('an older disk loses nothing if the other two nodes are running when it starts', async () => {
  const { simulation, intact, older, lagging, until, partition } = await olderVoter()
  await simulation.settled(Promise.all([intact.start(), lagging.start()]))
  await simulation.settled(older.start())
  await until(async () => (await partition()).isrNodes.length === 3)
  expect(simulation.nodes.map((node) => node.segmentBytes('t', 0).includes('second'))).toEqual([
    true,
    true,
    true,
  ])
})

it("the background check reports another log's batch, until the replica is replaced", async () => {
  const settings = { 'log.verification.interval.ms': '5000' }
  const { simulation, write, sluice, log, assign, until, partition } = await replicaCluster({
    replicas: [1, 2, 3],
    settings,
  })
  const problems = async () => JSON.parse((await sluice('cluster health -o json')).output).problems
  await write('key', 'first')
  await simulation.pass(12_000)
  expect(await problems()).toEqual([])

  const node = simulation.node(2)
  await simulation.settled(node.stop())
  const foreign = testBatch({ records: [{ key: 'key', value: 'other' }] })
  setLeaderEpoch(foreign, 0, 0)
  node.disk.corrupt(SEGMENT, 0, foreign)
  await simulation.settled(node.start())
  await simulation.pass(12_000)
  expect(log()).toContain('The replicas of t-0 on brokers 2 and 1 differ at offset 0')
  expect((await problems()).join()).toMatch(/Node 2 is impaired: 1 of its replicas differs.*Affected: t-0/)
  expect((await sluice('partition verify t')).output).toMatch(/differ/)

  await assign([1, 3])
  await until(async () => (await partition()).replicaNodes.length === 2)
  await assign([1, 2, 3])
  await simulation.pass(12_000)
  expect(await problems()).toEqual([])
})
