/**
 * Measures the startup time and memory of `startCluster`.
 *
 *   npm run bench -- embedded [--starts 200] [--cold 20]
 *
 * - Warm: consecutive starts in one process.
 * - Cold: one process per start, from the import until the cluster serves.
 * - Memory: a process with a cluster, alternating with an empty process.
 *
 * `--other COMMAND --other-stop COMMAND [--turns 5]` also measures another cluster. Each turn starts it once,
 * then runs a share of Sluice's starts.
 */
import { parseArgs } from 'node:util'
import { executeSync } from '../../test/support/processes.ts'
import { percentile } from '../support/percentile.ts'

const TESTING = new URL('../../dist/testing.js', import.meta.url).href
const NODES = 3
const MIB = 2 ** 20

interface Process {
  /** Includes the import. */
  readonly readyMs: number
  readonly startMs: number
  readonly rssBytes: number
}

/** Runs code in a new process, and parses the last line of its output. */
function inProcess(code: string): Process {
  const options = ['--input-type=module', '--expose-gc', '-e', code]
  return JSON.parse(executeSync([process.execPath, ...options]))
}

const printResult = `gc(); console.log(JSON.stringify({ readyMs, startMs, rssBytes: process.memoryUsage.rss() }))`
const bare = `const [readyMs, startMs] = [0, 0]; ${printResult}`
const cold = `
const beganMs = performance.now()
const { startCluster } = await import(${JSON.stringify(TESTING)})
const importedMs = performance.now()
await using cluster = await startCluster({ nodes: ${NODES} })
const readyMs = performance.now() - beganMs
const startMs = performance.now() - importedMs
${printResult}`

async function warmStarts(count: number): Promise<number[]> {
  const { startCluster } = (await import(TESTING)) as typeof import('../../src/embedded/testing.ts')
  const times: number[] = []
  for (let start = 0; start < count; start++) {
    const startedMs = performance.now()
    const cluster = await startCluster({ nodes: NODES })
    times.push(performance.now() - startedMs)
    await cluster.close()
  }
  return times
}

function tell(what: string, times: readonly number[]): void {
  const [p50, p95] = [0.5, 0.95].map((share) => percentile(times, share).toFixed(1))
  console.log(`${what.padEnd(34)} ${String(times.length).padStart(4)} starts   p50 ${p50} ms   p95 ${p95} ms`)
}

/** Times the command, which must return only when its cluster serves. */
function otherStart(command: string, stop: string): number {
  const startedMs = performance.now()
  executeSync(['sh', '-c', command], { stdio: 'ignore' })
  const startMs = performance.now() - startedMs
  executeSync(['sh', '-c', stop], { stdio: 'ignore' })
  return startMs
}

const { values } = parseArgs({
  options: {
    starts: { type: 'string', default: '200' },
    cold: { type: 'string', default: '20' },
    turns: { type: 'string', default: '5' },
    other: { type: 'string' },
    'other-stop': { type: 'string', default: 'true' },
  },
})
const { other, 'other-stop': otherStop } = values
const turns = other === undefined ? 1 : Number(values.turns)
const pairs = Array.from({ length: Number(values.cold) }, () => [inProcess(bare), inProcess(cold)] as const)
tell(
  'cold: startCluster',
  pairs.map(([, { startMs }]) => startMs),
)
tell(
  'cold: import and startCluster',
  pairs.map(([, { readyMs }]) => readyMs),
)
const others: number[] = []
const warm: number[] = []
for (let turn = 0; turn < turns; turn++) {
  if (other !== undefined) others.push(otherStart(other, otherStop))
  warm.push(...(await warmStarts(Math.ceil(Number(values.starts) / turns))))
}
tell('warm: startCluster', warm)
if (others.length > 0) tell('the other cluster, in turns with it', others)
const weights = pairs.map(([nothing, cluster]) => (cluster.rssBytes - nothing.rssBytes) / MIB)
const [least, most] = [Math.min(...weights).toFixed(0), Math.max(...weights).toFixed(0)]
console.log(
  `memory above a bare process: p50 ${percentile(weights, 0.5).toFixed(0)} MiB   ${least} to ${most} MiB`,
)
