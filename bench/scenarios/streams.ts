/**
 * The memory that `sluice/streams` needs for a large state, and the time in which a standby takes over. It needs Linux, and disk
 * space for three times the state.
 *
 *   npm run bench -- streams [--only state|takeover] [--state-mib 2048] [--rounds 5]
 */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Client } from 'sluice/client'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { startBroker } from '../../test/cluster/support/broker-process.ts'
import { memoryMiB } from '../../test/support/process-usage.ts'
import { executeSync, launch } from '../../test/support/processes.ts'
import { until } from '../../test/support/wait.ts'

const { values: options } = parseArgs({
  options: {
    only: { type: 'string' },
    'state-mib': { type: 'string', default: '2048' },
    rounds: { type: 'string', default: '5' },
  },
})
const PARTITIONS = 4
const KEYS_PER_MIB = 1_024
const RECORDS_PER_SEND = 10_000
const TAKEOVER_KEYS = 100 * KEYS_PER_MIB
const WAIT_MS_MAX = 1_200_000

/** Scatters consecutive numbers over the key space, so that RocksDB has to compact. */
const keyOf = (index: number): string => (Math.imul(index, 0x9e3779b1) >>> 0).toString(16)
const secondsSince = (startMs: number): number => Math.round((performance.now() - startMs) / 100) / 10

async function setUp(cleanup: AsyncDisposableStack) {
  const { bootstrap } = cleanup.adopt(await startBroker(), (broker) => broker.close())
  const { path } = cleanup.adopt(temporaryDirectory('sluice-streams-'), ({ remove }) => remove())
  const client = cleanup.use(new Client({ bootstrap }))
  await client.admin.createTopics([{ name: 'commands', partitions: PARTITIONS }])
  const producer = client.producer()
  let failure = null
  async function waitUntil(condition: () => unknown) {
    await until(
      String(condition),
      WAIT_MS_MAX,
      async () => failure !== null || Boolean(await condition()),
      100,
    )
    if (failure !== null) throw new Error(failure)
  }
  function start(extra = {}) {
    const config = { applicationId: 'bench', client: { bootstrap }, stateDir: path, ...extra }
    const worker = join(import.meta.dirname, '../support/streams-worker.ts')
    const { child, exited, kill } = launch([process.execPath, worker, JSON.stringify(config)], {
      stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
    })
    void exited.then(({ code }) => code && (failure = `An instance exited with ${code}`))
    const instance = { pid: child.pid, stop: kill, activeCount: 0, assignedMs: 0, runningMs: null }
    child.on('message', ({ type, state, active }) => {
      if (type === 'assigned')
        Object.assign(instance, {
          activeCount: active.length,
          assignedMs: performance.now(),
          runningMs: null,
        })
      if (type === 'state') instance.runningMs = state === 'running' ? performance.now() : null
    })
    cleanup.defer(() => kill('SIGKILL'))
    return instance
  }
  async function send(value: string, count: number, indexOf = (index: number) => index) {
    for (let first = 0; first < count; first += RECORDS_PER_SEND) {
      const length = Math.min(RECORDS_PER_SEND, count - first)
      await producer.send(
        'commands',
        Array.from({ length }, (_, index) => ({ key: keyOf(indexOf(first + index)), value })),
      )
    }
  }
  async function isConsumed() {
    const lags = await client.admin.listGroupLag('bench')
    return lags.length === PARTITIONS && lags.every(({ lag }) => lag === 0)
  }
  return { path, start, send, waitUntil, isConsumed }
}

async function measureState() {
  await using cleanup = new AsyncDisposableStack()
  const { path, start, send, waitUntil, isConsumed } = await setUp(cleanup)
  const keyCount = Number(options['state-mib']) * KEYS_PER_MIB
  const checkEveryTenthKey = async () => {
    await send('check', Math.floor(keyCount / 10), (index) => index * 10)
    await waitUntil(isConsumed)
  }
  await send('put', keyCount)
  for (const [phase, isDone] of [
    ['write', isConsumed],
    ['restore', (instance) => instance.runningMs !== null],
  ]) {
    const [instance, startMs] = [start(), performance.now()]
    await waitUntil(() => isDone(instance))
    const seconds = secondsSince(startMs)
    await checkEveryTenthKey()
    const peakMiB = memoryMiB(instance.pid, 'VmHWM')
    await instance.stop('SIGTERM')
    const diskMiB = Number.parseInt(executeSync(['du', '-sm', path]), 10)
    console.log({ phase, seconds, peakMiB, diskMiB })
    rmSync(join(path, 'bench'), { recursive: true })
  }
}

async function measureTakeover() {
  await using cleanup = new AsyncDisposableStack()
  const { start, send, waitUntil, isConsumed } = await setUp(cleanup)
  await send('put', TAKEOVER_KEYS)
  const survivor = start({ standbyReplicas: 1 })
  await waitUntil(isConsumed)
  let isLoading = true
  const load = (async () => {
    for (; isLoading; await sleep(50)) await send('put', 50, () => Math.floor(Math.random() * TAKEOVER_KEYS))
  })()
  cleanup.defer(() => {
    isLoading = false
    return load
  })
  const runs = (instance, count: number) => instance.activeCount === count && instance.runningMs !== null
  for (const signal of ['SIGTERM', 'SIGKILL'])
    for (let round = 0; round < Number(options.rounds); round++) {
      const victim = start({ standbyReplicas: 1 })
      await waitUntil(() => runs(survivor, PARTITIONS / 2) && runs(victim, PARTITIONS / 2))
      await sleep(1_000)
      const signalledMs = performance.now()
      await victim.stop(signal)
      await waitUntil(() => runs(survivor, PARTITIONS))
      const { assignedMs, runningMs } = survivor
      console.log({
        signal,
        sinceRebalanceMs: Math.round(runningMs - assignedMs),
        sinceSignalMs: Math.round(runningMs - signalledMs),
      })
    }
}

if (options.only !== 'takeover') await measureState()
if (options.only !== 'state') await measureTakeover()
