import { expect, it } from 'vitest'
import { applyFetch, unknownFollower } from '../../../src/coordination/replication/follower-progress.ts'

/** Each report has the follower's persisted and end offsets, and the leader's end offset. They arrive at 1, 2, 3 ms and so on. */
it.for([
  ['is at the end', [[10, 10, 10]], 1],
  [
    'has the end of its previous fetch',
    [
      [0, 0, 10],
      [10, 10, 20],
    ],
    1,
  ],
  [
    'has synced an end that it was sent earlier',
    [
      [0, 0, 10],
      [0, 10, 20],
      [5, 20, 30],
      [10, 30, 40],
    ],
    1,
  ],
  [
    'is still syncing that end',
    [
      [0, 0, 10],
      [0, 10, 20],
      [9, 20, 30],
    ],
    0,
  ],
  [
    'fetches too slowly',
    [
      [0, 0, 10],
      [9, 9, 20],
      [19, 19, 30],
    ],
    0,
  ],
])('knows when a follower was caught up that %s', ([, reports, caughtUpMs]) => {
  let progress = unknownFollower(0)
  for (const [index, [fetchOffset, logEndOffset, leaderEnd]] of reports.entries())
    progress = applyFetch(
      progress,
      { fetchOffset, logEndOffset, brokerEpoch: 1n, nowMs: index + 1 },
      leaderEnd,
    )
  expect(progress.caughtUpMs).toBe(caughtUpMs)
})
