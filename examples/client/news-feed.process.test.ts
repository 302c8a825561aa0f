/** Runs the example as a user would. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { startCluster } from 'sluice/testing'
import { expect, it } from 'vitest'

it('delivers every article to each follower once, also on a second run', async () => {
  await using cluster = await startCluster()
  for (let run = 0; run < 2; run++) {
    const command = [`${import.meta.dirname}/news-feed.js`, cluster.bootstrap.join()]
    const { stdout } = await promisify(execFile)(process.execPath, command, { timeout: 30_000 })
    const lines = stdout.trim().split('\n')
    expect(lines).toHaveLength(5)
    expect(lines).toContain('eve reads "Sourdough in winter" by bob')
    for (const reader of ['bob', 'eve'])
      expect(lines.filter((line) => line.startsWith(reader) && line.endsWith('ada'))).toEqual([
        `${reader} reads "Notes on the engine" by ada`,
        `${reader} reads "Bernoulli numbers" by ada`,
      ])
  }
})
