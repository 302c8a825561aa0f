/** Replicas and voters that lose data, in the simulator, where the order of events can be chosen. */
import { expect, it } from 'vitest'
import { recover } from '../../../src/broker/node/offline/recover.ts'
import { requestElections } from '../../../src/client/admin/cluster/cluster.ts'
import { deleteRecords } from '../../../src/client/admin/offsets.ts'
import { describePartitions } from '../../../src/client/admin/topics.ts'
import { EARLIEST, LATEST, lookUpOffset } from '../../../src/client/consumer/list-offsets.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { recoveryPointOf } from '../../../src/simulation/nemesis/flushed-segments.ts'
import { contentOf } from '../../../src/simulation/observers/replica-tracker.ts'
import type { SimulatedNode } from '../../../src/simulation/simulated-node.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { createTopic } from '../../client/admin-calls.ts'

const LOG = '/data/t-0'
const SEGMENT = `${LOG}/${'0'.repeat(20)}.log`
const RECORDS = 10

async function clusterWithRecords(nodes: number, replicationFactor: number, configs = {}, settings = {}) {
  const simulation = new Simulation({ seed: 1, nodes, settings, keepsLines: true, hostTurn: promiseTurn })
  await simulation.start()
  const client = simulation.client('client')
  await simulation.settled(createTopic(client, { name: 't', partitions: 1, replicationFactor, configs }))
  const write = async (count: number) => {
    for (let index = 0; index < count; index++)
      await simulation.settled(new Producer(client).send('t', [{ value: Buffer.from(`record-${index}`) }]))
  }
  await write(RECORDS)
  const partition = async () => {
    const [described] = await simulation.settled(describePartitions(client, 't'))
    return described ?? expect.unreachable()
  }
  const replicas = (await partition()).replicaNodes.map((id) => simulation.node(id))
  return {
    simulation,
    client,
    write,
    partition,
    replicas: replicas as [SimulatedNode, SimulatedNode, SimulatedNode],
    endOffset: () => simulation.settled(lookUpOffset(client, 't', 0, LATEST)),
    log: () => simulation.transcript.lines.join('\n'),
    killAll() {
      for (const node of simulation.nodes) node.kill()
    },
  }
}

function truncate({ disk }: SimulatedNode, share: number): void {
  const file = disk.open(SEGMENT, 'read-write')
  file.truncateSync(Math.floor(file.sizeBytes() * share))
  file.close()
}

const losses = {
  'its directory': (node: SimulatedNode) => node.disk.removeDirectory(LOG),
  'its segment': (node: SimulatedNode) => node.disk.remove(SEGMENT),
  'half of its segment': (node: SimulatedNode) => truncate(node, 0.5),
}

for (const [loss, lose] of Object.entries(losses))
  it.each(['1', '2'])(
    `a replica that lost ${loss} before any checkpoint does not lead, with min ISR %s`,
    async (minIsr) => {
      for (const victim of [0, 1, 2] as const) {
        const cluster = await clusterWithRecords(3, 3, { 'min.insync.replicas': minIsr })
        const bytes = cluster.replicas[0].segmentBytes('t', 0)
        cluster.killAll()
        lose(cluster.replicas[victim])
        await cluster.simulation.start()
        expect(await cluster.endOffset()).toBe(RECORDS)
        await cluster.simulation.pass(5_000)
        for (const node of cluster.replicas) expect(node.segmentBytes('t', 0)).toEqual(bytes)
      }
    },
  )

/** Copies the log and the checkpoints. Returns a function that puts the copy back. */
function backUp({ disk }: SimulatedNode): () => void {
  const paths = () => [
    ...disk.list(LOG).map(({ name }) => `${LOG}/${name}`),
    ...disk.list('/data').flatMap(({ name }) => (name.endsWith('-checkpoint') ? `/data/${name}` : [])),
  ]
  const files = paths().map((path) => [path, contentOf(disk, path) ?? Buffer.alloc(0)] as const)
  return () => {
    for (const path of paths()) disk.remove(path)
    for (const [path, content] of files) {
      const file = disk.open(path, 'create')
      file.writeSync([content], 0)
      file.close()
    }
  }
}

it.each([0, RECORDS])(
  'an old copy that starts at %i does not lead followers whose records were all deleted',
  async (startOffset) => {
    for (const victim of [0, 1, 2] as const) {
      const { simulation, client, replicas, write, killAll, endOffset } = await clusterWithRecords(3, 3)
      const deleteBefore = async (offset: number) => {
        await simulation.settled(deleteRecords(client, [{ topic: 't', partition: 0, offset }]))
        await simulation.pass(10_000)
      }
      await deleteBefore(startOffset)
      const restore = backUp(replicas[victim])
      await write(5)
      await deleteBefore(RECORDS + 5)

      killAll()
      restore()
      await simulation.start()
      expect(await endOffset()).toBe(RECORDS + 5)
    }
  },
)

it('a replica that lost its directory waits as long as the other replica is down', async () => {
  const { simulation, replicas, killAll, endOffset, log } = await clusterWithRecords(3, 2)
  const [victim, other] = replicas
  // Only a checkpoint shows that the log had records.
  await simulation.pass(6_000)
  killAll()
  victim.disk.removeDirectory(LOG)
  await simulation.settled(
    Promise.all(simulation.nodes.filter((node) => node !== other).map((node) => node.start())),
  )
  await simulation.pass(30_000)
  await expect(endOffset()).rejects.toMatchObject({ code: 'NOT_LEADER_OR_FOLLOWER' })
  expect(log()).toContain(`t-0 waits without a time limit for node ${other.id}, because it has lost records`)
  await simulation.start()
  expect(await endOffset()).toBe(RECORDS)
})

it.each(['its directory', 'half of its segment'])(
  'a replica that lost %s still waits after another restart, and forgets the loss once it has caught up',
  async (loss) => {
    const { simulation, client, replicas, killAll, endOffset } = await clusterWithRecords(3, 2)
    const [victim, other] = replicas
    const startWithoutOther = () =>
      simulation.settled(
        Promise.all(simulation.nodes.filter((node) => node !== other).map((node) => node.start())),
      )
    await simulation.settled(Promise.all(simulation.nodes.map((node) => node.stop())))
    losses[loss](victim)
    await startWithoutOther()
    await simulation.pass(10_000)
    await simulation.settled(victim.stop())
    await simulation.settled(victim.start())
    await simulation.pass(30_000)
    await expect(endOffset()).rejects.toMatchObject({ code: 'NOT_LEADER_OR_FOLLOWER' })
    await simulation.start()
    await simulation.pass(3_000)
    expect(await endOffset()).toBe(RECORDS)

    killAll()
    await startWithoutOther()
    await simulation.pass(10_000)
    expect(contentOf(victim.disk, '/data/lost-logs')?.length).toBe(0)
    expect(await simulation.settled(lookUpOffset(client, 't', 0, EARLIEST))).toBe(0)
  },
)

it('an elected replica that waits for a fuller log serves no consumer', async () => {
  const { simulation, client, replicas, killAll } = await clusterWithRecords(3, 2)
  const [victim, other] = replicas
  killAll()
  victim.disk.removeDirectory(LOG)
  await simulation.settled(
    Promise.all(simulation.nodes.filter((node) => node !== other).map((node) => node.start())),
  )
  const [topic] = (
    await simulation.settled(
      client.retrying(() => client.request(victim.id, metadata, { topics: [{ name: 't' }] })),
    )
  ).topics
  expect(topic?.partitions[0]?.leaderId).toBe(victim.id)

  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1_000 }]
  const request = { maxWaitMs: 0, minBytes: 0, topics: [{ topic: 't', topicId: topic?.topicId, partitions }] }
  const { responses } = await simulation.settled(client.request(victim.id, fetch, request))
  expect(responses[0]?.partitions[0]?.errorCode).toBe(errorCode.NOT_LEADER_OR_FOLLOWER)
})

it('a restarted leader with an intact log leads without a replica that stays down', async () => {
  const { simulation, replicas, killAll, write, endOffset } = await clusterWithRecords(3, 3)
  killAll()
  await simulation.settled(Promise.all([replicas[0].start(), replicas[1].start()]))
  await write(1)
  expect(await endOffset()).toBe(RECORDS + 1)
})

it('a shortened log lowers its checkpointed recovery point before it takes new records', async () => {
  const { simulation, replicas } = await clusterWithRecords(1, 1)
  const [node] = replicas
  await simulation.settled(node.stop())
  expect(recoveryPointOf(node.disk, 't-0')).toBe(RECORDS)

  truncate(node, 0)
  await simulation.start()
  node.losePower()
  expect(recoveryPointOf(node.disk, 't-0')).toBe(0)
})

it('the loss of the only replica is logged as an error', async () => {
  const { simulation, replicas, killAll, endOffset, log } = await clusterWithRecords(3, 1)
  killAll()
  replicas[0].disk.removeDirectory(LOG)
  await simulation.start()
  expect(await endOffset()).toBe(0)
  expect(log()).toContain('error Partition t-0 lost data on its only replica')
})

it('a follower keeps committed records as a stray when an unclean election dropped them', async () => {
  const { simulation, client, replicas, write, partition } = await clusterWithRecords(3, 2, {
    'min.insync.replicas': '1',
  })
  const [leader, follower] = replicas
  await simulation.settled(follower.stop())
  await write(5)
  const bytes = leader.segmentBytes('t', 0)
  await simulation.settled(Promise.race([leader.stop(), client.pause(10_000)]))
  await simulation.settled(follower.start())
  await simulation.settled(requestElections(client, [{ topic: 't', partitions: [0] }], true))
  await write(1)
  await simulation.start()
  await simulation.pass(3_000)
  expect((await partition()).isrNodes).toHaveLength(2)
  expect(leader.segmentBytes('t', 0)).toEqual(follower.segmentBytes('t', 0))
  const stray = leader.disk.list('/data').find(({ name }) => name.endsWith('-stray'))
  expect(leader.disk.status(SEGMENT.replace('t-0', stray?.name ?? ''))?.sizeBytes).toBe(bytes.length)
})

it('a voter without its metadata log refuses to start until the operator consents', async () => {
  const { simulation, replicas, partition, log } = await clusterWithRecords(3, 3)
  const [node] = replicas
  node.kill()
  node.disk.removeDirectory('/data/__cluster_metadata-0')
  await simulation.start()
  expect(node.isRunning).toBe(false)
  expect(log()).toContain('create the empty directory /data/__cluster_metadata-0')
  node.disk.makeDirectory('/data/__cluster_metadata-0')
  await simulation.start()
  await simulation.pass(3_000)
  expect((await partition()).isrNodes).toHaveLength(3)
})

it('two wiped nodes form no cluster while they can reach the survivor', async () => {
  const { simulation, replicas, killAll, log } = await clusterWithRecords(3, 3)
  killAll()
  replicas[1].wipe()
  replicas[2].wipe()
  const started: number[] = []
  for (const node of replicas) void node.start().then(() => started.push(node.id))
  await simulation.pass(20_000)
  expect(started).toEqual([])
  expect(log()).toContain('run `sluice recover` on a surviving voter')
})

it('a recovery keeps the partitions of a second survivor, and refuses a voter that it counted as lost', async () => {
  const { simulation, replicas, killAll, endOffset, log } = await clusterWithRecords(5, 2, {
    'min.insync.replicas': '1',
  })
  const [lost, kept] = replicas
  const [survivor = lost, ...empty] = simulation.nodes.filter((node) => !replicas.includes(node))
  killAll()
  for (const node of empty) node.wipe()
  const options = { directories: ['/data'], keep: [kept.id], execute: true }
  const report = await simulation.settled(survivor.offline((world) => recover(world, options)))
  expect(report.partitions).toMatchObject([{ topic: 't', endOffset: null, outcome: 'in-sync' }])
  await simulation.start()
  expect(await endOffset()).toBe(RECORDS)
  expect(lost.isRunning).toBe(false)
  expect(log()).toContain(`the recovery counted node ${lost.id} as lost`)
})

it('a recovery counts the brokers on the host of a lost voter as lost', async () => {
  // Each node reads these when it starts. The voters 1, 2 and 3 share their hosts with the brokers 4, 5 and 6.
  const settings: Record<string, string> = {}
  const simulation = new Simulation({ seed: 1, nodes: 3, settings, hostTurn: promiseTurn })
  for (let count = 0; count < 3; count++) simulation.join()
  const startAll = () => {
    const starting = simulation.nodes.map((node) => {
      settings['broker.host.id'] = `host-${node.id % 3}`
      settings['process.roles'] = node.id > 3 ? 'broker' : 'broker,controller'
      settings.listeners = `PLAINTEXT://${node.host}:9092`
      return node.start()
    })
    return simulation.settled(Promise.all(starting))
  }
  await startAll()
  const client = simulation.client('client')
  await simulation.settled(createTopic(client, { name: 't', replicas: [[5, 6, 4]] }))
  await simulation.settled(new Producer(client).send('t', [{ value: Buffer.from('kept') }]))

  for (const node of simulation.nodes) node.kill()
  for (const id of [2, 3, 5, 6]) simulation.node(id).wipe()
  const recovered = (keep: number[], execute: boolean) =>
    simulation.settled(
      simulation.node(1).offline((world) => recover(world, { directories: ['/data'], keep, execute })),
    )
  expect((await recovered([2], false)).lostNodes).toEqual([3, 6])
  expect((await recovered([5], false)).lostNodes).toEqual([2, 3, 6])
  expect((await recovered([], true)).lostNodes).toEqual([2, 3, 5, 6])

  await startAll()
  await simulation.pass(5_000)
  expect(await simulation.settled(lookUpOffset(client, 't', 0, LATEST))).toBe(1)
})

it('a recovery reports a replica that was out of sync, and serves what it has', async () => {
  const configs = { 'leader.acks.enable': 'true' }
  const { simulation, client, replicas, write, killAll, endOffset } = await clusterWithRecords(3, 3, configs)
  const [leader, second, survivor] = replicas
  // The survivor still follows the metadata log, so it learns that it has left the ISR.
  survivor.disk.fault = (operation, path) => (operation === 'write' && path.startsWith(LOG) ? 'ENOSPC' : null)
  await simulation.settled(new Producer(client, { acks: 1 }).send('t', [{ value: Buffer.from('missed') }]))
  await simulation.pass(45_000)
  await write(1)
  killAll()
  survivor.disk.fault = () => null
  leader.wipe()
  second.wipe()
  const options = { directories: ['/data'], keep: [], execute: true }
  const report = await simulation.settled(survivor.offline((world) => recover(world, options)))
  expect(report.partitions).toMatchObject([{ topic: 't', endOffset: RECORDS, outcome: 'out-of-sync' }])
  await simulation.start()
  await write(1)
  expect(await endOffset()).toBe(RECORDS + 1)
})

it('an emptied metadata log ignores the checkpoints of the removed one, also after a crash', async () => {
  const snapshots = { 'metadata.log.max.record.bytes.between.snapshots': '1' }
  const { simulation, replicas, partition } = await clusterWithRecords(3, 3, {}, snapshots)
  const [node] = replicas
  await simulation.settled(Promise.all(replicas.map((replica) => replica.stop())))
  node.disk.removeDirectory('/data/__cluster_metadata-0')
  node.disk.makeDirectory('/data/__cluster_metadata-0')
  node.disk.syncDirectorySync('/data')
  void node.start()
  await simulation.pass(500)
  node.losePower()
  await simulation.start()
  await simulation.pass(3_000)
  expect((await partition()).isrNodes).toHaveLength(3)
})
