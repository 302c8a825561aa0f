/** One node's clock is a month off. Nothing expires because of it, and data still expires when it is really old. */
import { describe, expect, it } from 'vitest'
import { alterConfigs } from '../../../src/client/admin/configs.ts'
import { alterGroupOffsets, listGroupOffsets } from '../../../src/client/admin/groups/group-offsets.ts'
import { EARLIEST, lookUpOffset } from '../../../src/client/consumer/list-offsets.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { describeProducers } from '../../../src/protocol/messages/describe-producers.ts'
import { listTransactions } from '../../../src/protocol/messages/list-transactions.ts'
import { type ReplicaClusterOptions, replicaCluster } from './replica-cluster.ts'

const MONTH_MS = 30 * 86_400_000
const RECORDS = 10
/** Several rounds of every expiry check, and of the clock's own. */
const CHECKS_MS = 12_000
const SETTINGS = {
  'log.retention.check.interval.ms': '2000',
  'offsets.retention.minutes': '10080',
  'offsets.retention.check.interval.ms': '2000',
  'producer.id.expiration.check.interval.ms': '2000',
  'transaction.remove.expired.transaction.cleanup.interval.ms': '2000',
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
}
/** Their coordinators are spread over all nodes. */
const NAMES = ['a', 'b', 'c']
const EVERYTHING = { startOffset: 0, offsets: NAMES.length, transactionalIds: NAMES.length, producers: 1 }
const NOTHING = { startOffset: RECORDS, offsets: 0, transactionalIds: 0, producers: 0 }

async function clockCluster(options: Partial<ReplicaClusterOptions> = {}) {
  const cluster = await replicaCluster({ replicas: [1, 3, 2], settings: SETTINGS, ...options })
  const { simulation, client } = cluster
  return {
    ...cluster,
    setSkew(node: number, skewMs: number) {
      simulation.node(node).clockErrors.skewMs = skewMs
    },
    confirm(time = new Date(simulation.clientClock().wallMs() + MONTH_MS).toISOString()) {
      return simulation.settled(
        alterConfigs(client, [{ type: 'broker', name: '', set: { 'clock.confirmed.time': time } }]),
      )
    },
    async fill() {
      for (let index = 0; index < RECORDS; index++) await cluster.write('key', 'value')
      for (const name of NAMES) {
        await simulation.settled(alterGroupOffsets(client, name, [{ topic: 't', partition: 0, offset: 5 }]))
        await simulation.settled(new Producer(client, { transactionalId: name }).initTransactions())
      }
    },
    /** What is left of everything that expires. */
    async remaining() {
      await simulation.pass(CHECKS_MS)
      const read = async () => {
        const startOffset = await lookUpOffset(client, 't', 0, EARLIEST)
        const offsets = await Promise.all(NAMES.map((name) => listGroupOffsets(client, name)))
        const running = simulation.nodes.filter(({ isRunning }) => isRunning)
        const listed = await Promise.all(
          running.map(({ id }) =>
            client.retrying(() =>
              client.request(id, listTransactions, { stateFilters: [], producerIdFilters: [] }),
            ),
          ),
        )
        const { topics } = await client.request(await client.leader('t', 0), describeProducers, {
          topics: [{ name: 't', partitionIndexes: [0] }],
        })
        return {
          startOffset,
          offsets: offsets.flat().length,
          transactionalIds: listed.flatMap(({ transactionStates }) => transactionStates).length,
          producers: topics[0]?.partitions[0]?.activeProducers.length,
        }
      }
      return simulation.settled(read())
    },
  }
}

describe('in a cluster of three', () => {
  it("a follower's clock that jumps ahead deletes nothing, also when that follower leads later", async () => {
    const cluster = await clockCluster()
    await cluster.fill()
    cluster.setSkew(3, MONTH_MS)
    await cluster.simulation.pass(CHECKS_MS)
    expect(cluster.log()).toMatch(/node-3 +warn This node's clock is 2592000 s ahead of the other nodes/)
    expect(cluster.log()).not.toMatch(/node-[12] +warn This node's clock/)

    cluster.setSkew(3, 0)
    await cluster.simulation.settled(cluster.simulation.node(1).stop())
    expect((await cluster.partition()).leaderId).toBe(3)
    expect(await cluster.remaining()).toEqual(EVERYTHING)
    expect(cluster.log()).toContain("This node's clock is trusted again")
  })

  it("the leader's clock that jumps ahead deletes nothing", async () => {
    const cluster = await clockCluster()
    await cluster.fill()
    cluster.setSkew(1, MONTH_MS)
    expect(await cluster.remaining()).toEqual(EVERYTHING)
  })

  it.each([[[1, 2, 3]], [[1, 2]]])(
    'a clock that is ahead from the start deletes nothing, with nodes %j',
    async (ids) => {
      const cluster = await clockCluster()
      const { simulation } = cluster
      await cluster.fill()
      for (const node of simulation.nodes) node.kill()
      cluster.setSkew(1, MONTH_MS)
      await simulation.settled(Promise.all(ids.map((id) => simulation.node(id).start())))
      await cluster.makeLeader(1)
      expect(await cluster.remaining()).toEqual(EVERYTHING)
    },
  )

  it('a clock that is behind dates nothing back for the next leader to expire', async () => {
    const cluster = await clockCluster({ configs: { 'message.timestamp.type': 'LogAppendTime' } })
    cluster.setSkew(1, -MONTH_MS)
    await cluster.fill()
    await cluster.simulation.settled(cluster.simulation.node(1).stop())
    expect(await cluster.remaining()).toEqual(EVERYTHING)
  })

  it('a leader with a wrong clock still applies retention, and its followers free their disks', async () => {
    const cluster = await clockCluster({ configs: { 'retention.ms': '5000' } })
    cluster.setSkew(1, -MONTH_MS)
    await cluster.fill()
    expect(await cluster.remaining()).toEqual({ ...EVERYTHING, startOffset: RECORDS })
    expect(cluster.simulation.nodes.map((node) => node.segmentBytes('t', 0).length)).toEqual([0, 0, 0])
  })

  it('a follower deletes nothing that its leader still serves', async () => {
    const cluster = await clockCluster({ configs: { 'retention.ms': '50000' } })
    await cluster.fill()
    // This is too little to count as a wrong clock.
    cluster.setSkew(3, 55_000)
    await cluster.simulation.pass(CHECKS_MS)
    expect(cluster.simulation.node(3).segmentBytes('t', 0)).toEqual(
      cluster.simulation.node(1).segmentBytes('t', 0),
    )
  })

  it('accepts the new time from producers as soon as all clocks have jumped', async () => {
    const { simulation, client, setSkew, write } = await clockCluster()
    await write('key', 'value')
    for (const { id } of simulation.nodes) setSkew(id, MONTH_MS)
    const timestampMs = Math.floor(simulation.clientClock().wallMs()) + MONTH_MS
    const sent = new Producer(client).send('t', { value: 'later', timestampMs })
    expect(await simulation.settled(sent)).toMatchObject({ offset: 1 })
  })

  it.each([[[1, 2, 3]], [[2, 3]]])(
    'a jump that the nodes %j share deletes nothing, also after restarts',
    async (ids) => {
      const cluster = await clockCluster()
      const { simulation } = cluster
      await cluster.fill()
      for (const id of ids) cluster.setSkew(id, MONTH_MS)
      expect(await cluster.remaining()).toEqual(EVERYTHING)

      for (const node of simulation.nodes) {
        await simulation.settled(node.stop())
        await simulation.settled(node.start())
      }
      expect(await cluster.remaining()).toEqual(EVERYTHING)
    },
  )

  it('data expires when all clocks have jumped and the operator confirms the new time', async () => {
    const cluster = await clockCluster()
    await cluster.fill()
    for (const { id } of cluster.simulation.nodes) cluster.setSkew(id, MONTH_MS)
    expect(await cluster.remaining()).toEqual(EVERYTHING)
    expect(cluster.log()).toMatch(/jumped forward by 2592000 s.*clock.confirmed.time/)

    await expect(cluster.confirm('2030-01-31T12:00')).rejects.toThrow('ISO 8601 time with a zone')
    await cluster.confirm()
    expect(await cluster.remaining()).toEqual(NOTHING)
  })
})

describe('on a single node', () => {
  it('a jump ahead deletes nothing until it is confirmed', async () => {
    const cluster = await clockCluster({ nodes: 1, replicas: [1] })
    await cluster.fill()
    cluster.setSkew(1, MONTH_MS)
    expect(await cluster.remaining()).toEqual(EVERYTHING)
    expect(cluster.log()).toContain("This node's clock jumped forward by 2592000 s")

    await cluster.confirm()
    expect(await cluster.remaining()).toEqual(NOTHING)
  })

  it('a jump ahead does not end the minimum compaction lag', async () => {
    const configs = { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': '3600000', 'segment.ms': '1000' }
    const { simulation, write, setSkew, confirm } = await clockCluster({ nodes: 1, replicas: [1], configs })
    for (const value of ['first', 'second', 'third']) {
      await write('key', value)
      await simulation.pass(2_000)
    }
    setSkew(1, MONTH_MS)
    await simulation.pass(60_000)
    expect(simulation.node(1).segmentBytes('t', 0).includes('first')).toBe(true)

    await confirm()
    await simulation.pass(60_000)
    expect(simulation.node(1).segmentBytes('t', 0).includes('first')).toBe(false)
  })

  it('a jump back dates nothing back', async () => {
    const cluster = await clockCluster({ nodes: 1, replicas: [1] })
    cluster.setSkew(1, -MONTH_MS)
    await cluster.fill()
    cluster.setSkew(1, 0)
    expect(await cluster.remaining()).toEqual(EVERYTHING)
  })
})

it.each([[[1]], [[1, 2, 3]]])('data expires after a month of downtime of the nodes %j', async (replicas) => {
  const cluster = await clockCluster({ nodes: replicas.length, replicas })
  await cluster.fill()
  for (const node of cluster.simulation.nodes) {
    await cluster.simulation.settled(node.stop())
  }
  for (const id of replicas) cluster.setSkew(id, MONTH_MS)
  await cluster.simulation.start()
  expect(await cluster.remaining()).toEqual(NOTHING)
  expect(cluster.log()).not.toContain("This node's clock")
})

describe.each([[[1]], [[1, 2, 3]]])('after a jump and a power loss of the nodes %j', (replicas) => {
  async function jumped(configs = {}) {
    const cluster = await clockCluster({ nodes: replicas.length, replicas, configs })
    const { simulation } = cluster
    await cluster.fill()
    // Records whose arrival is not saved yet would count as new after the power loss.
    await simulation.pass(6_000)
    for (const id of replicas) cluster.setSkew(id, MONTH_MS)
    await simulation.pass(1_000)
    for (const node of simulation.nodes) node.losePower()
    return cluster
  }

  it('nothing expires until the time is confirmed, and the confirmation lasts', async () => {
    const { simulation, remaining, confirm, log } = await jumped()
    await simulation.start()
    expect(await remaining()).toEqual(EVERYTHING)
    expect(log()).toContain('retention is held back')

    await confirm()
    // Recovery has dated the producer's state anew.
    expect(await remaining()).toEqual({ ...NOTHING, producers: 1 })
    await simulation.pass(60_000)
    for (const node of simulation.nodes) node.losePower()
    const { length } = log()
    await simulation.start()
    await simulation.pass(CHECKS_MS)
    expect(log().slice(length)).not.toContain("This node's clock")
  })

  it('retention continues on the old time', async () => {
    const { simulation, remaining } = await jumped({ 'retention.ms': '60000' })
    await simulation.start()
    expect(await remaining()).toEqual(EVERYTHING)
    await simulation.pass(60_000)
    expect(await remaining()).toEqual({ ...EVERYTHING, startOffset: RECORDS })
  })

  it('a clock that was corrected meanwhile is trusted', async () => {
    const { simulation, remaining, setSkew, log } = await jumped()
    for (const id of replicas) setSkew(id, 0)
    const { length } = log()
    await simulation.start()
    expect(await remaining()).toEqual(EVERYTHING)
    expect(log().slice(length)).not.toContain("This node's clock")
  })
})
