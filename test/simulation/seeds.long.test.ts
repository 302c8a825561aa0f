/** A seed sweep and a determinism check. `npm run simulate` sweeps more seeds. */
import { expect, it } from 'vitest'
import { expectDeterminism, expectNoViolations } from './support/seed-checks.ts'

const TIMEOUT_MS = 600_000
const DETERMINISM_SEEDS = Number(process.env.DETERMINISM_SEEDS ?? 100)

/** The sweep must cover every workload. `faults.long.test.ts` covers every fault. */
const WORKLOADS = [
  'ListOffsets poller',
  'consumer',
  'group consumer, KIP-848',
  'group consumer, cooperative',
  'group consumer, eager',
  'group consumer, mixed',
  'group member',
  'group without members',
  'high watermark poller',
  'keyed producer with acks=-1',
  'keyed producer with acks=1',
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

it('keeps every invariant in 40 seeds with all faults', { timeout: TIMEOUT_MS }, async () => {
  expect(await expectNoViolations(1_000, 40)).toEqual(WORKLOADS)
})

it(`produces the same history twice for ${DETERMINISM_SEEDS} seeds`, { timeout: TIMEOUT_MS }, () =>
  expectDeterminism(1, DETERMINISM_SEEDS),
)
