/**
 * Runs three instances in the simulator while brokers, the network and the instances fail, and checks for exactly-once results.
 *
 *   node test/streams/faults/simulate.ts FIRST_SEED COUNT
 */
import { isDeepStrictEqual } from 'node:util'
import { Client } from '../../../src/client/index.ts'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { sizeOf } from '../../../src/simulation/cluster-size.ts'
import { FaultAtlas } from '../../../src/simulation/nemesis/fault-atlas.ts'
import { MACHINE_FAULTS } from '../../../src/simulation/nemesis/machine-faults.ts'
import { Nemesis } from '../../../src/simulation/nemesis/nemesis.ts'
import { NETWORK_FAULTS } from '../../../src/simulation/nemesis/network-faults.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { Streams } from '../../../src/streams/index.ts'
import { MemoryBackend } from '../../../src/streams/state/backend.ts'
import { expectedOf, followOutputs, inputOf, TOPICS, topology } from './workload.ts'

const FAULT_PHASE_MS = 10_000
const RECORD_COUNT = 300
const RECOVERY_MS_MAX = 120_000

const CONFIGS = {
  'offsets.topic.num.partitions': '2',
  'transaction.state.log.num.partitions': '2',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '500',
  'group.initial.rebalance.delay.ms': '0',
  'group.min.session.timeout.ms': '500',
}

/** A disk whose stores survive their process. A crash returns each to an earlier checkpoint, as unflushed RocksDB does. */
function simulatedDisk(instanceId: string, random) {
  const histories = new Map()
  return {
    instanceId,
    list: () => [...histories.values()].map(({ id }) => id),
    remove: (id) => histories.delete(JSON.stringify(id)),
    close() {},
    open(id) {
      const history = histories.get(JSON.stringify(id))?.history ?? []
      histories.set(JSON.stringify(id), { id, history })
      const backend = new MemoryBackend()
      for (const call of history) backend.write(...call)
      const [write, clear] = [backend.write.bind(backend), backend.clear.bind(backend)]
      return Object.assign(backend, {
        isOnDisk: true,
        write: (writes, checkpoint) => write(...(history[history.length] = [[...writes], checkpoint])),
        clear: () => clear(history.splice(0)),
        close() {},
      })
    },
    crash() {
      if (random.chance(0.2)) histories.clear()
      for (const { history } of histories.values())
        history.length = Math.max(0, history.length - random.below(5))
    },
  }
}

/** One machine, on which instances run one after another. */
function machine(simulation, index: number, options, failures: unknown[]) {
  const random = simulation.random.stream(`machine-${index}`)
  const disk = simulatedDisk(`machine-${index}`, random)
  const clock = simulation.clientClock()
  const sleep = (ms: number) => new Promise((resolve) => clock.schedule(ms, resolve))
  let starts = 0
  const start = () => {
    const process = simulation.clientProcess(`app-${index}-${starts++}`, { requestTimeoutMs: 3_000 })
    const streams = new Streams(topology(), { ...options, client: process.cluster, stateDirectory: disk })
    streams.run().catch((error) => failures.push(error))
    return { process, streams }
  }
  let current = start()
  return async function injectUntil(endMs: number) {
    let count = 0
    for (
      await sleep(random.between(500, 5_000));
      simulation.queue.nowMs < endMs;
      await sleep(random.between(500, 5_000))
    ) {
      count++
      const fault = random.pick(['kill', 'kill', 'freeze', 'restart'])
      if (fault === 'freeze') {
        current.process.freeze(random.between(100, 4_000))
        continue
      }
      if (fault === 'restart') await current.streams.close()
      else disk.crash()
      current.process.kill()
      await sleep(random.between(0, 3_000))
      current = start()
    }
    return count
  }
}

/** Returns what went wrong, and how many faults there were. */
export async function runSeed(seed: number, overrides = {}) {
  const simulation = new Simulation({ seed, nodes: 3, settings: CONFIGS, hostTurn: promiseTurn })
  const random = simulation.random.stream('workload')
  const input = inputOf(RECORD_COUNT, (limit) => random.below(limit))
  const expected = await expectedOf(input)
  await simulation.start()
  const client = new Client(simulation.client('user', { requestTimeoutMs: 3_000 }))
  await simulation.settled(client.admin.createTopics(TOPICS))
  const failures = []
  const options = {
    applicationId: 'app',
    sessionTimeoutMs: 1_500,
    standbyReplicas: random.below(2),
    commitIntervalMs: random.pick([100, 500]),
    cacheBytes: random.pick([4_000, 1_000_000]),
    producer: { transactionTimeoutMs: 3_000 },
    ...overrides,
  }
  const machines = [0, 1, 2].map((index) => machine(simulation, index, options, failures))
  const results = followOutputs(client)
  const producer = client.producer({ requestTimeoutMs: 3_000, deliveryTimeoutMs: 600_000 })
  const clock = simulation.clientClock()
  for (const [index, { to, ...record }] of input.entries())
    clock.schedule(
      Math.floor(index / 4) * Math.floor((4 * FAULT_PHASE_MS) / input.length) + (index % 4),
      () => producer.send(to, record).catch((error) => failures.push(error)),
    )
  const nemesis = new Nemesis(simulation, new FaultAtlas(sizeOf(3)), [...MACHINE_FAULTS, ...NETWORK_FAULTS])
  const injecting = Promise.all(
    machines.map((injectUntil) => injectUntil(simulation.queue.nowMs + FAULT_PHASE_MS)),
  )
  await simulation.settled(nemesis.run(FAULT_PHASE_MS), 4 * RECOVERY_MS_MAX)
  await simulation.settled(nemesis.heal())
  const instanceFaults = (await simulation.settled(injecting)).reduce((sum, count) => sum + count)
  for (
    let waitedMs = 0;
    waitedMs < RECOVERY_MS_MAX && failures.length === 0 && !isDeepStrictEqual(results(), expected);
    waitedMs += 500
  )
    await simulation.pass(500)
  // Duplicates would arrive after the results first look complete.
  await simulation.pass(1_500)
  const actual = results()
  const wrong = Object.keys(expected).filter((name) => !isDeepStrictEqual(actual[name], expected[name]))
  const violations = [
    ...failures.map((error) => error.stack),
    ...wrong.map((name) => `${name}: ${actual[name].length} records, expected ${expected[name].length}`),
  ]
  return {
    violations,
    instanceFaults,
    brokerFaults: [...nemesis.counts.values()].reduce((sum, count) => sum + count, 0),
  }
}

if (import.meta.main) {
  const [first, count] = process.argv.slice(2).map(Number)
  const totals = { seeds: count, failed: 0, instanceFaults: 0, brokerFaults: 0 }
  for (let seed = first; seed < first + count; seed++) {
    const { violations, instanceFaults, brokerFaults } = await runSeed(seed)
    totals.instanceFaults += instanceFaults
    totals.brokerFaults += brokerFaults
    if (violations.length > 0)
      console.log(`seed ${seed} (failure ${++totals.failed}):\n${violations.join('\n')}`)
  }
  console.log(totals)
  process.exitCode = totals.failed > 0 ? 1 : 0
}
