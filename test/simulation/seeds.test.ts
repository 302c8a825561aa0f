/** A quick sample of the seed sweep and the determinism check. `seeds.long.test.ts` runs their full range. */
import { it } from 'vitest'
import { expectDeterminism, expectNoViolations } from './support/seed-checks.ts'

const TIMEOUT_MS = 180_000

it('keeps every invariant in 6 seeds with all faults', () => expectNoViolations(1_000, 6), TIMEOUT_MS)

it('produces the same history twice for 15 seeds', () => expectDeterminism(1, 15), TIMEOUT_MS)
