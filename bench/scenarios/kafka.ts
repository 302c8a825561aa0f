/**
 * `npm run bench -- kafka [WORDS]`: Sluice and Apache Kafka take the same loads in short, alternating bursts. Needs Linux, Java,
 * Maven and a C compiler.
 *
 * - Words select the scenarios that have a row whose name contains one of them.
 * - `--variant NAME` runs only that variant of a load, such as `gateway`, `direct` or `shared address`. It can be repeated.
 * - `--time FACTOR` (1) multiplies the duration of each warm-up and measurement. Under ten rounds, the intervals are too narrow.
 * - `--baseline FILE` compares with the `bin/sluice.js` of another build instead of Kafka, or beside it with `--kafka`.
 * - `--baseline-set KEY=VALUE` gives the baseline a config. It can be repeated.
 * - `--chart FILE` writes the ratios as SVG.
 */
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { KAFKA, SLUICE } from '../support/kafka/cluster.ts'
import { chart } from '../support/kafka/report.ts'
import type { Series } from '../support/kafka/results.ts'
import { parseTimeFactor, runScenarios, select } from '../support/kafka/runner.ts'
import { ALL_SCENARIOS } from '../support/kafka/scenarios.ts'

const { values: options, positionals: words } = parseArgs({
  allowPositionals: true,
  options: {
    variant: { type: 'string', multiple: true },
    time: { type: 'string', default: '1' },
    baseline: { type: 'string' },
    'baseline-set': { type: 'string', multiple: true },
    kafka: { type: 'boolean' },
    chart: { type: 'string' },
  },
})
const scenarios = select(ALL_SCENARIOS, words)
for (const variant of options.variant ?? [])
  if (!scenarios.some(({ variants }) => variants?.some((one) => one === variant)))
    throw new Error(`No selected scenario has the variant "${variant}"`)
const products = [SLUICE]
if (options.baseline !== undefined)
  products.push({ name: 'Baseline', program: resolve(options.baseline), configs: options['baseline-set'] })
if (options.baseline === undefined || options.kafka) products.push(KAFKA)

const all: Series[] = []
const plan = { products, timeFactor: parseTimeFactor(options.time), variants: options.variant }
const failed = await runScenarios(scenarios, plan, (measured) => all.push(...measured))
if (options.chart !== undefined) writeFileSync(options.chart, chart(all, products.at(-1).name))
// The clients of a failed load may still be retrying.
process.exit(failed.length > 0 ? 1 : 0)
