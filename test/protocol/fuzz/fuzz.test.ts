/** Runs deterministic mutated inputs. `npm run fuzz` runs more. */
import { expect, test } from 'vitest'
import { fuzz } from './fuzz.ts'

test('no decoder throws, stalls or over-allocates on 200,000 mutated inputs', () => {
  const report = fuzz({ inputs: 200_000, seed: 20_260 })
  expect(report.accepted + report.refused).toBe(200_000)
  // Both outcomes must be frequent, or the mutations are too weak or too strong.
  expect(report.accepted).toBeGreaterThan(20_000)
  expect(report.refused).toBeGreaterThan(20_000)
  expect(report.slowestMs).toBeLessThan(200)
})
