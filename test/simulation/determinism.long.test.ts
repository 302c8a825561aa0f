/** A seed determines every event. */
import { it } from 'vitest'
import { derivedSeed, IS_FULL, RUNS_ALL } from '../support/counts.ts'
import { expectDeterminism } from './support/seed-checks.ts'

const NIGHTLY_SEEDS = IS_FULL ? 1_000 : 300
const SEEDS = RUNS_ALL ? NIGHTLY_SEEDS : 30
const FIRST_SEED = RUNS_ALL ? 1 : derivedSeed()

it(`produces the same history twice for ${SEEDS} seeds from ${FIRST_SEED}`, () =>
  expectDeterminism(FIRST_SEED, SEEDS))
