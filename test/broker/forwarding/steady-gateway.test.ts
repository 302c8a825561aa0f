/** A running client changes its gateway only if that broker stops or fails, or an operator spreads the clients. */
import { describe, expect, it } from 'vitest'
import { METADATA_AGE_MS_MAX } from '../../../src/broker/forwarding/gateway.ts'
import { callBalancer } from '../../../src/client/internal.ts'
import { describeClientMoves, describePlaces } from '../../../src/common/reports/topic-places.ts'
import { forwardingCluster } from './support.ts'

const CLIENT_IDS = Array.from({ length: 12 }, (_, index) => `app-${index}`)
const NOT_LEADER = 'NOT_LEADER_OR_FOLLOWER'

async function gatewayCluster(options = {}) {
  const cluster = await forwardingCluster({ ...options, settings: { 'balancer.interval.ms': '6000' } })
  const { simulation, run, connect, client } = cluster
  const gatewaysAt = (node: number) =>
    run(Promise.all(CLIENT_IDS.map(async (clientId) => (await connect(node, clientId).leaders())[0])))

  /** Keeps broker 1 busy with the writes of a client for longer than a balancer's interval. */
  async function overload() {
    const connection = connect(1, 'load')
    simulation.node(1).busyShare = 1
    for (let count = 0; count < 40; count++) {
      await run(connection.send('<load>', { partition: 2 }))
      await simulation.pass(200)
    }
  }
  async function spread() {
    await overload()
    await run(callBalancer(client, 'run'))
    await simulation.pass(100)
  }
  return { ...cluster, gatewaysAt, overload, spread }
}

describe.each([0, 2])('with %i brokers beside the three voters', (extraBrokers) => {
  it.each(['stop', 'kill'])(
    'only the clients of a gateway move at its %s, and none returns',
    async (fault) => {
      const { simulation, run, gatewaysAt, untilWell } = await gatewayCluster({ extraBrokers })
      const before = await gatewaysAt(2)
      expect(new Set(before).size > 1).toBe(extraBrokers > 0)

      await run(Promise.resolve(simulation.node(1)[fault]()))
      await simulation.pass(5_000)
      const after = await gatewaysAt(2)
      expect(new Set(before.filter((id, index) => id !== after[index]))).toEqual(new Set([1]))

      await simulation.start()
      await untilWell()
      await simulation.pass(30_000)
      expect(await Array.fromAsync([1, 2, 3], gatewaysAt)).toEqual([after, after, after])
    },
  )
})

it('sends away a client that was idle while its gateway restarted, for as long as it can have the old metadata', async () => {
  const { simulation, run, connect, untilWell } = await gatewayCluster()
  await run(simulation.node(1).stop())
  await simulation.start()
  await untilWell()
  const useFormer = async () => [
    await run(connect(1).send('<a>')),
    (await run(connect(1).poll({ 1: 0 }, { maxWaitMs: 100 })))[1],
  ]
  expect(await useFormer()).toEqual([NOT_LEADER, 'REBALANCE_IN_PROGRESS'])
  // The node's clock may be slow.
  await simulation.pass(1.01 * METADATA_AGE_MS_MAX)
  expect(await useFormer()).toEqual([0, []])
})

it('names the gateway at once, beside clients with the same id at other brokers and a frozen broker', async () => {
  const { simulation, run, connect, timed } = await gatewayCluster()
  for (const node of [1, 2, 3]) await run(connect(node).send('<a>'))
  const connection = connect(2)
  await run(connection.leaders())
  simulation.node(3).freeze(1_000)
  const { result, ms } = await timed(connection.leaders())
  expect(result).toEqual([1, 1, 1])
  expect(ms).toBeLessThan(20)
})

describe('a gateway that is too busy', () => {
  it('keeps its clients until an operator executes the plan, which says what that does', async () => {
    const { run, client, gatewaysAt, overload, spread } = await gatewayCluster()
    await overload()
    const plan = await run(callBalancer(client, 'describe'))
    expect({
      gateways: new Set(await gatewaysAt(2)),
      places: describePlaces(plan),
      moves: describeClientMoves(plan),
    }).toEqual({
      gateways: new Set([1]),
      places: ['Broker 1 is the gateway of all kafkajs clients.', 'Broker 1 is too busy as a gateway.'],
      moves: expect.stringMatching(/moves 67 % of the kafkajs client ids .* as a planned stop does/),
    })

    await spread()
    const done = await run(callBalancer(client, 'describe'))
    expect({ gateways: new Set(await gatewaysAt(2)), moves: describeClientMoves(done) }).toEqual({
      gateways: new Set([1, 2, 3]),
      moves: null,
    })
  })

  it('refuses one write of each producer that must move, and stores nothing of it', async () => {
    const { run, connect, read, gatewaysAt, spread } = await gatewayCluster()
    const connections = CLIENT_IDS.map((clientId) => connect(1, clientId))
    for (const connection of connections) await run(connection.leaders())
    await spread()

    const sendAll = (value) => Array.fromAsync(connections, (connection) => run(connection.send(value)))
    const isMoved = (await gatewaysAt(1)).map((id) => id !== 1)
    expect((await sendAll('first')).map((result) => result === NOT_LEADER)).toEqual(isMoved)
    expect(await sendAll('second')).not.toContain(NOT_LEADER)
    expect((await read()).filter((value) => value === 'first')).toHaveLength(
      isMoved.filter((one) => !one).length,
    )
  })

  it('makes a consumer that must move stop its fetchers and then refresh, and spares other clients', async () => {
    const { simulation, run, connect, gatewaysAt, overload, client } = await gatewayCluster()
    await overload()
    const connections = CLIENT_IDS.map((clientId) => connect(1, clientId))
    const direct = CLIENT_IDS.map((clientId) => connect(1, `${clientId};sluice.direct`))
    const pollAll = (all) =>
      Promise.all(all.map(async (one) => (await one.poll({ 0: 0 }, { maxWaitMs: 1_000 }))[0]))
    const waiting = Promise.all([pollAll(connections), pollAll(direct)])
    await simulation.pass(100)
    await run(callBalancer(client, 'run'))

    const [first, ofDirect] = await run(waiting)
    const gateways = await gatewaysAt(1)
    const expected = (error) => gateways.map((id) => (id === 1 ? [] : error))
    expect([first, await run(pollAll(connections)), await run(pollAll(connections)), ofDirect]).toEqual([
      expected('REBALANCE_IN_PROGRESS'),
      expected(NOT_LEADER),
      expected([]),
      expected([]),
    ])
  })

  it.each([
    { idempotent: false, hasKeys: true },
    { idempotent: false, concurrency: 5 },
    { hasKeys: true },
    { concurrency: 20 },
  ])('loses, repeats and rejects no send of %j', async (kind) => {
    const { simulation, run, connect, application, spread } = await gatewayCluster()
    const running = await application({ ...kind, name: 'web', pauseMsMax: 100 })
    await spread()
    await simulation.pass(2_000)
    expect(await running.stop()).toEqual([])
    expect(await run(connect(1, 'web').leaders())).not.toContain(1)
  })
})
