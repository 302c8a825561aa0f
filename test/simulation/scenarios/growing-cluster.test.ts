/** The default replication factor and minimum ISR follow a cluster that grows. Explicit values stay. */
import { expect, it } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { markedTopicIds } from '../../../src/coordination/metadata/replication-defaults.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { ensureCompactedTopic } from '../../../src/services/common/compacted-topic.ts'
import { sickCluster } from '../support/sick-cluster.ts'

const MIN_ISR = 'min.insync.replicas'

/** A single node, whose topic `early` has the default factor and `single` an explicit one. */
async function singleNode(settings = {}) {
  const cluster = await sickCluster({ nodes: 1, settings: { 'balancer.enable': 'false', ...settings } })
  const { simulation, run } = cluster
  const client = new Client(cluster.client)
  const { admin } = client
  await run(
    admin.createTopics([
      { name: 'early', partitions: 2 },
      { name: 'single', replicationFactor: 1 },
    ]),
  )

  return {
    ...cluster,
    client,
    admin,
    marks: () => [...markedTopicIds(simulation.node(1).image)].length,
    inSync: (topic: string) => cluster.partitions(topic).map(({ isr }) => isr.length),
    /** With `isStuck`, the new broker cannot create the logs of `early`. */
    async join({ isStuck = false } = {}) {
      const node = simulation.join()
      if (isStuck)
        node.disk.fault = (operation, path) =>
          operation === 'makeDirectory' && path.includes('early') ? 'ENOSPC' : null
      await simulation.start()
      await simulation.pass(5_000)
      return node
    },
    async minIsr() {
      const [{ configs }] = await run(admin.describeConfigs([{ type: 'topic', name: 'early' }]))
      return Number(configs[MIN_ISR].value)
    },
  }
}

it('adds a replica with each broker up to three, and then raises the minimum ISR', async () => {
  const cluster = await singleNode()
  await cluster.run(ensureCompactedTopic(cluster.client, { name: 'state', replicationFactor: 3 }, silentLog))
  const state = async () => ({
    early: cluster.inSync('early'),
    state: cluster.inSync('state'),
    single: cluster.inSync('single'),
    minIsr: await cluster.minIsr(),
  })

  await cluster.join()
  expect(await state()).toEqual({ early: [2, 2], state: [2], single: [1], minIsr: 1 })
  for (const _ of [3, 4]) {
    await cluster.join()
    expect(await state()).toEqual({ early: [3, 3], state: [3], single: [1], minIsr: 2 })
  }
  expect(await cluster.attempt('single', 0, 10)).toBe('OK')
  expect(cluster.marks()).toBe(0)
  expect(cluster.log(1)).not.toMatch(/Writes to .*early|acks=all can succeed/)
})

it('takes writes while the third replica is being added and the second is down', async () => {
  const cluster = await singleNode()
  const second = await cluster.join()
  const third = await cluster.join({ isStuck: true })
  second.kill()
  await cluster.simulation.pass(15_000)
  expect({ write: await cluster.attempt('early', 0, 10), minIsr: await cluster.minIsr() }).toEqual({
    write: 'OK',
    minIsr: 1,
  })

  third.repairDisk()
  await cluster.simulation.start()
  await cluster.simulation.pass(30_000)
  expect({ early: cluster.inSync('early'), minIsr: await cluster.minIsr() }).toEqual({
    early: [3, 3],
    minIsr: 2,
  })
})

it('waits with the minimum ISR until a topic with two explicit replicas can meet it', async () => {
  const cluster = await singleNode()
  const second = await cluster.join()
  await cluster.create('pair', 1, {}, 2)
  second.kill()
  await cluster.join()
  await cluster.simulation.pass(15_000)
  expect(await cluster.attempt('pair', 0, 10)).toBe('OK')

  await cluster.simulation.start()
  await cluster.simulation.pass(15_000)
  expect({ pair: cluster.inSync('pair'), minIsr: await cluster.minIsr() }).toEqual({ pair: [2], minIsr: 2 })
})

it('keeps static values', async () => {
  const cluster = await singleNode({ 'default.replication.factor': '1', [MIN_ISR]: '1' })
  for (const _ of [2, 3]) await cluster.join()
  expect({ early: cluster.inSync('early'), minIsr: await cluster.minIsr() }).toEqual({
    early: [1, 1],
    minIsr: 1,
  })
})

it('keeps a minimum ISR that an operator has set, and a factor whose rise was cancelled', async () => {
  const cluster = await singleNode()
  const { admin, run } = cluster
  await run(admin.alterConfigs([{ type: 'broker', name: '', set: { [MIN_ISR]: '1' } }]))
  const second = await cluster.join({ isStuck: true })
  await run(
    admin.alterReassignments([0, 1].map((partition) => ({ topic: 'early', partition, replicas: null }))),
  )
  second.repairDisk()
  await cluster.join()
  expect({ early: cluster.inSync('early'), minIsr: await cluster.minIsr() }).toEqual({
    early: [1, 1],
    minIsr: 1,
  })
})

it('remembers the defaults across a restart, and forgets that of a deleted topic', async () => {
  const cluster = await singleNode()
  await cluster.run(cluster.admin.createTopics([{ name: 'brief' }]))
  await cluster.run(cluster.admin.deleteTopics(['brief']))
  expect(cluster.marks()).toBe(1)

  await cluster.run(cluster.simulation.node(1).stop())
  for (const _ of [2, 3]) await cluster.join()
  expect({ early: cluster.inSync('early'), minIsr: await cluster.minIsr() }).toEqual({
    early: [3, 3],
    minIsr: 2,
  })
})
