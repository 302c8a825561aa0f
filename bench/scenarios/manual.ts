/**
 * `npm run bench -- manual [WORDS]`: measures the figures that the manual states, and writes them to the README, the benchmarks page
 * and the sizing page. Needs Linux, Java, Maven and a C compiler.
 *
 * - `--results FILE` keeps the samples after each load. The default is a new file in `bench-results`. If the file exists, the
 *   measured rows replace those in it. The pages are written once it has all rows.
 * - Words select the loads that have a row whose name contains one of them.
 * - `--time FACTOR` (1) multiplies the duration of each warm-up and measurement.
 * - `--write FILE` only writes the pages from a results file.
 * - `--compare FIRST SECOND` only names the CPU times and rates that differ by more than 25 % between two results files.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { KAFKA, SLUICE } from '../support/kafka/cluster.ts'
import { describeMachine, measureSyncMs } from '../support/kafka/machine.ts'
import { disagreements, merge, type Run } from '../support/kafka/results.ts'
import { parseTimeFactor, runScenarios, select } from '../support/kafka/runner.ts'
import { MANUAL_SCENARIOS } from '../support/kafka/scenarios.ts'
import { fillPage, SECTIONS } from '../support/kafka/tables.ts'

const ROOT = resolve(import.meta.dirname, '../..')

const { values: options, positionals: words } = parseArgs({
  allowPositionals: true,
  options: {
    results: { type: 'string' },
    time: { type: 'string', default: '1' },
    write: { type: 'string' },
    compare: { type: 'boolean' },
  },
})

function readRun(file: string): Run {
  const run = JSON.parse(readFileSync(file, 'utf8'))
  if (!Array.isArray(run?.series)) throw new Error(`${file} is not a results file`)
  return run
}

function saveRun(file: string, run: Run): void {
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(`${file}.new`, JSON.stringify(run))
  renameSync(`${file}.new`, file)
}

function printRemedy(problem: string, rows: readonly string[], file: string): void {
  const quoted = rows.map((name) => `'${name}'`).join(' ')
  console.error(`${problem}. Run: npm run bench -- manual --results ${file} ${quoted}`)
}

/** Writes all pages or none, so that they never mix runs. */
function writePages(file: string): boolean {
  const run = readRun(file)
  const missing = MANUAL_SCENARIOS.map(({ rows }) => rows[0].name).filter(
    (wanted) => !run.series.some(({ name }) => name === wanted),
  )
  if (missing.length > 0) {
    printRemedy('The pages are unchanged, because loads are missing', missing, file)
    return false
  }

  const pages = Object.keys(SECTIONS)
  const texts = pages.map((page) => fillPage(page, readFileSync(join(ROOT, page), 'utf8'), run))
  for (const [index, page] of pages.entries()) writeFileSync(join(ROOT, page), texts[index])
  console.error(`Wrote ${pages.join(', ')} from ${file}`)
  return true
}

function compare(files: readonly string[]): boolean {
  if (files.length !== 2) throw new Error('--compare takes two results files')
  const lines = disagreements(readRun(files[0]), readRun(files[1]))
  console.log(lines.length === 0 ? 'All CPU times and rates agree within 25 %.' : lines.join('\n'))
  return lines.length === 0
}

async function measure(file: string): Promise<boolean> {
  const scenarios = select(MANUAL_SCENARIOS, words)
  const timeFactor = parseTimeFactor(options.time)
  const machine = describeMachine()
  let run = existsSync(file)
    ? readRun(file)
    : { machine, syncMs: measureSyncMs(), isTrial: false, series: [] }
  if (run.machine !== machine) throw new Error(`${file} is from another machine: ${run.machine}`)
  saveRun(file, run)
  console.error(`The results go to ${file}`)

  const failed = await runScenarios(scenarios, { products: [SLUICE, KAFKA], timeFactor }, (measured) => {
    run = { ...merge(run, measured), isTrial: run.isTrial || timeFactor < 1 }
    saveRun(file, run)
  })
  console.error(`The run took ${(performance.now() / 60_000).toFixed(1)} minutes`)
  if (failed.length === 0) return writePages(file)
  printRemedy('The pages are unchanged, because loads have failed', failed, file)
  return false
}

function main(): boolean | Promise<boolean> {
  if (options.compare) return compare(words)
  if (options.write !== undefined) return writePages(options.write)
  const time = new Date().toISOString().slice(0, 19).replaceAll(':', '')
  return measure(options.results ?? join(ROOT, 'bench-results', `${time}.json`))
}

// The clients of a failed load may still be retrying.
process.exit((await main()) ? 0 : 1)
