/**
 * A consumer reads each offset once and in order, and skips only deleted records (Jepsen's
 * `nonmonotonic-poll` and `poll-skip`).
 */
import type { History } from '../../history.ts'

export function monotonicReads({ reads, topics }: History): string[] {
  const violations: string[] = []
  const next = new Map<string, number>()
  for (const { reader, topic, partition, offset } of reads) {
    const key = `${reader} of ${topic}-${partition}`
    const expected = next.get(key)
    const isSkipped =
      expected !== undefined && offset > expected && topics.get(topic)?.hasShortRetention === true
    if (expected !== undefined && offset !== expected && !isSkipped)
      violations.push(`${key} read offset ${offset}, expected ${expected}`)
    next.set(key, offset + 1)
  }
  return violations
}
