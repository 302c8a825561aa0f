/** What the quick and the long fuzz tests expect. */
import { expect } from 'vitest'
import { fuzz } from './fuzz.ts'

export function expectSurvival(inputs: number, seed: number): void {
  const report = fuzz({ inputs, seed })
  expect(report.accepted + report.refused).toBe(inputs)
  // Both outcomes must be frequent, or the mutations are too weak or too strong.
  expect(report.accepted).toBeGreaterThan(inputs / 10)
  expect(report.refused).toBeGreaterThan(inputs / 10)
  expect(report.slowestMs).toBeLessThan(200)
}
