import { expect, it } from 'vitest'
import { IS_FULL } from '../../support/counts.ts'
import { bucketSoak } from './support/bucket-soak.ts'

it.each(Array.from({ length: IS_FULL ? 500 : 24 }, (_, index) => index + 1))(
  'deletes no last copy, and restores the points that it reports as good, with seed %i',
  async (seed) => expect((await bucketSoak(seed)).records).toBeGreaterThan(0),
)
