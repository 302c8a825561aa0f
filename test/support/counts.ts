/** How many seeds and inputs the long tests use. */
import { createHash } from 'node:crypto'

/** `npm run test:full` sets this. The usual counts are those that fit into CI. */
export const IS_FULL = process.env.FULL_COUNTS === '1'

/** `npm test` sets this by default. CI and every other command run the whole of each sweep. */
const HAS_SHORT_SWEEPS = process.env.SHORT_SWEEPS === '1'

/** The number of seeds in a sweep, of which `npm test` runs only `short`. */
export const sweepSize = (size: number, short = 1) => (HAS_SHORT_SWEEPS ? short : size)

/** Cases that repeat one scenario with other seeds or nodes. `npm test` runs only the first `short` of them. */
export const sweep = <Case>(cases: Case[], short = 1) => cases.slice(0, sweepSize(cases.length, short))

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
