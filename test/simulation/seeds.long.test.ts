/** A seed sweep. `npm run simulate` sweeps more seeds. */

import { describe, expect, it } from 'vitest'
import { derivedSeed, IS_FULL, RUNS_ALL, sampleOf, seedsFrom } from '../support/counts.ts'
import { expectNoViolations } from './support/seed-checks.ts'

/** The sweep must cover every workload. `faults.long.test.ts` covers every fault. */
const WORKLOADS = [
  'ListOffsets poller',
  'busy brokers',
  'consumer',
  'group consumer, KIP-848',
  'group consumer, cooperative',
  'group consumer, eager',
  'group consumer, mixed',
  'group member',
  'group without members',
  'high watermark poller',
  'kafkajs groups',
  'kafkajs producers',
  'kafkajs read_committed group',
  'kafkajs transactions',
  'keyed producer with acks=-1',
  'keyed producer with acks=1',
  'load balancer',
  'member with delayed commits',
  'node changes',
  'pipeline in a group',
  'pipeline with fixed partitions',
  'pipelined producer',
  'producer for a group',
  'producer with acks=-1',
  'producer with acks=-1, idempotent',
  'producer with acks=0',
  'producer with acks=1',
  'read_committed consumer',
  'reassignments',
  'record deletions',
  'share group',
  'topic admin',
  'transactional producer',
]

const DERIVED_SEEDS = RUNS_ALL ? 10 : 6

it(`keeps every invariant in ${DERIVED_SEEDS} seeds from ${derivedSeed()}`, async () => {
  await expectNoViolations(derivedSeed(), DERIVED_SEEDS)
})

if (RUNS_ALL) {
  describe.each(IS_FULL ? [1_000, 7_000] : [1_000])('100 seeds from %i with all faults', (from) => {
    const workloads = new Set<string>()

    // At a low priority, one test for all seeds would reach its timeout.
    it.each(seedsFrom(from, 100))('keeps every invariant in seed %i', async (seed) => {
      for (const workload of await expectNoViolations(seed, 1)) workloads.add(workload)
    })

    it('has run every workload', () => expect([...workloads].sort()).toEqual(WORKLOADS))
  })

  it('keeps every invariant in 20 seeds with tiered topics', async () => {
    expect(await expectNoViolations(1, 20, true)).toContain('consumer of history')
  })
} else {
  it.each(sampleOf(seedsFrom(1, 20), 2))(
    'keeps every invariant in seed %i with tiered topics',
    async (seed) => {
      await expectNoViolations(seed, 1, true)
    },
  )
}
