/** How many seeds and inputs the long tests use. */
import { createHash } from 'node:crypto'

/** `npm run test:full` sets this. The usual counts are those that fit into the night. */
export const IS_FULL = process.env.FULL_COUNTS === '1'

/** The night and a release set this. Otherwise a run takes a sample of the simulator's seeds, and only the slow tests that a change affects. */
export const RUNS_ALL = IS_FULL || process.env.ALL_TESTS === '1'

/** Above all fixed seeds, and small enough for every generator. */
const DERIVED_SEED_MIN = 10_000_000
const DERIVED_SEED_RANGE = 1_000_000_000

/**
 * The first of a run of seeds that differs with each commit, so that coverage grows at a constant cost. CI passes the
 * commit's hash in `COMMIT_SEED`. Tests have the seeds in their titles.
 */
export function derivedSeed(): number {
  const hash = createHash('sha256')
    .update(process.env.COMMIT_SEED ?? '')
    .digest()
  return DERIVED_SEED_MIN + (hash.readUInt32BE() % DERIVED_SEED_RANGE)
}

/** All items at night. Otherwise `count` of them, which differ with each commit. */
export function sampleOf<Item>(items: readonly Item[], count: number): Item[] {
  return items.filter((_, index) => RUNS_ALL || (derivedSeed() + index) % items.length < count)
}

export function seedsFrom(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, index) => first + index)
}
