/** A few rounds of the kill loop. The `kill-loop.ts` script runs two hundred. */
import { expect, it } from 'vitest'
import { runKillLoop } from './scenarios/kill-loop.ts'

const ROUNDS = 4

it('keeps acknowledged writes across SIGKILL under load', async () => {
  const report = await runKillLoop({ rounds: ROUNDS, loadMs: [100, 400] })
  expect(report.violations).toEqual([])
  expect(report.rounds).toBe(ROUNDS)
  expect(report.acknowledged).toBeGreaterThan(0)
})
