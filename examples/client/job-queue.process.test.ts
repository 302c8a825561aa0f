/** Runs the example as a user would. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { startCluster } from 'sluice/testing'
import { expect, it } from 'vitest'

it('retries the job that fails, rejects the invalid one and exits', async () => {
  await using cluster = await startCluster()
  const command = [`${import.meta.dirname}/job-queue.js`, cluster.bootstrap.join()]
  const { stdout } = await promisify(execFile)(process.execPath, command, { timeout: 30_000 })
  expect(
    stdout
      .replace(/^worker-\d /gm, '')
      .trim()
      .split('\n')
      .sort(),
  ).toEqual([
    'flaky.png timed out in delivery 1',
    'rejected notes.txt',
    ...['a', 'b', 'c', 'd', 'flaky'].map((name) => `resized ${name}.png`),
  ])
})
