/** A short run of the node changes script. */
import { expect, test } from 'vitest'
import { runNodeChanges } from './scenarios/node-changes.ts'

test('a fourth node joins and the first leaves without errors for retrying clients', async () => {
  expect(await runNodeChanges({ partitions: 12, megabytes: 24 }, () => {})).toEqual([])
}, 240_000)
