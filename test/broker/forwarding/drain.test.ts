/** A broker that shuts down sends the legacy producers without a gateway away without costing them a record. */

import { describe, expect, it } from 'vitest'
import { DRAIN_LEASE_MS } from '../../../src/broker/forwarding/leaving-brokers.ts'
import { isPlaintextProxied } from '../../../src/broker/forwarding/legacy-producers.ts'
import { DRAIN_MS_MAX } from '../../../src/broker/forwarding/producer-drainer.ts'
import { drainProducers } from '../../../src/protocol/extensions/drain-producers.ts'
import { apiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { forwardingCluster, restartEach } from './support.ts'

const NOT_LEADER = 'NOT_LEADER_OR_FOLLOWER'

/** The tests stop node 1, which is not this client's gateway. */
const drainCluster = (options = {}) => forwardingCluster({ defaultClientId: 'shop', ...options })

async function listedBrokers(connection) {
  const { brokers } = await connection.request(metadata, 6, { topics: [], allowAutoTopicCreation: false })
  return brokers.map(({ nodeId }) => nodeId).sort()
}

/** Stops node 1 while `connection` sends, until a send fails. Resolves with the number of sends and the error. */
async function sendUntilRedirected({ simulation, run }, connection, batchOf = (_count) => ({})) {
  let count = 0
  let result = await run(connection.send('x', batchOf(count++)))
  const stopping = simulation.node(1).stop()
  while (typeof result === 'number') {
    await simulation.pass(20)
    result = await run(connection.send('x', batchOf(count++)))
  }
  return { count, result, stopping }
}

it.each([
  { idempotent: false, hasKeys: true },
  { idempotent: false, concurrency: 5, pauseMsMax: 500 },
  { hasKeys: true },
  { concurrency: 20 },
  { pauseMsMax: 3_000 },
])('a rolling restart is invisible to %j', async (kind) => {
  const cluster = await drainCluster()
  const application = await cluster.application(kind)
  await restartEach(cluster)
  expect(await application.stop()).toEqual([])
})

it('with the config off, the same restart loses records', async () => {
  const cluster = await drainCluster({ settings: { 'produce.forwarding.enable': 'false' } })
  const application = await cluster.application({ concurrency: 20 })
  await restartEach(cluster)
  expect((await application.stop()).join()).toContain('was acknowledged and is lost')
})

it('refuses a request of a busy producer that writes to no other broker', async () => {
  const cluster = await drainCluster()
  const { count, result, stopping } = await sendUntilRedirected(cluster, cluster.connect(1))
  expect(result).toBe(NOT_LEADER)
  expect((await cluster.timed(stopping)).ms).toBeLessThan(2_000)
  expect(await cluster.read()).toHaveLength(count - 1)
})

it.each([
  ['without', () => ({})],
  ['with', (baseSequence) => ({ producerId: 7_000n, producerEpoch: 0, baseSequence })],
])(
  'stores the request that it fails for a producer %s an id that never falls idle, and stays in its metadata',
  async (_name, batchOf) => {
    const cluster = await drainCluster()
    const { connect, run, simulation } = cluster
    const [leaving, staying] = [connect(1), connect(2)]
    await run(staying.send('x', { partition: 1, ...batchOf(0) }))
    const startMs = simulation.queue.nowMs
    const { count, result, stopping } = await sendUntilRedirected(cluster, leaving, batchOf)
    expect(result).toBe(NOT_LEADER)
    expect(simulation.queue.nowMs - startMs).toBeLessThan(3_000)

    expect(await run(listedBrokers(staying))).toEqual([1, 2, 3])
    await expect(run(connect(1).connect())).rejects.toThrow('refused')
    await simulation.pass(700)
    expect(await run(leaving.send('queued', batchOf(count)))).toBe(count)
    await run(stopping)
    expect(await run(listedBrokers(staying))).toEqual([2, 3])
  },
)

it.each([900, 5_000])('stores a request that crosses the close after %i ms', async (blockedMs) => {
  const { connect, simulation, run, read } = await drainCluster()
  const connection = connect(1)
  await run(connection.send('a'))
  await simulation.pass(500)
  simulation.links.cut('node-1', 'app')
  const stopping = simulation.node(1).stop()
  await simulation.pass(blockedMs)
  const crossing = connection.send('b').catch(({ kind }) => kind)
  await run(stopping)
  simulation.links.heal()
  expect(await run(crossing)).toBe('closed')
  expect(await read()).toEqual(['a', 'b'])
})

it('stores the request after all if it is part of the first send to several brokers', async () => {
  const { connect, simulation, run, read } = await drainCluster()
  const [leaving, staying] = [connect(1), connect(2)]
  await run(leaving.send('a'))
  const stopping = simulation.node(1).stop()
  await simulation.pass(600)
  expect(await run(Promise.all([leaving.send('b'), staying.send('b', { partition: 1 })]))).toEqual([
    NOT_LEADER,
    0,
  ])
  await run(stopping)
  expect(await read()).toEqual(['a', 'b'])
})

it('closes an idempotent producer again that was only pausing', async () => {
  const { connect, simulation, run } = await drainCluster()
  const [leaving, staying] = [connect(1), connect(2)]
  const send = (baseSequence) =>
    Promise.all(
      [leaving, staying].map((to, partition) =>
        to.send('x', { producerId: 7_000n, producerEpoch: 0, baseSequence, partition }),
      ),
    )
  await run(send(0))
  const stopping = simulation.node(1).stop()
  while (leaving.isConnected) await simulation.pass(5)
  expect(await run(send(1))).toEqual([1, 1])
  await expect(run(leaving.connect())).rejects.toThrow('refused')
  await run(stopping)
})

it('waits for a transaction that begins at the close, and fails none of its requests', async () => {
  const { connect, simulation, run, read, transactional } = await drainCluster()
  const { batch, begin, end } = await transactional()
  const [leaving, staying] = [connect(1), connect(2)]
  const complete = async (baseSequence) => {
    expect(await run(leaving.send(`${baseSequence}`, { ...batch, baseSequence }))).toBeTypeOf('number')
    await run(end(true, staying))
    await simulation.pass(1_500)
  }
  await run(begin(staying))
  await complete(0)
  await simulation.pass(3_000)
  const stopping = simulation.node(1).stop()
  while (leaving.isConnected) await simulation.pass(5)

  for (const sequence of [1, 2]) {
    await run(begin(staying))
    await simulation.pass(400)
    expect(await run(listedBrokers(staying))).toEqual([1, 2, 3])
    await complete(sequence)
  }
  await run(stopping)
  expect(await read()).toEqual(['0', '1', '2'])
})

it('has the other brokers fail a compressed send that begins at the close', async () => {
  const { connect, simulation, run } = await drainCluster()
  const [leaving, staying] = [connect(1), connect(2)]
  await run(Promise.all([leaving.send('a', { compression: 'gzip' }), staying.send('a', { partition: 1 })]))
  const stopping = simulation.node(1).stop()
  while (leaving.isConnected) await simulation.pass(5)
  expect(await run(staying.send('b', { partition: 1 }))).toBe(NOT_LEADER)
  expect(await run(staying.send('c', { partition: 1 }))).toBe(2)
  await run(stopping)
})

it('stops in bounded time under producers that never leave, and names them', async () => {
  const { connect, simulation, run, timed, log } = await drainCluster()
  const connections = [...'jidcbaj'].map((clientId) => connect(1, clientId))
  await run(Promise.all(connections.map((connection) => connection.send('x'))))
  const stopping = simulation.node(1).stop()
  const sendOn = async (connection) => {
    for (;;) {
      await connection.send('x')
      await new Promise((resolve) => simulation.clientClock().schedule(100, resolve))
    }
  }
  for (const connection of connections) sendOn(connection).catch(() => {})
  expect((await timed(stopping)).ms).toBeLessThan(DRAIN_MS_MAX + 2_000)
  expect(log(1)).toContain('Shutting down while producers that may be kafkajs are still sending')
  expect(log(1)).toMatch(/are still sending here.* clientIds="a", "b", "c", "d", "i", "j"$/m)
})

it('redirects a transactional producer by its lookup, and stays until the transaction has ended', async () => {
  const { connect, simulation, run, read, transactional } = await drainCluster()
  const { batch, begin, end } = await transactional()
  const [leaving, staying] = [connect(1), connect(2)]
  const lookUp = async () => {
    await simulation.pass(100)
    return (await run(leaving.request(findCoordinator, 2, { key: 'payments', keyType: 1 }))).nodeId
  }
  await run(begin(staying))
  await run(leaving.send('a', { ...batch, baseSequence: 0 }))
  const stopping = simulation.node(1).stop()
  while ((await lookUp()) <= 3) {}
  expect(await run(listedBrokers(staying))).toEqual([1, 2, 3])

  // The producer must settle before `redirectAgainMs`, or the next lookup is another redirect.
  for (let round = 0; round < 5; round++) {
    await simulation.pass(500)
    await run(begin(staying))
  }
  expect(await run(listedBrokers(staying))).toEqual([1, 2, 3])
  expect(await run(leaving.send('b', { ...batch, baseSequence: 1 }))).toBe(1)
  await run(end(true, staying))

  // The second refresh removes the broker from the client's pool.
  while ((await lookUp()) <= 3) {}
  expect(await run(listedBrokers(staying))).toEqual([2, 3])
  await run(stopping)
  expect(await read()).toEqual(['a', 'b'])
})

describe('behind a proxy', () => {
  const settings = { 'proxied.listeners': 'plaintext' }

  it('the others fail one request of a producer that slept through the shutdown, until the broker is back', async () => {
    const { connect, simulation, run, log } = await drainCluster({ settings })
    await run(connect(1).send('a'))
    await run(simulation.node(1).stop())
    const staying = connect(2)
    expect([await run(staying.send('b')), await run(staying.send('c'))]).toEqual([NOT_LEADER, 2])
    expect(log(1)).toContain('are idle behind a proxy')
    await simulation.start()
    expect(await run(connect(3).send('d'))).toBe(3)
  })

  it('all brokers fail the same send of an idempotent producer, so that its retry is stored once', async () => {
    const { connect, simulation, run } = await drainCluster({ settings })
    const [leaving, staying] = [connect(1), connect(2)]
    const send = (baseSequence, brokers) =>
      run(
        Promise.all(
          brokers.map((to, partition) =>
            to.send('x', { producerId: 7_000n, producerEpoch: 0, baseSequence, partition }),
          ),
        ),
      )
    let sequence = 0
    let results = await send(sequence, [leaving, staying])
    const stopping = simulation.node(1).stop()
    while (!results.includes(NOT_LEADER)) results = await send(++sequence, [leaving, staying])
    expect(results).toEqual([NOT_LEADER, NOT_LEADER])
    await simulation.pass(300)
    expect(await send(sequence, [staying, staying])).toEqual([sequence, sequence])
    await run(stopping)
  })
})

it('stores what a producer with acks=0 has sent, and sends it away by closing', async () => {
  const { connect, simulation, run, read } = await drainCluster()
  const connection = connect(1)
  await run(connection.send('x'))
  const stopping = simulation.node(1).stop()
  await simulation.pass(300)
  let count = 1
  for (; connection.isConnected; count++) {
    connection.send('x', { request: { acks: 0 } }).catch(() => {})
    await simulation.pass(1)
  }
  await run(stopping)
  expect(await read()).toHaveLength(count)
})

it('stays until a client that names its software has its forwarded write', async () => {
  const { connect, simulation, run } = await drainCluster()
  const connection = connect(1)
  await run(
    connection.request(apiVersions, 3, { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '1' }),
  )
  simulation.links.cut('node-1', 'node-2')
  const waiting = connection.send('a', { partition: 1 })
  await simulation.pass(20)
  const stopping = simulation.node(1).stop()
  await simulation.pass(1_000)
  simulation.links.heal()
  expect(await run(waiting)).toBe(0)
  await run(stopping)
})

describe('a held response', () => {
  async function held() {
    const cluster = await drainCluster()
    const producers = [
      { key: 'client:shop', hold: true, list: false, redirect: false, redirectProxied: false },
    ]
    await cluster.run(
      cluster.connect(1).request(drainProducers, 0, { brokerId: 2, producers, clientIds: [] }),
    )
    const connection = cluster.connect(1)
    return { ...cluster, connection, response: connection.send('a') }
  }

  it('is sent if the leaving broker goes silent', async () => {
    const { timed, response } = await held()
    expect(Math.abs((await timed(response)).ms - DRAIN_LEASE_MS)).toBeLessThan(100)
  })

  it('is sent when another request waits behind it', async () => {
    const { timed, response, connection, simulation } = await held()
    await simulation.pass(500)
    expect((await timed(Promise.all([response, listedBrokers(connection)]))).ms).toBeLessThan(100)
  })
})

it.each([
  [false, undefined, '10.0.0.1'],
  [false, { host: 'localhost', port: 9092 }, '127.0.0.1'],
  [false, { host: '127.0.0.1', port: 9092 }, '::1'],
  [false, { host: 'sluice-1', port: 9092 }, '172.18.0.2'],
  [false, { host: '10.0.0.1', port: 9092 }, '10.0.0.1'],
  [false, { host: 'localhost', port: 9092 }, '172.18.0.2', 'SSL'],
  [true, { host: 'localhost', port: 9092 }, '172.18.0.2'],
  [true, { host: 'sluice-1', port: 31_000 }, '172.18.0.2'],
  [true, { host: '10.0.0.1', port: 9092 }, '172.18.0.2'],
  [true, undefined, '172.18.0.2', 'PLAINTEXT', ['172.18.0.1']],
])(
  'proxied is %s if %j is advertised and %s accepts',
  (expected, advertised, localAddress, protocol = 'PLAINTEXT', hostGateways = []) => {
    const config = {
      advertised: new Map([['L', advertised]]),
      securityProtocols: new Map([['L', protocol]]),
      hostGateways,
    }
    const socket = { localAddress, localPort: 9092, remoteAddress: '172.18.0.1' }
    expect(isPlaintextProxied(config, { listenerName: 'L', socket }, [])).toBe(expected)
  },
)
