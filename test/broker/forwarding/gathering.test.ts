/** A topic's clients share a gateway, its leaders come there, and both leave a busy broker. */

import { describe, expect, it } from 'vitest'
import { FIRST_GATEWAY_MS } from '../../../src/broker/forwarding/gateway.ts'
import { QUIET_MS } from '../../../src/broker/forwarding/gateway-change.ts'
import { clusterHealth, healthProblems } from '../../../src/client/admin/cluster/health.ts'
import { callBalancer } from '../../../src/client/internal.ts'
import { describePlaces } from '../../../src/common/reports/topic-places.ts'
import { encodeSubscription } from '../../../src/coordination/groups/consumer/classic-protocol.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { joinGroup } from '../../../src/protocol/messages/join-group.ts'
import { syncGroup } from '../../../src/protocol/messages/sync-group.ts'
import { assignmentOf } from '../../coordination/groups/rejoin/kafkajs-group.ts'
import { forwardingCluster, TOPIC } from './support.ts'

/** Brokers report every second, and a change has settled after 72 s. */
const QUICK = { 'balancer.interval.ms': '6000' }
const SETTLING_MS = 72_000
/** Without a topic's gateway, these have three different ones. */
const CLIENT_IDS = ['app', 'web', 'shop']

async function managedCluster(settings = {}, { isManual = false } = {}) {
  const cluster = await forwardingCluster({
    settings: { 'auto.leader.rebalance.enable': 'true', ...settings },
  })
  const { simulation, run, connect, client, partitions } = cluster
  if (!isManual) await run(callBalancer(client, 'release', [TOPIC]))
  await simulation.pass(200)

  const leaders = () => partitions(TOPIC).map(({ leader }) => leader)
  /** As a new client with this id gets it. */
  const gatewayOf = async (clientId: string, node = 1) => {
    const connection = connect(node, clientId)
    const [gateway] = await run(connection.leaders())
    connection.drop()
    return gateway
  }
  const connections = new Map()
  /** Each client writes to every partition twice a second, at the node that `nodeOf` gives for it. */
  async function write(forMs: number, nodeOf, options = {}) {
    for (
      const endMs = simulation.queue.nowMs + forMs;
      simulation.queue.nowMs < endMs;
      await simulation.pass(450)
    )
      for (const clientId of CLIENT_IDS)
        for (const partition of [0, 1, 2]) {
          const node = await nodeOf(clientId, partition)
          const connection = connections.getOrInsertComputed(`${clientId} ${node}`, () =>
            connect(node, clientId),
          )
          expect(await run(connection.send('<r>', { partition, ...options }))).toBeTypeOf('number')
        }
  }
  const gateways = async () =>
    Object.fromEntries(await Array.fromAsync(CLIENT_IDS, async (id) => [id, await gatewayOf(id)]))
  const places = async () => describePlaces(await run(callBalancer(client, 'describe')))
  return { ...cluster, leaders, gatewayOf, gateways, write, places }
}

describe('the leaders of a topic', () => {
  it('start spread, and come to its gateway within 30 s', async () => {
    const { leaders, gateways, write, places, run, client } = await managedCluster()
    const { app, ...others } = await gateways()
    expect({ others, leaders: leaders() }).toEqual({ others: { web: app, shop: app }, leaders: [1, 2, 3] })

    await write(25_000, () => app)
    expect({
      leaders: leaders(),
      places: await places(),
      problems: healthProblems(await run(clusterHealth(client))),
    }).toEqual({
      leaders: [app, app, app],
      places: [`Broker ${app} leads these topics because most of their writes arrive there: ${TOPIC}`],
      problems: [],
    })
  })

  it('stay there when the writes end, and come back after a restart', async () => {
    const { simulation, run, leaders, write } = await managedCluster(QUICK)
    await write(6_000, () => 2)
    await run(simulation.node(2).stop())
    await write(6_000, () => 3)
    await simulation.start()
    await write(20_000, () => 3)
    await simulation.pass(SETTLING_MS)
    expect(leaders()).toEqual([2, 2, 2])
  })

  it('follow other writers only once the last move has settled, and bring the other clients', async () => {
    const { leaders, write, gatewayOf } = await managedCluster(QUICK)
    await write(6_000, () => 2)
    await write(SETTLING_MS - 10_000, () => 3)
    expect(leaders()).toEqual([2, 2, 2])
    await write(15_000, () => 3)
    expect({ leaders: leaders(), gateway: await gatewayOf('app') }).toEqual({
      leaders: [3, 3, 3],
      gateway: 3,
    })
  })

  it.each([
    ['its clients write to them', {}, {}, { version: 9 }],
    ['it was assigned by hand', {}, { isManual: true }, {}],
    ['leaders do not move', { 'auto.leader.rebalance.enable': 'false' }, {}, {}],
    ['the balancer is off', { 'balancer.enable': 'false' }, {}, {}],
  ])('stay spread if %s', async (_case, settings, options, request) => {
    const { leaders, write } = await managedCluster({ ...QUICK, ...settings }, options)
    await write(8_000, (_clientId, partition) => ('version' in request ? partition + 1 : 2), request)
    expect(leaders()).toEqual([1, 2, 3])
  })

  it('stay spread in bursts, and while the gateway is busy', async () => {
    const { simulation, leaders, write } = await managedCluster(QUICK)
    for (let burst = 0; burst < 3; burst++) {
      await write(900, () => 2)
      await simulation.pass(3_000)
    }
    simulation.node(2).busyShare = 0.95
    await write(8_000, () => 2)
    expect(leaders()).toEqual([1, 2, 3])
  })
})

it('spreads the clients and then the leaders of a topic that overloads its broker', async () => {
  const { simulation, leaders, gatewayOf, gateways, write, places } = await managedCluster(QUICK)
  const gateway = await gatewayOf('app')
  await write(6_000, () => gateway)
  await simulation.pass(SETTLING_MS)

  simulation.node(gateway).busyShare = 1
  await write(8_000, () => gateway)
  const spread = await gateways()
  expect({ spread, leaders: leaders() }).toEqual({
    spread: { app: 1, web: 2, shop: 3 },
    leaders: [gateway, gateway, gateway],
  })

  simulation.node(gateway).busyShare = 0.5
  await write(SETTLING_MS + 10_000, (clientId) => spread[clientId])
  expect({ leaders: leaders().sort(), places: await places() }).toEqual({
    leaders: [1, 2, 3],
    places: [`These topics were too much for one broker, so their clients use all: ${TOPIC}`],
  })
})

it('resumes writes as quickly after the death of a broker with all the leaders as of one with its share', async () => {
  async function measure(isManual: boolean) {
    const { simulation, write, connect, timed, leaders, controller } = await managedCluster(QUICK, {
      isManual,
    })
    const controllerId = await controller()
    const dead = [1, 2, 3].find((id) => id !== controllerId)
    await write(6_000, () => dead)
    const ledCount = leaders().filter((id) => id === dead).length
    simulation.node(dead).kill()
    const sends = [0, 1, 2].map((partition) => connect(controllerId).send('<r>', { partition }))
    const { result, ms } = await timed(Promise.all(sends))
    expect(result).toEqual(Array(3).fill(expect.any(Number)))
    return { ledCount, ms }
  }
  const [spread, gathered] = [await measure(true), await measure(false)]
  expect([spread.ledCount, gathered.ledCount]).toEqual([1, 3])
  expect(gathered.ms).toBeLessThan(spread.ms + 100)
})

it('keeps the first gateway of a new client while it adds topics', async () => {
  const { simulation, run, connect, create } = await managedCluster()
  await create('events')
  const connection = connect(1)
  const gatewayWith = async (...names: string[]) =>
    (await run(connection.leaders({ topics: names.map((name) => ({ name })) })))[0]
  const first = await gatewayWith(TOPIC)
  const early = await gatewayWith(TOPIC, 'events')
  await simulation.pass(FIRST_GATEWAY_MS)
  expect(early).toBe(first)
  expect(await gatewayWith(TOPIC, 'events')).not.toBe(first)
})

describe('a running client', () => {
  /** The topic is gathered on broker 2, and the client `old` is at broker 3. */
  async function elsewhere({ isGathered = true } = {}) {
    const cluster = await managedCluster(QUICK)
    const { connect, write, timed } = cluster
    if (isGathered) await write(6_000, () => 2)
    const former = isGathered ? 3 : ((await cluster.gatewayOf('old')) % 3) + 1
    async function refresh(node = 1, clientId = 'old') {
      const { result, ms } = await timed(connect(node, clientId).leaders())
      return { gateway: result[0], waits: ms >= QUIET_MS / 2 }
    }
    const [end] = await cluster.run(cluster.admin.listOffsets([{ topic: TOPIC, partition: 0 }], 'latest'))
    return { ...cluster, former, refresh, connection: connect(former, 'old'), endOffset: Number(end.offset) }
  }

  it('stays where it is unless the balancer has placed its topic', async () => {
    const { run, connection, former, refresh } = await elsewhere({ isGathered: false })
    await run(connection.send('<a>'))
    expect(await refresh()).toEqual({ gateway: former, waits: false })
  })

  it('moves once its queued writes have ended, and does not return', async () => {
    const { run, connection, refresh } = await elsewhere()
    let sentCount = 0
    await run(connection.send('<a>'))
    const sends = (async () => {
      for (; sentCount < 20; sentCount++) await connection.send('<b>')
    })()
    expect([await refresh(), sentCount, await refresh()]).toEqual([
      { gateway: 2, waits: true },
      20,
      { gateway: 2, waits: false },
    ])
    await run(sends)
  })

  it('stays while its writes go on, and is not kept waiting again for some minutes', async () => {
    const { simulation, run, connection, refresh } = await elsewhere()
    let isOver = false
    const sends = (async () => {
      while (!isOver) await connection.send('<b>')
    })()
    await simulation.pass(10)
    expect([await refresh(), await refresh(), await refresh(1, 'other')]).toEqual([
      { gateway: 3, waits: true },
      { gateway: 3, waits: false },
      { gateway: 2, waits: false },
    ])
    isOver = true
    await run(sends)
  })

  it('moves if its fetch is waiting, and gets no records for that', async () => {
    const { simulation, run, connection, refresh, endOffset } = await elsewhere()
    const fetch = connection.poll({ 0: endOffset })
    await simulation.pass(100)
    expect([await refresh(), await run(fetch)]).toEqual([{ gateway: 2, waits: true }, { 0: [] }])
  })

  it('stays if another consumer with its id goes on fetching', async () => {
    const { simulation, connection, refresh, endOffset } = await elsewhere()
    void connection.poll({ 0: endOffset }).then(() => connection.poll({ 0: endOffset }))
    await simulation.pass(100)
    expect(await refresh()).toEqual({ gateway: 3, waits: false })
  })

  it('stays beside a quiet client with its id, because only one of them would move', async () => {
    const { run, connect, connection, refresh, endOffset } = await elsewhere()
    for (const one of [connection, connect(3, 'old')]) await run(one.poll({ 0: endOffset }, { maxWaitMs: 0 }))
    expect(await refresh()).toEqual({ gateway: 3, waits: false })
  })

  /** Resolves with the response to the client's fetch when its group starts to rebalance. */
  async function rebalance({ simulation, run, connect, connection, endOffset }) {
    const groupId = 'g'
    const { nodeId } = await run(connect(1).request(findCoordinator, 2, { key: groupId }))
    await simulation.pass(200)
    const protocols = [{ name: 'RoundRobinAssigner', metadata: encodeSubscription([TOPIC]) }]
    const request = { groupId, protocolType: 'consumer', protocols, sessionTimeoutMs: 30_000 }
    async function join(member) {
      const { memberId } = await member.request(joinGroup, 5, { ...request, memberId: '' })
      return member.request(joinGroup, 5, { ...request, memberId })
    }
    const member = connect(nodeId, 'old')
    const { memberId, generationId } = await run(join(member))
    const assignments = [{ memberId, assignment: assignmentOf({ [TOPIC]: [0] }) }]
    await run(member.request(syncGroup, 3, { groupId, memberId, generationId, assignments }))

    const fetch = connection.poll({ 0: endOffset })
    void join(connect(nodeId, 'newcomer')).catch(({ kind }) => kind)
    return await run(fetch)
  }

  it('stops its fetchers before it joins if a client with its id is at another broker', async () => {
    const cluster = await elsewhere()
    const { run, connect, connection, refresh, endOffset } = cluster
    for (const one of [connection, connect(3, 'old')]) await run(one.poll({ 0: endOffset }, { maxWaitMs: 0 }))
    await run(connect(2, 'old').send('<a>', { partition: 1 }))
    await refresh()
    expect(await rebalance(cluster)).toEqual({ 0: 'REBALANCE_IN_PROGRESS' })
  })

  it('stays while it joins after a failed fetch, because its other fetchers run on', async () => {
    const cluster = await elsewhere()
    const { run, connect, connection, refresh, endOffset } = cluster
    expect(await rebalance(cluster)).toEqual({ 0: 'NOT_LEADER_OR_FOLLOWER' })
    expect(await refresh()).toEqual({ gateway: 3, waits: false })
    await run(connect(2, 'old').send('<a>', { partition: 1 }))
    expect(await refresh()).toEqual({ gateway: 3, waits: true })
    await run(connection.poll({ 0: endOffset }, { maxWaitMs: 0 }))
    expect(await refresh()).toEqual({ gateway: 2, waits: true })
  })

  it.each([
    ['moves after a quick handler', [20], { gateway: 2, waits: true }],
    ['stays in a slow handler', [200, 20], { gateway: 3, waits: false }],
    ['stays in its first handler', [], { gateway: 3, waits: false }],
  ])('%s', async (_what, handlersMs, expected) => {
    const { simulation, run, connection, refresh } = await elsewhere()
    for (const ms of handlersMs) {
      await run(connection.poll({ 0: 0 }))
      await simulation.pass(ms)
    }
    await run(connection.poll({ 0: 0 }))
    expect(await refresh()).toEqual(expected)
  })

  it('stays in a handler that takes longer than the earlier ones, and moves after it', async () => {
    const { simulation, run, connection, refresh, endOffset } = await elsewhere()
    for (const ms of [20, 1_000]) {
      await run(connection.poll({ 0: 0 }))
      await simulation.pass(ms)
    }
    expect(await refresh()).toEqual({ gateway: 3, waits: false })
    await run(connection.poll({ 0: endOffset }, { maxWaitMs: 0 }))
    expect(await refresh()).toEqual({ gateway: 2, waits: true })
  })

  it('ends its fetch first if a client with its id is at the new gateway, and it may be either', async () => {
    const { simulation, run, connect, connection, refresh, endOffset } = await elsewhere()
    await run(connect(3, 'old').poll({ 0: endOffset }, { maxWaitMs: 0 }))
    await run(connect(2, 'old').send('<a>', { partition: 1 }))
    let fetched = null
    void connection.poll({ 0: endOffset }, { maxWaitMs: 60_000 }).then((records) => {
      fetched = records
    })
    await simulation.pass(100)
    expect([await refresh(), fetched]).toEqual([{ gateway: 2, waits: true }, { 0: [] }])
  })

  it('keeps the gateway that it was given, beside a client with its id at another', async () => {
    const { simulation, run, connect, connection, timed } = await elsewhere()
    const seed = connect(1, 'old')
    await run(seed.leaders())
    await simulation.pass(FIRST_GATEWAY_MS)
    await run(Promise.all([connect(2, 'old').send('<a>'), connection.send('<b>')]))
    const { result, ms } = await timed(seed.leaders())
    expect({ gateway: result[0], waits: ms >= QUIET_MS / 2 }).toEqual({ gateway: 2, waits: false })
  })
})
