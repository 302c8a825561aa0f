/**
 * Runs misbehaving clients against a broker that it starts, and measures the effect on a normal client.
 *
 *   npm run faults -- hostile --seconds 60          (per kind of client)
 *
 * The broker must stay up, grow by at most 256 MiB, log no internal error and respond normally afterwards.
 * The normal client's p99 must stay within three times its baseline.
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Producer } from '../../../src/client/producer/producer.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { type BrokerProcess, startBroker } from '../../cluster/support/broker-process.ts'
import { executeSync, type Launched, launch } from '../../support/processes.ts'
import { within } from '../../support/wait.ts'
import { BULK_PARTITIONS, BULK_TOPIC, type HostileKind, KINDS } from '../support/hostile-load.ts'
import { NormalClient } from '../support/normal-client.ts'
import { conclude, isProgram, numberArgument, textArgument } from '../support/script.ts'
import { connectTo } from '../support/test-client.ts'

const RSS_GROWTH_BYTES_MAX = 256 * 1024 * 1024
const P99_FACTOR_MAX = 3
const BULK_BATCHES_PER_PARTITION = 20
const BULK_BATCH_BYTES = 800_000
const CONNECT_MS_MAX = 30_000
const SAMPLE_MS = 200
const PROMPT_MS = 10_000

export interface Phase {
  readonly kind: HostileKind | 'quiet' | 'after'
  readonly rounds: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly worstMs: number
  readonly rssMaxBytes: number
  readonly attack: string
}

export interface HostileReport {
  readonly phases: readonly Phase[]
  readonly violations: readonly string[]
}

function residentBytes(pid: number): number {
  if (process.platform !== 'linux') return 1024 * Number(executeSync(['ps', '-o', 'rss=', '-p', String(pid)]))
  const found = /VmRSS:\s+(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))
  return 1024 * Number(found?.[1] ?? 0)
}

function startAttack(kind: HostileKind, port: number, scale: number): Launched {
  const program = join(import.meta.dirname, '../support/hostile-load.ts')
  return launch([process.execPath, program, kind, String(port), String(scale)], {
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
  })
}

/** Stops the misbehaving client and returns its summary. */
async function endAttack(attack: Launched): Promise<string> {
  const { stdout, code, signal } = await attack.kill('SIGTERM')
  return stdout.trim() || `exited with ${code ?? signal}`
}

/** Creates enough records and topics to make Fetch and Metadata responses large. */
async function prepare(broker: BrokerProcess): Promise<void> {
  const cluster = connectTo(broker.bootstrap, 15_000)
  await createTopic(cluster, {
    name: BULK_TOPIC,
    partitions: BULK_PARTITIONS,
    replicationFactor: 1,
    configs: {},
  })
  const producer = new Producer(cluster)
  for (let batch = 0; batch < BULK_BATCHES_PER_PARTITION; batch++) {
    const records = Array.from({ length: BULK_PARTITIONS }, (_, partition) => ({
      partition,
      value: Buffer.alloc(BULK_BATCH_BYTES, batch),
    }))
    await producer.send(BULK_TOPIC, records)
  }
  for (let index = 0; index < 100; index++)
    await createTopic(cluster, {
      name: `bystander-${index}`,
      partitions: 3,
      replicationFactor: 1,
      configs: {},
    })
  await cluster.close()
}

async function measure(
  broker: BrokerProcess,
  kind: Phase['kind'],
  seconds: number,
  scale: number,
): Promise<Phase> {
  const attack = kind === 'quiet' || kind === 'after' ? null : startAttack(kind, broker.port, scale)
  let rssMaxBytes = 0
  let output = ''
  const sampling = setInterval(() => {
    if (broker.process.exitCode === null)
      rssMaxBytes = Math.max(rssMaxBytes, residentBytes(broker.process.pid ?? 0))
  }, SAMPLE_MS)
  let latencies: number[] = []
  try {
    // Measure only after the misbehaving client has opened its connections.
    if (attack !== null) await within(once(attack.child, 'message'), CONNECT_MS_MAX)
    const client = await NormalClient.open(broker.bootstrap)
    latencies = await client.work(seconds * 1_000)
    await client.close()
  } catch (error) {
    output = `the normal client failed: ${error instanceof Error ? error.message : String(error)}; `
  } finally {
    clearInterval(sampling)
    if (attack !== null) output += await endAttack(attack)
  }
  const sorted = latencies.sort((a, b) => a - b)
  const at = (share: number): number => sorted[Math.floor(share * (sorted.length - 1))] ?? Number.NaN
  return {
    kind,
    rounds: sorted.length,
    p50Ms: at(0.5),
    p99Ms: at(0.99),
    worstMs: at(1),
    rssMaxBytes,
    attack: output,
  }
}

function check(phase: Phase, quiet: Phase, p99FactorMax: number, violations: string[]): void {
  const grownBytes = phase.rssMaxBytes - quiet.rssMaxBytes
  if (grownBytes > RSS_GROWTH_BYTES_MAX)
    violations.push(`${phase.kind}: the broker grew by ${(grownBytes / 2 ** 20).toFixed(0)} MiB`)
  if (!(phase.p99Ms <= p99FactorMax * quiet.p99Ms))
    violations.push(
      `${phase.kind}: p99 ${phase.p99Ms.toFixed(1)} ms is more than ${p99FactorMax} x ${quiet.p99Ms.toFixed(1)} ms`,
    )
}

function line(phase: Phase): string {
  const ms = (value: number): string => value.toFixed(1).padStart(7)
  return `${phase.kind.padEnd(9)} ${String(phase.rounds).padStart(6)} rounds, p50 ${ms(phase.p50Ms)} ms, p99 ${ms(phase.p99Ms)} ms, worst ${ms(phase.worstMs)} ms, RSS ${(phase.rssMaxBytes / 2 ** 20).toFixed(0).padStart(4)} MiB${phase.attack === '' ? '' : ` (${phase.attack})`}`
}

export interface HostileOptions {
  readonly seconds: number
  readonly kinds?: readonly HostileKind[]
  /** Scales the number of connections that each kind opens. */
  readonly scale?: number
  /** The limit on the normal client's p99, as a multiple of its baseline. The default is 3. */
  readonly p99FactorMax?: number
  readonly log?: (line: string) => void
}

/** Runs each kind in turn against one broker. */
export async function runHostile(options: HostileOptions): Promise<HostileReport> {
  const { seconds, kinds = KINDS, scale = 1, p99FactorMax = P99_FACTOR_MAX, log = () => {} } = options
  const broker = await startBroker()
  const violations: string[] = []
  try {
    await prepare(broker)
    await measure(broker, 'quiet', Math.min(5, seconds), scale)
    const quiet = await measure(broker, 'quiet', seconds, scale)
    log(line(quiet))
    const phases = [quiet]
    for (const kind of kinds) {
      const output = broker.errors().length
      const phase = await measure(broker, kind, seconds, scale)
      phases.push(phase)
      const lines = broker.errors().slice(output).split('\n').length - 1
      log(`${line(phase)}, ${lines} log lines`)
      check(phase, quiet, p99FactorMax, violations)
      const beganMs = performance.now()
      const after = await measure(broker, 'after', Math.min(1, seconds / 4), scale)
      const promptMs = performance.now() - beganMs
      if (after.rounds === 0 || promptMs > PROMPT_MS)
        violations.push(`${kind}: the broker did not respond normally afterwards`)
    }
    if (broker.process.exitCode !== null) violations.push(`the broker exited: ${broker.errors()}`)
    const bug = broker.errors().indexOf('Request failed with an internal error')
    if (bug >= 0) violations.push(`internal error: ${broker.errors().slice(bug, bug + 2_000)}`)
    return { phases, violations }
  } finally {
    await broker.close()
  }
}

if (isProgram(import.meta.url)) {
  const asked = textArgument('kinds')?.split(',')
  const kinds = KINDS.filter((kind) => asked === undefined || asked.includes(kind))
  const seconds = numberArgument('seconds', 60)
  const report = await runHostile({ seconds, kinds, log: (text) => console.log(text) })
  conclude(report.violations, 'the broker stayed up and within its memory and latency limits')
}
