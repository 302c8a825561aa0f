/**
 * Simulates a full disk with a file size limit, which needs no root. The `full-disk.ts` script fills a real
 * disk.
 */
import { expect, it } from 'vitest'
import { runFullDisk } from './scenarios/full-disk.ts'

it('rejects writes on a full disk, loses nothing, and resumes when space is freed', async () => {
  const report = await runFullDisk('limit')
  expect(report.violations).toEqual([])
  expect(report.lines.join('\n')).toContain('without a restart')
})
