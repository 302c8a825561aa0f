import { expect, it } from 'vitest'
import { FetchSessionHandler } from '../../../src/broker/replication/fetch-session-handler.ts'
import type {
  FollowedPartition,
  FollowerPosition,
} from '../../../src/broker/replication/followed-partition.ts'

/** A stub with the fields that a session reads. */
function followed(topicId: string, index: number, fetchOffset: number): FollowedPartition {
  const position: FollowerPosition = {
    leaderEpoch: 1,
    fetchOffset,
    lastFetchedEpoch: 0,
    logStartOffset: 0,
    persistedOffset: fetchOffset,
  }
  const asked: Pick<FollowedPartition, 'position' | 'summary'> & {
    partition: { topicId: string; index: number }
  } = {
    partition: { topicId, index },
    position,
    summary: null,
  }
  return asked as FollowedPartition
}

it('does not forget a replica that was removed and added again between requests', () => {
  const session = new FetchSessionHandler()
  const before = followed('t', 0, 100)
  const other = followed('t', 1, 7)
  session.request(new Set([before, other]), [], 1_000)
  session.onResponse(5)
  session.remove(before)
  session.remove(other)
  const again = followed('t', 0, 0)
  const request = session.request(new Set([again]), [again], 1_000)
  expect(request.topics[0]?.partitions).toMatchObject([{ partition: 0, fetchOffset: 0n }])
  expect(request.forgottenTopicsData).toEqual([{ topicId: 't', partitions: [1] }])
})

it('keeps a partition that is fetchable again by the next request', () => {
  const session = new FetchSessionHandler()
  const one = followed('t', 0, 100)
  session.request(new Set([one]), [], 1_000)
  session.onResponse(5)
  session.remove(one)
  expect(session.request(new Set([one]), [], 1_000).forgottenTopicsData).toEqual([])
  expect(session.sentPositionOf(one)).toBeDefined()
})
