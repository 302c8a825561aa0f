/** A follower with a full disk backs off instead of refetching the same records in a loop. */
import { expect, it } from 'vitest'
import type { FollowerEffect } from '../../../src/coordination/replication/follower-events.ts'
import { PartitionFollower } from '../../../src/coordination/replication/partition-follower.ts'

const ANSWER = {
  errorCode: 0,
  highWatermark: 8,
  isHighWatermarkCurrent: true,
  logStartOffset: 0,
  divergingEpoch: null,
  hasRecords: true,
} as const

it.each(['append-rolled-back', 'append-rejected'] as const)(
  'increases the back-off (%s) until an append succeeds',
  (type) => {
    const log = {
      logStartOffset: 0,
      logEndOffset: 5,
      highWatermark: 5,
      latestLeaderEpoch: 0,
      corruption: null,
      isElectable: true,
      endOffsetForLeaderEpoch: () => ({ leaderEpoch: 0, endOffset: 5 }),
      leaderEpochOf: () => 0,
    }
    const follower = new PartitionFollower({ log, backOffMsMax: 1_000 })
    follower.receive({ type: 'leader-known', leader: 1, leaderEpoch: 0 })
    const answered = (): readonly FollowerEffect[] =>
      follower.receive({
        type: 'fetch-response',
        leaderEpoch: 0,
        fetchOffset: log.logEndOffset,
        response: ANSWER,
        nowMs: 0,
      })
    const waitedMs = (): number => {
      answered()
      if (type === 'append-rolled-back') follower.receive({ type: 'appended' })
      const backOff = follower
        .receive({ type, errorCode: 56, firstOffset: 5, nextOffset: 8, nowMs: 0 })
        .at(-1)
      if (backOff?.type !== 'back-off') return expect.unreachable(backOff?.type)
      follower.receive({ type: 'tick', nowMs: backOff.untilMs })
      return backOff.untilMs
    }
    const waits = Array.from({ length: 10 }, waitedMs)
    expect(waits).toEqual(waits.toSorted((one, other) => one - other))
    expect(waits.at(-1)).toBe(1_000)
    answered()
    follower.receive({ type: 'appended' })
    log.logEndOffset = 8
    expect(waitedMs()).toBe(waits[0])
  },
)
