/** A topic's leaders come to the gateway at which its writes arrive. */

import { describe, expect, it } from 'vitest'
import { clusterHealth, healthProblems } from '../../../src/client/admin/cluster/health.ts'
import { callBalancer } from '../../../src/client/internal.ts'
import { describePlaces } from '../../../src/common/reports/topic-places.ts'
import { forwardingCluster, TOPIC } from './support.ts'

/** Brokers report every second. */
const QUICK = { 'balancer.interval.ms': '6000' }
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
      places: [
        `Broker ${app} is the gateway of all kafkajs clients.`,
        `Broker ${app} leads these topics because most of their writes arrive there: ${TOPIC}`,
      ],
      problems: [],
    })
  })

  it('stay there when the writes end', async () => {
    const { simulation, leaders, write } = await managedCluster(QUICK)
    await write(6_000, () => 1)
    await simulation.pass(60_000)
    expect(leaders()).toEqual([1, 1, 1])
  })

  it('follow the clients to the successor of a dead gateway, and do not return with it', async () => {
    const { simulation, leaders, write, gatewayOf, until, partitions } = await managedCluster(QUICK)
    await write(6_000, () => 1)
    simulation.node(1).kill()
    await until('fenced', 10_000, () => !leaders().includes(1))
    const successor = await gatewayOf('app', 2)
    await write(8_000, () => successor)
    expect(leaders()).toEqual([successor, successor, successor])

    const epochs = () => partitions(TOPIC).map(({ leaderEpoch }) => leaderEpoch)
    const before = epochs()
    await simulation.start()
    await write(30_000, () => successor)
    expect({ epochs: epochs(), gateway: await gatewayOf('app') }).toEqual({
      epochs: before,
      gateway: successor,
    })
  })

  it('spread again when their writes arrive at all brokers', async () => {
    const { leaders, write } = await managedCluster(QUICK)
    await write(6_000, () => 2)
    await write(20_000, (clientId) => CLIENT_IDS.indexOf(clientId) + 1)
    expect(leaders().sort()).toEqual([1, 2, 3])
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
