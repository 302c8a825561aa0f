/**
 * Explain (1003): what one broker knows about a group and some partitions. Coordinators and leaders move, so a client
 * asks every broker and merges the responses.
 */

import { array, bool, int16, int32, int64, string, struct, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'
import { corruptionFields } from './verification.ts'

export const EXPLAIN_PARTITIONS_MAX = 1_000

const event = struct({ timeMs: int64(), cause: string(), message: string() })

export const explain = api({
  key: 1_003,
  name: 'Explain',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    groupId: string({ nullable: true }),
    topics: array(struct({ name: string(), partitions: array(int32()) })),
  },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: true }),
    nowMs: int64({ default: -1n }),
    /** The length of the window that `recentRecords` counts in. */
    windowMs: int32({ default: 0 }),
    groupEvents: array(struct({ timeMs: int64(), cause: string(), message: string(), memberId: string() }), {
      default: [],
    }),
    /** From the group's coordinator, once it has been coordinator for the whole window. */
    commits: array(struct({ topic: string(), partition: int32(), recentRecords: int64() }), { default: [] }),
    partitionEvents: array(struct({ topic: string(), partition: int32(), events: array(event) }), {
      default: [],
    }),
    /** The requested partitions that this broker leads. */
    leaders: array(
      struct({
        topic: string(),
        partition: int32(),
        logStartOffset: int64(),
        lastStableOffset: int64(),
        highWatermark: int64(),
        recentRecords: int64(),
        findings: array(struct({ cause: string(), message: string() })),
        /** The producer that holds back the last stable offset, or -1. */
        openProducerId: int64(),
        openProducerIdleMs: int64(),
        /** The records below it are only in tiered storage. -1 if there are none. */
        localStartOffset: int64({ tag: 0, default: -1n }),
        brokerId: int32({ tag: 1, default: -1 }),
        /** When the first record that `delivery.delay.ms` holds back is due. -1 if there is none. */
        nextDueMs: int64({ tag: 2, default: -1n }),
      }),
      { default: [] },
    ),
    /** False if a transaction may be missing, because a coordinator is loading or has no leader. */
    hasAllTransactions: bool({ default: false }),
    /** The open transactions of this broker's coordinators that include a requested partition. */
    transactions: array(
      struct({
        producerId: int64(),
        /** Null if the client may not describe it. */
        transactionalId: string({ nullable: true }),
        isEnding: bool(),
        ageMs: int64(),
        timeoutMs: int32(),
        partitions: array(struct({ topic: string(), partition: int32() })),
      }),
      { default: [] },
    ),
    /** Of this broker's replicas of the requested partitions. */
    corruptions: array(struct({ brokerId: int32(), ...corruptionFields }), { tag: 0, default: [] }),
    /** What else this broker has found about those replicas, whether or not it leads them. */
    replicaFindings: array(
      struct({ topic: string(), partition: int32(), cause: string(), message: string() }),
      {
        tag: 1,
        default: [],
      },
    ),
    /** From the group's coordinator, if a member mostly waits for its commits: that share of its time. */
    commitWaitPercent: int16({ tag: 2, default: 0 }),
    /** For a group: the consumers that have this broker as their gateway, and have not fetched for some seconds. */
    busyConsumers: array(
      struct({
        busyMs: int32(),
        /** The requested partitions of the last response. `nextOffset` is after their records. */
        partitions: array(
          struct({ topic: string(), partition: int32(), nextOffset: int64(), hasRecords: bool() }),
        ),
      }),
      { tag: 3, default: [] },
    ),
    /** For a group: the offsets that were deleted before a consumer of this broker had fetched them. */
    missedRanges: array(
      struct({
        topic: string(),
        partition: int32(),
        clientId: string(),
        clientHost: string(),
        fromOffset: int64(),
        toOffset: int64(),
        timeMs: int64(),
      }),
      { tag: 4, default: [] },
    ),
  },
})

export type ExplainRequest = Value<typeof explain.request>
export type ExplainResponse = Value<typeof explain.response>

/** Every cause that a broker reports. A client knows the remedies, and shows an unknown cause without one. */
export type GroupCause =
  | 'member-joined'
  | 'member-left'
  | 'member-rejoined'
  | 'static-member-restarted'
  | 'session-timeout'
  | 'poll-timeout'
  | 'rebalance-timeout'
  | 'group-full'
  | 'subscription-changed'
  | 'topics-changed'
  | 'offsets-moved'
  | 'group-paused'
  | 'group-resumed'
  | 'rebalance-completed'

export type ReplicationCause =
  | 'disk-failed'
  | 'disk-stalled'
  | 'disk-full'
  | 'metadata-stalled'
  | 'broker-unreachable'
  | 'broker-fenced'
  | 'broker-shutdown'
  | 'replica-removed'
  | 'follower-lagging'
  | 'follower-silent'
  | 'follower-lost-records'
  | 'follower-caught-up'
  | 'follower-throttled'
  | 'replication-corrupt'
  | 'reassignment'
  | 'leader-elected'
  | 'leader-waiting'
  | 'records-kept-aside'
  | 'under-min-isr'

export type RetentionCause =
  | 'retention-compact-only'
  | 'retention-unlimited'
  | 'retention-due'
  | 'retention-uncommitted'
  | 'retention-corrupt'
  | 'retention-delayed'
  | 'retention-future-timestamp'
  | 'retention-active-segment'
  | 'retention-not-expired'
  | 'retention-within-size'
  | 'retention-local'
  | 'retention-tiered-due'

export type CompactionCause =
  'compaction-no-deadline' | 'compaction-pending' | 'compaction-overdue' | 'compaction-last-tombstone'

export type DelayCause = 'delivery-delayed'

export type TieringCause =
  'tiering-failing' | 'tiering-pending' | 'tiering-unstable' | 'tiering-copy-disabled'
