/** Runs a million deterministic mutated inputs. */
import { expect, test } from 'vitest'
import { fuzz } from './fuzz.ts'

test('no decoder throws, stalls or over-allocates on a million mutated inputs', { timeout: 180_000 }, () => {
  const report = fuzz({ inputs: 1_000_000, seed: 20_260 })
  expect(report.accepted + report.refused).toBe(1_000_000)
  // Both outcomes must be frequent, or the mutations are too weak or too strong.
  expect(report.accepted).toBeGreaterThan(100_000)
  expect(report.refused).toBeGreaterThan(100_000)
  expect(report.slowestMs).toBeLessThan(200)
})
