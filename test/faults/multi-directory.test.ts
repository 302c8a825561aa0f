/**
 * Renames a log directory under a running broker. The `multi-directory.ts` script cuts a disk's power
 * instead.
 */
import { expect, it } from 'vitest'
import { runMultiDirectory } from './scenarios/multi-directory.ts'

it('serves the remaining log directory after one fails, and both after a restart', async () => {
  const report = await runMultiDirectory('rename')
  expect(report.violations).toEqual([])
  expect(report.lines).toHaveLength(4)
})
