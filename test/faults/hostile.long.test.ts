/**
 * A short run of each kind of misbehaving client. The `hostile.ts` script runs longer, with a p99 limit of 3
 * times.
 */
import { expect, it } from 'vitest'
import { runHostile } from './scenarios/hostile.ts'
import { KINDS } from './support/hostile-load.ts'

// Other tests share the CPU, so this limit shows only that the normal client is not starved.
const P99_FACTOR_MAX = 30

it('serves a normal client despite floods, idle connections, unread responses and huge frame sizes', async () => {
  const report = await runHostile({ seconds: 1.5, scale: 0.1, p99FactorMax: P99_FACTOR_MAX })
  expect(report.violations).toEqual([])
  expect(report.phases.map(({ kind }) => kind)).toEqual(['quiet', ...KINDS])
  for (const phase of report.phases) expect(phase.rounds, phase.kind).toBeGreaterThan(10)
})
