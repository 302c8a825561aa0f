/**
 * Runs three nodes and every service under light work, churn and restarts, and checks that heaps, file descriptors and file
 * counts level off.
 *
 *   npm run faults -- service-soak [--minutes 120] [--restart-minutes 10] [--directory DIR]     (Linux: reads /proc)
 *   npm run faults -- service-soak --judge DIR/samples.jsonl
 *
 * The directory keeps the data, each process's log and the samples. `--judge` repeats the verdict on a file of samples, also
 * during a run. Every acknowledged record must reach a consumer, and pass through Streams, SQL, the mirror and a sink.
 * Failed steps are counted by kind, because a restart may cause some. A run under 30 minutes ends before its counts level off.
 */
import { mkdirSync, mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { until, WaitTimeout, within } from '../../support/wait.ts'
import { conclude, numberArgument, pause, textArgument } from '../support/script.ts'
import { Deployment } from '../support/service-soak/deployment.ts'
import {
  appendSample,
  judgeSamples,
  PROBE_OPTIONS,
  sampleDirectory,
  sampleProcess,
} from '../support/service-soak/samples.ts'
import { Work } from '../support/service-soak/work.ts'

/** Shares no period with the work or with the rolling of segments. */
const SAMPLE_INTERVAL_MS = 71_000
const STEP_TIMEOUT_MS = 150_000
const DRAIN_TIMEOUT_MS = 120_000
const FAILED_SHARE_MAX = 0.1

const judgedFile = textArgument('judge')
if (judgedFile !== null) conclude(judgeSamples(judgedFile), 'heaps, descriptors and file counts are flat')

const durationMs = numberArgument('minutes', 120) * 60_000
const restartIntervalMs = numberArgument('restart-minutes', 10) * 60_000
const directory = resolve(textArgument('directory') ?? mkdtempSync(join(tmpdir(), 'sluice-soak-')))
const samplesFile = join(directory, 'samples.jsonl')
const stepCounts: Record<string, { passed: number; failed: number }> = {}
const errorCounts: Record<string, number> = {}
const end = new AbortController()

const log = (text: string) => console.log(`${new Date().toISOString()} ${text}`)

function countError(name: string, error): void {
  const kind = `${name}: ${error.code ?? error.message.replace(/\d{4,}|(?<=-)\d+/g, 'N').slice(0, 100)}`
  errorCounts[kind] = (errorCounts[kind] ?? 0) + 1
  log(`${name} failed: ${error.message}`)
}

async function attempt(name: string, step: () => Promise<unknown>): Promise<void> {
  stepCounts[name] ??= { passed: 0, failed: 0 }
  try {
    await within(step(), STEP_TIMEOUT_MS)
    stepCounts[name].passed++
  } catch (error) {
    stepCounts[name].failed++
    countError(name, error)
  }
}

async function repeat(intervalMs: number, step: (turn: number) => Promise<unknown>): Promise<void> {
  for (let turn = 0; !end.signal.aborted; turn++) await Promise.all([step(turn), pause(intervalMs)])
}

async function keepReading({ name, read }): Promise<never> {
  for (; ; await pause(1_000)) await read().catch((error) => countError(`${name} reader`, error))
}

async function sample({ survivors, directories }: Deployment): Promise<void> {
  for (const [name, child] of survivors)
    await attempt('sample', async () => appendSample(samplesFile, name, await sampleProcess(child)))
  for (const [name, path] of directories)
    await attempt('sample', async () => appendSample(samplesFile, name, sampleDirectory(path)))
}

/** The first restart comes after half an interval, so that the last one has settled at the end. */
async function restartInTurn(deployment: Deployment, work: Work): Promise<void> {
  const startMs = performance.now()
  for (let turn = 0; (turn + 0.5) * restartIntervalMs < durationMs; turn++) {
    await pause(Math.max(0, startMs + (turn + 0.5) * restartIntervalMs - performance.now()))
    await attempt('restart', async () => {
      const progress = work.deliveries().map(({ destination, read }) => `${destination} ${read}`)
      log(`restarted ${await deployment.restart(turn)}; records read: ${progress.join(', ')}`)
    })
  }
}

async function checkDeliveries(work: Work): Promise<string[]> {
  const isDrained = () => work.deliveries().every(({ missing }) => missing === 0)
  await until('all records have arrived', DRAIN_TIMEOUT_MS, isDrained, 1_000).catch((error) => {
    if (!(error instanceof WaitTimeout)) throw error
  })

  const deliveries = work.deliveries()
  console.table(deliveries)
  return deliveries
    .filter(({ missing, repeated, mayRepeat }) => missing > 0 || (repeated > 0 && !mayRepeat))
    .map(({ destination, missing, repeated }) => `${destination}: ${missing} missing, ${repeated} repeated`)
}

function checkSteps(): string[] {
  console.table(stepCounts)
  console.log('errors by kind:', errorCounts)
  return Object.entries(stepCounts)
    .filter(([name, { passed, failed }]) => failed > (name === 'restart' ? 0 : passed * FAILED_SHARE_MAX))
    .map(([name, { passed, failed }]) => `${name}: ${failed} failed, ${passed} passed`)
}

// Every process that starts from here on inherits the probe.
process.env.NODE_OPTIONS = PROBE_OPTIONS
// An exit kills the launched processes, which the signal's default action would leave running.
process.once('SIGTERM', () => process.exit(1))

mkdirSync(directory, { recursive: true })
const deployment = new Deployment(directory)
await deployment.startBrokers()
const work = new Work(deployment)
await work.createTopics()
await deployment.startServices()
await work.createPipelines()
log(`started in ${directory}`)

setTimeout(() => end.abort(), durationMs)
for (const reader of work.readers()) void keepReading(reader)
await Promise.all([
  repeat(SAMPLE_INTERVAL_MS, () => sample(deployment)),
  restartInTurn(deployment, work),
  ...work
    .steps()
    .map(([name, seconds, step]) => repeat(seconds * 1_000, (turn) => attempt(name, () => step(turn)))),
])

conclude(
  [
    ...judgeSamples(samplesFile),
    ...(await checkDeliveries(work)),
    ...checkSteps(),
    ...deployment.unexpectedExits,
  ],
  'heaps, descriptors and file counts are flat, and every acknowledged record has arrived',
)
