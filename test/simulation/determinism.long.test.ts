/** A seed determines every event. */
import { it } from 'vitest'
import { IS_FULL } from '../support/counts.ts'
import { expectDeterminism } from './support/seed-checks.ts'

const SEEDS = IS_FULL ? 1_000 : 300

it(`produces the same history twice for ${SEEDS} seeds`, () => expectDeterminism(1, SEEDS))
