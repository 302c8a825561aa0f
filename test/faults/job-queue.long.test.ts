import { expect, test } from 'vitest'
import { runJobQueue } from './job-queue.ts'

test('workers on one partition finish every job while they and its leader are killed', async () => {
  expect(await runJobQueue({ jobs: 4_000, workers: 4, kills: 4 }, () => {})).toEqual([])
}, 180_000)
