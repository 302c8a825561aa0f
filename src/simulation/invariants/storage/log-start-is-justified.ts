/**
 * A record acknowledged as durable falls below the log start offset only after it has expired, or after a DeleteRecords
 * request that covers it. It expires by the later of its timestamp and its arrival, which is not before it was sent.
 * The invariants on lost writes and dirty reads do not look below that offset.
 *
 * Each log start offset is judged when it is first seen, because a short retention has expired everything by the end.
 */

import { type FinalLog, type History, isDurable } from '../../history.ts'
import { EPOCH_MS } from '../../virtual-clock.ts'
import { clockErrorsBy } from '../clock-errors.ts'

interface LogStart {
  readonly startOffset: number
  readonly atMs: number
}

export function logStartIsJustified(history: History): string[] {
  const { finalLogs, sends, deletionRequests, topics } = history
  return finalLogs.flatMap((log) => {
    const { topic, partition } = log
    const isSame = (one: { readonly topic: string; readonly partition: number }): boolean =>
      one.topic === topic && one.partition === partition
    const retentionMs = topics.get(topic)?.retentionMs ?? Number.POSITIVE_INFINITY
    const acknowledged = sends.filter((sent) => isSame(sent) && isDurable(sent) && sent.baseOffset >= 0)

    for (const { startOffset, atMs } of logStartsOf(history, log)) {
      const requested = deletionRequests.filter((one) => isSame(one) && one.invokedMs <= atMs)
      const deletedOffset = Math.max(0, ...requested.map(({ offset }) => offset))
      if (startOffset <= deletedOffset) continue
      const violation = `${topic}-${partition} began at offset ${startOffset} at ${atMs} ms`
      if (retentionMs === Number.POSITIVE_INFINITY) return [`${violation}, although nothing expires`]

      const { aheadMs, behindMs } = clockErrorsBy(history, atMs)
      const expiredMs = EPOCH_MS + atMs + aheadMs - retentionMs
      const early = acknowledged.find(
        ({ baseOffset, labels, invokedMs, timestampMs = 0 }) =>
          baseOffset < startOffset &&
          baseOffset + labels.length > deletedOffset &&
          Math.max(timestampMs, Math.floor(EPOCH_MS + invokedMs - behindMs)) > expiredMs,
      )
      if (early !== undefined) return [`${violation}, before ${early.labels.at(-1)} had expired`]
    }
    return []
  })
}

/** Each new maximum that a client or a disk showed. A tiered log's first segment does not show its start. */
function logStartsOf({ startReads, observations, topics }: History, log: FinalLog): LogStart[] {
  const { topic, partition } = log
  const starts: LogStart[] = [{ startOffset: log.startOffset, atMs: Number.POSITIVE_INFINITY }]
  for (const read of startReads)
    if (read.topic === topic && read.partition === partition)
      starts.push({ startOffset: read.startOffset, atMs: read.endedMs })
  if (log.startOffset > 0 && topics.get(topic)?.isTiered !== true)
    for (const { atMs, replicas } of observations)
      for (const replica of replicas)
        if (replica.topic === topic && replica.partition === partition)
          starts.push({ startOffset: replica.startOffset, atMs })

  let highest = 0
  return starts
    .sort((one, other) => one.atMs - other.atMs)
    .filter(({ startOffset }) => {
      const isNew = startOffset > highest
      highest = Math.max(highest, startOffset)
      return isNew
    })
}
