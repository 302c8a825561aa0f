/**
 * The commands of the group coordinator and the decisions that they produce.
 *
 * The host is the coordinator runtime, in `broker/coordinators/runtime`. It appends `records`, applies the records and
 * then `changes`, and updates the timers. It sends `replies` once everything appended so far has committed. A reply may
 * complete any parked request. When a timer expires, the host passes the timer's command to `decide`.
 */

import type { TopicPartition } from '../../common/partitions.ts'
import type {
  HoldResponse,
  MoveGroupRequest,
  PauseGroupRequest,
} from '../../protocol/extensions/groups/group-holds.ts'
import type {
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponseInput,
} from '../../protocol/messages/consumer-group-heartbeat.ts'
import type { DeleteGroupsResponseInput } from '../../protocol/messages/delete-groups.ts'
import type { HeartbeatRequest, HeartbeatResponseInput } from '../../protocol/messages/heartbeat.ts'
import type { JoinGroupRequest, JoinGroupResponseInput } from '../../protocol/messages/join-group.ts'
import type { LeaveGroupRequest, LeaveGroupResponseInput } from '../../protocol/messages/leave-group.ts'
import type { OffsetCommitRequest, OffsetCommitResponseInput } from '../../protocol/messages/offset-commit.ts'
import type { OffsetDeleteRequest, OffsetDeleteResponseInput } from '../../protocol/messages/offset-delete.ts'
import type {
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponseInput,
} from '../../protocol/messages/share-group-heartbeat.ts'
import type {
  StreamsGroupHeartbeatRequest,
  StreamsGroupHeartbeatResponseInput,
} from '../../protocol/messages/streams-group-heartbeat.ts'
import type { SyncGroupRequest, SyncGroupResponseInput } from '../../protocol/messages/sync-group.ts'
import type {
  TxnOffsetCommitRequest,
  TxnOffsetCommitResponseInput,
} from '../../protocol/messages/txn-offset-commit.ts'
import type { Problem } from '../problem.ts'
import type { ClassicGroup } from './classic-group.ts'
import type { TopicIdPartition } from './consumer/partitions.ts'
import type { GroupRecord } from './record.ts'
import type { StartPolicy } from './state.ts'
import type { InternalTopic } from './streams/streams-group.ts'

/** A command that a client request waits on. The host assigns the token. */
interface ClientRequest {
  readonly token: number
  readonly apiVersion: number
}

export interface JoinGroupCommand extends ClientRequest {
  readonly type: 'join-group'
  readonly request: JoinGroupRequest
  /** From the request header, or empty. */
  readonly clientId: string
  /** In DescribeGroups format: `/127.0.0.1`. */
  readonly clientHost: string
  /** A random UUID for the id of a new member. */
  readonly newMemberUuid: string
  /** The rules in `rejoin` apply to the member. */
  readonly needsRejoinHelp: boolean
  readonly startsAtOnce: boolean
}

export interface SyncGroupCommand extends ClientRequest {
  readonly type: 'sync-group'
  readonly request: SyncGroupRequest
  readonly needsRejoinHelp: boolean
}

export interface HeartbeatCommand extends ClientRequest {
  readonly type: 'heartbeat'
  readonly request: HeartbeatRequest
  readonly needsRejoinHelp: boolean
}

export interface LeaveGroupCommand extends ClientRequest {
  readonly type: 'leave-group'
  readonly request: LeaveGroupRequest
}

export interface ConsumerGroupHeartbeatCommand extends ClientRequest {
  readonly type: 'consumer-group-heartbeat'
  readonly request: ConsumerGroupHeartbeatRequest
  readonly clientId: string
  readonly clientHost: string
  /** For a member of version 0 that joins without an id. */
  readonly newMemberId: string
  /** The heartbeat computes no assignment shortly after the last one. */
  readonly needsSteadyAssignment: boolean
  /** Whether the client is authorized to describe a topic that its regex matches. */
  readonly mayDescribe: (topic: string) => boolean
}

export interface ShareGroupHeartbeatCommand extends ClientRequest {
  readonly type: 'share-group-heartbeat'
  readonly request: ShareGroupHeartbeatRequest
  readonly clientId: string
  readonly clientHost: string
}

export interface StreamsGroupHeartbeatCommand extends ClientRequest {
  readonly type: 'streams-group-heartbeat'
  readonly request: StreamsGroupHeartbeatRequest
  readonly clientId: string
  readonly clientHost: string
}

export interface StartOffset extends TopicIdPartition {
  /** -1 leaves it to `share.auto.offset.reset`. */
  readonly startOffset: bigint
}

/** What the host sends to the share coordinators. It reports the result as `share-state-changed`. */
export interface ShareStateChange {
  readonly groupId: string
  readonly stateEpoch: number
  readonly initialize: readonly StartOffset[]
  readonly delete: readonly TopicIdPartition[]
  /** Initialized partitions whose state should exist. */
  readonly verify?: readonly TopicIdPartition[]
}

export interface ResetShareStateCommand {
  readonly type: 'reset-share-state'
  readonly token: number
  readonly groupId: string
  /** The caller has checked that these partitions exist. */
  readonly offsets: readonly StartOffset[]
}

export interface DeleteShareStateCommand {
  readonly type: 'delete-share-state'
  readonly token: number
  readonly groupId: string
  /** Null means all. */
  readonly topicIds: ReadonlySet<string> | null
}

export interface OffsetCommitCommand extends ClientRequest {
  readonly type: 'offset-commit'
  readonly request: OffsetCommitRequest
}

export interface TxnOffsetCommitCommand extends ClientRequest {
  readonly type: 'txn-offset-commit'
  readonly request: TxnOffsetCommitRequest
}

export interface OffsetDeleteCommand extends ClientRequest {
  readonly type: 'offset-delete'
  readonly request: OffsetDeleteRequest
}

export interface MoveGroupCommand {
  readonly type: 'move-group'
  readonly token: number
  readonly request: MoveGroupRequest
}

export interface PauseGroupCommand {
  readonly type: 'pause-group'
  readonly token: number
  readonly request: PauseGroupRequest
  readonly principal: string
  readonly clientHost: string
}

/** Lists only this coordinator's groups. The handler merges the results of several coordinators. */
export interface DeleteGroupsCommand extends ClientRequest {
  readonly type: 'delete-groups'
  readonly groupIds: readonly string[]
}

/** The offsets are -1 if the group's client does not use start offsets. */
export interface PartitionBounds {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly logStartOffset: bigint
  readonly endOffset: bigint
}

/** The present bounds of subscribed partitions in which the group has no position. */
export interface StartsFoundEvent {
  readonly type: 'starts-found'
  readonly groupId: string
  readonly starts: readonly PartitionBounds[]
  /** `end` if the member has declared that it starts there. With `any`, the starts are the partitions' beginnings. */
  readonly policy?: StartPolicy
}

/** A member has subscribed to these topics, which do not exist, and of which the group has no record. */
export interface TopicsAwaitedEvent {
  readonly type: 'topics-awaited'
  readonly groupId: string
  readonly topics: readonly string[]
}

/** A member's lookup has shown that it starts at the end of these partitions. */
export interface EndLookedUpEvent {
  readonly type: 'end-looked-up'
  readonly groupId: string
  readonly partitions: readonly TopicPartition[]
}

/** A member is proven to have read on in this partition without a commit. */
export interface CommitlessReadEvent extends TopicPartition {
  readonly type: 'commitless-read'
  readonly groupId: string
}

/** Commands from timers and metadata updates. */
export type GroupEvent =
  | {
      readonly type: 'session-expired'
      readonly groupId: string
      readonly memberId: string
      /**
       * Set if the rebalance timeout of a consumer or streams group's member expired, not its session. Both remove the
       * member.
       */
      readonly isRebalanceTimeout?: true
    }
  /** No client joined with an assigned member id. */
  | { readonly type: 'pending-member-expired'; readonly groupId: string; readonly memberId: string }
  /** The initial delay elapsed. If members joined during it, it is extended by up to `remainingMs`. */
  | { readonly type: 'initial-delay-ended'; readonly groupId: string; readonly remainingMs: number }
  /** The rebalance timeout elapsed while waiting for JoinGroup requests. */
  | { readonly type: 'join-phase-ended'; readonly groupId: string }
  /** The rebalance timeout elapsed while waiting for SyncGroup requests. */
  | { readonly type: 'sync-phase-ended'; readonly groupId: string; readonly generation: number }
  | { readonly type: 'absence-interval-ended'; readonly groupId: string }
  /** Every `offsets.retention.check.interval.ms`. With `from`, it continues a check at that group. */
  | { readonly type: 'expire-offsets'; readonly from?: ExpiryPosition }
  /** Continues a check that has found too many groups without members. */
  | { readonly type: 'evict-groups'; readonly groupIds: readonly string[] }
  | { readonly type: 'topics-deleted'; readonly topics: readonly string[] }
  | StartsFoundEvent
  | TopicsAwaitedEvent
  | EndLookedUpEvent
  | CommitlessReadEvent
  /** The parts of a `ShareStateChange` that succeeded. */
  | {
      readonly type: 'share-state-changed'
      readonly groupId: string
      readonly initialized: readonly TopicIdPartition[]
      readonly deletedTopicIds: ReadonlySet<string>
      /** The verified partitions that had no state, and the `stateEpoch` of the change. */
      readonly missing: readonly TopicIdPartition[]
      readonly stateEpoch: number
    }
  | { readonly type: 'resume-share-state'; readonly groupId: string }
  | { readonly type: 'check-holds'; readonly groupId: string }

export type GroupCommand =
  | JoinGroupCommand
  | SyncGroupCommand
  | HeartbeatCommand
  | LeaveGroupCommand
  | ConsumerGroupHeartbeatCommand
  | ShareGroupHeartbeatCommand
  | StreamsGroupHeartbeatCommand
  | ResetShareStateCommand
  | DeleteShareStateCommand
  | OffsetCommitCommand
  | TxnOffsetCommitCommand
  | OffsetDeleteCommand
  | MoveGroupCommand
  | PauseGroupCommand
  | DeleteGroupsCommand
  | GroupEvent

export type GroupReply =
  | { readonly token: number; readonly api: 'join-group'; readonly body: JoinGroupResponseInput }
  | { readonly token: number; readonly api: 'sync-group'; readonly body: SyncGroupResponseInput }
  | { readonly token: number; readonly api: 'heartbeat'; readonly body: HeartbeatResponseInput }
  | { readonly token: number; readonly api: 'leave-group'; readonly body: LeaveGroupResponseInput }
  | {
      readonly token: number
      readonly api: 'consumer-group-heartbeat'
      readonly body: ConsumerGroupHeartbeatResponseInput
    }
  | {
      readonly token: number
      readonly api: 'share-group-heartbeat'
      readonly body: ShareGroupHeartbeatResponseInput
    }
  | {
      readonly token: number
      readonly api: 'streams-group-heartbeat'
      readonly body: {
        readonly response: StreamsGroupHeartbeatResponseInput
        readonly topicsToCreate: readonly InternalTopic[]
      }
    }
  | { readonly token: number; readonly api: 'share-state'; readonly body: ShareStateChange | Problem }
  | { readonly token: number; readonly api: 'offset-commit'; readonly body: OffsetCommitResponseInput }
  | { readonly token: number; readonly api: 'txn-offset-commit'; readonly body: TxnOffsetCommitResponseInput }
  | { readonly token: number; readonly api: 'offset-delete'; readonly body: OffsetDeleteResponseInput }
  | { readonly token: number; readonly api: 'hold'; readonly body: HoldResponse }
  | { readonly token: number; readonly api: 'delete-groups'; readonly body: DeleteGroupsResponseInput }

export interface ExpiryPosition {
  /** The groups are checked by type: classic, consumer, and then streams. */
  readonly typeIndex: number
  readonly groupId: string
  /** The groups before this one that have offsets and no members. */
  readonly idleGroups: readonly IdleGroup[]
}

export interface IdleGroup {
  readonly groupId: string
  readonly sinceMs: number
  readonly offsetCount: number
  /** False if it has only start offsets. */
  readonly hasCommitted: boolean
}

/** Setting a timer replaces the timer with the same key, unless `keepsExisting` is set. */
export type TimerChange =
  | {
      readonly type: 'set'
      readonly key: string
      readonly delayMs: number
      readonly command: GroupEvent
      readonly keepsExisting?: true
    }
  | { readonly type: 'cancel'; readonly key: string }

/** The new in-memory state of a group. Null deletes the group. */
export interface GroupChange {
  readonly groupId: string
  readonly group: ClassicGroup | null
}

export interface GroupsDecision {
  readonly records: readonly GroupRecord[]
  /** Set if the records belong to this producer's transaction. */
  readonly producerId?: bigint
  readonly changes: readonly GroupChange[]
  readonly replies: readonly GroupReply[]
  readonly timers: readonly TimerChange[]
  /** The replies need not wait for the records, if those are stored within this time. */
  readonly writeDelayMs?: number
  /** Starts once the decision has committed. */
  readonly shareStateChange?: ShareStateChange | undefined
  /** The groups that lose their offsets to `idleGroupsMax`. */
  readonly evictedGroupIds?: readonly string[]
  /** A member of a streams group wants the whole application to stop. As in Kafka, no record stores that. */
  readonly shutdownRequest?: { readonly groupId: string; readonly memberId: string }
}

export interface GroupsContext {
  readonly nowMs: number
  readonly config: GroupsConfig
  readonly consumer: ConsumerGroupsConfig
  readonly share: MembershipConfig
  readonly streams: StreamsGroupsConfig
  readonly topics: TopicLookup
  readonly patterns: PatternLookup
}

export interface GroupsConfig {
  /** `group.min.session.timeout.ms` */
  readonly sessionTimeoutMsMin: number
  /** `group.max.session.timeout.ms` */
  readonly sessionTimeoutMsMax: number
  /** `group.max.size` */
  readonly groupSizeMax: number
  /** `group.initial.rebalance.delay.ms` */
  readonly initialRebalanceDelayMs: number
  /** `offset.metadata.max.bytes` */
  readonly offsetMetadataBytesMax: number
  /** `offsets.retention.minutes`, in milliseconds. */
  readonly offsetsRetentionMs: number
  /**
   * This coordinator's share of `offsets.retention.groups.max`. Only the groups without members beyond it expire. Null if the operator
   * has set a retention time, after which all expire.
   */
  readonly idleGroupsMax: number | null
  /** `start.offsets.enable` */
  hasStartOffsets(groupId: string): boolean
  /** `offsets.commit.delay.ms` */
  commitDelayMs(groupId: string): number
}

/**
 * The `group.TYPE.*` configs of every type with server-side assignment. A group's own configs override the session
 * timeout and the heartbeat interval.
 */
export interface MembershipConfig {
  sessionTimeoutMs(groupId: string): number
  heartbeatIntervalMs(groupId: string): number
  readonly groupSizeMax: number
}

export interface ConsumerGroupsConfig extends MembershipConfig {
  /** The first is the default. */
  readonly assignors: readonly string[]
  readonly allowsUpgrade: boolean
  readonly allowsDowngrade: boolean
  readonly regexRefreshMs: number
}

export interface StreamsGroupsConfig extends MembershipConfig {
  standbyReplicas(groupId: string): number
  initialRebalanceDelayMs(groupId: string): number
}

/** Topic lookups in the metadata image. */
export interface TopicLookup {
  idOf(topic: string): string | undefined
  nameOf(topicId: string): string | undefined
  hasPartition(topic: string, partition: number): boolean
  partitionCount(topic: string): number
}

export interface PatternLookup {
  /** Null if the regex is valid. */
  problemOf(regex: string): string | null
  /** The topics whose entire name matches the regex. */
  matching(regex: string): readonly string[]
}

/** The session key includes the group id's length, so that different pairs of ids cannot collide. */
export const timerKey = {
  session: (groupId: string, memberId: string) => `session/${groupId.length}/${groupId}/${memberId}`,
  rebalance: (groupId: string, memberId: string) => `rebalance/${groupId.length}/${groupId}/${memberId}`,
  join: (groupId: string) => `join/${groupId}`,
  sync: (groupId: string) => `sync/${groupId}`,
  absence: (groupId: string) => `absence/${groupId}`,
  shareState: (groupId: string) => `share-state/${groupId}`,
  holds: (groupId: string) => `holds/${groupId}`,
  expiry: 'expiry',
} as const
