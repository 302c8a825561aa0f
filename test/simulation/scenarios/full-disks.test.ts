/** A full disk is an ordinary state: producers are refused, everything else works, and writes resume by themselves. */

import { describe, expect, it } from 'vitest'
import { changeConfigs } from '../../../src/client/admin/configs.ts'
import { explainTopic } from '../../../src/client/admin/explain/partitions.ts'
import { alterGroupOffsets } from '../../../src/client/admin/groups/group-offsets.ts'
import { committedOffsets } from '../../../src/client/group/offsets.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { deleteRecordsBefore, deleteTopic } from '../../client/admin-calls.ts'
import { DISK_BYTES, PARTITIONS, sickCluster, TOPIC } from '../support/sick-cluster.ts'

type Cluster = Awaited<ReturnType<typeof sickCluster>>

const FULL = 'KAFKA_STORAGE_ERROR'

async function expectCommit({ run, client }: Cluster, offset: number) {
  await run(alterGroupOffsets(client, 'readers', [{ topic: TOPIC, partition: 0, offset }]))
  const [committed] = await run(committedOffsets(client, 'readers', [{ topic: TOPIC, partition: 0 }]))
  expect(committed?.offset).toBe(offset)
}

/** Writes to the topic `big` until every disk is full, or it is refused for a second. */
async function fillWithRecords(cluster: Cluster, batchesMax = Number.POSITIVE_INFINITY) {
  await cluster.create('big', 2)
  for (let batch = 0, refusals = 0; refusals < 10 && batch < batchesMax; batch++) {
    refusals = (await cluster.attempt('big', batch % 2, 300_000)) === 'OK' ? 0 : refusals + 1
    if (refusals > 0) await cluster.simulation.pass(200)
  }
}

const fills = {
  records: (cluster: Cluster) => fillWithRecords(cluster),
  async 'a foreign file'(cluster: Cluster) {
    await fillWithRecords(cluster, 24)
    for (const node of cluster.simulation.nodes) node.fillDisk()
    await cluster.simulation.pass(2_000)
  },
}

const remedies = {
  'deleting a topic': ({ client }: Cluster) => deleteTopic(client, 'big'),
  'deleting records': ({ client }: Cluster) =>
    Promise.all([0, 1].map((partition) => deleteRecordsBefore(client, 'big', partition, -1))),
  'lowering retention.ms': ({ client }: Cluster) =>
    changeConfigs(client, 'topic', 'big', [{ name: 'retention.ms', kind: 'set', value: '1' }]),
  'lowering retention.bytes': ({ client }: Cluster) =>
    changeConfigs(client, 'topic', 'big', [{ name: 'retention.bytes', kind: 'set', value: '500000' }]),
}

describe.each([1, 3])('with all disks of %i node(s) full', (nodes) => {
  for (const [cause, fill] of Object.entries(fills)) {
    it.each(Object.entries(remedies))(`of ${cause}, %s lets writes resume`, async (_name, remedy) => {
      const cluster = await sickCluster({ nodes })
      await fill(cluster)
      expect(await cluster.attempt(TOPIC, 0, 10)).toBe(FULL)
      const waiting = cluster.writeAll()

      await cluster.run(remedy(cluster) as Promise<unknown>)
      const freedMs = cluster.simulation.queue.nowMs
      await cluster.run(waiting)
      expect(cluster.simulation.queue.nowMs - freedMs).toBeLessThan(6_000)
      await cluster.untilWell(10_000)
      await cluster.expectEveryRecord()
    })

    it(`of ${cause}, the nodes restart, serve reads and groups, and say what is wrong`, async () => {
      const cluster = await sickCluster({ nodes })
      await fill(cluster)
      await expectCommit(cluster, 1)
      for (const node of cluster.simulation.nodes) node.kill()
      // A program that keeps writing takes whatever is freed before it is needed.
      if (cause !== 'records') for (const node of cluster.simulation.nodes) node.fillDisk()
      await cluster.simulation.start()
      await cluster.simulation.pass(3_000)

      await cluster.expectEveryRecord()
      await expectCommit(cluster, 2)
      const { problems, partitions } = await cluster.health()
      for (const { id } of cluster.simulation.nodes)
        expect(problems).toContain(`Node ${id} is impaired: log directory /data is full.`)
      const unwritable = partitions.filter(({ state }) => state === 'unwritable').map(({ topic }) => topic)
      expect(unwritable.sort()).toEqual(['big', 'big', ...Array(PARTITIONS).fill(TOPIC)])
      const { findings } = await cluster.run(explainTopic(cluster.client, TOPIC, 0))
      expect(findings.map(({ cause }) => cause)).toContain('disk-full')
    })
  }

  it('an open transaction can commit', async () => {
    const cluster = await sickCluster({ nodes, settings: { 'transaction.state.log.num.partitions': '1' } })
    const producer = new Producer(cluster.client, { transactionalId: 'billing' })
    const transaction = await cluster.run(producer.beginTransaction())
    await cluster.run(transaction.send(TOPIC, [{ partition: 0, value: Buffer.from('in a transaction') }]))
    for (const node of cluster.simulation.nodes) node.fillDisk()
    await cluster.simulation.pass(2_000)

    await cluster.run(transaction.commit())
    await cluster.simulation.pass(1_000)
    const { findings } = await cluster.run(explainTopic(cluster.client, TOPIC, 0))
    expect(findings.filter(({ cause }) => cause.startsWith('transaction'))).toEqual([])
  })
})

it.each([1, 2, 3, 4])('broker %i gives up its leaderships and ISRs while its disk is full', async (id) => {
  const cluster = await sickCluster({
    extraBrokers: id === 4 ? 1 : 0,
    settings: { 'balancer.enable': 'false' },
  })
  cluster.simulation.node(id).fillDisk()
  expect(await cluster.load(8_000)).toBeLessThan(3_000)
  for (const { isr } of cluster.partitions()) expect(isr).not.toContain(id)
  await expectCommit(cluster, 1)
  await cluster.simulation.pass(1_000)

  const { problems, unwritableCount } = await cluster.health(id)
  expect(problems).toContain(`Node ${id} is impaired: log directory /data is full.`)
  expect(unwritableCount).toBe(0)
  expect(cluster.log(id)).toContain('This node is impaired: log directory /data is full')
  const outOfSync = cluster.partitions().findIndex(({ replicas }) => replicas.includes(id))
  const { findings } = await cluster.run(explainTopic(cluster.client, TOPIC, outOfSync))
  expect(findings[0]).toMatchObject({ cause: 'disk-full', remedy: expect.stringContaining('Delete topics') })

  // An idle replica has every record, but must not return to the ISR for that.
  cluster.changes.length = 0
  await cluster.simulation.pass(40_000)
  expect(cluster.changes).toEqual([])
  cluster.simulation.node(id).freeDisk()
  await cluster.untilWell(5_000)
  await cluster.expectEveryRecord()
})

it('refuses producers at once while the ISR needs a full follower', async () => {
  const cluster = await sickCluster()
  for (const id of [1, 2]) {
    cluster.simulation.node(id).fillDisk()
    await cluster.simulation.pass(2_000)
  }
  expect(new Set(cluster.partitions().map(({ leader }) => leader))).toEqual(new Set([2, 3]))
  for (const [index, { isr }] of cluster.partitions().entries()) {
    expect(isr.toSorted()).toEqual([2, 3])
    expect(await cluster.attempt(TOPIC, index, 10)).toBe(FULL)
  }
  await expectCommit(cluster, 1)

  cluster.simulation.node(1).freeDisk()
  expect(await cluster.run(cluster.writeAll())).toBeLessThan(5_000)
  for (const { isr } of cluster.partitions()) expect(isr.toSorted()).toEqual([1, 3])
})

it('frees the disk of a follower that could not copy the records that were deleted', async () => {
  const cluster = await sickCluster()
  await fillWithRecords(cluster, 20)
  cluster.simulation.node(3).fillDisk()
  await cluster.simulation.pass(2_000)
  for (const partition of [0, 1]) expect(await cluster.attempt('big', partition, 300_000)).toBe('OK')

  // Some records remain, so the follower still has nothing that it may append.
  await cluster.run(
    Promise.all([0, 1].map((partition) => deleteRecordsBefore(cluster.client, 'big', partition, 9))),
  )
  await cluster.untilWell(10_000)
})

it('the balancer moves replicas away from a full broker until it can work again', async () => {
  const cluster = await sickCluster({ extraBrokers: 1 })
  for (let round = 0; round < 4; round++) await cluster.run(cluster.writeAll(300_000))
  const replicasOf = (id: number) =>
    cluster.partitions().filter(({ replicas }) => replicas.includes(id)).length
  const before = replicasOf(4)
  cluster.simulation.node(4).fillDisk()
  await cluster.until('broker 4 is impaired', 3_000, () => 4 in cluster.impairments())

  await cluster.untilWell(90_000)
  expect(replicasOf(4)).toBeLessThan(before)
  await cluster.expectEveryRecord()
})

it('a full log directory costs a broker only the replicas in it', async () => {
  const cluster = await sickCluster({ settings: { 'log.dirs': '/data,/second' } })
  const { disk } = cluster.simulation.node(1)
  const space = disk.space.bind(disk)
  disk.space = (path) => (path === '/second' ? { totalBytes: DISK_BYTES, usableBytes: 0 } : space(path))
  expect(await cluster.load(5_000)).toBeLessThan(3_000)

  const inFirst = cluster.partitions().map((_, index) => disk.status(`/data/${TOPIC}-${index}`) !== null)
  expect(new Set(inFirst).size).toBe(2)
  expect(cluster.partitions().map(({ isr }) => isr.includes(1))).toEqual(inFirst)
  expect((await cluster.health()).problems).toContain('Node 1 is impaired: log directory /second is full.')
  await cluster.create('later', 4)
  for (const index of [0, 1, 2, 3]) expect(disk.status(`/data/later-${index}`)).not.toBeNull()

  disk.space = space
  await cluster.untilWell(5_000)
})

it('compaction keeps up when the live keys take a third of a small disk', async () => {
  const cluster = await sickCluster({ nodes: 1, settings: { 'log.cleaner.backoff.ms': '1000' } })
  await cluster.create('table', 1, { 'cleanup.policy': 'compact' }, 1)
  const producer = new Producer(cluster.client)
  const value = Buffer.alloc(100_000)
  for (let offset = 0; offset < 300; offset++) {
    const sent = producer.send('table', { key: `key-${offset % 50}`, value })
    expect(await cluster.run(sent)).toMatchObject({ offset })
    await cluster.simulation.pass(100)
  }
})
