/** Runs a range of seeds with one process per core, and prints the results. */
import { existsSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import type { RunReport } from '../../src/simulation/run.ts'
import { cpuSeconds } from '../support/process-usage.ts'
import { launch } from '../support/processes.ts'

/** A report as serialised by a worker process. */
export type SeedResult = Omit<RunReport, 'lines' | 'faults' | 'loads'> & {
  readonly faults: Readonly<Record<string, number>>
  readonly loads: Readonly<Record<string, number>>
  /** CPU time. */
  readonly busyMs: number
}

export interface FailedSeed extends Pick<SeedResult, 'seed' | 'violations'> {
  readonly faults: readonly string[]
}

export interface SweepResults {
  readonly from: number
  readonly count: number
  readonly failures: readonly FailedSeed[]
}

class Totals {
  readonly #faults = new Map<string, number>()
  readonly #loads = new Map<string, number>()
  #simulatedMs = 0
  #busyMs = 0
  #events = 0
  #sends = 0
  #acknowledged = 0
  seeds = 0
  failed = 0
  violations = 0

  add(result: SeedResult): void {
    this.seeds++
    this.#simulatedMs += result.simulatedMs
    this.#busyMs += result.busyMs
    this.#events += result.events
    this.#sends += result.sends
    this.#acknowledged += result.acknowledged
    this.violations += result.violations.length
    if (result.violations.length > 0) this.failed++
    for (const [counts, more] of [
      [this.#faults, result.faults],
      [this.#loads, result.loads],
    ] as const)
      for (const [name, count] of Object.entries(more)) counts.set(name, (counts.get(name) ?? 0) + count)
  }

  lines(realMs: number, cores: number): readonly string[] {
    const hours = (this.#simulatedMs / 3_600_000).toFixed(2)
    const seconds = (ms: number): string => (ms / 1_000).toFixed(0)
    return [
      `${hours} virtual hours in ${seconds(realMs)} s on ${cores} cores, ${seconds(this.#busyMs)} s of them busy: ${(this.#simulatedMs / realMs).toFixed(1)} times real time, ${(this.#simulatedMs / this.#busyMs).toFixed(1)} for a core`,
      `${this.#events} events, ${this.#sends} sends, ${this.#acknowledged} acknowledged`,
      `faults: ${counted(this.#faults)}`,
      `loads: ${counted(this.#loads)}`,
    ]
  }
}

function counted(counts: ReadonlyMap<string, number>): string {
  const sorted = [...counts].sort(([one], [other]) => (one < other ? -1 : 1))
  return sorted.map(([name, count]) => `${count} × ${name}`).join(', ') || 'none'
}

const MAIN = join(import.meta.dirname, 'main.ts')
const PROGRESS_EVERY = 100
/**
 * Saves CPU time with a larger young generation and no stack traces for the many expected errors. Run a
 * single seed to get stack traces.
 */
const RUNTIME_OPTIONS = ['--max-semi-space-size=64', '--stack-trace-limit=0']
/** A seed that takes this long is in an endless loop. */
const SEED_SECONDS_MAX = 180
const WATCH_INTERVAL_MS = 5_000

/** CPU time where it is known, because a worker at low priority may get no core for minutes. */
function spentSeconds(pid: number): number {
  return existsSync(`/proc/${pid}`) ? cpuSeconds(pid) : performance.now() / 1_000
}

/**
 * Yields the results of seeds `from`, `from + every`, … from a worker process, which is killed when iteration
 * ends. Throws if the worker crashes or hangs.
 */
export async function* resultsOf(
  main: string,
  passed: readonly string[],
  from: number,
  seeds: number,
  every: number,
): AsyncGenerator<SeedResult, void, void> {
  const own = ['--from', String(from), '--seeds', String(seeds), '--every', String(every)]
  const { child, exited, lines } = launch([process.execPath, ...RUNTIME_OPTIONS, main, ...passed, ...own])
  let seedStart = spentSeconds(child.pid)
  const watch = setInterval(() => {
    if (spentSeconds(child.pid) - seedStart > SEED_SECONDS_MAX) child.kill('SIGKILL')
  }, WATCH_INTERVAL_MS)
  let seed = from
  try {
    for await (const line of lines()) {
      seedStart = spentSeconds(child.pid)
      seed += every
      yield JSON.parse(line) as SeedResult
    }
    const { code, signal, stderr } = await exited
    if (code !== 0) throw new Error(`A sweep worker exited with ${code ?? signal} in seed ${seed}: ${stderr}`)
  } finally {
    clearInterval(watch)
    child.kill()
  }
}

/** Runs the seeds and prints the results. */
export async function sweep(passed: readonly string[], from: number, seeds: number): Promise<SweepResults> {
  const cores = Math.min(seeds, availableParallelism())
  const beganMs = performance.now()
  const totals = new Totals()
  const failures: FailedSeed[] = []
  const follow = async (core: number): Promise<void> => {
    for await (const result of resultsOf(MAIN, passed, from + core, seeds - core, cores)) {
      totals.add(result)
      if (result.violations.length > 0) {
        failures.push({
          seed: result.seed,
          violations: result.violations,
          faults: Object.keys(result.faults),
        })
        console.log(`seed ${result.seed}:`)
        for (const violation of result.violations.slice(0, 5)) console.log(`  VIOLATION ${violation}`)
      }
      if (totals.seeds % PROGRESS_EVERY === 0)
        console.log(`${totals.seeds} seeds, ${totals.failed} with violations`)
    }
  }
  await Promise.all(Array.from({ length: cores }, (_, core) => follow(core)))
  console.log(`${totals.seeds} seeds from ${from} on`)
  for (const line of totals.lines(performance.now() - beganMs, cores)) console.log(line)
  console.log(
    totals.failed === 0
      ? 'OK, no violations'
      : `FAILED: ${totals.failed} seeds violated an invariant, ${totals.violations} violations`,
  )
  return { from, count: totals.seeds, failures: failures.sort((one, other) => one.seed - other.seed) }
}
