/**
 * The history that the invariants check: client operations with their results, and what the observers saw.
 *
 * Each record carries a unique label. A send whose response was lost is `unknown` (Jepsen's `info`), and its
 * records may be in the log. A `refused` send (Jepsen's `fail`) appended nothing. All times are virtual
 * milliseconds on one clock.
 */

import type { MetadataImage } from '../coordination/metadata/image/image.ts'
import { CorruptionHistory } from './corruption-history.ts'
import type { DelayedCommits } from './delayed-commits.ts'
import { KafkajsGroupHistory } from './kafkajs-group-history.ts'
import { KafkajsHistory } from './kafkajs-history.ts'
import type { ObservedBatch } from './observers/observed-batch.ts'
import { ShareHistory } from './share-history.ts'
import { TransactionHistory } from './transaction-history.ts'

export type { ObservedBatch }

export interface SentRecords {
  readonly writer: string
  readonly topic: string
  readonly partition: number
  readonly acks: 0 | 1 | -1
  /** The leader may acknowledge acks=1 alone: the topic sets `leader.acks.enable`, or has two replicas. */
  readonly hasLeaderAcks?: boolean
  /** The producer is idempotent and retries for longer than any fault lasts. */
  readonly isRetrying: boolean
  /** In send order. */
  readonly labels: readonly string[]
  readonly invokedMs: number
  /** The records' timestamp, if the workload sets one. */
  timestampMs?: number
  outcome: 'pending' | 'acknowledged' | 'unknown' | 'refused'
  /** When the outcome became known, or Infinity. */
  endedMs: number
  /** The acknowledged offset of the first record, or -1. */
  baseOffset: number
  error: SendError | null
}

/** An attempt to write to a partition while a lasting fault persists. */
export interface WriteProbe {
  readonly fault: string
  readonly topic: string
  readonly partition: number
  readonly startMs: number
  /** When it succeeded, or Infinity. */
  endMs: number
}

export interface SendError {
  readonly code: string
  readonly isRetriable: boolean
}

export interface ReadRecord {
  readonly reader: string
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly label: string
  readonly atMs: number
  /** The high watermark in the same fetch response. */
  readonly highWatermark: number
}

/** A ListOffsets result for the latest offset. */
export interface EndRead {
  readonly topic: string
  readonly partition: number
  /** One past the last readable offset. */
  readonly endOffset: number
  readonly invokedMs: number
  readonly endedMs: number
}

/** A high watermark of a partition whose records the history does not list as sends. */
export interface HighWatermark {
  readonly topic: string
  readonly partition: number
  readonly endOffset: number
  readonly atMs: number
}

/** A ListOffsets result for the earliest offset. */
export interface StartRead {
  readonly topic: string
  readonly partition: number
  readonly startOffset: number
  /** The node that responded. */
  readonly leader: number
  readonly invokedMs: number
  readonly endedMs: number
}

/** A successful DeleteRecords request. */
export interface RecordDeletion {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** The node that handled the request. */
  readonly leader: number
  readonly invokedMs: number
  readonly confirmedMs: number
}

/** A send to a compacted topic. */
export interface KeyedSend {
  readonly topic: string
  readonly partition: number
  /** In send order. A null label is a tombstone. */
  readonly records: readonly { readonly key: string; readonly label: string | null }[]
  /** -1 if not acknowledged. */
  baseOffset: number
  /** The time of the acknowledgement, or Infinity. */
  endedMs: number
  /** The base offset that an acks=1 send got. A leader change may still drop it. */
  leaderOffset?: number
}

/** A tombstone that was observed on any disk. */
export interface ObservedTombstone {
  /** `topic-partition` */
  readonly topicPartition: string
  readonly key: string
  readonly offset: number
}

/** What a read_committed consumer would build from one final replica of a compacted topic. */
export interface CommittedState {
  readonly topic: string
  readonly partition: number
  readonly node: number
  readonly values: ReadonlyMap<string, string>
  /** The producers whose last batches have no marker. */
  readonly openProducers: readonly bigint[]
}

/** The final contents of one replica of a compacted topic. */
export interface KeyedLog {
  readonly topic: string
  readonly partition: number
  readonly node: number
  readonly records: readonly {
    readonly offset: number
    readonly key: string
    readonly label: string | null
  }[]
}

/** A consumer received OFFSET_OUT_OF_RANGE. */
export interface LostPosition {
  readonly reader: string
  readonly message: string
}

export interface OffsetCommit {
  readonly group: string
  readonly offset: number
  readonly invokedMs: number
  /** Infinity if the outcome is unknown. */
  acknowledgedMs: number
  /** The committing member's generation. Absent for a group without members. */
  readonly generation?: number
}

/** A member received its assignment for a generation. */
export interface GroupJoin {
  readonly group: string
  readonly member: string
  readonly generation: number
  /** Partitions as `topic-partition`. */
  readonly assignment: readonly string[]
  readonly invokedMs: number
  readonly endedMs: number
}

export interface OffsetRead {
  readonly group: string
  /** -1 if no offset was committed. */
  readonly offset: number
  readonly invokedMs: number
}

/** Acknowledged records in a topic that is never deleted. The consumer group must receive them. */
export interface ExpectedRecords {
  readonly topic: string
  readonly partition: number
  /** -1 if the response had no offset. */
  readonly baseOffset: number
  readonly labels: readonly string[]
}

/** One consumer process's membership of a group. */
export interface ConsumerSession {
  readonly reader: string
  /** The group's committed offsets before the consumer joined, by `topic-partition`. */
  readonly committed: ReadonlyMap<string, number>
  readonly delivered: DeliveredRecord[]
  /** The error that ended the consumer, if any. */
  failure: { readonly code: string; readonly message: string; readonly isTopicGone: boolean } | null
}

/** A consumer's uninterrupted ownership of a partition. */
export interface Ownership {
  readonly reader: string
  /** As `topic-partition`. */
  readonly partition: string
  readonly assignedMs: number
  /** When the consumer began its last acknowledged commit of the partition. */
  confirmedMs: number
}

export interface DeliveredRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly label: string
}

/** The first observation of a batch on one replica. */
export interface WrittenBatch extends ObservedBatch {
  /** The batch has no records. */
  readonly isEmpty?: boolean
  /** Of an empty batch: its replica's checkpointed log start offset, which in a tiered partition is the local one. */
  readonly logStartOffset?: number
  readonly atMs: number
  readonly topic: string
  readonly partition: number
  readonly node: number
}

/**
 * One replica's state on disk at one time. Only the first `count` of `batches` belong to it: the array is
 * shared and grows.
 */
export interface ReplicaObservation {
  readonly topic: string
  readonly partition: number
  readonly node: number
  /** Null if the log directory was not formatted yet. */
  readonly directoryId: string | null
  readonly batches: readonly ObservedBatch[]
  readonly count: number
  /** The base offset of the first segment. */
  readonly startOffset: number
  /** The offset in the cleaner checkpoint. */
  readonly cleanedOffset: number
  /** The offset of the purge mark. Only compacted partitions have it. */
  readonly purgedOffset?: number
  /** Changes when the first segment's file is replaced. Only compacted partitions have it. */
  readonly firstFileId?: number | null | undefined
  /**
   * False if a torn write or corruption follows the valid batches. The replica may then have held more than
   * `count`.
   */
  readonly isIntact: boolean
  /** The batches that a fault has altered and no repair has restored. `batches` has them in their original form. */
  readonly altered?: readonly ObservedBatch[]
  /** True if the node was not running. */
  readonly isDown?: boolean
}

/** The log end offset after the first `count` batches, by default all of them. */
export function endOf({
  batches,
  count = batches.length,
  startOffset,
}: Pick<ReplicaObservation, 'batches' | 'startOffset'> & { readonly count?: number }): number {
  return Math.max(startOffset, (batches[count - 1]?.lastOffset ?? -1) + 1)
}

/** The state of all disks at one time. */
export interface DiskObservation {
  readonly atMs: number
  readonly replicas: readonly ReplicaObservation[]
  /** How far the fastest node's wall clock is ahead of true time. */
  readonly clockAheadMs?: number
  /** How far the slowest one is behind. */
  readonly clockBehindMs?: number
}

/** The metadata image after one batch of the final metadata log. */
export interface MetadataState {
  /** One past the batch's last offset. */
  readonly endOffset: number
  /** The quorum epoch of the batch. */
  readonly epoch: number
  /** When the batch was first observed on any disk. It cannot have been committed earlier. */
  readonly seenMs: number
  readonly image: MetadataImage
}

/** A metadata snapshot, as it was first observed on one node. */
export interface ObservedSnapshot {
  readonly node: number
  readonly endOffset: number
  readonly epoch: number
  readonly bytes: Buffer
}

/** One node's view of the registered brokers, valid from `atMs`. */
export interface BrokerView {
  readonly node: number
  readonly atMs: number
  readonly brokers: MetadataImage['brokers']
}

/** A metadata change that an admin client requested. */
export interface MetadataChange {
  readonly what:
    | { readonly kind: 'create' | 'delete'; readonly topic: string }
    | { readonly kind: 'grow'; readonly topic: string; readonly partitions: number }
    | { readonly kind: 'set'; readonly topic: string; readonly value: string }
  readonly invokedMs: number
  /** Infinity if the outcome is unknown. */
  confirmedMs: number
}

/** A vote that a node granted, possibly to itself. */
export interface ObservedVote {
  readonly epoch: number
  /** The voter's node id and directory id. A node with a new disk is a different voter. */
  readonly voter: string
  /** The voter's name without a directory id, as used by a candidate that does not know it. */
  readonly anyDisk: string
  readonly candidate: number
  /** The voter's synced quorum state when it sent the vote, or null if it had none. */
  readonly onDisk: { readonly epoch: number; readonly candidate: number | null } | null
}

/** A vote request, including the candidate's implicit request to itself. */
export interface ObservedVoteRequest {
  readonly epoch: number
  /** Either form of the name in `ObservedVote`. */
  readonly voter: string
  readonly candidate: number
}

/** An AlterPartition request. */
export interface IsrProposal {
  readonly atMs: number
  readonly topicId: string
  readonly partition: number
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  readonly isr: readonly { readonly brokerId: number; readonly brokerEpoch: bigint }[]
}

/** A follower acknowledged the metadata log up to `endOffset`. */
export interface AcceptedMetadata {
  readonly node: number
  readonly endOffset: number
  /** The synced end of the follower's log at that time. */
  readonly endOnDisk: number
}

/** A high watermark that a quorum leader sent to a follower. */
export interface ObservedLeader {
  readonly epoch: number
  readonly leader: number
  readonly highWatermark: number
  readonly follower: number
  readonly atMs: number
}

/** A record in the final log. */
export interface LoggedRecord {
  readonly offset: number
  readonly label: string
  readonly timestampMs: number
}

/** A ListOffsets result for a timestamp, taken after all writes have stopped. */
export interface TimeLookup {
  readonly topic: string
  readonly partition: number
  readonly timestampMs: number
  /** -1 if no record is that recent. */
  readonly offset: number
}

/**
 * A liveness condition and how long it took to hold after the last fault. `tookMs` is Infinity if it timed
 * out.
 */
export interface Milestone {
  readonly what: string
  readonly tookMs: number
  readonly limitMs: number
}

/** A partition after the cluster has healed and all requests have completed. */
export interface FinalLog {
  readonly topic: string
  readonly partition: number
  readonly startOffset: number
  readonly records: readonly LoggedRecord[]
  readonly batches: readonly ObservedBatch[]
  /** The concatenated segments of each replica, by node id. */
  readonly replicas: ReadonlyMap<number, Buffer>
}

/** A batch from an idempotent producer. */
export interface ProducedBatch {
  readonly producerId: bigint
  readonly lastSequence: number
  readonly lastOffset: number
}

/** A replica after the final graceful shutdown. */
export interface StoppedReplica {
  readonly topic: string
  readonly partition: number
  readonly node: number
  readonly isCompacted: boolean
  /** The log start offset, which may lie inside the first segment. */
  readonly startOffset: number
  readonly batches: readonly ObservedBatch[]
  /** The data batches of each idempotent producer's newest epoch, in log order. */
  readonly produced: readonly ProducedBatch[]
  /** The leader epoch checkpoint, oldest first. */
  readonly epochs: readonly { readonly epoch: number; readonly startOffset: number }[]
  /** The batches in the producer snapshot. */
  readonly snapshotBatches: readonly ProducedBatch[]
}

/** A segment and its indexes after the final graceful shutdown. */
export interface StoppedSegment {
  readonly topic: string
  readonly partition: number
  readonly node: number
  readonly baseOffset: number
  readonly batches: readonly IndexedBatch[]
  readonly offsetEntries: readonly { readonly offset: number; readonly position: number }[]
  readonly timeEntries: readonly { readonly timestampMs: number; readonly offset: number }[]
}

export interface IndexedBatch {
  readonly lastOffset: number
  readonly position: number
  readonly maxTimestampMs: number
}

/** A fault removed part of a stopped replica. */
export interface ReplicaLoss {
  readonly atMs: number
  readonly node: number
  /** `topic-partition` */
  readonly topicPartition: string
  /** The last epoch that the broker knew as its own. Only a later incarnation has seen the loss. */
  readonly brokerEpoch: bigint
}

/** The topic configs that the invariants depend on. */
export interface TopicRules {
  /**
   * How many disks must hold a record that was acknowledged as durable. 0 for topics whose replicas may be removed.
   */
  readonly disksMin: number
  /** Retention deletes records during the run, at different times on each replica. */
  readonly hasShortRetention: boolean
  /** Set for a short retention. */
  readonly retentionMs?: number
  /** Set for a delayed topic. */
  readonly delayMs?: number
  readonly isTiered?: boolean
}

/** Creates the history entry for a send. The producer fills in the outcome later. */
export function pendingSend(
  send: Pick<
    SentRecords,
    'writer' | 'topic' | 'partition' | 'acks' | 'hasLeaderAcks' | 'isRetrying' | 'labels' | 'invokedMs'
  >,
): SentRecords {
  const endedMs = Number.POSITIVE_INFINITY
  return { ...send, outcome: 'pending', endedMs, baseOffset: -1, error: null }
}

export class History {
  readonly topics = new Map<string, TopicRules>()
  /** When the last fault ended. */
  healedMs = Number.POSITIVE_INFINITY
  readonly sends: SentRecords[] = []
  readonly reads: ReadRecord[] = []
  readonly endReads: EndRead[] = []
  readonly highWatermarks: HighWatermark[] = []
  readonly startReads: StartRead[] = []
  /** Every DeleteRecords request, whatever its outcome. */
  readonly deletionRequests: Omit<RecordDeletion, 'leader' | 'confirmedMs'>[] = []
  readonly deletions: RecordDeletion[] = []
  readonly keyedSends: KeyedSend[] = []
  readonly tombstones: ObservedTombstone[] = []
  readonly keyedLogs: KeyedLog[] = []
  committedStates: readonly CommittedState[] = []
  readonly lostPositions: LostPosition[] = []
  readonly commits: OffsetCommit[] = []
  readonly offsetReads: OffsetRead[] = []
  readonly delayed: DelayedCommits = { commits: [], fetches: [] }
  readonly joins: GroupJoin[] = []
  readonly expectedRecords: ExpectedRecords[] = []
  readonly consumerSessions: ConsumerSession[] = []
  /** In the order of their assignment. */
  readonly ownerships: Ownership[] = []
  readonly handoverFaults: string[] = []
  readonly transactional = new TransactionHistory()
  readonly kafkajs = new KafkajsHistory()
  readonly kafkajsGroups = new KafkajsGroupHistory()
  readonly share = new ShareHistory()
  readonly finalLogs: FinalLog[] = []
  readonly stoppedReplicas: StoppedReplica[] = []
  readonly stoppedSegments: StoppedSegment[] = []
  readonly timeLookups: TimeLookup[] = []
  readonly milestones: Milestone[] = []
  readonly writeProbes: WriteProbe[] = []
  readonly observations: DiskObservation[] = []
  corruption = new CorruptionHistory()
  losses: readonly ReplicaLoss[] = []
  readonly writtenBatches: WrittenBatch[] = []
  readonly votes: ObservedVote[] = []
  readonly voteRequests: ObservedVoteRequest[] = []
  readonly proposals: IsrProposal[] = []
  readonly leaders: ObservedLeader[] = []
  readonly metadataAccepted: AcceptedMetadata[] = []
  readonly metadataChanges: MetadataChange[] = []
  /** The topics that each node advertises at the end, as a name and a partition count. */
  readonly advertisedTopics = new Map<number, readonly string[]>()
  /** Oldest first. */
  metadataStates: readonly MetadataState[] = []
  readonly brokerViews: BrokerView[] = []
  readonly metadataSnapshots: ObservedSnapshot[] = []
  /** The final metadata log of each node, after the batches that its snapshots have replaced. */
  readonly metadataLogs = new Map<number, readonly ObservedBatch[]>()
}

/** Whether the send was acknowledged with the promise that no fault loses it. */
export function isDurable({ acks, hasLeaderAcks = false, outcome }: SentRecords): boolean {
  return outcome === 'acknowledged' && (acks === -1 || (acks === 1 && !hasLeaderAcks))
}
