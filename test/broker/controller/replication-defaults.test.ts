/** The replication factor and min ISR that clusters of different shapes get without any config. */
import { expect, it } from 'vitest'
import { describePartitions } from '../../../src/client/admin/topics.ts'
import { alterReassignments, changeConfigs } from '../../../src/client/internal.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { hostTurn } from '../../../src/runtime/node/timers/host-turn.ts'
import { CLIENT_PORT, CONTROLLER_PORT, hostOf } from '../../../src/simulation/simulated-node.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { createTopic, readConfigs } from '../../client/admin-calls.ts'

type Role = 'broker' | 'controller' | 'broker,controller'
type Configs = Record<string, string>
const COMBINED = 'broker,controller'
const THREE: Role[] = [COMBINED, COMBINED, COMBINED]

/** A simulated cluster whose node n has `roles[n - 1]`. Controllers come first. */
function clusterOf(roles: readonly Role[]) {
  const settings: Configs = {}
  const nodes = roles.filter((role) => role !== 'broker').length
  const simulation = new Simulation({ seed: 1, nodes, settings, keepsLines: true, hostTurn })
  while (simulation.nodes.length < roles.length) simulation.join()
  const client = simulation.client('admin')
  const all = roles.map((_, index) => index + 1)

  async function start(ids = all, configs: Configs = {}): Promise<void> {
    const started: Promise<void>[] = []
    for (const id of ids) {
      const role = roles[id - 1] as Role
      const listeners = [
        ...(role === 'controller' ? [] : [`PLAINTEXT://${hostOf(id)}:${CLIENT_PORT}`]),
        ...(role === 'broker' ? [] : [`CONTROLLER://${hostOf(id)}:${CONTROLLER_PORT}`]),
      ]
      for (const name of Object.keys(settings)) delete settings[name]
      Object.assign(settings, configs, { 'process.roles': role, listeners: listeners.join() })
      started.push(simulation.node(id).start())
      await simulation.pass(1)
    }
    await simulation.settled(Promise.all(started))
  }

  /** Creates a topic and writes to it with acks=all. Returns its replication factor and min ISR. */
  async function create(name: string, replicationFactor = -1): Promise<number[]> {
    const layout = await createTopic(client, { name, partitions: 1, replicationFactor, configs: {} })
    await new Producer(client).send(name, [{ key: null, value: Buffer.from('v') }])
    const configs = await readConfigs(client, 'topic', name)
    return [
      layout.replicationFactor,
      Number(configs.find((one) => one.name === 'min.insync.replicas')?.value),
    ]
  }

  return {
    simulation,
    client,
    start,
    create: (name: string, factor?: number) => simulation.settled(create(name, factor)),
    isrOf: async (name: string) => (await simulation.settled(describePartitions(client, name)))[0]?.isrNodes,
    remedies: () => simulation.transcript.lines.filter((line) => /run: sluice|unset/.test(line)).join('\n'),
    async restart(configs: Configs): Promise<void> {
      for (const node of simulation.nodes) node.kill()
      await start(all, configs)
    },
  }
}

it.each<[Role[], number[]]>([
  [[COMBINED], [1, 1]],
  [THREE, [3, 2]],
  [
    [COMBINED, 'broker', 'broker', 'broker'],
    [3, 2],
  ],
  [
    ['controller', 'broker', 'broker', 'broker'],
    [3, 2],
  ],
  [
    ['controller', 'controller', 'controller', 'broker'],
    [1, 1],
  ],
  [
    ['controller', 'controller', 'controller', 'broker', 'broker'],
    [2, 1],
  ],
  [
    ['controller', 'controller', 'controller', 'broker', 'broker', 'broker'],
    [3, 2],
  ],
  [
    ['controller', COMBINED, COMBINED],
    [2, 1],
  ],
  [
    ['controller', 'controller', COMBINED],
    [1, 1],
  ],
])('roles %j give replication factor and min ISR %j', async (roles, expected) => {
  const cluster = clusterOf(roles)
  await cluster.start()
  expect(await cluster.create('t')).toEqual(expected)
  expect(await cluster.create('single', 1)).toEqual([1, expected[1]])
  const described = await cluster.simulation.settled(
    readConfigs(cluster.client, 'broker', String(roles.length)),
  )
  expect(described.find(({ name }) => name === 'default.replication.factor')?.value).toBe(String(expected[0]))
  expect(cluster.remedies()).toBe('')
})

it.each(['is down', 'has never started'])('a topic gets three replicas while a broker %s', async (state) => {
  const cluster = clusterOf(THREE)
  await cluster.start(state === 'is down' ? [1, 2, 3] : [1, 2])
  if (state === 'is down') await cluster.simulation.settled(cluster.simulation.node(3).stop())
  expect(await cluster.create('t')).toEqual([3, 2])
  expect(await cluster.isrOf('t')).toHaveLength(2)
  await cluster.start([3])
  await cluster.simulation.pass(5_000)
  expect(await cluster.isrOf('t')).toHaveLength(3)
})

it('static configs replace the defaults', async () => {
  const cluster = clusterOf(THREE)
  await cluster.start([1, 2, 3], { 'default.replication.factor': '1', 'min.insync.replicas': '1' })
  expect(await cluster.create('t')).toEqual([1, 1])
  expect(cluster.remedies()).toBe('')
})

it('configs that only the brokers have take effect or are warned of', async () => {
  const cluster = clusterOf(['controller', 'broker', 'broker', 'broker'])
  await cluster.start([1])
  await cluster.start([2, 3, 4], { 'default.replication.factor': '2', 'min.insync.replicas': '1' })
  expect(await cluster.create('t')).toEqual([2, 2])
  expect(cluster.remedies()).toContain('--set min.insync.replicas=1')
})

it.each<[Configs, string]>([
  [{}, 'The cluster has min.insync.replicas=1'],
  [{ 'min.insync.replicas': '2' }, 'Static config min.insync.replicas has no effect'],
])('a stored min ISR of 1 survives a restart with %j, with a warning', async (configs, warning) => {
  const cluster = clusterOf(THREE)
  await cluster.start([1, 2, 3], { 'min.insync.replicas': '1' })
  await cluster.restart(configs)
  expect(await cluster.create('t')).toEqual([3, 1])
  expect(cluster.remedies()).toContain(warning)
  expect(cluster.remedies()).toContain('sluice config alter "" -t broker --set min.insync.replicas=2')
})

it('a cluster that grows to three brokers needs no remedy', async () => {
  const cluster = clusterOf([COMBINED, 'broker', 'broker'])
  await cluster.start([1])
  expect(await cluster.create('early')).toEqual([1, 1])
  await cluster.start([2, 3])
  await cluster.simulation.pass(5_000)
  expect(await cluster.create('late')).toEqual([3, 2])
  expect(await cluster.isrOf('early')).toHaveLength(3)
  expect(cluster.remedies()).toBe('')
})

it('logs that durability is relaxed', async () => {
  const cluster = clusterOf([COMBINED])
  await cluster.start([1], { 'log.flush.interval.ms': '1000' })
  expect(cluster.remedies()).toContain('Durability is relaxed')
})

it('logs once on each node when a topic loses its spare replica', async () => {
  const { simulation, client, start, create } = clusterOf(THREE)
  const countOf = (topic: string) =>
    simulation.transcript.lines.filter((line) => line.includes(`to ${topic} stop whenever`)).length
  const setMinIsr = (type: 'topic' | 'broker', name: string, value: string) =>
    simulation.settled(
      changeConfigs(client, type, name, [{ kind: 'set', name: 'min.insync.replicas', value }]),
    )
  await start()
  await create('two', 2)
  for (const name of ['altered', 'shrunk', 'inheriting']) await create(name)
  expect(['two', 'altered'].map(countOf)).toEqual([3, 0])

  await setMinIsr('topic', 'altered', '3')
  await simulation.settled(alterReassignments(client, [{ topic: 'shrunk', partition: 0, replicas: [1, 2] }]))
  await setMinIsr('broker', '', '3')
  expect(['two', 'altered', 'shrunk', 'inheriting'].map(countOf)).toEqual([3, 3, 3, 3])
})
