/**
 * No record of a delayed topic is read before its delay has passed since it was sent, as far as the nodes' clocks can tell.
 *
 * That none is lost follows from the invariants for all records, and from the wait for the consumers at the end of a run.
 */
import type { History } from '../history.ts'
import { clockErrorsBy } from './clock-errors.ts'

/** Wall clocks have whole milliseconds. */
const ROUNDING_MS = 1

export function noEarlyDelivery(history: History): string[] {
  const { sends, reads, topics } = history
  const delayMsOf = (topic: string): number => topics.get(topic)?.delayMs ?? 0
  const sentMs = new Map(
    sends
      .filter(({ topic }) => delayMsOf(topic) > 0)
      .flatMap(({ labels, invokedMs }) => labels.map((label) => [label, invokedMs] as const)),
  )

  return reads.flatMap(({ reader, topic, partition, offset, label, atMs }) => {
    const waitedMs = atMs - (sentMs.get(label) ?? Number.NEGATIVE_INFINITY)
    const earlyMs = delayMsOf(topic) - waitedMs - ROUNDING_MS
    if (earlyMs <= 0) return []
    const { aheadMs, behindMs } = clockErrorsBy(history, atMs)
    if (earlyMs <= aheadMs + behindMs) return []
    return [`${reader} read ${topic}-${partition}@${offset} ${Math.round(waitedMs)} ms after it was sent`]
  })
}
