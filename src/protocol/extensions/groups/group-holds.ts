/** The APIs that change a group while it has members: behind `sluice group pause`, `resume`, `reset` and `skip`. */
import { array, bool, int16, int32, int64, string, struct, type Value } from '../../schema/field.ts'
import { api } from '../../schema/message.ts'

const response = { throttleTimeMs: int32(), errorCode: int16(), errorMessage: string({ nullable: true }) }

/** MoveGroup (1031): sets a group's offsets, all or none, and makes its members read them again. */
export const moveGroup = api({
  key: 1_031,
  name: 'MoveGroup',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    groupId: string(),
    /** The group fails at the passed records, so no commit may return to them. */
    isSkip: bool(),
    topics: array(
      struct({
        topic: string(),
        /** Of the topic that the caller has looked at. */
        topicId: string(),
        partitions: array(
          struct({
            partition: int32(),
            /** For a move forward, the first offset that it passes. It then never takes the group back. Otherwise -1. */
            fromOffset: int64(),
            /** -1 deletes the offset. */
            toOffset: int64(),
          }),
        ),
      }),
    ),
  },
  response,
})

export type MoveGroupRequest = Value<typeof moveGroup.request>
export type HoldResponse = Value<typeof moveGroup.response>

/** PauseGroup (1032): keeps topics out of the members' assignments, or ends that. */
export const pauseGroup = api({
  key: 1_032,
  name: 'PauseGroup',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    groupId: string(),
    /** Empty for the whole group. */
    topics: array(string()),
    /** False resumes. */
    isPaused: bool(),
    /** -1 for no limit. */
    durationMs: int64(),
  },
  response,
})

export type PauseGroupRequest = Value<typeof pauseGroup.request>

/** IsolateRecord (1033): for a minute, the consumers that keep fetching the partition's records again get one record per fetch. */
export const isolateRecord = api({
  key: 1_033,
  name: 'IsolateRecord',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: { groupId: string(), topic: string(), partition: int32() },
  response,
})

export type IsolateRecordRequest = Value<typeof isolateRecord.request>
