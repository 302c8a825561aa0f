/** The types that the producer, the consumer and the admin client share. */
import type { TopicPartition } from '../common/partitions.ts'

export type { TopicPartition }

export interface PartitionOffset extends TopicPartition {
  /** The offset of the next record to consume. */
  readonly offset: number
  /** The leader epoch of the record before it. With it, a consumer detects that the log was truncated. */
  readonly leaderEpoch?: number
  readonly metadata?: string
}

export interface OffsetToCommit extends PartitionOffset {
  /** The topic that the offset belongs to. The default is that of the partition's last delivered record. */
  readonly topicId?: string | undefined
}

/** A member's identity, with which the coordinator refuses the transactional commits of a former owner (KIP-447). */
export interface GroupMetadata {
  readonly groupId: string
  readonly memberId: string
  /** The generation of a classic group, or the member epoch. -1 outside a group. */
  readonly generation: number
  readonly instanceId: string | null
  /** By `topic-partition`, the topic id that `sendOffsets` assumes for an offset without one. */
  readonly topicIds?: Readonly<Record<string, string | undefined>>
}

/** In their stored order. A key may repeat. */
export type RecordHeaders = readonly { readonly key: string; readonly value: Buffer | null }[]

export type HeadersInput =
  | Readonly<Record<string, string | Uint8Array | null>>
  | readonly { readonly key: string; readonly value: string | Uint8Array | null }[]
