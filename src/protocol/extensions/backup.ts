/** The APIs of backups: one for clients, one between brokers, and one to the controller. */
import {
  array,
  bool,
  float64,
  int8,
  int16,
  int32,
  int64,
  string,
  struct,
  uuid,
  type Value,
} from '../schema/field.ts'
import { api } from '../schema/message.ts'
import { extentFields, stalenessFields } from '../stored/backup.ts'

const outcome = {
  throttleTimeMs: int32(),
  errorCode: int16(),
  errorMessage: string({ nullable: true }),
}

const configs = array(struct({ name: string(), value: string() }), { default: [] })

const offsetRange = { fromOffset: float64(), toOffset: float64() }

/** See `Loss`. */
const loss = struct({
  topic: string(),
  partition: int32(),
  isCompacted: bool(),
  ...offsetRange,
  cause: string(),
  objectKey: string(),
  reason: string(),
})

const openTransaction = struct({
  // In decimal, because a restore also saves it as JSON.
  producerId: string(),
  producerEpoch: int16(),
  firstOffset: float64(),
  // Set if it spans a lost range that had no offset left for its marker.
  lostObjectKey: string({ nullable: true }),
  // Its records, unless they are listed as lost already.
  ranges: array(struct(offsetRange)),
})

/**
 * Any broker serves `status`, `list` and `verify`. The others go to the backup leader. `verify` checks a bounded part of a point,
 * from `cursor` on.
 */
export const backupAction = { status: 0, list: 1, verify: 2, create: 3, restoreTopic: 4 } as const

/** Backup (1005). */
export const backup = api({
  key: 1_005,
  name: 'Backup',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    action: int8(),
    // Without either, the newest point is meant.
    pointId: string({ nullable: true, default: null }),
    atMs: float64({ default: -1 }),
    cursor: int32({ default: 0 }),
    topic: string({ default: '' }),
    newName: string({ default: '' }),
    configs,
    // `verify` then lists damage instead of failing. With `topic`, it checks what the restore of that topic reads.
    acceptsLoss: bool({ tag: 20, default: false }),
    // From the previous response to `verify`.
    openTransactions: array(openTransaction, { tag: 21, default: [] }),
    // What `verify` has listed for the topic. Its restore fails at any other damage.
    acceptedLosses: array(loss, { tag: 22, default: [] }),
    skipsOffsets: bool({ tag: 23, default: false }),
  },
  response: {
    ...outcome,
    isEnabled: bool({ default: false }),
    isEncrypted: bool({ default: false }),
    url: string({ nullable: true, default: null }),
    leaderId: int32({ default: -1 }),
    intervalMs: float64({ default: 0 }),
    retentionMs: float64({ default: 0 }),
    newestPointMs: float64({ default: -1 }),
    newestPointAgeMs: float64({ default: -1 }),
    isOverdue: bool({ default: false }),
    storedBytes: float64({ default: 0 }),
    pendingBytes: float64({ default: 0 }),
    problem: string({ nullable: true, default: null }),
    restores: array(
      struct({
        topic: string(),
        pointId: string(),
        sizeBytes: float64(),
        restoredBytes: float64(),
        failure: string({ nullable: true }),
      }),
      { default: [] },
    ),
    points: array(
      struct({
        id: string(),
        timeMs: float64(),
        backupId: string(),
        clusterId: string(),
        isRequested: bool(),
        topicCount: int32(),
        backupRole: string({ tag: 20, default: '' }),
        sizeBytes: float64(),
        // The cluster knows that it does not restore completely.
        isDamaged: bool({ tag: 0, default: false }),
        ...stalenessFields,
      }),
      { default: [] },
    ),
    warnings: array(string(), { default: [] }),
    // -1 when the whole point is verified.
    nextCursor: int32({ default: -1 }),
    verifiedBytes: float64({ default: 0 }),
    // What the groups had committed for a restored topic.
    groupOffsets: array(
      struct({ groupId: string(), partition: int32(), offset: int64(), metadata: string() }),
      {
        default: [],
      },
    ),
    // The share groups' start offsets in a restored topic.
    shareOffsets: array(struct({ groupId: string(), partition: int32(), offset: int64() }), {
      tag: 20,
      default: [],
    }),
    losses: array(loss, { tag: 21, default: [] }),
    openTransactions: array(openTransaction, { tag: 22, default: [] }),
  },
})

export const stepAction = { hold: 0, cut: 1, release: 2, upload: 3, finish: 4, import: 5 } as const

/** BackupStep (1006): the backup leader has a broker work on the partitions that it leads. */
export const backupStep = api({
  key: 1_006,
  name: 'BackupStep',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    action: int8(),
    // Empty in an upload that only catches up.
    cutId: string({ default: '' }),
    phase: int8({ default: 0 }),
    backupId: string({ default: '' }),
    // A broker that can read this catalog has the same store and key as the leader.
    catalogKey: string({ default: '' }),
    // The broker paces its upload to take this long.
    spreadMs: int32({ tag: 10, default: 0 }),
    uploads: array(
      struct({
        topicId: uuid(),
        partition: int32(),
        baseOffset: float64(),
        endOffset: float64(),
        leaderEpoch: int32(),
        sizeBytes: float64(),
        mergeOffset: float64(),
        purgeStamp: string(),
      }),
      { default: [] },
    ),
    // The topic to import into.
    topicId: string({ default: '' }),
    // In a hold: the partitions without a leader, which the cut leaves out.
    offline: array(struct({ topicId: uuid(), partitions: array(int32()) }), { tag: 30, default: [] }),
  },
  response: {
    ...outcome,
    partitions: array(
      struct({
        topicId: uuid(),
        partition: int32(),
        leaderEpoch: int32({ default: -1 }),
        startOffset: float64({ default: 0 }),
        endOffset: float64({ default: 0 }),
        isDone: bool({ default: true }),
        // The extents replace those from this offset on.
        fromOffset: float64({ default: 0 }),
        extents: array(struct(extentFields), { default: [] }),
        purgeStamp: string({ default: '' }),
        // In a cut: the partition's state of tiered storage.
        tier: string({ nullable: true, default: null }),
        // The upload ended early, because the log cannot be read at `endOffset`.
        isUnreadable: bool({ tag: 30, default: false }),
      }),
      { default: [] },
    ),
    pendingBytes: float64({ default: 0 }),
  },
})

/** UpdateBackup (1007): replaces the backup state if it has the expected revision, and creates `topics` with it. */
export const updateBackup = api({
  key: 1_007,
  name: 'UpdateBackup',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['controller'],
  request: {
    expectedRevision: float64(),
    state: string(),
    topics: array(
      struct({ id: uuid(), name: string(), numPartitions: int32(), replicationFactor: int16(), configs }),
      { default: [] },
    ),
  },
  response: outcome,
})

export type BackupRequest = Value<typeof backup.request>
export type BackupResponse = Value<typeof backup.response>
export type OpenTransaction = BackupRequest['openTransactions'][number]
export type StepRequest = Value<typeof backupStep.request>
export type StepResponse = Value<typeof backupStep.response>
export type UploadRequest = StepRequest['uploads'][number]
export type PartitionReport = StepResponse['partitions'][number]
export type UpdateBackupRequest = Value<typeof updateBackup.request>
