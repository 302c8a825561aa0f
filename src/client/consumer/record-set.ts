/**
 * The records of one partition in a Fetch response. They stay encoded until the application needs them, so that
 * compressed data does not multiply in the prefetch buffer. Control batches and aborted transactions are omitted.
 */

import { messageOf } from '../../common/errors.ts'
import { type CompressionCodec, codecOfCode } from '../../protocol/compression/compression.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  batchSizeBytes,
  compressionCode,
  isControl,
  isCrcValid,
  isTransactional,
  lastOffset,
  leaderEpoch,
  MAGIC,
  magicOf,
  producerId,
} from '../../protocol/records/batch.ts'
import { controlTypeOf } from '../../protocol/records/control.ts'
import { batchPayload, readRecordSet } from '../../protocol/records/record-set.ts'
import { limits } from '../../runtime/limits.ts'
import type { TopicPartition } from '../types.ts'
import { type BatchSummary, summarizeBatch } from './batch-summary.ts'
import { type ConsumerRecord, PartitionError } from './consumer-record.ts'
import { RecordDecoder } from './record-decoder.ts'

export interface Position {
  /** The offset of the next record. */
  readonly offset: number
  /** The leader epoch of the record before it, or -1. */
  readonly leaderEpoch: number
}

export interface AbortedTransaction {
  readonly producerId: bigint
  readonly firstOffset: bigint
}

export interface DecodedRecords<Key = Buffer, Value = Buffer> {
  readonly records: ConsumerRecord<Key, Value>[]
  /** The position after the records. */
  readonly next: Position
  /** The error at `next`, if decoding stopped there. */
  readonly error: unknown
}

/** Up to the magic byte, which all message formats have in the same place. */
const PREFIX_BYTES = 17
/** Of the attributes of a legacy message, which follow the magic byte. */
const LEGACY_CODEC_MASK = 7
/** `decode` starts no further batch after this much uncompressed data. */
export const DECODE_BYTES_MAX = 1024 * 1024
/** The heap that a `RecordSet` takes beside its bytes, as measured. */
const OVERHEAD_BYTES = 600

export class RecordSet {
  /** The position after the last complete batch. It comes from headers whose checksums are not yet verified. */
  readonly end: Position
  /** Excludes a partial batch at the end, which the next fetch repeats. */
  readonly sizeBytes: number
  /** The codec of the last compressed batch that `decode` has returned records of. */
  compression: CompressionCodec = 'none'
  /** The uncompressed size of what the last `decode` has read. */
  decodedBytes = 0
  readonly #source: TopicPartition
  /** Sorted by descending first offset. */
  readonly #aborted: AbortedTransaction[]
  /** The producers that are inside an aborted transaction. */
  readonly #aborting = new Set<bigint>()
  readonly #maxOffset: number
  #bytes: Buffer
  #at = 0
  #offset: number
  #leaderEpoch: number
  #isDetached = false

  /** A response has whole batches, so records before `from` are skipped. Those after `maxOffset` may be too. */
  constructor(
    source: TopicPartition,
    bytes: Buffer,
    from: Position,
    aborted: readonly AbortedTransaction[],
    maxOffset = Number.POSITIVE_INFINITY,
  ) {
    this.#maxOffset = maxOffset
    this.#source = source
    this.#offset = from.offset
    this.#leaderEpoch = from.leaderEpoch
    this.#aborted = aborted.toSorted((a, b) => Number(b.firstOffset - a.firstOffset))
    let last = -1
    let at = 0
    while (bytes.length - at >= PREFIX_BYTES) {
      const sizeBytes = batchSizeBytes(bytes, at)
      if (sizeBytes > bytes.length - at) break
      if (!hasPlausibleSize(bytes, at)) {
        // Keep the batch, so that `decode` reports it.
        at = bytes.length
        break
      }
      last = at
      at += sizeBytes
    }
    this.#bytes = bytes.subarray(0, at)
    this.sizeBytes = at
    const end = last < 0 ? from : positionAfter(bytes, last)
    this.end = end.offset > from.offset ? end : from
  }

  /** What it counts in the prefetch buffer. For a response with one small record, that is mostly overhead. */
  get heldBytes(): number {
    return this.sizeBytes + OVERHEAD_BYTES
  }

  get isExhausted(): boolean {
    return this.#at >= this.#bytes.length
  }

  /** Copies the remaining bytes, so that they do not keep the whole response in memory. */
  detach(): void {
    if (this.#isDetached) return
    this.#isDetached = true
    this.#bytes = Buffer.from(this.#bytes.subarray(this.#at))
    this.#at = 0
  }

  /**
   * Decodes whole batches until it has `recordsMin` records, and then any control batches that follow. Adds a summary of
   * each batch to `summaries`.
   */
  decode(recordsMin: number, bytesMax = DECODE_BYTES_MAX, summaries?: BatchSummary[]): DecodedRecords {
    const records: ConsumerRecord[] = []
    const bytes = this.#bytes
    let error: PartitionError | null = null
    this.decodedBytes = 0
    while (!this.isExhausted) {
      const at = this.#at
      const count = records.length
      try {
        if (!hasPlausibleSize(bytes, at)) throw new Error(`invalid size ${batchSizeBytes(bytes, at)}`)
        const isLegacy = magicOf(bytes, at) !== MAGIC
        const hasEnough = count >= recordsMin || this.decodedBytes >= bytesMax
        if (hasEnough && (isLegacy || !isControl(bytes, at))) break
        this.decodedBytes += isLegacy ? this.#decodeLegacy(records) : this.#decodeBatch(records)
      } catch (cause) {
        records.length = count
        error = new PartitionError(
          'CORRUPT_MESSAGE',
          this.#source,
          this.#offset,
          `unreadable record batch: ${messageOf(cause)}`,
        )
        break
      }
      summaries?.push(summarizeBatch(bytes, at, records.length - count))
      const next = positionAfter(bytes, at)
      if (next.offset > this.#offset) {
        this.#offset = next.offset
        this.#leaderEpoch = next.leaderEpoch
      }
      this.#at += batchSizeBytes(bytes, at)
    }
    return { records, next: { offset: this.#offset, leaderEpoch: this.#leaderEpoch }, error }
  }

  /** Returns the uncompressed size. */
  #decodeBatch(records: ConsumerRecord[]): number {
    const bytes = this.#bytes
    const at = this.#at
    if (!isCrcValid(bytes, at)) throw new Error('invalid checksum')
    const isMarker = isControl(bytes, at)
    const isAborted = this.#isAborted()
    if (isMarker ? !isAborted : isAborted) return 0
    const payload = batchPayload(bytes, at, limits.decompressedBatchBytesMax)
    if (!payload.ok) throw new Error(payload.error.message)
    const decoder = new RecordDecoder(payload.value)
    if (isMarker) {
      const markers: ConsumerRecord[] = []
      decoder.decode(bytes, at, this.#source, 0, markers)
      const key = markers[0]?.key
      if (key != null && controlTypeOf(key) === 'abort') this.#aborting.delete(producerId(bytes, at))
    } else {
      decoder.decode(bytes, at, this.#source, this.#offset, records, this.#maxOffset)
      this.#noteCompression(compressionCode(bytes, at))
    }
    return payload.value.length
  }

  #noteCompression(code: number): void {
    if (code !== 0) this.compression = codecOfCode(code) ?? 'none'
  }

  /** Whether the current batch belongs to an aborted transaction. */
  #isAborted(): boolean {
    const aborted = this.#aborted
    if (aborted.length === 0 && this.#aborting.size === 0) return false
    const last = lastOffset(this.#bytes, this.#at)
    for (let next = aborted.at(-1); next !== undefined && next.firstOffset <= last; next = aborted.at(-1)) {
      this.#aborting.add(next.producerId)
      aborted.pop()
    }
    return isTransactional(this.#bytes, this.#at) && this.#aborting.has(producerId(this.#bytes, this.#at))
  }

  /** Brokers return old segments in the message formats from before Kafka 0.11. */
  #decodeLegacy(records: ConsumerRecord[]): number {
    const message = this.#bytes.subarray(this.#at, this.#at + batchSizeBytes(this.#bytes, this.#at))
    const read = readRecordSet(message, limits.decompressedBatchBytesMax)
    if (!read.ok) throw new Error(read.error.message)
    const found = read.value.batches[0]?.records
    if (found == null) throw new Error('invalid checksum')
    this.#noteCompression((message[PREFIX_BYTES] ?? 0) & LEGACY_CODEC_MASK)
    const { topic, partition } = this.#source
    let sizeBytes = 0
    for (const { key, value, ...stamps } of found) {
      const offset = Number(stamps.offset)
      const timestampMs = Number(stamps.timestamp)
      sizeBytes += (key?.length ?? 0) + (value?.length ?? 0)
      if (offset >= this.#offset)
        records.push({ topic, partition, offset, leaderEpoch: -1, timestampMs, key, value, headers: [] })
    }
    return sizeBytes
  }
}

function hasPlausibleSize(bytes: Buffer, at: number): boolean {
  const isLegacy = magicOf(bytes, at) !== MAGIC
  return batchSizeBytes(bytes, at) >= (isLegacy ? PREFIX_BYTES : BATCH_HEADER_BYTES)
}

/** A batch keeps its last offset through compaction, so the position skips the removed records. */
function positionAfter(bytes: Buffer, at: number): Position {
  // A compressed legacy message has the offset of its last record.
  if (magicOf(bytes, at) !== MAGIC) return { offset: baseOffset(bytes, at) + 1, leaderEpoch: -1 }
  return { offset: lastOffset(bytes, at) + 1, leaderEpoch: leaderEpoch(bytes, at) }
}

/** Decodes all complete batches at once. Throws if one is corrupt. */
export function decodeRecordSet(
  bytes: Buffer,
  fromOffset: number,
  aborted: readonly AbortedTransaction[] = [],
  source: TopicPartition = { topic: 'unknown', partition: 0 },
): { readonly records: readonly ConsumerRecord[]; readonly nextOffset: number } {
  const set = new RecordSet(source, bytes, { offset: fromOffset, leaderEpoch: -1 }, aborted)
  const { records, next, error } = set.decode(Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY)
  if (error !== null) throw error
  return { records, nextOffset: next.offset }
}
