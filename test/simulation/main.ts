/**
 * Runs the real brokers in a deterministic simulation.
 *
 *   npm run simulate -- --seed N                 one seed, with its transcript
 *   npm run simulate -- --seeds N [--from N]     a sweep on all cores
 *   npm run simulate -- --planted [--only NAME]  plants bugs and counts the seeds needed to catch each
 *
 *   --minutes N   virtual minutes of faults (0.15)      --nodes N   brokers (3)
 *   --faults A,B  only these faults; "" for none        --first     stop at the first violation
 *   --tiering     with tiered storage and its faults
 *   --results F   a sweep writes its failed seeds to this file, and leaves the verdict to its reader
 */
import { writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { promiseTurn } from '../../src/runtime/node/timers/promise-turn.ts'
import { FAULTS, type FaultKind } from '../../src/simulation/nemesis/nemesis.ts'
import { type RunReport, runSeed } from '../../src/simulation/run.ts'
import { plantAll } from './planted.ts'
import { type SeedResult, sweep } from './sweep.ts'

const SWEPT_SEEDS = 100
/** A planted bug counts as missed after this many seeds. */
const PLANTED_SEEDS = 1_000

const { values: options } = parseArgs({
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string' },
    from: { type: 'string', default: '1' },
    minutes: { type: 'string', default: '0.15' },
    nodes: { type: 'string', default: '3' },
    faults: { type: 'string' },
    tiering: { type: 'boolean', default: false },
    first: { type: 'boolean', default: false },
    planted: { type: 'boolean', default: false },
    /** Runs as a sweep worker: takes every Nth seed and prints JSON lines. */
    every: { type: 'string' },
    only: { type: 'string' },
    results: { type: 'string' },
  },
})

function faultsOf(text: string | undefined): readonly FaultKind[] | undefined {
  if (text === undefined) return undefined
  return text
    .split(',')
    .filter((name) => name !== '')
    .map((name) => {
      const found = FAULTS.find((fault) => fault === name)
      if (found === undefined)
        throw new Error(`Unknown fault "${name}". The faults are: ${FAULTS.join(', ')}`)
      return found
    })
}

const faults = faultsOf(options.faults)
const run = (seed: number, keepsLines: boolean): Promise<RunReport> =>
  runSeed({
    seed,
    nodes: Number(options.nodes),
    faultPhaseMs: Number(options.minutes) * 60_000,
    keepsLines,
    tiers: options.tiering,
    hostTurn: promiseTurn,
    ...(faults !== undefined && { faults }),
  })

/** Prints one line per seed for the parent process. */
async function worker(every: number): Promise<void> {
  const from = Number(options.from)
  const end = from + Number(options.seeds ?? SWEPT_SEEDS)
  for (let seed = from; seed < end; seed += every) {
    const before = process.cpuUsage()
    const { lines: _, faults: injected, loads, ...report } = await run(seed, false)
    const { user, system } = process.cpuUsage(before)
    const result: SeedResult = {
      ...report,
      faults: Object.fromEntries(injected),
      loads: Object.fromEntries(loads),
      busyMs: (user + system) / 1_000,
    }
    process.stdout.write(`${JSON.stringify(result)}\n`)
    if (options.first && report.violations.length > 0) return
  }
}

async function one(seed: number): Promise<void> {
  const report = await run(seed, true)
  for (const line of report.lines) console.log(line)
  const format = (counts: ReadonlyMap<string, number>): string =>
    [...counts].map(([name, count]) => `${count} × ${name}`).join(', ') || 'none'
  console.log(
    `seed ${seed}: ${report.acknowledged} sends acknowledged, ${report.events} events in ${(report.simulatedMs / 1_000).toFixed(1)} virtual seconds; history ${report.hash}`,
  )
  console.log(`faults: ${format(report.faults)}`)
  console.log(`loads: ${format(report.loads)}`)
  for (const violation of report.violations) console.log(`VIOLATION ${violation}`)
  console.log(report.violations.length === 0 ? 'OK' : 'FAILED')
  process.exitCode = report.violations.length === 0 ? 0 : 1
}

if (options.every !== undefined) await worker(Number(options.every))
else if (options.seed !== undefined) await one(Number(options.seed))
else if (options.planted)
  process.exitCode = (await plantAll(options.only ?? null, Number(options.seeds ?? PLANTED_SEEDS))) ? 0 : 1
else {
  const passed = process.argv.slice(2)
  const results = await sweep(passed, Number(options.from), Number(options.seeds ?? SWEPT_SEEDS))
  if (options.results !== undefined) writeFileSync(options.results, JSON.stringify(results, null, 2))
  else process.exitCode = results.failures.length === 0 ? 0 : 1
}
