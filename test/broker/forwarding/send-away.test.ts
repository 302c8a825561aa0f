/** A broker that shuts down sends its kafkajs producers to other gateways, and no send is lost, repeated or rejected. */

import { describe, expect, it } from 'vitest'
import { LOOKUP_WAIT_MS, PAUSE_WAIT_MS } from '../../../src/broker/forwarding/send-away.ts'
import { SHARED_BROKER_ID } from '../../../src/protocol/extensions/index.ts'
import { apiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { forwardingCluster, restartEach } from './support.ts'

const NOT_LEADER = 'NOT_LEADER_OR_FOLLOWER'

it.each([
  { idempotent: false, hasKeys: true },
  { idempotent: false, concurrency: 5, pauseMsMax: 40 },
  { idempotent: false, pauseMsMax: 5_000 },
  { hasKeys: true },
  { concurrency: 20 },
  { concurrency: 20, pauseMsMax: 400 },
  { pauseMsMax: 3_000 },
])('a rolling restart is invisible to %j', async (kind) => {
  const cluster = await forwardingCluster()
  const application = await cluster.application({ ...kind, name: 'app' })
  await restartEach(cluster)
  expect(await application.stop()).toEqual([])
})

it('closes the connection of a producer in its pause, and accepts no new one', async () => {
  const { connect, simulation, run, timed } = await forwardingCluster()
  const connection = connect(1)
  await run(connection.send('a'))
  const stopping = simulation.node(1).stop()
  while (connection.isConnected) await simulation.pass(1)
  await expect(run(connection.connect())).rejects.toThrow('refused')
  expect((await timed(stopping)).ms).toBeLessThan(PAUSE_WAIT_MS)
})

it('refuses the requests of a producer that never pauses, and stores only those that it acknowledges', async () => {
  const { connect, simulation, run, read, timed } = await forwardingCluster()
  const connection = connect(1)
  const results = new Map<string, number | string>()
  const sendOn = async (loop: number) => {
    for (let count = 0; ; count++) {
      const value = `${loop}.${count}`
      results.set(value, await connection.send(value).catch(({ kind }) => kind))
      if (typeof results.get(value) === 'string') return
    }
  }
  const loops = Promise.all([1, 2, 3, 4].map(sendOn))
  await simulation.pass(100)
  expect((await timed(simulation.node(1).stop())).ms).toBeLessThan(PAUSE_WAIT_MS + 1_000)
  await run(loops)

  const acknowledged = [...results].filter(([, result]) => typeof result === 'number').map(([value]) => value)
  expect([...results.values()]).toContain(NOT_LEADER)
  expect(await read()).toEqual(acknowledged)
})

describe('a request that crosses the close', () => {
  async function cross(cluster, connection) {
    const { simulation, run, read } = cluster
    await run(connection.send('a'))
    await simulation.pass(500)
    simulation.links.cut('node-1', 'app')
    const stopping = simulation.node(1).stop()
    await simulation.pass(connection.crossesAfterMs ?? 300)
    const crossing = connection.send('b').catch(({ kind }) => kind)
    await run(stopping)
    simulation.links.heal()
    expect(await run(crossing)).toBe('closed')
    return await read()
  }

  it('is not stored', async () => {
    const cluster = await forwardingCluster()
    expect(await cross(cluster, cluster.connect(1))).toEqual(['a'])
  })

  it('is not stored at a shared address', async () => {
    const cluster = await forwardingCluster()
    const connection = Object.assign(cluster.connect(1, 'app;sluice.address=balancer:9092'), {
      crossesAfterMs: 10,
    })
    expect(await cross(cluster, connection)).toEqual(['a'])
  })
})

it('stores what a producer with acks=0 has sent, and closes its connection', async () => {
  const { connect, simulation, run, read } = await forwardingCluster()
  const connection = connect(1)
  await run(connection.send('x'))
  const stopping = simulation.node(1).stop()
  let count = 1
  for (; connection.isConnected; count++) {
    connection.send('x', { request: { acks: 0 } }).catch(() => {})
    await simulation.pass(1)
  }
  await run(stopping)
  expect(await read()).toHaveLength(count)
})

describe('a producer that has looked up the coordinator of its transactions here', () => {
  async function afterLookup() {
    const cluster = await forwardingCluster()
    await cluster.transactional()
    const connection = cluster.connect(2)
    const lookUp = async (keyType = 1) =>
      (await cluster.run(connection.request(findCoordinator, 2, { key: 'payments', keyType }))).nodeId
    expect(await lookUp()).toBeLessThanOrEqual(3)
    return { ...cluster, connection, lookUp, stopping: cluster.simulation.node(2).stop() }
  }

  it('gets an unknown broker from its next lookup, so that it refreshes its metadata', async () => {
    const { simulation, timed, connection, lookUp, stopping } = await afterLookup()
    await simulation.pass(2_000)
    expect(await lookUp()).toBeGreaterThan(3)
    expect(await lookUp(0)).toBeLessThanOrEqual(3)
    connection.disconnect()
    expect((await timed(stopping)).ms).toBeLessThan(500)
  })

  it('delays the shutdown only for a limited time', async () => {
    const { timed, stopping } = await afterLookup()
    expect((await timed(stopping)).ms).toBeLessThan(LOOKUP_WAIT_MS + 500)
  })
})

// kafkajs sends each lookup to a random broker, which names the stopping one until it has learned of the handover.
describe('a producer that has looked up its coordinator elsewhere', () => {
  async function whileStopping(idleMs: number) {
    const cluster = await forwardingCluster()
    const transaction = await cluster.transactional()
    await cluster.move([2, 3, 1], 0, '__transaction_state')
    const connection = cluster.connect(2)
    await cluster.run(transaction.begin(connection))
    await cluster.run(cluster.connect(1).send('a', { ...transaction.batch, baseSequence: 0 }))
    await cluster.simulation.pass(idleMs)
    return { ...cluster, ...transaction, connection, stopping: cluster.simulation.node(2).stop() }
  }

  it.each([
    { idleMs: 0, lateMs: PAUSE_WAIT_MS + 1_000 },
    { idleMs: LOOKUP_WAIT_MS + 1_000, lateMs: PAUSE_WAIT_MS - 100 },
  ])(
    'commits at the old one $lateMs ms into its shutdown, after a pause of $idleMs ms',
    async ({ idleMs, lateMs }) => {
      const { run, simulation, read, end, connection, stopping } = await whileStopping(idleMs)
      await simulation.pass(lateMs)
      expect(await run(end(true, connection))).toBe('NONE')
      await run(stopping)
      expect(await read()).toEqual(['a'])
    },
  )
})

describe('a transactional producer at a shared address', () => {
  async function whileStopping() {
    const cluster = await forwardingCluster({ extraBrokers: 1 })
    const transaction = await cluster.transactional()
    await cluster.move([2, 3, 1], 0, '__transaction_state')
    const connection = cluster.connect(4, 'app;sluice.address=localhost:19092')
    await cluster.run(connection.request(findCoordinator, 2, { key: 'payments', keyType: 1 }))
    await cluster.run(transaction.begin(connection))
    await cluster.run(connection.send('a', { ...transaction.batch, baseSequence: 0 }))
    const stopping = cluster.simulation.node(4).stop()
    // By now the controller has fenced the node.
    await cluster.simulation.pass(2_000)
    return { ...cluster, ...transaction, connection, stopping }
  }

  it('commits, and loses its connection only at the next request that kafkajs retries', async () => {
    const { run, timed, read, begin, end, connection, stopping } = await whileStopping()
    const { nodeId } = await run(connection.request(findCoordinator, 2, { key: 'payments', keyType: 1 }))
    expect(nodeId).toBe(SHARED_BROKER_ID)
    expect(await run(end(true, connection))).toBe('NONE')
    expect(await run(begin(connection).catch(({ kind }) => kind))).toBe('closed')
    expect((await timed(stopping)).ms).toBeLessThan(500)
    expect(await read()).toEqual(['a'])
  })

  it('loses its connection at a write, which is not stored', async () => {
    const { run, read, connect, batch, end, connection, stopping } = await whileStopping()
    const sending = connection.send('b', { ...batch, baseSequence: 1 })
    expect(await run(sending.catch(({ kind }) => kind))).toBe('closed')
    await run(stopping)
    await run(end(true, connect(2)))
    expect(await read()).toEqual(['a'])
  })

  it('gets the response to a commit that is still on its way when the wait for it ends', async () => {
    const { run, simulation, read, end, connection, stopping } = await whileStopping()
    await simulation.pass(LOOKUP_WAIT_MS - 2_100)
    simulation.node(2).freeze(1_000)
    expect(await run(end(true, connection))).toBe('NONE')
    await run(stopping)
    expect(await read()).toEqual(['a'])
  })
})

it.each([null, 'librdkafka'])(
  'stays until a client of the software %s has its forwarded write',
  async (name) => {
    const { connect, simulation, run } = await forwardingCluster()
    const connection = connect(1)
    if (name !== null)
      await run(connection.request(apiVersions, 3, { clientSoftwareName: name, clientSoftwareVersion: '1' }))
    simulation.links.cut('node-1', 'node-2')
    const waiting = connection.send('a', { partition: 1 })
    await simulation.pass(20)
    const stopping = simulation.node(1).stop()
    await simulation.pass(1_500)
    simulation.links.heal()
    expect(await run(waiting)).toBe(0)
    await run(stopping)
  },
)
