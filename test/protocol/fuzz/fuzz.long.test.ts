/** Runs deterministic mutated inputs. `npm run fuzz` runs more. */
import { test } from 'vitest'
import { derivedSeed } from '../../support/counts.ts'
import { expectSurvival } from './expect-survival.ts'

test.each([
  [1_000_000, 20_260],
  [100_000, derivedSeed()],
])(
  'no decoder throws, stalls or over-allocates on %i mutated inputs of seed %i',
  { timeout: 600_000 },
  expectSurvival,
)
