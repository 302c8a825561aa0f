/** The log start offset passes a record only after its expiry or a DeleteRecords request. */
import { expect, it } from 'vitest'
import { logStartIsJustified } from '../../../src/simulation/invariants/storage/log-start-is-justified.ts'
import { EPOCH_MS } from '../../../src/simulation/virtual-clock.ts'
import { observationOf, validHistory } from './valid-history.ts'

const PLACE = { topic: 't', partition: 0 }

/** The records expire at 110 ms, and a client sees the log begin at offset 2 at `endedMs`. */
function startingAt(endedMs: number) {
  const history = validHistory()
  history.topics.set('t', { disksMin: 0, hasShortRetention: true, retentionMs: 100 })
  for (const sent of history.sends) sent.timestampMs = EPOCH_MS + 10
  history.startReads.push({ ...PLACE, startOffset: 2, leader: 1, invokedMs: endedMs - 1, endedMs })
  return history
}

it('accepts expired records, by the fastest clock', () => {
  expect(logStartIsJustified(startingAt(111))).toEqual([])
  const history = startingAt(100)
  expect(logStartIsJustified(history)).toEqual(['t-0 began at offset 2 at 100 ms, before w:1 had expired'])
  history.observations.push({ ...observationOf(90, []), clockAheadMs: 20 })
  expect(logStartIsJustified(history)).toEqual([])
})

it('counts from the arrival of a record with an old timestamp, by the slowest clock', () => {
  const history = startingAt(120)
  for (const sent of history.sends) Object.assign(sent, { timestampMs: 0, invokedMs: 30 })
  expect(logStartIsJustified(history)).toEqual(['t-0 began at offset 2 at 120 ms, before w:1 had expired'])
  history.observations.push({ ...observationOf(25, []), clockBehindMs: 20 })
  expect(logStartIsJustified(history)).toEqual([])
})

it.each([
  [2, 99, 0],
  [1, 99, 1],
  [2, 101, 1],
])('a request to delete below %i at %i ms leaves %i violations', (offset, invokedMs, count) => {
  const history = startingAt(100)
  history.deletionRequests.push({ ...PLACE, offset, invokedMs })
  expect(logStartIsJustified(history)).toHaveLength(count)
})
