/** The APIs of the bucket that backups and tiered storage share: one to the controller, and one for `sluice bucket`. */

import {
  array,
  bool,
  float64,
  int8,
  int16,
  int32,
  string,
  struct,
  uuid,
  type Value,
} from '../schema/field.ts'
import { api } from '../schema/message.ts'
import { ZERO_UUID } from '../uuid.ts'

const optionalText = string({ nullable: true, default: null })

/** UpdateBucket (1014): commits all of its changes or none. */
export const updateBucket = api({
  key: 1_014,
  name: 'UpdateBucket',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['controller'],
  request: {
    // The request fails unless this broker is the backup leader. -1 for any broker.
    leaderId: int32(),
    // Values as JSON. Null is none.
    expected: array(struct({ name: string(), value: optionalText })),
    entries: array(struct({ name: string(), value: optionalText })),
    // Replaces the prefix of tiered storage, which no state may use.
    ownerId: optionalText,
    // A revision of -1 removes the record.
    deletions: array(struct({ name: string(), revision: float64() })),
    topics: array(struct({ id: uuid(), name: string(), numPartitions: int32() })),
    // `fields` is a part of a state, as JSON. With the generation -1, a partition that is not tiered becomes so.
    tiers: array(struct({ topicId: uuid(), partition: int32(), generation: float64(), fields: string() })),
  },
  response: {
    errorCode: int16(),
    errorMessage: optionalText,
    // A broker has the changes when it has applied the metadata log up to here.
    endOffset: float64({ default: 0 }),
  },
})

export const bucketAction = { status: 0, discard: 1, adopt: 2, acceptLoss: 3, revokeLoss: 4 } as const

const offsetsFields = {
  // Null if the cluster has no such topic, or the caller may not describe it.
  topic: optionalText,
  topicId: uuid(),
  partition: int32(),
  fromOffset: float64(),
  // Exclusive.
  toOffset: float64(),
}

const directories = array(struct({ ...offsetsFields, directory: string(), objectCount: int32() }), {
  default: [],
})

/** ManageBucket (1015), to the backup leader. The response describes the bucket as it was before the action. */
export const manageBucket = api({
  key: 1_015,
  name: 'ManageBucket',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    action: int8(),
    // Without it, the unknown objects are discarded.
    prefix: optionalText,
    topicId: string({ default: '' }),
    // For the new topic, if another one has `topicId`.
    copyId: uuid({ default: ZERO_UUID }),
    newName: string({ default: '' }),
    validateOnly: bool({ default: false }),
  },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: optionalText,
    leaderId: int32({ default: -1 }),
    url: string({ default: '' }),
    // Why nothing is deleted.
    conflict: optionalText,
    // When the last complete verification began.
    verifiedMs: float64({ default: -1 }),
    prefixes: array(struct({ prefix: string(), role: string(), objectCount: int32() }), { default: [] }),
    unknown: directories,
    // Like those, but a point of an earlier backup needs them.
    held: directories,
    // The tiered objects at offsets that the cluster has deleted.
    expiredCount: int32({ default: 0 }),
    damagedCount: int32({ default: 0 }),
    // The first of them.
    damagedObjects: array(struct({ key: string(), fault: string() }), { default: [] }),
    // The offsets of tiered partitions, and the points, whose loss is not accepted yet.
    unreadable: array(struct(offsetsFields), { default: [] }),
    damagedPointIds: array(string(), { default: [] }),
    // False if the request ran out of time, and must be repeated.
    isComplete: bool({ default: true }),
  },
})

export type UpdateBucketRequest = Value<typeof updateBucket.request>
export type UpdateBucketResponse = Value<typeof updateBucket.response>
export type ManageBucketRequest = Value<typeof manageBucket.request>
export type ManageBucketResponse = Value<typeof manageBucket.response>
