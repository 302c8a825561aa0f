/**
 * After compaction every replica keeps the last acknowledged record of each key, or a later one. A tombstone
 * never exposes an older value, and no offset is reused.
 */
import type { History, KeyedLog, KeyedSend, ObservedTombstone } from '../../history.ts'

interface Acknowledged {
  readonly offset: number
  readonly label: string | null
}

export function compactionKeepsLatest({ keyedSends, keyedLogs, tombstones }: History): string[] {
  return keyedLogs.flatMap((log) => {
    const sends = keyedSends.filter(
      ({ topic, partition }) => topic === log.topic && partition === log.partition,
    )
    const stored = tombstones.filter(
      ({ topicPartition }) => topicPartition === `${log.topic}-${log.partition}`,
    )
    const place = `${log.topic}-${log.partition} on node ${log.node}`
    return [...lost(log, sends, stored), ...unexpected(log, sends)].map(
      (violation) => `${place}: ${violation}`,
    )
  })
}

function lost(
  { records }: KeyedLog,
  sends: readonly KeyedSend[],
  stored: readonly ObservedTombstone[],
): string[] {
  const lastKept = new Map(records.map(({ key, offset }) => [key, offset]))
  return [...lastAcknowledged(sends)].flatMap(([key, { offset, label }]) => {
    const kept = lastKept.get(key)
    if (kept === undefined)
      return label === null || mayBeDeleted(key, offset, sends, stored)
        ? []
        : [`${key} is missing, expected ${label}@${offset}`]
    return kept < offset ? [`${key} has its value from offset ${kept}, expected ${label}@${offset}`] : []
  })
}

/**
 * An unacknowledged tombstone may have followed the record at `offset`, and leaves no trace once it is purged. Until
 * then it lies on a disk for several observations. The time of a failed send bounds nothing, since its request may
 * arrive seconds later.
 */
function mayBeDeleted(
  key: string,
  offset: number,
  sends: readonly KeyedSend[],
  stored: readonly ObservedTombstone[],
): boolean {
  if (!stored.some((tombstone) => tombstone.key === key && tombstone.offset > offset)) return false
  return sends.some(
    ({ baseOffset, leaderOffset = Number.POSITIVE_INFINITY, records }) =>
      baseOffset < 0 &&
      leaderOffset > offset &&
      records.some((record) => record.key === key && record.label === null),
  )
}

function lastAcknowledged(sends: readonly KeyedSend[]): Map<string, Acknowledged> {
  const last = new Map<string, Acknowledged>()
  for (const { baseOffset, records } of sends) {
    if (baseOffset < 0) continue
    for (const [at, { key, label }] of records.entries()) {
      const offset = baseOffset + at
      if (offset > (last.get(key)?.offset ?? -1)) last.set(key, { offset, label })
    }
  }
  return last
}

function unexpected({ records }: KeyedLog, sends: readonly KeyedSend[]): string[] {
  const sent = new Set(sends.flatMap((send) => send.records.map(({ key, label }) => `${key} ${label}`)))
  const acknowledgedAt = new Map<number, string>()
  for (const { baseOffset, records: keys } of sends)
    if (baseOffset >= 0)
      for (const [at, { key, label }] of keys.entries())
        acknowledgedAt.set(baseOffset + at, `${key} ${label}`)
  let before = -1
  return records.flatMap(({ offset, key, label }) => {
    const record = `${key} ${label}`
    const previous = before
    before = offset
    if (offset <= previous) return [`${record} has offset ${offset} but follows offset ${previous}`]
    if (!sent.has(record)) return [`${record} at ${offset} was never sent`]
    const acknowledged = acknowledgedAt.get(offset) ?? record
    return acknowledged === record
      ? []
      : [`offset ${offset} holds ${record} but was acknowledged for ${acknowledged}`]
  })
}
