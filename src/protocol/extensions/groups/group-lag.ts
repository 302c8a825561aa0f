/** The APIs behind `sluice group list` and `describe`. */
import { array, bool, int16, int32, int64, string, struct, type Value } from '../../schema/field.ts'
import { api } from '../../schema/message.ts'
import { pause } from '../../stored/groups/holds.ts'

/**
 * What a group does about its oldest unread record in a partition.
 *
 * - `failing`: its members get that record again and again.
 * - `timing-out`: so they do, and the coordinator keeps removing them because they do not respond in time.
 * - `stalled`: a member has the partition, and has committed nothing for minutes. There is no sign of a retry.
 * - `unassigned`: no member has the partition.
 * - `pausing`: an operator has paused the topic, and a member has yet to give the partition up. It is then `paused`.
 */
export type Progress =
  | 'unknown'
  | 'caught-up'
  | 'reading'
  | 'failing'
  | 'timing-out'
  | 'stalled'
  | 'unassigned'
  | 'pausing'
  | 'paused'

/** DescribeLag (1024): how far the groups of one broker's coordinators are behind. A number that is unknown is -1. */
export const describeLag = api({
  key: 1_024,
  name: 'DescribeLag',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    /** Null for all groups that the client may describe. */
    groupId: string({ nullable: true }),
  },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    groups: array(
      struct({
        groupId: string(),
        type: string(),
        protocolType: string(),
        state: string(),
        memberCount: int32(),
        /** For how long the group has had neither a member nor a commit. */
        idleMs: int64(),
        pauses: array(pause, { tag: 0 }),
        /** One process has used the group and left, and no other is expected. */
        isDiscarded: bool({ tag: 1 }),
        /** The group's topics that `partitions` and `pauses` omit, because the client may not describe them. */
        hiddenTopicCount: int32({ tag: 2 }),
        partitions: array(
          struct({
            topic: string(),
            partition: int32(),
            committedOffset: int64(),
            /** The group's first unread record, or the end. */
            unreadOffset: int64(),
            endOffset: int64(),
            lag: int64(),
            /** For how long that record has been readable. */
            waitMs: int64(),
            progress: string(),
            /** For how long the group has not advanced although it could. */
            standstillMs: int64(),
            /** For a failing group: where its members start again, how often they did, and how long ago. */
            failingOffset: int64(),
            attemptCount: int32(),
            lastAttemptAgeMs: int64(),
            /** The record at which it fails is below this offset. */
            suspectEndOffset: int64({ tag: 0, default: -1n }),
            /** IsolateRecord applies to its consumer. */
            canIsolate: bool({ tag: 1 }),
            /** For a share group: why the records that it has given up cannot leave the queue. */
            deadLetterProblem: string({ nullable: true }),
          }),
        ),
      }),
    ),
  },
})

export type DescribeLagRequest = Value<typeof describeLag.request>
export type DescribeLagResponse = Value<typeof describeLag.response>

/** ReadBacklog (1025): a coordinator requests from another broker what lies behind its groups' positions. */
export const readBacklog = api({
  key: 1_025,
  name: 'ReadBacklog',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    positions: array(struct({ topic: string(), partition: int32(), offset: int64() })),
    /** As in IsolateRecord. */
    isolated: array(struct({ topic: string(), partition: int32() }), { tag: 0 }),
  },
  response: {
    errorCode: int16(),
    /** In the order of the request. `endOffset` is -1 if this broker does not lead the partition. */
    backlogs: array(
      struct({
        logStartOffset: int64(),
        endOffset: int64(),
        unreadOffset: int64(),
        /** An open transaction holds the unread record back from a read_committed consumer. */
        isUnstable: bool(),
        waitMs: int64(),
        /** How much of the topic's retention, in time or size, the unread record has used. */
        retentionPercent: int16(),
      }),
    ),
    /** Of this broker's consumers, in any partition. */
    refetches: array(
      struct({
        topic: string(),
        partition: int32(),
        offset: int64(),
        clientId: string(),
        clientHost: string(),
        /** How far the consumer had fetched when it last went back to `offset`. */
        endOffset: int64({ tag: 0, default: -1n }),
        canIsolate: bool({ tag: 1 }),
        count: int32(),
        /** Another connection with this client id and host may read the partition too. */
        isAmbiguous: bool(),
        firstAgeMs: int64(),
        lastAgeMs: int64(),
      }),
    ),
    /** Of the share partitions that this broker leads. */
    deadLetterProblems: array(
      struct({ groupId: string(), topic: string(), partition: int32(), reason: string() }),
    ),
  },
})

export type ReadBacklogRequest = Value<typeof readBacklog.request>
export type ReadBacklogResponse = Value<typeof readBacklog.response>
