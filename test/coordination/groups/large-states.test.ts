/** The work on many groups and many pending offsets is split into short decisions, and is linear. */
import { expect, it, vi } from 'vitest'
import { applyDecision, applyRecord, applyTransactionEnd } from '../../../src/coordination/groups/apply.ts'
import { newConsumerGroup } from '../../../src/coordination/groups/consumer/consumer-group.ts'
import { decide } from '../../../src/coordination/groups/decide.ts'
import {
  committedOffset,
  emptyGroups,
  hasPendingOffset,
  hasPendingOffsets,
} from '../../../src/coordination/groups/state.ts'
import { newStreamsGroup } from '../../../src/coordination/groups/streams/streams-group.ts'
import { OrderedMap } from '../../../src/coordination/ordered-map.ts'
import { StoryHost } from './story-host.ts'

const { context } = new StoryHost(null)
const LATE_MS = 10 * context.config.offsetsRetentionMs

let logOffset = 0n
function write(state, group, partition, offset, producerId = -1n, timeMs = 0) {
  const value = offset === null ? null : { offset, metadata: '', commitTimestamp: BigInt(timeMs) }
  const record = { type: 'OffsetCommit', key: { group, topic: 'orders', partition }, value }
  return applyRecord(state, record, { offset: logOffset++, producerId })
}

it.each([1, 3, 200])('expires groups of every type in short decisions, if one in %i is due', (every) => {
  let state = emptyGroups
  const kept = []
  for (let index = 0; index < 2_100; index++) {
    const id = `g${index}`
    if (index % 7 === 1)
      state = { ...state, consumerGroups: state.consumerGroups.with(id, newConsumerGroup(id)) }
    if (index % 7 === 2)
      state = { ...state, streamsGroups: state.streamsGroups.with(id, newStreamsGroup(id)) }
    const isDue = index % every === 0
    for (const partition of [0, 1]) state = write(state, id, partition, 1n, -1n, isDue ? 0 : LATE_MS)
    if (!isDue) kept.push(id)
  }

  const recordCounts = []
  for (let command = { type: 'expire-offsets' }; command !== undefined;) {
    const decision = decide(state, command, { ...context, nowMs: LATE_MS })
    state = applyDecision(state, decision, logOffset)
    recordCounts.push(decision.records.length)
    expect(decision.timers.every(({ delayMs, keepsExisting }) => delayMs === 0 && keepsExisting)).toBe(true)
    command = decision.timers[0]?.command
  }
  expect(recordCounts.length).toBeGreaterThan(6)
  expect(Math.max(...recordCounts)).toBeLessThan(110)
  expect([...state.offsets.keys()]).toEqual(kept.sort())
  expect(state.groups.size + state.consumerGroups.size + state.streamsGroups.size).toBe(kept.length)
})

it('does not walk the pending offsets to write, find or delete one', () => {
  let state = emptyGroups
  for (let partition = 0; partition < 100; partition++) state = write(state, 'g', partition, 1n, 5n)
  const walks = vi.spyOn(OrderedMap.prototype, 'entries')
  state = write(write(state, 'g', 100, 1n, 5n), 'g', 7, null)
  const found = [7, 8, 100, 101].map((partition) => hasPendingOffset(state, 'g', 'orders', partition))
  expect([found, walks.mock.calls]).toEqual([[false, true, true, false], []])
})

it('keeps an offset pending until each transaction that wrote it has ended', () => {
  let state = write(write(write(emptyGroups, 'g', 0, 1n, 5n), 'g', 0, 2n, 6n), 'g', 0, 3n, 5n)
  expect(['g', '', 'g/', 'f', 'h'].filter((id) => hasPendingOffsets(state, id))).toEqual(['g'])
  state = applyTransactionEnd(state, 5n, true)
  expect(hasPendingOffset(state, 'g', 'orders', 0)).toBe(true)
  state = applyTransactionEnd(state, 6n, true)
  expect(committedOffset(state, 'g', 'orders', 0)?.offset).toBe(3n)
  expect([state.transactions.size, state.pendingProducers.size]).toEqual([0, 0])
})

it.each([
  ['checks', LATE_MS, 'g1500'],
  ['tombstones', 0, 'g1050'],
])('ends a decision at the group that reaches its limit of %s', (_, timeMs, groupId) => {
  let state = emptyGroups
  for (let index = 1_000; index < 2_000; index++) state = write(state, `g${index}`, 0, 1n, -1n, timeMs)
  const { timers } = decide(state, { type: 'expire-offsets' }, { ...context, nowMs: LATE_MS })
  expect(timers).toMatchObject([{ command: { from: { groupId } } }])
})

it('expires an offset in the millisecond in which its retention time ends', () => {
  const state = write(emptyGroups, 'g', 0, 1n, -1n, 5)
  const countAt = (nowMs) => decide(state, { type: 'expire-offsets' }, { ...context, nowMs }).records.length
  expect([4, 5].map((ms) => countAt(context.config.offsetsRetentionMs + ms))).toEqual([0, 2])
})

it("follows a commit's own expiry time, whatever the broker's retention is", () => {
  const value = { offset: 1n, metadata: '', commitTimestamp: 0n, expireTimestamp: 0n }
  const record = { type: 'OffsetCommit', key: { group: 'g', topic: 'orders', partition: 0 }, value }
  const state = applyRecord(emptyGroups, record, { offset: logOffset++, producerId: -1n })
  expect(decide(state, { type: 'expire-offsets' }, { ...context, nowMs: 1 }).records).toHaveLength(2)
})

it('keeps an empty group without offsets while a member is joining, or a transaction commits for it', () => {
  const expiring = write(emptyGroups, 'g', 0, 1n)
  const group = { ...expiring.groups.get('g'), pendingMembers: new Set(['m']) }
  const states = [{ ...expiring, groups: expiring.groups.with('g', group) }, write(expiring, 'g', 1, 1n, 5n)]
  for (const state of states) {
    const { records } = decide(state, { type: 'expire-offsets' }, { ...context, nowMs: LATE_MS })
    expect(records.map(({ type }) => type)).toEqual(['OffsetCommit'])
  }
})

it('counts the retention of an empty consumer group from its last assignment', () => {
  const group = { ...newConsumerGroup('g'), assignedMs: LATE_MS }
  const state = write(
    { ...emptyGroups, consumerGroups: emptyGroups.consumerGroups.with('g', group) },
    'g',
    0,
    1n,
  )
  expect(decide(state, { type: 'expire-offsets' }, { ...context, nowMs: LATE_MS }).records).toEqual([])
})
