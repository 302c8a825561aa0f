/** What producers and consumers are promised about their records. */

import { type History, isDurable } from '../history.ts'

/** The log, every consumer and the producer agree on the record at each offset (Jepsen's `inconsistent-offsets`). */
export function consistentOffsets({ sends, reads, finalLogs }: History): string[] {
  const violations: string[] = []
  const named = new Map<string, { label: string; by: string }>()
  const check = (key: string, label: string, by: string): void => {
    const known = named.get(key)
    if (known === undefined) named.set(key, { label, by })
    else if (known.label !== label)
      violations.push(`${key} is ${known.label} for ${known.by} and ${label} for ${by}`)
  }
  for (const { topic, partition, records } of finalLogs)
    for (const { offset, label } of records) check(`${topic}-${partition}@${offset}`, label, 'the log')
  for (const { reader, topic, partition, offset, label } of reads)
    check(`${topic}-${partition}@${offset}`, label, reader)
  for (const { writer, topic, partition, baseOffset, labels } of sends.filter(isDurable)) {
    if (baseOffset < 0) continue
    for (const [index, label] of labels.entries())
      check(`${topic}-${partition}@${baseOffset + index}`, label, writer)
  }
  return violations
}

/**
 * A consumer reads each offset once and in order, and skips only deleted records (Jepsen's `nonmonotonic-poll` and
 * `poll-skip`).
 */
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

/** A rejected record is never stored or read (Jepsen's aborted read, `G1a`). */
export function noAbortedReads({ sends, reads, finalLogs }: History): string[] {
  const shown = new Set([
    ...reads.map(({ topic, partition, label }) => `${topic}-${partition} ${label}`),
    ...finalLogs.flatMap(({ topic, partition, records }) =>
      records.map(({ label }) => `${topic}-${partition} ${label}`),
    ),
  ])
  return sends
    .filter(({ outcome }) => outcome === 'refused')
    .flatMap(({ topic, partition, labels, error }) =>
      labels
        .map((label) => `${topic}-${partition} ${label}`)
        .filter((key) => shown.has(key))
        .map((key) => `${key} was rejected (${error?.code}) but is in the log`),
    )
}

/** Consumers read only committed records, so every record read is in the final log unless it was deleted. */
export function noDirtyReads({ reads, finalLogs }: History): string[] {
  const kept = new Set(
    finalLogs.flatMap(({ topic, partition, records }) =>
      records.map(({ offset }) => `${topic}-${partition}@${offset}`),
    ),
  )
  const logs = new Map(finalLogs.map((log) => [`${log.topic}-${log.partition}`, log]))
  const isDeleted = (key: string, offset: number): boolean => offset < (logs.get(key)?.startOffset ?? 0)
  const lasting = reads.filter(({ topic, partition, offset }) => !isDeleted(`${topic}-${partition}`, offset))
  const places = new Set(lasting.map(({ topic, partition, offset }) => `${topic}-${partition}@${offset}`))
  return [...places].filter((place) => !kept.has(place)).map((place) => `${place} was read and is lost`)
}

/** No record appears twice in a log (Jepsen's `duplicate`). The non-idempotent producers here do not retry. */
export function noDuplicate({ finalLogs }: History): string[] {
  return finalLogs.flatMap(({ topic, partition, records }) => {
    const offsetOf = new Map<string, number>()
    const violations: string[] = []
    for (const { label, offset } of records) {
      const before = offsetOf.get(label)
      if (before !== undefined)
        violations.push(`${topic}-${partition} has ${label} at ${before} and ${offset}`)
      offsetOf.set(label, offset)
    }
    return violations
  })
}

/** Every record acknowledged as durable is in the final log (Jepsen's `lost-write`). */
export function noLostWrites({ sends, finalLogs }: History): string[] {
  const logs = new Map(finalLogs.map((log) => [`${log.topic}-${log.partition}`, log]))
  const kept = new Set(
    finalLogs.flatMap(({ topic, partition, records }) =>
      records.map(({ label }) => `${topic}-${partition} ${label}`),
    ),
  )
  return sends
    .filter(isDurable)
    .flatMap(({ topic, partition, labels, baseOffset }) => {
      const startOffset = logs.get(`${topic}-${partition}`)?.startOffset ?? 0
      // The response to a duplicate may have no offset, so the record could be in the deleted range.
      const isDeleted = (at: number): boolean =>
        startOffset > 0 && (baseOffset < 0 || baseOffset + at < startOffset)
      return labels.filter((_, at) => !isDeleted(at)).map((label) => `${topic}-${partition} ${label}`)
    })
    .filter((key) => !kept.has(key))
    .map((key) => `${key} was acknowledged and is lost`)
}

/** Every record that is read or stored was sent to that partition. */
export function noPhantom({ sends, reads, finalLogs }: History): string[] {
  const sent = new Set(
    sends.flatMap(({ topic, partition, labels }) => labels.map((label) => `${topic}-${partition} ${label}`)),
  )
  const shown = [
    ...reads.map(({ topic, partition, label }) => `${topic}-${partition} ${label}`),
    ...finalLogs.flatMap(({ topic, partition, records }) =>
      records.map(({ label }) => `${topic}-${partition} ${label}`),
    ),
  ]
  return [...new Set(shown)].filter((key) => !sent.has(key)).map((key) => `${key} was never sent`)
}

/** The offsets of an uncompacted log have no gaps or repeats. */
export function offsetsContiguous({ finalLogs }: History): string[] {
  return finalLogs.flatMap(({ topic, partition, records }) => {
    const first = records[0]?.offset ?? 0
    const wrong = records.find(({ offset }, index) => offset !== first + index)
    return wrong === undefined
      ? []
      : [`${topic}-${partition} has a gap or repeat before ${wrong.label} at offset ${wrong.offset}`]
  })
}

/** A partition stores each producer's records in send order. */
export function producerOrder({ sends, finalLogs }: History): string[] {
  const orderOf = new Map<string, { writer: string; at: number }>()
  for (const { writer, labels } of sends)
    for (const label of labels) orderOf.set(label, { writer, at: orderOf.size })
  return finalLogs.flatMap(({ topic, partition, records }) => {
    const lastOf = new Map<string, { at: number; label: string }>()
    const violations: string[] = []
    for (const { label } of records) {
      const order = orderOf.get(label)
      if (order === undefined) continue
      const before = lastOf.get(order.writer)
      if (before !== undefined && order.at < before.at)
        violations.push(`${topic}-${partition} has ${label} after ${before.label}`)
      else lastOf.set(order.writer, { at: order.at, label })
    }
    return violations
  })
}

/** Every retry must have succeeded this long after the last fault. */
const RECOVERY_MS = 30_000

/**
 * An idempotent producer that retries never gets a fatal error, whatever happened to its earlier attempts. It gets no
 * error at all once the cluster has recovered.
 */
export function retryingProducersSucceed({ sends, healedMs }: History): string[] {
  return sends
    .filter(({ isRetrying, error }) => isRetrying && error !== null)
    .filter(({ error, endedMs }) => error?.isRetriable === false || endedMs > healedMs + RECOVERY_MS)
    .map(({ writer, labels, error }) => `${writer} failed to send ${labels[0]}: ${error?.code}`)
}
