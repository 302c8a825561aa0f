import { expect, it } from 'vitest'
import type { FollowedLog } from '../../../src/coordination/replication/follower-events.ts'
import { PartitionFollower } from '../../../src/coordination/replication/partition-follower.ts'

const ANSWER = {
  errorCode: 0,
  isHighWatermarkCurrent: true,
  logStartOffset: 0,
  divergingEpoch: null,
  hasRecords: true,
} as const

/** An electable replica with eight records of one epoch, corrupt from offset 5. */
function corruptLog(): { -readonly [field in keyof FollowedLog]: FollowedLog[field] } {
  return {
    logStartOffset: 0,
    logEndOffset: 8,
    highWatermark: 8,
    latestLeaderEpoch: 0,
    corruption: { offset: 5 },
    isElectable: true,
    endOffsetForLeaderEpoch: () => ({ leaderEpoch: 0, endOffset: 8 }),
    leaderEpochOf: () => 0,
  }
}

it('reports corruption with a back-off, and truncates once it is not electable and the leader is verified', () => {
  const log = corruptLog()
  const follower = new PartitionFollower({ log, backOffMsMax: 1_000 })
  const types = (effects: readonly { readonly type: string }[]): string[] => effects.map(({ type }) => type)
  expect(types(follower.receive({ type: 'leader-known', leader: 1, leaderEpoch: 0 }))).toEqual(['ready'])
  expect([follower.phase, follower.fetchOffset]).toEqual(['reporting-corruption', 5])
  const response = { ...ANSWER, highWatermark: 8 }
  const answered = { type: 'fetch-response', leaderEpoch: 0, fetchOffset: 5, response } as const
  const [backOff] = follower.receive({ ...answered, nowMs: 100 })
  if (backOff?.type !== 'back-off') return expect.unreachable(backOff?.type)
  expect(follower.receive({ type: 'log-corrupt' })).toEqual([])
  expect(follower.receive({ type: 'tick', nowMs: backOff.untilMs - 1 })).toEqual([])
  expect(follower.nextRequest).toBe('nothing')
  expect(types(follower.receive({ type: 'tick', nowMs: backOff.untilMs }))).toEqual(['ready'])
  expect(follower.phase).toBe('reporting-corruption')
  log.isElectable = false
  log.corruption = { offset: 5, replaceableEpoch: -1 }
  expect(types(follower.receive({ ...answered, nowMs: 200 }))).toEqual(['back-off'])
  follower.receive({ type: 'tick', nowMs: 10_000 })
  log.corruption = { offset: 5, replaceableEpoch: 0 }
  expect(follower.receive({ ...answered, nowMs: 200 })).toContainEqual({ type: 'truncate-to', offset: 5 })
})

it('does not truncate before the leader responds, whatever the local metadata says', () => {
  const follower = new PartitionFollower({
    log: { ...corruptLog(), isElectable: false },
    backOffMsMax: 1_000,
  })
  const begun = follower.receive({ type: 'leader-known', leader: 1, leaderEpoch: 0 })
  expect([begun, follower.phase]).toEqual([[{ type: 'ready' }], 'reporting-corruption'])
})

it('reports again in a new epoch of the same leader', () => {
  const follower = new PartitionFollower({ log: corruptLog(), backOffMsMax: 1_000 })
  follower.receive({ type: 'leader-known', leader: 1, leaderEpoch: 0 })
  expect(follower.receive({ type: 'leader-known', leader: 1, leaderEpoch: 1 })).toEqual([{ type: 'ready' }])
})

it('never fetches beyond the corruption, wherever the logs diverge', () => {
  const follower = new PartitionFollower({ log: corruptLog(), backOffMsMax: 1_000 })
  follower.receive({ type: 'leader-known', leader: 1, leaderEpoch: 1 })
  const divergingEpoch = { epoch: 0, endOffset: 7 }
  const response = { ...ANSWER, highWatermark: 8, divergingEpoch }
  const effects = follower.receive({
    type: 'fetch-response',
    leaderEpoch: 1,
    fetchOffset: 5,
    response,
    nowMs: 0,
  })
  expect([effects.map(({ type }) => type), follower.phase]).toEqual([['back-off'], 'backing-off'])
})

it('truncates while electable if the leader knows that no corrupt record is committed', () => {
  const answeredWith = (highWatermark: number, isHighWatermarkCurrent = true): string | undefined => {
    const follower = new PartitionFollower({ log: corruptLog(), backOffMsMax: 1_000 })
    follower.receive({ type: 'leader-known', leader: 1, leaderEpoch: 0 })
    const response = { ...ANSWER, highWatermark, isHighWatermarkCurrent }
    const answered = { type: 'fetch-response', leaderEpoch: 0, fetchOffset: 5, response, nowMs: 100 } as const
    return follower.receive(answered).at(-1)?.type
  }
  expect(answeredWith(5)).toBe('truncate-to')
  expect(answeredWith(6)).toBe('back-off')
  expect(answeredWith(5, false)).toBe('back-off')
})
