import { expect, it } from 'vitest'
import { derivedSeed, IS_FULL } from '../support/counts.ts'
import { operateRandomly } from './support/random-operator.ts'

const range = (first: number, count: number) => Array.from({ length: count }, (_, index) => first + index)

it.each([...range(1, IS_FULL ? 500 : 5), derivedSeed()])(
  'one history takes writes and no acknowledged record is deleted, whatever the operator does, with seed %i',
  async (seed) => expect(await operateRandomly(seed)).toBeGreaterThan(0),
)
