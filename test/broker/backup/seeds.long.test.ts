import { expect, it } from 'vitest'
import { derivedSeed, IS_FULL } from '../../support/counts.ts'
import { soak } from './support/soak.ts'

const range = (first: number, count: number) => Array.from({ length: count }, (_, index) => first + index)

it.each([...range(1, IS_FULL ? 1_000 : 20), ...range(derivedSeed(), 2)])(
  'restores consistent points after faults of the nodes and the store, with seed %i',
  async (seed) => expect(await soak(seed)).toBeGreaterThan(0),
)
