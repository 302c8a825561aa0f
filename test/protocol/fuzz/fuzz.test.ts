/** Runs the first of the inputs of `fuzz.long.test.ts`. */
import { test } from 'vitest'
import { expectSurvival } from './expect-survival.ts'

test('no decoder throws, stalls or over-allocates on 50,000 mutated inputs', () =>
  expectSurvival(50_000, 20_260))
