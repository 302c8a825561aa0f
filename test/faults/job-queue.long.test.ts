import { expect, test } from 'vitest'
import { IS_FULL } from '../support/counts.ts'
import { runJobQueue } from './scenarios/job-queue.ts'

test('workers on one partition finish every job while they and its leader are killed', async () => {
  expect(
    await runJobQueue(
      { ...(IS_FULL ? { jobs: 10_000, workers: 5 } : { jobs: 4_000, workers: 4 }), kills: 4 },
      () => {},
    ),
  ).toEqual([])
}, 180_000)
