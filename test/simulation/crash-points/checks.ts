/** The table of operations and the assertions that the quick and the long crash point tests share. */
import { expect } from 'vitest'
import * as journal from './journal-operations.ts'
import type { Operation, OperationName } from './operation.ts'
import * as quorum from './quorum-operations.ts'
import * as storage from './storage-operations.ts'
import type { Row } from './walk.ts'

export const operations: Readonly<Record<OperationName, Operation>> = {
  append: storage.append,
  checkpoint: storage.checkpoint,
  'leader-epoch checkpoint': storage.epochCheckpoint,
  'producer snapshot': storage.producerSnapshot,
  'segment roll': storage.segmentRoll,
  retention: storage.retention,
  'compaction swap': storage.compaction,
  'compaction with a spill file': storage.spillingCompaction,
  'log truncation': storage.truncation,
  'full truncation': storage.fullTruncation,
  'topic creation': storage.creation,
  'topic deletion': storage.deletion,
  'topic deletion on a full disk': storage.deletionOnFullDisk,
  'move to another directory': storage.move,
  'directory format': storage.format,
  'clean shutdown': storage.cleanStop,
  'start after a clean shutdown': storage.startClean,
  'start after a power cut': storage.startTorn,
  'start during a compaction swap': storage.startDuringSwap,
  'start during a deletion on a full disk': storage.startDuringDeletion,
  'journal creation': journal.creation,
  'journaled append': journal.append,
  'journal checkpoint and second lap': journal.laps,
  'truncation of journaled records': journal.truncation,
  'full truncation of journaled records': journal.fullTruncation,
  'compaction of journaled records': journal.compaction,
  'retention of journaled records': journal.retention,
  'deletion of a journaled log': journal.deletion,
  'replacement of a journaled log': journal.replacement,
  'clean shutdown with a journal': journal.cleanStop,
  'journal replay': journal.replay,
  vote: quorum.vote,
  'start during a vote': quorum.startDuringVote,
  'metadata snapshot': quorum.snapshot,
  'snapshot installation': quorum.installation,
  'start during a snapshot installation': quorum.startDuringInstallation,
}

/** Expects that the walk covered every disk call and found no violation. */
export function expectRecovery(row: Row): void {
  expect(row.violations).toEqual([])
  expect(row.calls).toBeGreaterThan(1)
  expect(row.boundaries).toBe(row.calls + 1)
  expect(row.callsFailed).toBe(row.calls)
}
