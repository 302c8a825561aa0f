/** `sluice cluster health` in a simulated cluster. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { quorumOf } from '../../src/client/admin/cluster/cluster.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { openSimulation } from '../../src/embedded/virtual/open-simulation.ts'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'
import { sluiceIn } from './simulated-terminal.ts'

async function healthOf(world, flags = '') {
  const startMs = world.nowMs
  const { output, errors, exitCode } = await sluiceIn(world, `cluster health -o json${flags}`)
  expect(world.nowMs - startMs).toBeLessThan(4_500)
  return { exitCode, errors, ...JSON.parse(output || '{}') }
}

const obstaclesOf = ({ nodes }) => nodes.map(({ restartObstacle }) => restartObstacle)

it('names a node that is down and its partitions, and passes again when it is back', async () => {
  await using world = await startSimulation({ nodes: 3, topics: ['orders'] })
  const healthy = await healthOf(world)
  expect(healthy).toMatchObject({ exitCode: 0, isHealthy: true, problems: [], partitions: [] })
  expect(obstaclesOf(healthy)).toEqual([null, null, null])
  await world.kill(2)
  await world.advance('3s')
  const degraded = await healthOf(world)
  expect(degraded).toMatchObject({
    exitCode: 1,
    problems: ['Node 2 is down.', '1 partition is under-replicated.'],
    partitions: [{ topic: 'orders', partition: 0, state: 'under-replicated' }],
  })
  const needed = 'the quorum needs it while these voters are down: 2'
  expect(obstaclesOf(degraded)).toEqual([needed, null, needed])
  expect((await sluiceIn(world, 'cluster health')).output).toMatch(
    /^Unhealthy\n- Node 2 is down\.[\s\S]*orders +0 +under-replicated/,
  )
  await world.restart(2)
  await world.advance('5s')
  expect((await healthOf(world)).exitCode).toBe(0)
})

it('tells offline partitions from those below min ISR, and protects the last replicas in sync', async () => {
  await using world = await startSimulation({ nodes: 5 })
  for (const [topic, replicas] of [
    ['one', '5'],
    ['two', '1,5'],
    ['three', '2,3,5'],
  ]) {
    await sluiceIn(world, `topic create ${topic} -p 1 -r 1 --config min.insync.replicas=2`)
    await sluiceIn(world, `partition reassign ${topic} --to ${replicas} --exactly --execute`)
  }
  await world.kill(5)
  await world.advance('5s')
  const health = await healthOf(world)
  expect(health.partitions.map(({ topic, state }) => `${topic} ${state}`)).toEqual([
    'one offline',
    'two under-min-isr',
    'three under-replicated',
  ])
  const needed = 'partitions that need it for their min ISR: 1'
  expect(obstaclesOf(health)).toEqual([needed, needed, needed, null, null])
})

const cases = ['kill', 'partition'].flatMap((fault) => [1, 2, 3].map((survivor) => [fault, survivor]))

it.each(cases)('reports a lost quorum after a %s, on node %i', async (fault, survivor) => {
  await using world = await startSimulation({ nodes: 3 })
  const others = world.nodes.filter((id) => id !== survivor)
  if (fault === 'kill') for (const id of others) await world.kill(id)
  else await world.partition([1], [2], [3])
  await world.advance(fault === 'kill' ? 100 : 2_100)
  const health = await healthOf(world, ` --bootstrap node-${survivor}:9092`)
  expect(health).toMatchObject({ exitCode: 1, reportingNodeId: survivor })
  expect(health.quorumProblem).toContain(
    fault === 'kill' ? `reaches 1 of 3 voters (down: ${others.join(', ')})` : 'No controller quorum',
  )
  expect(obstaclesOf(health)).not.toContain(null)
})

describe('with a broken link', () => {
  async function start() {
    const { cluster: world, simulation } = await openSimulation({ nodes: 3, topics: ['orders'] }, hostTurn)
    onTestFinished(() => world.close())
    const controller = (await world.settled(quorumOf(world.client()))).quorum.leaderId
    const [one, other] = world.nodes.filter((id) => id !== controller)
    const cut = (a, b) => {
      simulation.links.cut(a, b)
      simulation.links.cut(b, a)
    }
    return { world, controller, one, other, cut, simulation }
  }

  it.each(['the controller', 'both others'])(
    'names a node that is cut off from %s, whichever node it asks first',
    async (peers) => {
      const { world, controller, one, other, cut } = await start()
      const lost = peers === 'the controller' ? [controller] : [controller, other]
      for (const peer of lost) cut(`node-${one}`, `node-${peer}`)
      await world.advance('20s')

      for (const asked of world.nodes) {
        const health = await healthOf(world, ` --bootstrap node-${asked}:9092`)
        expect(health).toMatchObject({ exitCode: 1, quorumProblem: null })
        expect(health.problems.filter((problem) => problem.startsWith('Node'))).toEqual([
          `Node ${one} is running, but cut off from the controller.`,
        ])
        expect(health.nodes.map(({ isUp }) => isUp)).toEqual(world.nodes.map((id) => id !== one))
      }
    },
  )

  it.each([
    ['quorum', 9093],
    ['Kafka', 9092],
  ])('names the direction of a blocked %s port, whichever node it asks first', async (name, port) => {
    const { world, controller, one, other, simulation } = await start()
    for (const from of [one, other])
      simulation.links.block({ from: `node-${from}`, to: `node-${controller}`, port })
    await world.advance('25s')

    for (const asked of world.nodes) {
      const { warnings, problems, brokenLinks } = await healthOf(world, ` --bootstrap node-${asked}:9092`)
      const address = `node-${controller}:${port}`
      expect(brokenLinks).toMatchObject(
        [one, other].map((fromNodeId) => ({ fromNodeId, toNodeId: controller, port: name, address })),
      )
      expect(warnings.join()).toContain(
        `Node ${one} cannot connect to the ${name} port of node ${controller} at ${address}: `,
      )
      expect(problems.join()).not.toMatch(/is down|No controller quorum/)
    }
  })

  it('does not call the port of a dead node a broken link', async () => {
    const { world, one, simulation } = await start()
    simulation.node(one).kill()
    await world.advance('10s')
    const { problems, brokenLinks } = await healthOf(world)
    expect({ problem: problems[0], brokenLinks }).toEqual({
      problem: `Node ${one} is down.`,
      brokenLinks: [],
    })
  })

  it('warns of a node that only the CLI cannot reach', async () => {
    const { world, one, cut } = await start()
    const client = world.client('cli')
    cut('cli', `node-${one}`)
    world.client = () => client
    const health = await healthOf(world)
    expect(health).toMatchObject({
      exitCode: 0,
      warnings: [
        `Cannot reach node ${one} from here at its advertised address node-${one}:9092: no response`,
      ],
    })
    expect(health.nodes.map(({ isReachable }) => isReachable)).toEqual(world.nodes.map((id) => id !== one))
    expect(health.isReachable).toBe(false)
  })
})

it('warns of nodes whose advertised address leads to another node', async () => {
  const configs = { 'advertised.listeners': 'PLAINTEXT://node-1:9092' }
  await using world = await startSimulation({ nodes: 2, configs })
  expect((await healthOf(world)).warnings).toContain(
    'Cannot reach node 2 from here at its advertised address node-1:9092: node 1 responds there',
  )
})

it.each([1, 2, 3])('protects the other voters until node %i can vote with its new disk', async (wiped) => {
  const { cluster, simulation } = await openSimulation({ nodes: 3 }, hostTurn)
  await using world = cluster
  const admin = world.client()
  const directoryOfVoter = async () => {
    const { currentVoters } = (await world.settled(quorumOf(admin))).quorum
    return currentVoters.find(({ replicaId }) => replicaId === wiped)?.replicaDirectoryId
  }
  await world.advance('3s')
  const lost = await directoryOfVoter()
  simulation.node(wiped).wipe()
  // The node is ready between two of the controller's checks of the voters.
  await world.advance(5_100)
  await world.restart(wiped)

  // The voter set first names the lost directory, and then lacks the node.
  const phases = new Set()
  for (;;) {
    const reports = []
    for (const id of world.nodes) reports.push(await healthOf(world, ` --bootstrap node-${id}:9092`))
    const directory = await directoryOfVoter()
    if (directory !== undefined && directory !== lost) break
    phases.add(directory)
    for (const { problems, nodes } of reports) {
      expect(problems).toContain(`Node ${wiped} has a new disk, and cannot vote yet.`)
      const needed = `the quorum needs it until these nodes can vote again: ${wiped}`
      expect(obstaclesOf({ nodes })).toEqual(world.nodes.map((id) => (id === wiped ? null : needed)))
    }
    await world.advance(10)
  }
  expect([...phases]).toEqual([lost, undefined])

  await world.advance('1s')
  const health = await healthOf(world)
  expect(health.exitCode).toBe(0)
  expect(obstaclesOf(health)).toEqual([null, null, null])
})

it('applies ACLs to the health and to the balancer', async () => {
  const configs = { 'authorizer.class.name': 'StandardAuthorizer', 'allow.everyone.if.no.acl.found': true }
  await using world = await startSimulation({ nodes: 3, topics: ['open', 'secret'], configs })
  const errorsOf = async (words) => (await sluiceIn(world, words)).errors
  await sluiceIn(world, 'acl add alice --topic secret --operation describe')
  await sluiceIn(world, 'acl add * --cluster --operation describe,cluster-action')
  await world.kill(3)
  await world.advance('3s')
  expect(await healthOf(world)).toMatchObject({ underReplicatedCount: 2, partitions: [{ topic: 'open' }] })
  expect(await errorsOf('cluster balance')).toBe('')
  expect(await errorsOf('cluster balance --execute')).toContain('CLUSTER_AUTHORIZATION_FAILED')
  await using closed = await startSimulation({ configs })
  await sluiceIn(closed, 'acl add * --cluster --operation cluster-action')
  for (const words of ['cluster health', 'cluster balance'])
    expect((await sluiceIn(closed, words)).errors).toContain('CLUSTER_AUTHORIZATION_FAILED')
})

it('calls a single node healthy and safe to restart', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  await world.advance('10s')
  expect(await healthOf(world)).toMatchObject({ exitCode: 0, nodes: [{ isUp: true, restartObstacle: null }] })
})
