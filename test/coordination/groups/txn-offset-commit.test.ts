/** TxnOffsetCommit: fencing of consumers, and pending offsets under deletion and expiry. */
import { beforeEach, expect, it } from 'vitest'
import { applyDecision, applyRecord, applyTransactionEnd } from '../../../src/coordination/groups/apply.ts'
import { decide } from '../../../src/coordination/groups/decide.ts'
import type { GroupCommand, GroupsContext } from '../../../src/coordination/groups/decision.ts'
import { committedOffset, emptyGroups, type GroupsState } from '../../../src/coordination/groups/state.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { ZERO_UUID } from '../../../src/protocol/uuid.ts'

const PRODUCER = 7n
const context: GroupsContext = {
  nowMs: 0,
  config: {
    sessionTimeoutMsMin: 1,
    sessionTimeoutMsMax: 60_000,
    groupSizeMax: 10,
    initialRebalanceDelayMs: 0,
    offsetMetadataBytesMax: 100,
    offsetsRetentionMs: 1_000,
    idleGroupsMax: null,
    commitDelayMs: () => 0,
  },
  topics: { idOf: () => 'topic-id', nameOf: () => 't', hasPartition: () => true, partitionCount: () => 1 },
}

let state: GroupsState

function run(command: GroupCommand, overrides: Partial<GroupsContext> = {}) {
  const decision = decide(state, command, { ...context, ...overrides })
  state = applyDecision(state, decision, 1n)
  return decision
}

function commit(groupId: string, generation: number, memberId = '', groupInstanceId: string | null = null) {
  const partitions = [
    { partitionIndex: 0, committedOffset: 5n, committedLeaderEpoch: -1, committedMetadata: '' },
  ]
  const producer = { transactionalId: 'tx', producerId: PRODUCER, producerEpoch: 0 }
  const consumer = { groupId, generationIdOrMemberEpoch: generation, memberId, groupInstanceId }
  const request = { ...producer, ...consumer, topics: [{ name: 't', topicId: ZERO_UUID, partitions }] }
  return run({ type: 'txn-offset-commit', token: 1, apiVersion: 5, request })
}

function offsetAfterCommit(groupId: string): bigint | undefined {
  return committedOffset(applyTransactionEnd(state, PRODUCER, true), groupId, 't', 0)?.offset
}

beforeEach(() => {
  const member = {
    memberId: 'm',
    groupInstanceId: 'i',
    clientId: '',
    clientHost: '',
    rebalanceTimeout: 1,
    sessionTimeout: 1,
  }
  const members = [{ ...member, subscription: Buffer.alloc(0), assignment: Buffer.alloc(0) }]
  const value = {
    protocolType: 'consumer',
    generation: 3,
    protocol: 'range',
    leader: 'm',
    currentStateTimestamp: 0n,
    members,
  }
  state = applyRecord(
    emptyGroups,
    { type: 'GroupMetadata', key: { group: 'g' }, value },
    { offset: 0n, producerId: -1n },
  )
})

it.each([
  ['the current member', 'g', 3, 'm', 'i', 0],
  ['a producer without a consumer identity', 'g', -1, '', null, 0],
  ['an earlier generation', 'g', 2, 'm', null, errorCode.ILLEGAL_GENERATION],
  ['an unknown member', 'g', 3, 'gone', null, errorCode.UNKNOWN_MEMBER_ID],
  ['a replaced static member', 'g', 3, 'old', 'i', errorCode.FENCED_INSTANCE_ID],
  ['a member of an unknown group', 'other', 3, 'm', null, errorCode.ILLEGAL_GENERATION],
])('decides a commit by %s', (_case, groupId, generation, memberId, instanceId, code) => {
  const { replies } = commit(groupId, generation, memberId, instanceId)
  expect(replies).toMatchObject([{ body: { topics: [{ partitions: [{ errorCode: code }] }] } }])
  expect(committedOffset(state, groupId, 't', 0)).toBeUndefined()
  expect(offsetAfterCommit(groupId)).toBe(code === 0 ? 5n : undefined)
})

it('keeps a group with pending offsets from deletion and expiry', () => {
  commit('simple', -1)
  state = applyTransactionEnd(state, PRODUCER, true)
  commit('simple', -1)
  expect(run({ type: 'delete-groups', token: 1, apiVersion: 2, groupIds: ['simple'] }).records).toEqual([])
  expect(run({ type: 'expire-offsets' }, { nowMs: 5_000 }).records).toEqual([])
})

it('discards the pending offsets of a deleted topic', () => {
  commit('g', -1)
  run({ type: 'topics-deleted', topics: ['t'] }, { topics: { ...context.topics, idOf: () => undefined } })
  expect(offsetAfterCommit('g')).toBeUndefined()
})

it.each([
  ['old-id', -1n, 5n],
  ['old-id', 8n, 5n],
  // OffsetFetch could not tell this offset from one of the new topic, so it must go.
  [ZERO_UUID, -1n, undefined],
])(
  'handles a pending offset of a recreated topic beside one with id %s from producer %i',
  (topicId, producerId, offset) => {
    const value = { offset: 99n, leaderEpoch: -1, metadata: '', commitTimestamp: 0n, topicId }
    state = applyRecord(
      state,
      { type: 'OffsetCommit', key: { group: 'g', topic: 't', partition: 0 }, value },
      { offset: 0n, producerId },
    )
    commit('g', -1)
    run({ type: 'topics-deleted', topics: ['t'] })
    expect(offsetAfterCommit('g')).toBe(offset)
  },
)
