/** `sluice cluster restart` in a simulated cluster. The operator's command is a function of the test. */
import { expect, it, onTestFinished } from 'vitest'
import { planRestart } from '../../src/cli/cluster/restart/plan.ts'
import { quorumOf } from '../../src/client/admin/cluster/cluster.ts'
import { clusterHealth } from '../../src/client/admin/cluster/health.ts'
import { openSimulation } from '../../src/embedded/virtual/open-simulation.ts'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'
import { errorsAsText, sluiceIn, streamOf } from './simulated-terminal.ts'

/** That of a new cluster with three brokers. */
const GATEWAY = 1

/** By default, the gateway of three nodes is also the controller. */
async function start({ movesController = true, ...options } = {}) {
  const { cluster: world, simulation } = await openSimulation(
    { nodes: 3, topics: ['orders'], ...options },
    hostTurn,
  )
  onTestFinished(() => world.close())
  const admin = world.client()
  const fetchController = async () => (await quorumOf(admin)).quorum.leaderId
  const restart = async (id) => {
    if (simulation.node(id).isRunning) await simulation.node(id).stop()
    await simulation.node(id).start()
  }
  let controller = await world.settled(fetchController())
  while (movesController && world.nodes.length === 3 && controller !== GATEWAY) {
    await world.settled(restart(controller))
    await world.advance('15s')
    controller = await world.settled(fetchController())
  }

  /** `act` stands for the command, and may return its failure. */
  const sluice = async (flags, act = restart, terminal = {}) => {
    const ran = []
    const run = async (command) => {
      const id = Number(/\d+$/.exec(command)[0])
      ran.push(id)
      return (await act(id)) ?? null
    }
    const words = flags[0] === 'cluster' ? flags : ['cluster', 'restart', '--run', 'restart {id}', ...flags]
    return { ...(await sluiceIn(world, words, streamOf(), terminal, undefined, run)), ran }
  }
  const [first, second] = world.nodes.filter((id) => id !== controller)
  return { world, simulation, admin, fetchController, restart, sluice, first, second, controller }
}

/** The arguments of the commands that a report advises. */
const advisedIn = (errors) =>
  [...errorsAsText(errors).matchAll(/^ {2}sluice (.*)$/gm)].map(([, line]) =>
    line.match(/'[^']*'|\S+/g).map((word) => word.replaceAll("'", '')),
  )

it.each(['stop', 'kill'])(
  'restarts each node after a %s only when the previous one is in sync',
  async (how) => {
    const { simulation, admin, sluice, first, second, controller } = await start()
    const unhealthy = []
    const result = await sluice([], async (id) => {
      const health = await admin.retrying(() => clusterHealth(admin, 5_000))
      unhealthy.push(...health.nodes.filter((node) => !node.isUp || node.outOfSyncCount > 0))
      await simulation.node(id)[how]()
      // Like systemctl, the command returns before the node is ready.
      void admin.pause(1_000).then(() => simulation.node(id).start())
    })

    expect(result).toMatchObject({ exitCode: 0, ran: [first, second, controller] })
    expect(result.output).toBe(
      result.ran
        .map((id, index) => `Node ${id} restarted, and is back in sync (${index + 1} of 3)\n`)
        .join(''),
    )
    expect(unhealthy).toEqual([])
    expect(simulation.nodes.map((node) => node.isRunning)).toEqual([true, true, true])
  },
)

it('does not stop a voter while the others cannot reach each other', async () => {
  const { world, simulation, sluice, first, second, controller } = await start()
  for (const from of [second, controller])
    simulation.links.block({ from: `node-${from}`, to: `node-${first}`, port: 9093 })
  await world.advance('25s')
  const obstacle = `the quorum needs it while node ${second} cannot connect to the quorum port of node ${first}`

  const only = ['--only', `${controller}`]
  expect((await sluice([...only, '--dry-run'])).output).toContain(`no: ${obstacle}`)
  expect(await sluice([...only, '--timeout', '10s'])).toMatchObject({
    exitCode: 1,
    ran: [],
    errors: expect.stringContaining(obstacle),
  })
  // The node behind the broken links may need a restart to get its correct address.
  expect((await sluice(['--only', `${first}`, '--dry-run'])).output).toMatch(/yes\n/)

  simulation.links.heal()
  expect(await sluice(only)).toMatchObject({ exitCode: 0, ran: [controller] })
})

it('restarts one of five voters while a link between two others is broken', async () => {
  const { world, simulation, sluice, first, second, controller } = await start({ nodes: 5 })
  simulation.links.block({ from: `node-${first}`, to: `node-${second}`, port: 9093 })
  simulation.links.block({ from: `node-${second}`, to: `node-${first}`, port: 9093 })
  await world.advance('25s')
  expect((await sluiceIn(world, 'cluster health')).output).toContain('cannot connect to the quorum port')
  expect(await sluice(['--only', `${controller}`])).toMatchObject({ exitCode: 0, ran: [controller] })
})

it('restarts the gateway after the controller, so that its clients move once', async () => {
  const { sluice, controller } = await start({ movesController: false })
  expect(controller).not.toBe(GATEWAY)
  expect((await sluice([])).ran.slice(1)).toEqual([controller, GATEWAY])
})

it('restarts the controller last when it changes on the way', async () => {
  const { simulation, fetchController, restart, sluice, first } = await start({ nodes: 5 })
  const controllers = []
  const { ran, exitCode } = await sluice([], async (id) => {
    controllers.push(await fetchController())
    // While this node is down, it cannot win the election.
    await simulation.node(id).stop()
    if (id === first) await restart(controllers[0])
    await restart(id)
  })
  expect(exitCode).toBe(0)
  expect(controllers[1]).not.toBe(controllers[0])
  expect(ran.at(-1)).toBe(controllers[1])
  expect(ran.toSorted()).toEqual([1, 2, 3, 4, 5])
})

it('stops if the command leaves the node running, and can skip that node', async () => {
  const { sluice, first, second, controller } = await start()
  const stopped = await sluice([], async () => {})
  expect(stopped).toMatchObject({ exitCode: 1, output: '', ran: [first] })
  expect(stopped.errors).toContain(
    `stopped at node ${first}: it is not restarted after 30 s: the command succeeded, but the node kept running`,
  )
  expect(await sluice(advisedIn(stopped.errors)[1])).toMatchObject({ exitCode: 0, ran: [second, controller] })
})

it('waits for a node that stops after the command has returned', async () => {
  const { admin, restart, sluice, first } = await start()
  const later = async (id) => void admin.pause(10_000).then(() => restart(id))
  expect(await sluice(['--only', `${first}`], later)).toMatchObject({ exitCode: 0, ran: [first] })
})

it('does not take a freeze for a restart', async () => {
  const { simulation, admin, sluice } = await start()
  const freeze = async (id) => {
    simulation.node(id).freeze(admin.world.clock.monotonicMs() + 45_000)
    await admin.pause(50_000)
  }
  expect(await sluice(['--timeout', '5s'], freeze)).toMatchObject({
    output: '',
    errors: expect.stringContaining('kept running'),
  })
})

it('can continue although the only bootstrap broker has stayed down', async () => {
  const { simulation, sluice, first } = await start()
  const stopped = await sluice(['--bootstrap', `node-${first}:9092`, '--timeout', '5s'], (id) =>
    simulation.node(id).stop(),
  )
  expect(stopped).toMatchObject({ exitCode: 1, ran: [first] })
  const resume = advisedIn(stopped.errors)[0].map((word) => (word === '5s' ? '1m' : word))
  expect((await sluice(resume)).ran).toHaveLength(3)
})

it('does not take a connection that idles during a slow command for a restart', async () => {
  const { admin, sluice } = await start({ configs: { 'connections.max.idle.ms': 5_000 } })
  expect((await sluice(['--timeout', '1s'], () => admin.pause(20_000))).errors).toContain('kept running')
})

it.each([
  ['fails', 'exit code 3', 'its command failed with exit code 3'],
  ['leaves it down', null, 'it is not back in sync after 20 s: Node \\d is down.'],
])('stops at a node whose command %s, and continues with it', async (_what, failure, reason) => {
  const { simulation, restart, sluice, first, second, controller } = await start()
  const stopped = await sluice(['--timeout', '20s', '--only=1,2', '--only', '3', '--json'], async (id) => {
    if (id === first) return restart(id)
    await simulation.node(id).stop()
    return failure
  })
  expect(stopped).toMatchObject({ exitCode: 1, ran: [first, second] })
  expect(JSON.parse(stopped.output)).toEqual([
    { node: first, nodeIds: [first], command: `restart ${first}`, wasDown: false },
  ])
  expect(stopped.errors).toMatch(new RegExp(`stopped at node ${second}: ${reason}`))

  // Skipping a node that is down must not stop a second one.
  const [resume, skip] = advisedIn(stopped.errors)
  const skipped = await sluice(skip)
  expect(skipped).toMatchObject({ exitCode: 1, ran: [] })
  expect(skipped.errors).toContain(`it is not safe to stop after 20 s: the quorum needs it`)
  expect(advisedIn(skipped.errors)).toEqual([skip])

  expect(JSON.parse((await sluice(resume)).output)).toMatchObject([
    { node: second, wasDown: true },
    { node: controller, wasDown: false },
  ])
})

it('starts with a node that is down, and does not call that a restart', async () => {
  const { world, sluice, first, second, controller } = await start()
  await world.kill(second)
  await world.advance('3s')
  const { ran, output } = await sluice([])
  expect(ran).toEqual([second, first, controller])
  expect(output).toContain(`Node ${second} was down, and is back in sync (1 of 3)`)
})

it.each([
  ['a command', (admin) => admin.pause(60_000)],
  ['a wait', async () => {}],
])('accounts for its work after Ctrl-C during %s', async (_when, rest) => {
  const { simulation, admin, restart, sluice, first, second, controller } = await start()
  const handlers = {}
  const act = async (id) => {
    if (id === first) return restart(id)
    await simulation.node(id).stop()
    void admin.pause(3_000).then(handlers.SIGINT)
    return rest(admin)
  }
  const stopped = await sluice([], act, { onSignal: (name, handler) => (handlers[name] = handler) })
  expect(stopped).toMatchObject({
    exitCode: 130,
    output: `Node ${first} restarted, and is back in sync (1 of 3)\n`,
  })
  expect(stopped.errors).toContain(`stopped at node ${second}: interrupted after its command had started`)
  expect(await sluice(advisedIn(stopped.errors)[0])).toMatchObject({ exitCode: 0, ran: [second, controller] })
})

it('stops one node at a time when two run at once', async () => {
  const { admin, restart, sluice, first, second } = await start()
  const events = []
  // The command outlasts a reservation that is not renewed.
  const slowly = async (id) => {
    events.push(`begin ${id}`)
    await admin.pause(40_000)
    await restart(id)
    events.push(`end ${id}`)
  }
  const results = await Promise.all([first, second].map((id) => sluice(['--only', `${id}`], slowly)))
  expect(results.map(({ exitCode }) => exitCode)).toEqual([0, 0])
  expect(events.map((event) => event.split(' ')[0])).toEqual(['begin', 'end', 'begin', 'end'])
})

it('keeps its reservation when the controller changes', async () => {
  const { admin, restart, sluice, first, second, controller } = await start()
  const isReserved = Promise.withResolvers()
  const holder = sluice(['--only', `${first}`], async (id) => {
    await restart(controller)
    isReserved.resolve()
    await admin.pause(90_000)
    await restart(id)
  })
  await isReserved.promise
  const other = await sluice(['--only', `${second}`, '--timeout', '60s'])
  expect(other).toMatchObject({ exitCode: 1, ran: [] })
  expect(other.errors).toContain(`another rolling restart is at node ${first}`)
  expect(await holder).toMatchObject({ exitCode: 0 })
})

it.each(['fails', 'is interrupted'])(
  'makes others wait for a command that %s but stops its node later',
  async (how) => {
    const { admin, restart, sluice, first, second } = await start()
    const handlers = {}
    const events = []
    const delayed = async (id) => {
      void admin.pause(20_000).then(async () => {
        await restart(id)
        events.push(id)
      })
      if (how === 'fails') return 'exit code 255'
      handlers.SIGINT()
      await admin.pause(60_000)
    }
    await sluice(['--only', `${first}`], delayed, { onSignal: (name, handler) => (handlers[name] = handler) })
    const next = await sluice(['--only', `${second}`], (id) => {
      events.push(id)
      return restart(id)
    })
    expect({ exitCode: next.exitCode, events }).toEqual({ exitCode: 0, events: [first, second] })
  },
)

it('lets another run start the node that it waits for', async () => {
  const { world, sluice, first, second } = await start()
  await world.kill(second)
  await world.advance('3s')
  const results = await Promise.all(
    [first, second].map((id) => sluice(['--only', `${id}`, '--timeout', '20s'])),
  )
  expect(results.map(({ exitCode }) => exitCode)).toEqual([0, 0])
})

it('warns once, and goes on, if the user may not reserve a restart', async () => {
  const reason = 'reserving a restart needs ALTER on the cluster'
  const { world, sluice } = await start()
  world.fail('ReserveRestart', { code: 'CLUSTER_AUTHORIZATION_FAILED' })
  const { exitCode, errors } = await sluice([])
  expect(exitCode).toBe(0)
  expect(errors.match(/^Warning.*/gm)).toEqual([`Warning: Run no other rolling restart meanwhile: ${reason}`])
})

it('shows what it waits for at a terminal', async () => {
  const { world, sluice, first, second } = await start()
  await world.kill(second)
  await world.advance('3s')
  const terminal = { errorIsTerminal: true, columns: 200 }
  const { errors } = await sluice(['--only', `${first}`, '--timeout', '3s'], undefined, terminal)
  expect(errors).toContain(`Node ${first} is not safe to stop after 1 s: the quorum needs it`)
})

it('prints the plan with --dry-run, and warns of writes that will stop', async () => {
  const { world, sluice, first, second, controller } = await start()
  await sluiceIn(world, 'topic create pair -p 1 -r 3 -c min.insync.replicas=3')
  const plan = await sluice(['cluster', 'restart', '--run', 'ssh {host}', '--dry-run', '--json'])
  expect(plan.ran).toEqual([])
  expect(JSON.parse(plan.output)).toMatchObject(
    [first, second, controller].map((node) => ({
      node,
      command: `ssh node-${node}`,
      safeToRestart: 'yes, but writes to pair stop',
    })),
  )
  expect((await sluice(['--only', '1'])).errors).toContain(
    'Warning: Writes to pair stop while node 1 is down',
  )
})

it('restarts a single node', async () => {
  const { sluice } = await start({ nodes: 1 })
  expect(await sluice(['cluster', 'restart', '--run', 'restart 1'])).toMatchObject({ exitCode: 0, ran: [1] })
})

it.each([
  [['--run', 'restart 1'], 'nodes 1, 2, 3 would all run "restart 1"; put {id} into --run'],
  [['--run', 'restart {id}', '--only', '1,7'], '--only has 7, but the nodes to restart are 1, 2, 3'],
])('refuses %j before it restarts a node', async (flags, message) => {
  const { sluice } = await start()
  expect(await sluice(['cluster', 'restart', ...flags])).toMatchObject({
    exitCode: 1,
    ran: [],
    errors: `sluice: ${message}\n`,
  })
})

const commandFor = (host, template = 'ssh {host}') =>
  planRestart([{ nodeId: 1, hostId: null }], new Map([[1, host]]), template, undefined)[0].command

it.each([
  'a;b',
  'a b',
  '$(a)',
  '`a`',
  "a'b",
  'a"b',
  'a\n',
  '-oA',
  '~a',
  'a*',
  'a@b',
  'a/b',
  '%a',
  '{id}',
  '',
])('refuses to fill in the host %j', (host) => {
  expect(() => commandFor(host)).toThrow('would not treat as plain text')
  expect(commandFor(host, 'restart {id}')).toBe('restart 1')
})

it.each(['kafka-1.example.com', 'my_host', '10.0.0.1', '::1'])('fills in the host %s', (host) => {
  expect(commandFor(host, `ssh {host} "a {id}{id} $\{id} {other}"`)).toBe(`ssh ${host} "a 11 $\{id} {other}"`)
})

it('runs one command for the brokers of a supervisor, and one for each node that only shares its host', () => {
  const nodes = [
    [1, 'a'],
    [2, 'a'],
    [3, null],
    [1_001, 'a'],
    [1_003, null],
  ].map(([nodeId, hostId]) => ({ nodeId, hostId }))
  const steps = planRestart(nodes, new Map(), '{id}', undefined)
  expect(steps.map(({ nodeIds }) => nodeIds)).toEqual([[1, 1_001], [2], [3], [1_003]])
})
