/** A node that sends heartbeats but makes no progress hands over its roles. A cluster that is slow as a whole does not. */

import { describe, expect, it } from 'vitest'
import { explainTopic } from '../../../src/client/admin/explain/partitions.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { sickCluster, TOPIC } from '../support/sick-cluster.ts'

const SYNCS = ['sync', 'syncDirectory'] as const
const hangs = { syncs: SYNCS, 'all operations': [...SYNCS, 'write', 'read'] } as const

describe.each(Object.entries(hangs))('when %s of a disk hang', (_name, operations) => {
  it.each([1, 2, 3])('node %i hands over its roles, and returns afterwards', async (id) => {
    const cluster = await sickCluster()
    cluster.simulation.node(id).hangDisk(operations)
    expect(await cluster.load(30_000)).toBeLessThan(12_000)
    for (const { isr } of cluster.partitions()) expect(isr).not.toContain(id)
    expect(await cluster.controller()).not.toBe(id)
    await cluster.create('later', 1, {}, 2)

    // The stalled node cannot know the new leaders, so it must not report from its own metadata.
    for (const asked of [1, 2, 3]) {
      const { problems, unwritableCount } = await cluster.health(asked)
      expect(problems).toContain(`Node ${id} is impaired: log directory /data is on a stalled disk.`)
      expect(unwritableCount).toBe(0)
    }
    expect(cluster.log(id)).toContain('This node is impaired: log directory /data is on a stalled disk')
    const { findings } = await cluster.run(explainTopic(cluster.client, TOPIC, 0))
    expect(findings[0]?.cause).toBe('disk-stalled')

    cluster.simulation.node(id).resumeDisk()
    await cluster.untilWell(20_000)
    await cluster.expectEveryRecord()
  })
})

it('a single node with a hung disk keeps its roles, and says that nothing can be written', async () => {
  const cluster = await sickCluster({ nodes: 1 })
  cluster.simulation.node(1).hangDisk(SYNCS)
  const waiting = cluster.writeAll()
  await cluster.simulation.pass(20_000)
  const { problems } = await cluster.health()
  expect(problems).toEqual([
    'Node 1 is impaired: log directory /data is on a stalled disk.',
    expect.stringMatching(/partitions are unwritable/),
  ])

  cluster.simulation.node(1).resumeDisk()
  await cluster.run(waiting)
  await cluster.untilWell(15_000)
  expect(cluster.changes).toEqual([])
})

it.each([1, 2, 3])('nothing changes while all disks hang together (seed %i)', async (seed) => {
  const cluster = await sickCluster({ seed })
  for (const hangMs of [5_600, 7_000, 20_000]) {
    for (const node of cluster.simulation.nodes) node.hangDisk(SYNCS)
    // A pending commit delays the responses to all heartbeats.
    const waiting = Promise.all([cluster.writeAll(), cluster.startCreating(`after-${hangMs}`)])
    await cluster.simulation.pass(hangMs)
    for (const node of cluster.simulation.nodes) node.resumeDisk()
    await cluster.run(waiting)
    await cluster.simulation.pass(3_000)
  }
  expect(cluster.changes).toEqual([])
})

it.each([1, 2, 3])('node %i is relieved as fast when its disk hangs after a shared stall', async (id) => {
  const cluster = await sickCluster()
  for (const node of cluster.simulation.nodes) node.hangDisk(SYNCS)
  const waiting = cluster.writeAll()
  await cluster.simulation.pass(12_000)
  for (const node of cluster.simulation.nodes) node.resumeDisk()
  await cluster.run(waiting)
  await cluster.load(3_000)

  cluster.simulation.node(id).hangDisk(SYNCS)
  expect(await cluster.load(30_000)).toBeLessThan(12_000)
})

it.each([1, 2, 3])('nothing changes while all disks are equally slow (seed %i)', async (seed) => {
  const cluster = await sickCluster({ seed })
  for (const node of cluster.simulation.nodes) node.slowDiskMs = 7_000
  await cluster.load(120_000)
  expect(cluster.changes).toEqual([])
})

it('nothing changes while equally slow disks have work on only three of six brokers', async () => {
  const cluster = await sickCluster({ extraBrokers: 3, settings: { 'balancer.enable': 'false' } })
  await cluster.create('busy', 1, {}, 3)
  // A log's first write also syncs its epoch and arrival files, which is more work than the test means.
  await cluster.attempt('busy', 0, 100)
  await cluster.simulation.pass(45_000)
  for (const node of cluster.simulation.nodes) node.slowDiskMs = 7_000
  cluster.changes.length = 0
  for (let index = 0; index < 4; index++) await cluster.attempt('busy', 0, 100)
  expect(cluster.changes).toEqual([])
})

it('a partition without another replica is back within seconds after each of several stalls', async () => {
  const cluster = await sickCluster({ extraBrokers: 1, settings: { 'balancer.enable': 'false' } })
  await cluster.create('alone', 4, {}, 1)
  const partition = cluster.partitions('alone').findIndex(({ leader }) => leader === 4)
  const leader = () => cluster.partitions('alone')[partition]?.leader
  const node = cluster.simulation.node(4)
  for (let round = 0; round < 3; round++) {
    node.hangDisk(SYNCS)
    void new Producer(cluster.client).send('alone', { partition, value: 'x' }).catch(() => {})
    await cluster.until('the broker is fenced', 15_000, () => leader() === -1)
    node.resumeDisk()
    await cluster.until('the partition is online', 3_000, () => leader() === 4)
    await cluster.simulation.pass(25_000)
  }
})

it('a healthy node reports that the quorum commits nothing while the two other disks hang', async () => {
  const cluster = await sickCluster()
  const healthy = await cluster.controller()
  for (const node of cluster.simulation.nodes) if (node.id !== healthy) node.hangDisk(SYNCS)
  const waiting = cluster.writeAll()
  await cluster.simulation.pass(20_000)
  expect((await cluster.health(healthy)).quorumProblem).toContain('commits nothing')

  for (const node of cluster.simulation.nodes) node.resumeDisk()
  await cluster.run(waiting)
  await cluster.untilWell()
})

describe('when the network fails only between some nodes', () => {
  // The first three form a ring, so they cut a link from the controller, one to it, and one between the other nodes.
  const pairs = [0, 1].flatMap((skipped) => [1, 2, 3].map((from) => [from, 1 + ((from + skipped) % 3)]))

  it.each(pairs)('writes continue with a one-way cut from %i to %i, and nothing flaps', async (from, to) => {
    const cluster = await sickCluster()
    cluster.simulation.links.cut(`node-${from}`, `node-${to}`)
    expect(await cluster.load(30_000)).toBeLessThan(12_000)
    cluster.changes.length = 0
    expect(await cluster.load(60_000)).toBeLessThan(100)
    expect(cluster.changes).toEqual([])

    cluster.simulation.links.heal()
    await cluster.untilWell()
    await cluster.expectEveryRecord()
  })

  it('health does not call a partition unwritable whose ISR has no broken link', async () => {
    const cluster = await sickCluster({ settings: { 'balancer.enable': 'false' } })
    await cluster.create('alone', 3, {}, 1)
    const controller = await cluster.controller()
    const [from, to] = [1, 2, 3].filter((id) => id !== controller)
    cluster.simulation.links.cut(`node-${from}`, `node-${to}`)
    await cluster.load(15_000)
    const { problems } = await cluster.health(controller)
    expect(problems.join()).toContain('is impaired')
    expect(problems.join()).not.toContain('unwritable')
  })

  it.each([1, 2, 3])('clients leave node %i, which only they can reach', async (id) => {
    const cluster = await sickCluster()
    for (const other of [1, 2, 3]) {
      if (other === id) continue
      cluster.simulation.links.cut(`node-${id}`, `node-${other}`)
      cluster.simulation.links.cut(`node-${other}`, `node-${id}`)
    }
    expect(await cluster.load(20_000)).toBeLessThan(10_000)
    expect((await cluster.health(id)).problems.join()).toContain(
      'no contact with the controller or its followers',
    )

    cluster.simulation.links.heal()
    await cluster.untilWell()
    await cluster.expectEveryRecord()
  })

  it.each([{}, { 'replica.lag.time.max.ms': '1000' }])(
    'a leader that reaches only the controller hands over (%o)',
    async (settings) => {
      const cluster = await sickCluster({ extraBrokers: 1, settings })
      const controller = await cluster.controller()
      const { leader, replicas } =
        cluster.partitions().find((one) => !one.replicas.includes(controller)) ?? expect.unreachable()
      for (const follower of replicas)
        if (follower !== leader) cluster.simulation.links.cut(`node-${leader}`, `node-${follower}`)

      expect(await cluster.load(30_000)).toBeLessThan(12_000)
      expect(cluster.impairments()).toEqual({ [leader]: ['broker-unreachable'] })
      cluster.simulation.links.heal()
      await cluster.untilWell()
      await cluster.expectEveryRecord()
    },
  )
})
