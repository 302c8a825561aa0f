import { expect, it } from 'vitest'
import { derivedSeed, IS_FULL, sampleOf, seedsFrom } from '../../support/counts.ts'
import { soak } from './support/soak.ts'

it.each([...sampleOf(seedsFrom(1, IS_FULL ? 1_000 : 20), 2), ...seedsFrom(derivedSeed(), 2)])(
  'restores consistent points after faults of the nodes and the store, with seed %i',
  async (seed) => expect(await soak(seed)).toBeGreaterThan(0),
)
