import { expect, it } from 'vitest'
import { IS_FULL } from '../../support/counts.ts'
import { operateRandomly } from './support/random-operator.ts'

// Every third seed may force a node to go on alone, and every fifth has five voters.
it.each(IS_FULL ? Array.from({ length: 200 }, (_, index) => index + 1) : [1, 3, 5])(
  'one history takes writes and no acknowledged record is deleted, whatever the operator does, with seed %i',
  async (seed) => expect(await operateRandomly(seed)).toBeGreaterThan(0),
)
