/** The APIs behind `sluice partition verify` and `discard-corrupt`. Each addresses the receiver's replica, leader or not. */
import { array, bool, float64, int16, int32, string, struct, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'

/** Offsets are safe integers, which a float64 holds exactly. `toOffset` is exclusive. */
const offsets = { fromOffset: float64(), toOffset: float64() }
const replica = { topic: string(), partition: int32() }
const result = { throttleTimeMs: int32(), errorCode: int16(), errorMessage: string({ nullable: true }) }

export const corruptionFields = { ...replica, ...offsets, state: string(), isUnusable: bool() }

/** As the `offset` of VerifyReplica: only describe the replica. */
export const NO_SEGMENT = -1

/** Checks the segment that holds `offset`. */
export const verifyReplica = api({
  key: 1_011,
  name: 'VerifyReplica',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: { ...replica, offset: float64() },
  response: {
    ...result,
    logStartOffset: float64({ default: 0 }),
    highWatermark: float64({ default: 0 }),
    logEndOffset: float64({ default: 0 }),
    /** Compaction may have removed records, possibly under an earlier `cleanup.policy`. */
    isCompacted: bool({ default: false }),
    checkedBytes: float64({ default: 0 }),
    /** `NO_SEGMENT` after the last segment. */
    nextOffset: float64({ default: NO_SEGMENT }),
    /** What the check found in the segment. */
    found: array(struct({ ...offsets, reason: string() }), { default: [] }),
    /** What is not repaired yet, in all segments. */
    corruptions: array(struct({ ...offsets, reason: string(), state: string() }), { default: [] }),
  },
})

/** Summarizes the first batches of an offset range. Replicas with equal batches stop at the same one. */
export const digestReplica = api({
  key: 1_012,
  name: 'DigestReplica',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: { ...replica, ...offsets, listsBatches: bool() },
  response: {
    ...result,
    /** The response covers the offsets from the requested one up to this one. */
    nextOffset: float64({ default: -1 }),
    /** False if those offsets are deleted, corrupt or uncommitted on this replica. */
    isReadable: bool({ default: false }),
    sizeBytes: float64({ default: 0 }),
    digest: int32({ default: 0 }),
    /** See `BatchDigest`. */
    batches: array(
      struct({
        ...offsets,
        crc: int32(),
        origin: int32(),
        recordCount: int32(),
        hasDeleteHorizon: bool(),
      }),
      { default: [] },
    ),
  },
})

export const discardCorrupt = api({
  key: 1_013,
  name: 'DiscardCorrupt',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: { ...replica, validateOnly: bool(), ignoresUnreachable: bool() },
  response: {
    ...result,
    /** `keptAt` is the file with the old bytes, once the range is discarded. */
    lost: array(struct({ ...offsets, keptAt: string({ nullable: true }) }), { default: [] }),
    unreachable: array(int32(), { default: [] }),
    warnings: array(string(), { default: [] }),
    /** Why not everything was discarded. It is no error code, because a part may have been. */
    problem: string({ nullable: true, default: null }),
  },
})

export type VerifyReplicaResponse = Value<typeof verifyReplica.response>
export type DigestReplicaResponse = Value<typeof digestReplica.response>
