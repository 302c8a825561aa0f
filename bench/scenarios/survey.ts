/**
 * Times what users do outside the hot path, at a usual size and at ten times that, each beside a plain baseline.
 *
 *   npm run bench -- survey [--only REGEXP] [--rounds 3]
 *
 * The rows of the console's pages need Chromium, and those of MySQL and S3 the connector servers. It exits with 1 if a row fails,
 * or takes more than 15 times as long at ten times the size.
 */
import { parseArgs } from 'node:util'
import { median } from '../support/percentile.ts'
import { brokerCases } from '../support/survey/broker.ts'
import { cliCases } from '../support/survey/cli.ts'
import { type Case, Lab } from '../support/survey/lab.ts'
import { serviceCases } from '../support/survey/services.ts'
import { sqlCases } from '../support/survey/sql.ts'

const GROWTH_MAX = 15

const { values: options } = parseArgs({
  options: { only: { type: 'string', default: '' }, rounds: { type: 'string', default: '3' } },
})

/** The operation and its baseline take turns. */
async function measure(lab: Lab, { prepare }: Case, size: number) {
  const { run, baseline } = await prepare(lab, size)
  const [runsMs, baselinesMs] = [[], []]
  for (let round = 0; round < Number(options.rounds); round++) {
    baselinesMs.push(await baseline())
    runsMs.push(await run())
  }
  return { ms: median(runsMs), baselineMs: median(baselinesMs) }
}

console.log('| Operation | Size | ms | ms at 10× | Growth | Baseline | Its ms at 10× | Ratio |')
console.log('|---|--:|--:|--:|--:|---|--:|--:|')
for (const one of [...sqlCases, ...serviceCases, ...cliCases, ...brokerCases]) {
  if (!new RegExp(options.only, 'i').test(one.name)) continue
  try {
    // Each row has its own broker, so that none pays for the topics of another.
    await using lab = await Lab.start()
    const small = await measure(lab, one, one.size)
    const { ms, baselineMs } = await measure(lab, one, 10 * one.size)
    const growth = ms / small.ms
    const cells = [one.name, one.size, small.ms.toFixed(0), ms.toFixed(0), growth.toFixed(1), one.baseline]
    console.log(`| ${[...cells, baselineMs.toFixed(0), (ms / baselineMs).toFixed(1)].join(' | ')} |`)
    if (growth > GROWTH_MAX) process.exitCode = 1
  } catch (error) {
    console.error(`${one.name} has failed:`, error)
    process.exitCode = 1
  }
}
