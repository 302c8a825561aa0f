/** Each bomb gets a process of its own, whose memory is measured. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { bombs } from './bombs.ts'

const MiB = 1024 * 1024

describe('a 1 MiB decompression bomb costs at most the limit plus 8 MiB', () => {
  const script = join(import.meta.dirname, 'bomb-memory.ts')
  test.each(Object.keys(bombs))('%s', (name) => {
    const boundBytes = 16 * MiB
    const output = execFileSync(process.execPath, [script, name, String(boundBytes)], { encoding: 'utf8' })
    const report: { result: string; grownBytes: number; cpuMs: number } = JSON.parse(output)
    expect(report.result).toBe(name === 'snappy, false size' ? 'corrupt' : 'too-large')
    expect(report.grownBytes).toBeLessThanOrEqual(boundBytes + 8 * MiB)
    expect(report.cpuMs).toBeLessThan(1000)
  })
})
