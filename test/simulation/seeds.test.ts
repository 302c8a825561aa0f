/** A quick sample of the seed sweep and the determinism check. `seeds.long.test.ts` runs their full range. */
import { it } from 'vitest'
import { expectDeterminism, expectNoViolations } from './support/seed-checks.ts'

it('keeps every invariant in 10 seeds with all faults', async () => {
  await expectNoViolations(1_000, 10)
})

it('produces the same history twice for 30 seeds', () => expectDeterminism(1, 30))
