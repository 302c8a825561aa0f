import { expect, it } from 'vitest'
import {
  isAhead,
  logPosition,
  recordPosition,
  syncedEpochBelow,
  unsyncedOffset,
} from '../../../src/coordination/replication/log-position.ts'
import { StoryLog } from './story-log.ts'

const at = (epoch: number, offset: number) => ({ epoch, offset })
const synced = (epoch: number, offset: number, previousEpoch: number) => ({ epoch, offset, previousEpoch })

function logOf(epochs: number[], startOffset = 0) {
  const log = new StoryLog()
  for (const [offset, epoch] of epochs.entries()) log.append({ offset, epoch, mark: 0 })
  log.deleteBefore(startOffset)
  return log
}

it.each([
  [at(1, 1), at(0, 9)],
  [at(2, 5), at(2, 4)],
  [at(-1, 5), at(3, 4)],
  [at(0, 5), at(-1, 4)],
])('%o is ahead of %o', (one, other) => {
  expect([isAhead(one, other), isAhead(other, one), isAhead(one, one)]).toEqual([true, false, false])
})

it.each([
  ['its last record', logOf([0, 1]), null, at(1, 2)],
  ['a later synced epoch', logOf([0, 1]), synced(3, 2, 1), at(3, 2)],
  ['a synced epoch, and not the older records after it', logOf([0, 1, 1]), synced(3, 1, 0), at(3, 1)],
  ['its last record, if that is of the synced epoch', logOf([0, 3, 3]), synced(3, 1, 0), at(3, 3)],
  ['its last record, if it ends before the synced epoch', logOf([0, 1]), synced(3, 3, 1), at(1, 2)],
  ['its last record, if it has another history', logOf([0, 2]), synced(3, 2, 1), at(2, 2)],
  ['its latest epoch, if all records are deleted', logOf([0, 1], 2), null, at(1, 2)],
  [
    'a synced epoch at its start, whose previous record is deleted',
    logOf([0, 1], 2),
    synced(3, 2, 1),
    at(3, 2),
  ],
  ['its start, if the synced epoch began before that', logOf([0, 1], 2), synced(3, 1, 0), at(3, 2)],
])('a log has the position of %s', (_, log, entry, position) => {
  expect(logPosition(log, entry, log.logEndOffset)).toEqual(position)
})

it('knows no epoch for a deleted record', () => {
  const log = logOf([0, 1, 1], 2)
  expect([recordPosition(log, 2), recordPosition(log, 3)]).toEqual([at(-1, 2), at(1, 3)])
})

it("keeps the log's epoch through a truncation, and never raises its offset", () => {
  expect(syncedEpochBelow(logOf([0, 2]), null, 1)).toEqual(synced(2, 1, 0))
  expect(syncedEpochBelow(logOf([0, 1, 1]), synced(3, 1, 0), 2)).toEqual(synced(3, 1, 0))
})

it.each([
  ['below the start of the epoch', 7, 0, 10, 7],
  ['at the start', 10, 0, 10, 9],
  ['with a record of the epoch', 11, 0, 10, 11],
  ['that was emptied beyond the start', 15, 15, 10, 9],
  ['in an empty partition', 0, 0, 0, 0],
])('counts a replica %s that has not synced the epoch', (_, persisted, logStart, epochStart, counted) => {
  expect(unsyncedOffset(persisted, logStart, epochStart)).toBe(counted)
})
