/**
 * One assigned partition. Its three positions are ordered: `finished` ≤ `delivered` ≤ `fetched`.
 *
 * A partition that is revoked and assigned again gets a new state, so identity proves uninterrupted ownership.
 */
import { partitionName } from '../../common/partitions.ts'
import type { CompressionCodec } from '../../protocol/compression/compression.ts'
import type { OffsetToCommit, TopicPartition } from '../types.ts'
import type { ConsumerRecord } from './consumer-record.ts'
import type { Deserialized } from './deserialize.ts'
import type { Position, RecordSet } from './record-set.ts'

/** An offset, an end of the log, or the first record at or after a time. */
export type SeekTarget = number | 'earliest' | 'latest' | { readonly timestampMs: number }

export interface ReplacedPosition {
  readonly offset: number
  readonly isRecreated: boolean
  readonly version: number
  /** The lookup is for the beginning. If the position was not below it, another one for the end follows. */
  readonly fallsBackToEnd?: boolean
}

export const NO_NODE = -1

export class PartitionState implements TopicPartition {
  readonly topic: string
  readonly partition: number
  readonly name: string
  isAssigned = true
  isPaused = false
  /** The application works on a batch, and may want a part of it again. Only set without prefetching. */
  isHeld = false

  /** How to find the position. Null once it is known. */
  lookup: Exclude<SeekTarget, number> | 'committed' | null = 'committed'
  /** Changes whenever the position jumps, which invalidates the requests and the decoding in flight. */
  version = 0
  fetched: Position = { offset: -1, leaderEpoch: -1 }
  /** The invalid position that the pending lookup replaces, and the `version` of that lookup. */
  replaced: ReplacedPosition | null = null
  /** Plain fields, because they change with every record. */
  deliveredOffset = -1
  deliveredEpoch = -1
  /** Of the first record that the application has got. */
  firstRecordOffset: number | null = null
  finishedOffset = -1
  finishedEpoch = -1
  /** The last offset that this consumer read from the coordinator or committed automatically. */
  committedOffset = -1
  /** The group's start offset, if it has no committed one. Otherwise negative. */
  startOffset = -1

  buffer: RecordSet[] = []
  bufferedBytes = 0
  decoded: Deserialized | null = null
  /** The next record of `decoded` to deliver. */
  decodedIndex = 0
  isDecoding = false
  /** Of the records that were decoded last. */
  compression: CompressionCodec = 'none'
  /** Stops fetching. `poll` throws it after the buffered records. */
  error: unknown = null

  hasMetadata = false
  topicId: string | null = null
  /** The topic of the last delivered record. After a recreation, the application still holds offsets of the old one. */
  deliveredTopicId: string | null = null
  leaderId = NO_NODE
  leaderEpoch = -1
  /** The follower that the leader told this consumer to fetch from (KIP-392). */
  readReplica: { readonly nodeId: number; readonly untilMs: number } | null = null
  highWatermark = -1
  lastStableOffset = -1
  /** No request includes the partition before this monotonic time. */
  retryAtMs = 0
  failures = 0

  constructor({ topic, partition }: TopicPartition) {
    this.topic = topic
    this.partition = partition
    this.name = partitionName(this)
  }

  get nodeId(): number {
    return this.readReplica?.nodeId ?? this.leaderId
  }

  get hasUndelivered(): boolean {
    return this.buffer.length > 0 || this.decoded !== null || this.isDecoding
  }

  get delivered(): Position {
    return { offset: this.deliveredOffset, leaderEpoch: this.deliveredEpoch }
  }

  get finished(): Position {
    return { offset: this.finishedOffset, leaderEpoch: this.finishedEpoch }
  }

  get committable(): OffsetToCommit {
    const { topic, partition, topicId } = this
    return { topic, partition, ...this.finished, topicId: topicId ?? undefined }
  }

  /** The topic that an offset from the application belongs to, unless the offset names one. */
  get assumedTopicId(): string | undefined {
    return this.deliveredTopicId ?? this.topicId ?? undefined
  }

  /** Whether `topicId` is that of a deleted predecessor. */
  isReplaced(topicId: string | undefined): boolean {
    return topicId !== undefined && this.topicId !== null && topicId !== this.topicId
  }

  /** Marks the delivered records as finished. */
  finish(): void {
    this.finishedOffset = this.deliveredOffset
    this.finishedEpoch = this.deliveredEpoch
  }

  /** Advances the delivered position over the next `count` decoded records. */
  advance(decoded: Deserialized, count: number): void {
    this.decodedIndex += count
    if (this.decodedIndex < decoded.records.length) {
      const last = decoded.records[this.decodedIndex - 1] as ConsumerRecord
      this.deliveredOffset = last.offset + 1
      this.deliveredEpoch = last.leaderEpoch
      return
    }
    this.deliveredOffset = decoded.next.offset
    this.deliveredEpoch = decoded.next.leaderEpoch
    this.decodedIndex = 0
    // An error waits behind the records that precede it.
    this.decoded = decoded.error !== null && count > 0 ? { ...decoded, records: [] } : null
  }
}
