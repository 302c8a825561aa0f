/** Handles a consumer that fetches offsets whose records are gone: below the log start offset, or at the end of a compacted log. */
import { errorCode } from '../../protocol/errors.ts'
import { batchSizeBytes, recordCount, setBaseOffset } from '../../protocol/records/batch.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { encodeControlRecord } from '../../protocol/records/control.ts'
import type { FileRegion } from '../../runtime/disk.ts'
import { EventHistory } from '../../runtime/history/event-history.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import { RateLimitedWarning } from '../../runtime/rate-limited-warning.ts'
import type { World } from '../../runtime/world.ts'
import type { FetchedPartition } from './partition-fetch.ts'

export interface MissedRange {
  readonly clientId: string
  /** In DescribeGroups format: `/127.0.0.1`. */
  readonly clientHost: string
  readonly fromOffset: bigint
  /** The log start offset. */
  readonly toOffset: bigint
  readonly timeMs: number
}

export function isBelowLogStart({ errorCode: code, logStartOffset }: FetchedPartition): boolean {
  return code === errorCode.OFFSET_OUT_OF_RANGE && logStartOffset >= 0
}

/**
 * Moves a kafkajs consumer to the log start offset. After OFFSET_OUT_OF_RANGE it would by default jump to the end.
 *
 * The response is a transaction marker at the last deleted offset, which kafkajs passes over. Its next fetch is then at the log
 * start offset, and it drops the deleted records of the first batch itself.
 */
export function skipToLogStart(part: FetchedPartition, nowMs: number): FetchedPartition {
  return skipTo(part, part.logStartOffset, nowMs)
}

/**
 * Moves a consumer over the empty batches that compaction or a repair has left at the end of a log. kafkajs advances only by records
 * and markers, so it would never reach the high watermark.
 */
export function skipEmptyBatches(part: FetchedPartition, nowMs: number): FetchedPartition {
  return part.sizeBytes > 0 && part.records.every(hasOnlyEmptyBatches)
    ? skipTo(part, part.nextOffset, nowMs)
    : part
}

function hasOnlyEmptyBatches(batches: Buffer | FileRegion): boolean {
  if (!Buffer.isBuffer(batches)) return false
  for (let at = 0; at < batches.length; at += batchSizeBytes(batches, at))
    if (recordCount(batches, at) > 0) return false
  return true
}

function skipTo(part: FetchedPartition, nextOffset: number, nowMs: number): FetchedPartition {
  const record = encodeControlRecord({ type: 'commit', value: { coordinatorEpoch: 0 } })
  const marker = buildBatch([{ ...record, timestampMs: nowMs }], { isControl: true })
  setBaseOffset(marker, 0, nextOffset - 1)
  return { ...part, errorCode: 0, records: [marker], sizeBytes: marker.length, nextOffset }
}

/** Reports missed records in the log, in a metric and to `sluice explain`. */
export class MissedRecords {
  readonly #world: World
  readonly #counter: Counter
  readonly #warning: RateLimitedWarning
  /** By topic and partition. */
  readonly #history = new EventHistory<MissedRange>()

  constructor(world: World, metrics: MetricsRegistry) {
    this.#world = world
    this.#counter = metrics.counter(
      'sluice_consumer_missed_records_total',
      'Offsets that were deleted before a consumer had fetched them.',
    )
    this.#warning = new RateLimitedWarning(
      world.clock,
      world.log,
      'A consumer has missed records that were deleted',
    )
  }

  /** Call with a part that `isBelowLogStart`. */
  onMissed(
    topic: string,
    { target, logStartOffset }: FetchedPartition,
    clientId: string,
    address: string,
  ): void {
    const { index: partition, fetchOffset: fromOffset } = target
    const toOffset = BigInt(logStartOffset)
    const clientHost = `/${address}`
    // A consumer repeats a fetch whose response it has discarded.
    const isRepeat = this.of(topic, partition).some(
      (one) =>
        one.fromOffset === fromOffset &&
        one.toOffset === toOffset &&
        one.clientId === clientId &&
        one.clientHost === clientHost,
    )
    if (isRepeat) return

    const count = Number(toOffset - fromOffset)
    this.#history.add(`${partition} ${topic}`, {
      clientId,
      clientHost,
      fromOffset,
      toOffset,
      timeMs: this.#world.clock.wallMs(),
    })
    this.#counter.add(count)
    this.#warning.warn({
      topic,
      partition,
      count,
      fromOffset: Number(fromOffset),
      logStartOffset,
      clientId,
      address,
    })
  }

  /** Oldest first. */
  of(topic: string, partition: number): readonly MissedRange[] {
    return this.#history.of(`${partition} ${topic}`)
  }
}
