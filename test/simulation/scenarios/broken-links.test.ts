/** Two nodes that reach each other serve. `npm run simulate:links` tries every state of the links. */
import { expect, it } from 'vitest'
import { SeededRandom } from '../../../src/runtime/seeded-random.ts'
import { forwardingCluster } from '../../broker/forwarding/support.ts'
import { derivedSeed } from '../../support/counts.ts'
import {
  DISTINCT_STATES,
  describeState,
  hasConnectedPair,
  ONSETS,
  stateOf,
  tryLinkState,
} from '../support/link-states.ts'
import { sickCluster, TOPIC } from '../support/sick-cluster.ts'

it.each([
  // With this seed, the controller keeps its majority over the streams that it has opened.
  ["the controller's quorum port is blocked", 'running', ['1>0:quorum', '2>0:quorum']],
  ["the controller's quorum port takes no new connection", 'new', ['1>0:quorum', '2>0:quorum']],
  ['the node with the longest logs returns with a blocked Kafka port', 'restart', ['1>0:kafka', '2>0:kafka']],
  [
    'the controller loses one node, and cannot fetch from the other',
    'running',
    ['0>1:quorum', '1>0:quorum', '0>2:kafka'],
  ],
  [
    'the first broken link is blamed on the wrong end',
    'restart',
    ['0>1:quorum', '0>1:kafka', '1>2:quorum', '1>2:kafka'],
  ],
] as const)('serves with constant epochs if %s', async (_, onset, links) => {
  expect(await tryLinkState(stateOf(links), onset, { seed: 2 })).toEqual([])
})

it.each(ONSETS)('serves in a state that the commit chooses, with the onset "%s"', async (onset) => {
  const state = new SeededRandom(derivedSeed()).stream(onset).pick(DISTINCT_STATES.filter(hasConnectedPair))
  expect(await tryLinkState(state, onset), describeState(state)).toEqual([])
})

it('lists each state or its mirror image, and knows those that must serve', () => {
  expect(DISTINCT_STATES).toHaveLength((4_096 + 64) / 2)
  expect(hasConnectedPair(stateOf(['0>1:kafka', '2>0:quorum']))).toBe(true)
  expect(hasConnectedPair(stateOf(['0>1:kafka', '2>0:quorum', '1>2:kafka']))).toBe(false)
})

it('has a controller with one node down and a one-way link between the others', async () => {
  const { simulation, controller, log } = await sickCluster()
  const leader = await controller()
  const [down, follower] = [1, 2, 3].filter((id) => id !== leader)
  simulation.node(down).kill()
  simulation.links.block({ from: `node-${follower}`, to: `node-${leader}`, port: 9093 })
  await simulation.pass(20_000)
  // Its log is longer, so the other node cannot win an election.
  expect(
    log(leader)
      .match(/(is|is no longer) the active controller/g)
      .at(-1),
  ).toBe('is the active controller')
  expect(log(leader)).toContain(`Fenced broker ${follower}`)
})

it('sends the clients of two nodes away that are cut off together', async () => {
  const cluster = await sickCluster({ nodes: 5 })
  const { simulation } = cluster
  await cluster.create('spread', 20)
  await simulation.pass(1_000)
  for (const inside of ['node-4', 'node-5'])
    for (const outside of ['node-1', 'node-2', 'node-3']) {
      simulation.links.cut(inside, outside)
      simulation.links.cut(outside, inside)
    }
  await simulation.pass(8_000)
  for (const id of [4, 5]) expect(cluster.log(id)).toContain('Sending clients to other brokers')
  for (const id of [1, 2, 3]) expect(cluster.log(id)).not.toContain('Sending clients to other brokers')
})

it('keeps the clients of brokers that lack only the controller', async () => {
  const cluster = await sickCluster({ settings: { 'broker.session.timeout.ms': '2500' } })
  const hosts = ['node-1', 'node-2', 'node-3']
  for (const from of hosts) for (const to of hosts) cluster.simulation.links.block({ from, to, port: 9093 })
  expect(await cluster.load(15_000)).toBeLessThan(100)
  expect(cluster.partitions(TOPIC).every(({ isr }) => isr.length === 3)).toBe(true)
})

it('kafkajs continues when a leader that it reaches has moved', async () => {
  const cluster = await forwardingCluster()
  const { simulation } = cluster
  const application = await cluster.application({
    name: 'app',
    phase: 'faults',
    pauseMsMax: 40,
  })
  await simulation.pass(1_000)
  for (const other of ['node-2', 'node-3']) {
    simulation.links.block({ from: 'node-1', to: other, port: 9092 })
    simulation.links.block({ from: other, to: 'node-1', port: 9092 })
  }
  await simulation.pass(25_000)
  simulation.links.heal()

  expect(await application.stop()).toEqual([])
  expect(application.longestSendMs()).toBeLessThan(11_000)
})

it("gives no work to a broker that advertises another broker's address", async () => {
  const cluster = await sickCluster()
  const { simulation, run } = cluster
  const address = 'node-1:9092'
  await run(simulation.node(2).stop())
  simulation.node(2).ownSettings = { 'advertised.listeners': `PLAINTEXT://${address}` }
  await run(simulation.node(2).start())

  expect(await cluster.load(60_000)).toBeLessThan(10_000)
  expect(cluster.impairments()).toEqual({ 2: ['broker-unreachable'] })
  expect((await cluster.health(1)).brokenLinks).toMatchObject([
    { toNodeId: 2, address, reason: 'another broker responds at this address' },
  ])
  await cluster.expectEveryRecord()
})
