/** Each bomb gets a process of its own, whose memory is measured. */
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { executeSync } from '../../support/processes.ts'
import { bombs } from './bombs.ts'

const MiB = 1024 * 1024

describe('a 1 MiB decompression bomb costs at most the limit plus 8 MiB', () => {
  const script = join(import.meta.dirname, 'bomb-memory.ts')
  test.each(Object.keys(bombs))('%s', (name) => {
    const boundBytes = 16 * MiB
    const output = executeSync([process.execPath, script, name, String(boundBytes)])
    const report: { result: string; grownBytes: number; cpuMs: number } = JSON.parse(output)
    expect(report.result).toBe(name === 'snappy, false size' ? 'corrupt' : 'too-large')
    expect(report.grownBytes).toBeLessThanOrEqual(boundBytes + 8 * MiB)
    expect(report.cpuMs).toBeLessThan(1000)
  })
})
