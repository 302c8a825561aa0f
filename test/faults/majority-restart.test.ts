/** Two rounds of the `majority-restart.ts` script. With this seed, one kills the nodes at once and one a moment apart. */
import { expect, it } from 'vitest'
import { runMajorityRestarts } from './scenarios/majority-restart.ts'

it('serves writes, a group and transactions on two nodes after all three were killed', {
  timeout: 300_000,
}, async () => {
  const report = await runMajorityRestarts({ rounds: 2, seed: 1, fault: 'kill', waitMs: 90_000 })
  expect(report.violations).toEqual([])
  expect(report.writableMs).toHaveLength(2)
})
