/** Plays scripted histories to the simulator's model of a kafkajs consumer and to the library, and compares what they do. */
import { afterEach, expect, it, vi } from 'vitest'
import { Admin, Producer } from '../../src/client/internal.ts'
import { coordinatorPartition } from '../../src/coordination/coordinator-partition.ts'
import { consumers, GROUP, TOPIC } from './support/kafkajs-consumers.ts'
import { sickCluster } from './support/sick-cluster.ts'

const APIS = {
  1: 'Fetch',
  2: 'ListOffsets',
  3: 'Metadata',
  8: 'OffsetCommit',
  9: 'OffsetFetch',
  10: 'FindCoordinator',
  11: 'JoinGroup',
  12: 'Heartbeat',
  13: 'LeaveGroup',
  14: 'SyncGroup',
}
/** The number and order of these depend on random back-offs. */
const PERIODIC_APIS = ['Fetch', 'Heartbeat', 'Metadata']
/** Node 1 is the gateway of the consumer's client id. */
const GATEWAY = 1
const OFFSETS_PARTITION = { topic: '__consumer_offsets', partition: coordinatorPartition(GROUP, 3) }
const WAIT_MS = 120_000

afterEach(() => {
  vi.unstubAllGlobals()
})

/** Reports each request and each failed dial. The next request of an API in `breaks` closes its connection instead. */
function tapped(network, onRequest, onRefused, breaks: Set<string>) {
  const connect = async (...address) => {
    const connection = await network.connect(...address).catch((error) => {
      onRefused()
      throw error
    })
    const write = connection.write.bind(connection)
    connection.write = (buffers) => {
      const frame = Buffer.concat(buffers)
      const api = APIS[frame.readInt16BE(4)]
      if (api !== undefined) onRequest(api, `version ${frame.readInt16BE(6)}, ${frame.length} bytes`)
      if (api !== undefined && breaks.delete(api)) connection.destroy()
      else write(buffers)
    }
    return connection
  }
  return { connect }
}

/** Node N leads partition N - 1. */
async function clusterWithCoordinator(coordinatorId: number, settings: object) {
  const cluster = await sickCluster({
    settings: {
      'group.initial.rebalance.delay.ms': '0',
      'auto.leader.rebalance.enable': 'false',
      ...settings,
    },
  })
  const admin = new Admin(cluster.client)
  const replicasFrom = (id: number) => [id, (id % 3) + 1, ((id + 1) % 3) + 1]
  await cluster.run(admin.createTopics([{ name: TOPIC, replicas: [1, 2, 3].map(replicasFrom) }]))

  await cluster.run(admin.describeGroups([GROUP]).catch(() => {}))
  await cluster.run(
    admin.alterReassignments([{ ...OFFSETS_PARTITION, replicas: replicasFrom(coordinatorId) }]),
  )
  await cluster.simulation.pass(500)
  await cluster.run(admin.electLeaders([OFFSETS_PARTITION]))
  return { ...cluster, admin }
}

async function play(kind: keyof typeof consumers, history) {
  const { coordinatorId = 2, settings = {}, fromBeginning = false, clientIdSuffix = '' } = history
  const cluster = await clusterWithCoordinator(coordinatorId, settings)
  const { simulation, run } = cluster
  const outcome = { events: [] as string[], requests: [] as string[], firstRequests: {} }
  const { events, requests, firstRequests } = outcome
  const memberIds = new Set<string>()

  const producer = new Producer(cluster.client)
  const send = (label, partition) => run(producer.send(TOPIC, { partition, value: `${label} ` }))
  for (const partition of history.older ?? []) await send('older', partition)
  if (history.groupConfigs)
    await run(cluster.admin.alterConfigs([{ type: 'group', name: GROUP, set: history.groupConfigs }]))

  const { world } = simulation.client('app')
  const refusal = Promise.withResolvers<void>()
  const onRequest = (api, shape) => {
    firstRequests[api] ??= shape
    if (!PERIODIC_APIS.includes(api) && requests.at(-1) !== api) requests.push(api)
  }
  const breaks = new Set<string>()
  const network = tapped(world.network, onRequest, refusal.resolve, breaks)
  const listener = {
    onRecord: (label) => void events.push(label),
    onJoined: (memberId, partitions) =>
      events.push(`member ${memberIds.add(memberId).size} has ${partitions}`),
    onCrash: (restarts) => events.push(restarts ? 'crash and restart' : 'crash'),
  }
  const options = { fromBeginning, clientIdSuffix }
  const stop = await run(consumers[kind]({ ...world, network }, options, listener))

  const awaitEvent = async (event, count = 1) => {
    await cluster.until(event, WAIT_MS, () => events.filter((one) => one === event).length >= count)
    await simulation.pass(500)
  }
  const deliver = (label, partition) => send(label, partition).then(() => awaitEvent(label))
  await awaitEvent('member 1 has 0,1,2')
  await history.script({
    ...cluster,
    send,
    deliver,
    awaitEvent,
    breaks,
    awaitRefusal: () => run(refusal.promise),
  })
  await run(stop())

  vi.unstubAllGlobals()
  vi.restoreAllMocks()
  return outcome
}

async function killCoordinator({ simulation, deliver, awaitEvent }, event: string, count: number) {
  await deliver('a', 0)
  simulation.node(2).kill()
  await awaitEvent(event, count)
  await deliver('b', 1)
}

/** The consumer is backing off when the record arrives, and its next fetch is redirected. */
async function fillEmptyPartition({ simulation, send, deliver, awaitEvent, awaitRefusal }) {
  await deliver('a', 0)
  simulation.node(2).kill()
  await awaitRefusal()
  await send('b', 2)
  await awaitEvent('member 1 has 0,1,2', 2)
  // Without start offsets, the consumer also skips what arrives before it has resolved its offsets.
  await simulation.pass(10_000)
  await deliver('c', 2)
}

const HISTORIES = [
  {
    name: 'the coordinator is killed',
    script: (scene) => killCoordinator(scene, 'member 1 has 0,1,2', 2),
    events: ['member 1 has 0,1,2', 'a', 'member 1 has 0,1,2', 'b'],
  },
  {
    name: 'no broker can name a coordinator',
    async script({ admin, simulation, run, deliver, awaitEvent }) {
      await deliver('a', 0)
      await run(admin.alterReassignments([{ ...OFFSETS_PARTITION, replicas: [2] }]))
      await simulation.pass(500)
      simulation.node(2).kill()
      await awaitEvent('crash')
    },
    events: ['member 1 has 0,1,2', 'a', 'crash and restart', 'crash'],
  },
  {
    name: 'the gateway is stopped',
    async script({ simulation, run, deliver }) {
      await deliver('a', 0)
      await run(simulation.node(GATEWAY).stop())
      await deliver('b', 1)
    },
    events: ['member 1 has 0,1,2', 'a', 'member 1 has 0,1,2', 'b'],
  },
  {
    name: 'a leader moves, without a gateway',
    clientIdSuffix: ';sluice.direct',
    fromBeginning: true,
    async script({ admin, run, deliver }) {
      await deliver('a', 0)
      await run(admin.alterReassignments([{ topic: TOPIC, partition: 0, replicas: [2, 3, 1] }]))
      await run(admin.electLeaders([{ topic: TOPIC, partition: 0 }]))
      await deliver('b', 0)
    },
    events: ['member 1 has 0,1,2', 'a', 'b'],
  },
  {
    name: 'the topic grows',
    async script({ admin, run, deliver }) {
      await deliver('a', 0)
      await run(admin.createPartitions([{ topic: TOPIC, count: 4 }]))
      await deliver('b', 3)
    },
    events: ['member 1 has 0,1,2', 'a', 'member 1 has 0,1,2,3', 'b'],
  },
  {
    name: "the leader's connection closes between its JoinGroup and its SyncGroup",
    async script({ admin, simulation, run, deliver, breaks }) {
      await deliver('a', 0)
      breaks.add('Metadata')
      const startMs = simulation.queue.nowMs
      await run(admin.createPartitions([{ topic: TOPIC, count: 4 }]))
      await deliver('b', 3)
      expect(simulation.queue.nowMs - startMs).toBeLessThan(20_000)
    },
    events: ['member 1 has 0,1,2', 'a', 'member 1 has 0,1,2,3', 'b'],
  },
  {
    name: 'an empty partition gets a record during a rejoin',
    script: fillEmptyPartition,
    events: ['member 1 has 0,1,2', 'a', 'member 1 has 0,1,2', 'b', 'c'],
  },
  {
    name: 'a partition with older records gets one during a rejoin',
    older: [2],
    script: fillEmptyPartition,
    events: ['member 1 has 0,1,2', 'a', 'member 1 has 0,1,2', 'b', 'c'],
  },
  {
    name: 'that record is skipped without start offsets',
    groupConfigs: { 'start.offsets.enable': 'false' },
    script: fillEmptyPartition,
    events: ['member 1 has 0,1,2', 'a', 'member 1 has 0,1,2', 'c'],
  },
  {
    name: 'aborted transactions overlap',
    async script({ client, run, deliver }) {
      const begin = async (transactionalId: string) => {
        const producer = new Producer(client, { transactionalId })
        await producer.initTransactions()
        const transaction = await producer.beginTransaction()
        await transaction.send(TOPIC, { partition: 1, value: `${transactionalId} ` })
        return transaction
      }
      const outer = await run(begin('outer'))
      const committed = await run(begin('committed'))
      const inner = await run(begin('inner'))
      await run(inner.abort())
      await run(committed.commit())
      await run(outer.abort())
      await deliver('a', 1)
    },
    events: ['member 1 has 0,1,2', 'committed', 'a'],
  },
]

it.each(HISTORIES)('does what the library does when $name', async (history) => {
  const library = await play('library', history)
  expect(await play('model', history)).toEqual(library)
  expect(library.events).toEqual(history.events)
})

/**
 * 1. Node 3 is cut off from the other nodes, and the topic grows.
 * 2. The coordinator starts a rebalance for the new partition.
 * 3. The consumer requests metadata from node 3, which still has three partitions.
 * 4. The coordinator starts another rebalance, because the assignment lacks the partition.
 */
async function growWhileCutOff({ admin, simulation, run, deliver }, waitMs: number) {
  await deliver('a', 0)
  // With this draw, kafkajs prefers node 3 for each request that any broker can serve.
  vi.spyOn(Math, 'random').mockReturnValue(0.4)
  for (const host of ['node-1', 'node-2']) {
    simulation.links.cut(host, 'node-3')
    simulation.links.cut('node-3', host)
  }
  await run(admin.createPartitions([{ topic: TOPIC, count: 4 }]))
  await simulation.pass(15_000)
  simulation.links.heal()
  await run(new Producer(simulation.client('writer')).send(TOPIC, { partition: 3, value: 'b ' }))
  await simulation.pass(waitMs)
}

it('the library reads a partition within 30 s that was added while a node was cut off', async () => {
  const { events } = await play('library', { script: (scene) => growWhileCutOff(scene, 30_000) })
  expect(events).toContain('b')
})
