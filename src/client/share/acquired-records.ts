/** Picks the acquired records out of a ShareFetch response, whose batches may also hold other members' records. */
import type { ConsumerRecord } from '../consumer/consumer-record.ts'
import { RecordSet } from '../consumer/record-set.ts'
import type { TopicPartition } from '../types.ts'
import type { Acknowledgement } from './acknowledgements.ts'

export interface AcquiredRange {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  readonly deliveryCount: number
}

export interface AcquiredRecords {
  readonly records: { readonly record: ConsumerRecord; readonly deliveryCount: number }[]
  /**
   * For the acquired offsets without a record. Markers and compacted records are gaps. Offsets from a corrupt batch on
   * are released, because a gap would archive them.
   */
  readonly missing: Acknowledgement[]
  readonly error: unknown
}

export function acquiredRecords(
  source: TopicPartition,
  bytes: Buffer,
  acquired: readonly AcquiredRange[],
): AcquiredRecords {
  const ranges = acquired.toSorted((a, b) => Number(a.firstOffset - b.firstOffset))
  const from = { offset: Number(ranges[0]?.firstOffset ?? 0), leaderEpoch: -1 }
  // With `read_committed`, the broker does not acquire aborted records.
  const decoded = new RecordSet(source, bytes, from, [], Number(ranges.at(-1)?.lastOffset ?? -1)).decode(
    Number.POSITIVE_INFINITY,
    Number.POSITIVE_INFINITY,
  )
  const corruptFrom = decoded.error === null ? Number.POSITIVE_INFINITY : decoded.next.offset
  const result: AcquiredRecords = { records: [], missing: [], error: decoded.error }
  const addMissing = (firstOffset: number, lastOffset: number): void => {
    if (firstOffset <= lastOffset)
      result.missing.push({ firstOffset, lastOffset, type: lastOffset < corruptFrom ? 'gap' : 'release' })
  }
  let index = 0
  for (const { firstOffset, lastOffset, deliveryCount } of ranges) {
    const last = Number(lastOffset)
    let next = Number(firstOffset)
    for (let record = decoded.records[index]; record && record.offset <= last;) {
      if (record.offset >= next) {
        addMissing(next, record.offset - 1)
        result.records.push({ record, deliveryCount })
        next = record.offset + 1
      }
      record = decoded.records[++index]
    }
    addMissing(next, last)
  }
  return result
}
