/**
 * Kills, pauses and restarts three instances on RocksDB and deletes their state, while input arrives. The committed results must
 * equal those of the test driver, which has no faults.
 *
 *   npm run faults -- streams [--kills 30] [--bootstrap HOST:PORT]
 *
 * Without `--bootstrap` it starts a broker. Another one must not have the workload's topics yet, and needs the configs in
 * `BROKER_CONFIGS`.
 */
import { randomInt } from 'node:crypto'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual, parseArgs } from 'node:util'
import { Client } from '../../../src/client/index.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { startBroker } from '../../cluster/support/broker-process.ts'
import { type Launched, launch } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { expectedOf, followOutputs, inputOf, TOPICS, USER_COUNT } from './workload.ts'

const BROKER_CONFIGS = {
  'group.min.session.timeout.ms': '1000',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '500',
}
const SESSION_TIMEOUT_MS = 2_000
const TRANSACTION_TIMEOUT_MS = 3_000
/** Long enough to lose both the session and the transaction. */
const PAUSE_MS = 2 * TRANSACTION_TIMEOUT_MS
const WAIT_MS_MAX = 90_000
const RECORD_COUNT_MAX = 200_000
const RECORDS_PER_SEND = 10
const SEND_INTERVAL_MS = 50

/** One state directory, and the processes that use it one after another. */
class Machine {
  readonly #options
  readonly #report
  #child: Launched['child']
  #exited: Promise<unknown>
  isRunning = false

  constructor(options, report) {
    this.#options = options
    this.#report = report
    this.start()
  }

  start() {
    const script = join(import.meta.dirname, 'instance.ts')
    const { child, exited } = launch([process.execPath, script, JSON.stringify(this.#options)], {
      stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
      serialization: 'advanced',
    })
    this.#child = child
    this.#child.on('message', (event) => {
      if (event.type === 'state') this.isRunning = event.state === 'running'
      if (event.type === 'retry') this.#report.retries++
      if (event.type === 'assigned') this.#report.assignments++
    })
    this.#exited = exited.then(({ code, signal }) => {
      this.isRunning = false
      if (code !== 0 && signal !== 'SIGKILL')
        this.#report.violations.push(`an instance exited with ${code ?? signal}`)
    })
  }

  kill() {
    this.#child.kill('SIGKILL')
    return this.#exited
  }

  /** Flushes RocksDB, so that later crashes return to this state and not to an empty one. */
  stop() {
    this.#child.send('stop')
    return this.#exited
  }

  async pause() {
    this.#child.kill('SIGSTOP')
    await sleep(PAUSE_MS)
    this.#child.kill('SIGCONT')
  }

  deleteState() {
    rmSync(this.#options.stateDir, { recursive: true, maxRetries: 3 })
  }
}

async function restart(machine: Machine, stopped: Promise<unknown>) {
  await stopped
  // Some return within their session, and some after it.
  await sleep(randomInt(1.5 * SESSION_TIMEOUT_MS))
  machine.start()
}

const FAULTS = {
  kill: (machine) => restart(machine, machine.kill()),
  restart: (machine) => restart(machine, machine.stop()),
  pause: (machine) => machine.pause(),
  'delete state': (machine) =>
    restart(
      machine,
      machine.kill().then(() => machine.deleteState()),
    ),
  'delete state in use': (machine) => machine.deleteState(),
}

/** The other faults are spread between the kills. */
function planOf(kills: number): string[] {
  const others = [
    'pause',
    'delete state',
    'delete state in use',
    ...Array(Math.ceil(kills / 5)).fill('restart'),
  ]
  const plan = Array(kills).fill('kill')
  for (const fault of others) plan.splice(randomInt(plan.length + 1), 0, fault)
  return plan
}

function waitUntil(condition: () => boolean, intervalMs: number): Promise<boolean> {
  // The callers report a timeout as a violation.
  return until(String(condition), WAIT_MS_MAX, condition, intervalMs).catch(() => false)
}

/** Sends until `signal` aborts, and then the round that closes all windows. Returns what it has sent. */
async function sendInput(client: Client, signal: AbortSignal) {
  const input = inputOf(RECORD_COUNT_MAX, (limit) => randomInt(limit))
  const closing = input.splice(-USER_COUNT)
  const producer = client.producer()
  const send = (records) => Promise.all(records.map(({ to, ...record }) => producer.send(to, record)))
  let count = 0
  for (; !signal.aborted; await sleep(SEND_INTERVAL_MS))
    await send(input.slice(count, (count += RECORDS_PER_SEND)))
  await send(closing)
  return [...input.slice(0, count), ...closing]
}

export async function runProcessFaults({ kills, bootstrap, log = (_line: string) => {} }) {
  await using cleanup = new AsyncDisposableStack()
  bootstrap ??= cleanup.adopt(await startBroker({ settings: BROKER_CONFIGS }), (broker) =>
    broker.close(),
  ).bootstrap
  const directory = cleanup.adopt(temporaryDirectory('sluice-streams-'), ({ remove }) => remove())
  const client = cleanup.use(new Client({ bootstrap }))
  // The workload's timestamps are in 1970, so retention would delete records before they are read.
  await client.admin.createTopics(TOPICS.map((topic) => ({ ...topic, configs: { 'retention.ms': -1 } })))
  const report = { violations: [], faults: {}, assignments: 0, retries: 0, inputs: 0, results: 0 }
  const options = {
    applicationId: 'faults',
    client: { bootstrap },
    standbyReplicas: 1,
    sessionTimeoutMs: SESSION_TIMEOUT_MS,
    producer: { transactionTimeoutMs: TRANSACTION_TIMEOUT_MS },
  }
  const machines = ['a', 'b', 'c'].map((name) =>
    cleanup.adopt(new Machine({ ...options, stateDir: join(directory.path, name) }, report), (one) =>
      one.kill(),
    ),
  )
  const results = followOutputs(client)
  const injected = new AbortController()
  const sent = sendInput(client, injected.signal)
  for (const fault of planOf(kills)) {
    if (
      !(await waitUntil(
        () => report.violations.length > 0 || machines.every(({ isRunning }) => isRunning),
        20,
      ))
    )
      report.violations.push('the instances did not all return to running')
    if (report.violations.length > 0) break
    await sleep(randomInt(1_000))
    const index = randomInt(machines.length)
    log(`${fault}: instance ${index}`)
    await FAULTS[fault](machines[index])
    report.faults[fault] = (report.faults[fault] ?? 0) + 1
  }
  injected.abort()
  const input = await sent
  const expected = await expectedOf(input)
  await waitUntil(() => report.violations.length > 0 || isDeepStrictEqual(results(), expected), 500)
  // Duplicates would arrive after the results first look complete.
  await sleep(1_500)
  const actual = results()
  for (const [name, rows] of Object.entries(expected))
    if (!isDeepStrictEqual(actual[name], rows))
      report.violations.push(`${name} differs: ${actual[name].length} records, expected ${rows.length}`)
  return { ...report, inputs: input.length, results: Object.values(actual).flat().length }
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: { kills: { type: 'string', default: '30' }, bootstrap: { type: 'string' } },
  })
  const report = await runProcessFaults({
    kills: Number(values.kills),
    bootstrap: values.bootstrap,
    log: console.log,
  })
  console.log(report)
  process.exitCode = report.violations.length > 0 ? 1 : 0
}
