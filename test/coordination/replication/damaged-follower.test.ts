import { expect, it } from 'vitest'
import {
  type FollowedLog,
  PartitionFollower,
} from '../../../src/coordination/replication/partition-follower.ts'

const ANSWER = {
  errorCode: 0,
  knowsCommitted: true,
  logStartOffset: 0,
  divergingEpoch: null,
  hasRecords: true,
} as const

/** A log of eight records of one epoch, damaged at the fifth, on a replica that may be elected. */
function damaged(): { -readonly [field in keyof FollowedLog]: FollowedLog[field] } {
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

it('tells its leader of the damage now and then, not as fast as it is answered, and cuts when nobody may elect it', () => {
  const log = damaged()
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
  expect(follower.receive({ ...answered, nowMs: 200 })).toContainEqual({ type: 'truncate-to', offset: 5 })
})

it('cuts nothing before its leader has answered, whatever is known here of who may be elected', () => {
  const follower = new PartitionFollower({ log: { ...damaged(), isElectable: false }, backOffMsMax: 1_000 })
  const begun = follower.receive({ type: 'leader-known', leader: 1, leaderEpoch: 0 })
  expect([begun, follower.phase]).toEqual([[{ type: 'ready' }], 'reporting-corruption'])
})

it('tells it again when the epoch changes, though the leader stays', () => {
  const follower = new PartitionFollower({ log: damaged(), backOffMsMax: 1_000 })
  follower.receive({ type: 'leader-known', leader: 1, leaderEpoch: 0 })
  expect(follower.receive({ type: 'leader-known', leader: 1, leaderEpoch: 1 })).toEqual([{ type: 'ready' }])
})

it('never says that it has what lies behind the damage, wherever histories part', () => {
  const follower = new PartitionFollower({ log: damaged(), backOffMsMax: 1_000 })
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

it('cuts though it may be elected, where nothing committed is bad and the leader can tell', () => {
  const answeredWith = (highWatermark: number, knowsCommitted = true): string | undefined => {
    const follower = new PartitionFollower({ log: damaged(), backOffMsMax: 1_000 })
    follower.receive({ type: 'leader-known', leader: 1, leaderEpoch: 0 })
    const response = { ...ANSWER, highWatermark, knowsCommitted }
    const answered = { type: 'fetch-response', leaderEpoch: 0, fetchOffset: 5, response, nowMs: 100 } as const
    return follower.receive(answered).at(-1)?.type
  }
  expect(answeredWith(5)).toBe('truncate-to')
  expect(answeredWith(6)).toBe('back-off')
  expect(answeredWith(5, false)).toBe('back-off')
})
