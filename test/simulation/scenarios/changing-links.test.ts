/** Broken links that meet another fault, or the hold of an earlier one. `simulate:links` starts each state from a healthy cluster. */

import { expect, it } from 'vitest'
import { Producer } from '../../../src/client/internal.ts'
import { itIsKnownToFail } from '../../support/known-failure.ts'
import { sickCluster } from '../support/sick-cluster.ts'

type Cluster = Awaited<ReturnType<typeof sickCluster>>
const KAFKA_PORT = 9092
const QUORUM_PORT = 9093

function block({ simulation }: Cluster, from: number, to: number, port: number): void {
  simulation.links.block({ from: `node-${from}`, to: `node-${to}`, port })
}

function isolateKafkaPort(cluster: Cluster, id: number): void {
  for (const other of [1, 2, 3].filter((one) => one !== id)) {
    block(cluster, other, id, KAFKA_PORT)
    block(cluster, id, other, KAFKA_PORT)
  }
}

/** Starts a write to every partition each second, and returns when the first has succeeded. */
async function msUntilServed(cluster: Cluster, limitMs: number): Promise<number> {
  const client = cluster.simulation.client('application', { requestTimeoutMs: 2_000 })
  const records = cluster.partitions().map((_, partition) => ({ partition, value: 'probe' }))
  let hasServed = false
  let waitedMs = 0
  for (; waitedMs < limitMs && !hasServed; waitedMs += 1_000) {
    new Producer(client).send('orders', records).then(
      () => (hasServed = true),
      () => {},
    )
    await cluster.simulation.pass(1_000)
  }
  return waitedMs
}

async function flap(cluster: Cluster, id: number, times: number): Promise<void> {
  for (let round = 1; round <= times; round++) {
    if (round > 1) await cluster.untilWell(400_000)
    isolateKafkaPort(cluster, id)
    await cluster.until('it is demoted', 30_000, () => cluster.impairments()[id] !== undefined)
    await cluster.simulation.pass(1_000)
    cluster.simulation.links.heal()
  }
  await cluster.simulation.pass(3_000)
}

it('a controller with a full disk gives way if one voter cannot reach its quorum port', async () => {
  const cluster = await sickCluster()
  const controller = await cluster.controller()
  const [cutOff] = [1, 2, 3].filter((id) => id !== controller)
  cluster.simulation.node(controller).fillDisk()
  await cluster.until('it is full', 30_000, () => cluster.impairments()[controller] !== undefined)
  await cluster.simulation.pass(2_000)
  block(cluster, cutOff, controller, QUORUM_PORT)
  await cluster.simulation.pass(8_000)
  expect(await msUntilServed(cluster, 20_000)).toBeLessThan(20_000)
})

it('a broker in its hold replaces one that dies', async () => {
  const cluster = await sickCluster()
  await flap(cluster, 1, 4)
  cluster.simulation.node(3).kill()
  expect(await msUntilServed(cluster, 20_000)).toBeLessThan(20_000)
})

it('a broker in its hold replaces one whose links break', async () => {
  const cluster = await sickCluster()
  await flap(cluster, 1, 4)
  isolateKafkaPort(cluster, 3)
  expect(await msUntilServed(cluster, 20_000)).toBeLessThan(20_000)
})

it('a broker in its hold serves with a restarted one, while the leader is unreachable', async () => {
  const cluster = await sickCluster()
  await flap(cluster, 1, 4)
  cluster.simulation.node(2).kill()
  await cluster.simulation.pass(5_000)
  isolateKafkaPort(cluster, 3)
  await cluster.run(cluster.simulation.node(2).start())
  expect(await msUntilServed(cluster, 20_000)).toBeLessThan(20_000)
})

it('brokers whose clients use all of max.connections keep their roles', async () => {
  const settings = { 'max.connections': '40', 'log.verification.interval.ms': '10000' }
  const cluster = await sickCluster({ settings })
  const { simulation } = cluster
  for (let index = 0; index < 120; index++) {
    const bootstrap = [`node-${(index % 3) + 1}:${KAFKA_PORT}`]
    simulation
      .client(`idle-${index}`, { bootstrap })
      .refresh(['orders'])
      .catch(() => {})
  }
  await simulation.pass(2_000)
  cluster.changes.length = 0

  // The background check opens a connection to the leader, which is rejected. Those of replication still work.
  await simulation.pass(25_000)
  expect({ impairments: cluster.impairments(), changes: cluster.changes }).toEqual({
    impairments: {},
    changes: [],
  })
})

// A known limit: the restarted broker could not fetch from it, so the link counts as broken.
itIsKnownToFail(
  'a broker that leads nothing and whose clients use all of max.connections stays in the ISR',
  "{ '3': [ 'broker-unreachable' ] }",
  async () => {
    const settings = { 'max.connections': '40', 'auto.leader.rebalance.enable': 'false' }
    const cluster = await sickCluster({ settings })
    const { simulation } = cluster
    const restart = async (id: number): Promise<void> => {
      await cluster.run(simulation.node(id).stop())
      await cluster.run(simulation.node(id).start())
    }
    await restart(3)
    await cluster.untilWell()
    await simulation.pass(3_000)
    for (let index = 0; index < 45; index++)
      simulation
        .client(`idle-${index}`, { bootstrap: ['node-3:9092'] })
        .refresh(['orders'])
        .catch(() => {})
    await simulation.pass(2_000)

    await restart(2)
    await simulation.pass(15_000)
    expect(cluster.impairments()).toEqual({})
  },
)
