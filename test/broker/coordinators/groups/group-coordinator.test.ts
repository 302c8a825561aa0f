/** A group coordinator whose partition cannot commit still responds, and recovers as soon as it can. */

import { beforeEach, expect, it } from 'vitest'
import {
  type GroupTypes,
  groupStateMachine,
} from '../../../../src/broker/coordinators/groups/group-state-machine.ts'
import {
  COORDINATOR_LOAD_RETRY_MS,
  COORDINATOR_TIMER_RETRY_MS,
  Coordinator,
} from '../../../../src/broker/coordinators/runtime/coordinator.ts'
import type { Partition } from '../../../../src/broker/partitions/partition.ts'
import type { GroupReply } from '../../../../src/coordination/groups/decision.ts'
import { silentLog } from '../../../../src/runtime/log.ts'
import { StoryHost } from '../../../coordination/groups/story-host.ts'
import { promoteFuture } from '../../../storage/support/cleaning.ts'
import { ManagedWorld } from '../../../storage/support/managed-world.ts'
import { partitionOn } from '../../support/partition.ts'

const UNKNOWN_SERVER_ERROR = -1
const COORDINATOR_LOAD_IN_PROGRESS = 14
const COORDINATOR_NOT_AVAILABLE = 15
const LOAD_IN_PROGRESS = 14
const MEMBER_ID_REQUIRED = 79
const SETTINGS = { insyncReplicasMin: 2, lagMsMax: 30_000 }
const COMMIT_TIMEOUT_MS = 5_000
const { context } = new StoryHost({ decided() {}, replied() {}, timerFired() {}, lost() {} })

let storage: ManagedWorld
let partition: Partition
let coordinator: Coordinator<GroupTypes>

beforeEach(async () => {
  storage = new ManagedWorld({}, ['/data', '/other'])
  await storage.start()
  partition = partitionOn(storage, { replicas: [1, 2] }, SETTINGS)
  coordinator = coordinate()
  followerHas(0)
})

function coordinate(): Coordinator<GroupTypes> {
  const world = { clock: storage.clock, calendar: storage.clock, log: silentLog }
  return new Coordinator(
    partition,
    groupStateMachine(() => context),
    {
      world,
      commitTimeoutMs: () => COMMIT_TIMEOUT_MS,
      mayBeDeposed: () => false,
      isMetadataStale: () => false,
      isMovePlanned: () => false,
    },
  )
}

function followerHas(offset: number): void {
  const result = { persistedOffset: offset, logEndOffset: offset, logStartOffset: 0, sequence: 0 }
  partition.onFollowerFetched({ replica: 2, brokerEpoch: 2n, nowMs: storage.clock.nowMs, ...result })
}

function inSync(isr: readonly number[]): void {
  const { assigned } = partition
  const partitionEpoch = assigned.partitionEpoch + 1
  partition.onAssignmentChanged({ ...assigned, partitionEpoch, isr }, SETTINGS, storage.clock.nowMs)
}

/**
 * Commits without a member. The returned function gives the error code, or null while the request is pending.
 */
function commit(offset: bigint): () => number | null | undefined {
  const result = sendCommit(offset)
  storage.settle()
  return result
}

function sendCommit(offset: bigint, onResponse = () => {}): () => number | null | undefined {
  let result: GroupReply | null = null
  const partitions = [
    { partitionIndex: 0, committedOffset: offset, committedLeaderEpoch: -1, committedMetadata: '' },
  ]
  const request = {
    groupId: 'g',
    generationIdOrMemberEpoch: -1,
    memberId: '',
    groupInstanceId: null,
    retentionTimeMs: -1n,
    topics: [{ name: 'orders', topicId: '', partitions }],
  }
  coordinator.request(
    (token) => ({ type: 'offset-commit', token, apiVersion: 9, request }),
    (reply) => {
      result = reply
      onResponse()
    },
  )
  return () => (result?.api === 'offset-commit' ? result.body.topics[0]?.partitions[0]?.errorCode : null)
}

/** The JoinGroup fields of a member that has no id yet. */
const newMember = {
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 10_000,
  memberId: '',
  groupInstanceId: null,
  protocolType: 'consumer',
  protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
  reason: null,
}

it('rejects a write below min ISR immediately and keeps its state', () => {
  inSync([1])
  expect(commit(5n)()).toBe(COORDINATOR_NOT_AVAILABLE)
  expect([coordinator.phase, partition.log.logEndOffset]).toEqual(['serving', 0])
  inSync([1, 2])
  const later = commit(6n)
  followerHas(1)
  expect(later()).toBe(0)
})

it('times out a write that a silent follower blocks', () => {
  const waiting = commit(5n)
  expect(waiting()).toBeNull()
  storage.clock.advance(COMMIT_TIMEOUT_MS)
  expect(waiting()).toBe(COORDINATOR_NOT_AVAILABLE)
  expect(coordinator.phase).toBe('serving')
  const later = commit(6n)
  followerHas(2)
  expect(later()).toBe(0)
})

it('discards its state if the append fails after the timeout', () => {
  commit(5n)
  storage.clock.advance(COMMIT_TIMEOUT_MS)
  const { state } = coordinator
  partition.onFailed(0, 56)
  expect(coordinator.state).not.toBe(state)
})

it('serves no request from discarded state', () => {
  commit(5n)
  followerHas(1)
  const served: number[] = []
  // The response starts the client's next pipelined request.
  sendCommit(6n, () => served.push(coordinator.unavailableCode))
  storage.settle()
  partition.onFailed(1, 56)
  expect(served).toEqual([COORDINATOR_LOAD_IN_PROGRESS])
})

it('keeps its state when the ISR shrinks below the minimum after an append', () => {
  const waiting = commit(5n)
  const { state } = coordinator
  inSync([1])
  expect(waiting()).toBe(COORDINATOR_NOT_AVAILABLE)
  expect(coordinator.state).toBe(state)
})

it('fails a read that waits for an under-replicated write', () => {
  commit(5n)
  inSync([1])
  const result: number[] = []
  coordinator.whenCommitted((code) => result.push(code))
  expect(result).toEqual([LOAD_IN_PROGRESS])
})

it('assigns a new member only one id while nothing can commit', () => {
  commit(5n)
  inSync([1])
  const request = { groupId: 'team', ...newMember }
  const codes: (number | undefined)[] = []
  // Like stock clients, retry with the assigned id.
  for (let memberId = '', asked = 0; asked < 5; asked++)
    coordinator.request(
      (token) => ({
        type: 'join-group',
        token,
        apiVersion: 5,
        clientId: 'c',
        clientHost: '/h',
        newMemberUuid: String(asked),
        request: { ...request, memberId },
      }),
      (reply) => {
        if (reply.api !== 'join-group') return
        codes.push(reply.body.errorCode)
        memberId = reply.body.memberId
      },
    )
  expect(codes[0]).toBe(MEMBER_ID_REQUIRED)
  expect(coordinator.state.groups.get('team')?.pendingMembers.size).toBe(0)
})

it('removes a member whose session expired while appends were rejected', () => {
  const request = { groupId: 'g', ...newMember }
  const asked = { apiVersion: 3, clientId: 'c', clientHost: '/h', newMemberUuid: 'u' }
  coordinator.request(
    (token) => ({ type: 'join-group', token, request, ...asked }),
    () => {},
  )
  storage.clock.advance(context.config.initialRebalanceDelayMs)
  const members = () => coordinator.state.groups.get('g')?.members.size
  inSync([1])
  storage.clock.advance(request.sessionTimeoutMs)
  expect(members()).toBe(1)
  inSync([1, 2])
  storage.clock.advance(COORDINATOR_TIMER_RETRY_MS)
  expect(members()).toBe(0)
})

it('returns a non-retriable error if the group record exceeds the batch limit', () => {
  const { log } = partition
  log.updateConfig({ ...log.config, maxMessageBytes: 1_000 })
  const replies: GroupReply[] = []
  const respond = (reply: GroupReply): void => {
    replies.push(reply)
  }
  const member = { groupId: 'g', memberId: '', groupInstanceId: null, protocolType: 'consumer' }
  const join = {
    ...member,
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    protocols: [{ name: 'range', metadata: Buffer.alloc(2_000) }],
    reason: null,
  }
  const asked = { apiVersion: 3, clientId: 'c', clientHost: '/h', newMemberUuid: 'u' }
  coordinator.request((token) => ({ type: 'join-group', token, request: join, ...asked }), respond)
  storage.clock.advance(context.config.initialRebalanceDelayMs)
  const [joined] = replies
  if (joined?.api !== 'join-group') throw new Error('nobody joined')
  const { memberId, generationId = -1 } = joined.body
  const sync = { ...member, memberId, generationId, protocolName: 'range', assignments: [] }
  coordinator.request((token) => ({ type: 'sync-group', token, apiVersion: 5, request: sync }), respond)
  expect(replies[1]?.body).toMatchObject({ errorCode: UNKNOWN_SERVER_ERROR })
})

it('finishes loading only after pending writes reach the log', () => {
  sendCommit(5n)
  const next = coordinate()
  expect(next.phase).toBe('loading')
  storage.settle()
  expect([next.phase, next.state.offsets.size]).toEqual(['serving', 1])
})

it('retries the load after running out of file descriptors', () => {
  commit(5n)
  storage.disk.fault = (operation) => (operation === 'read' ? 'EMFILE' : null)
  const next = coordinate()
  expect(next.unavailableCode).toBe(COORDINATOR_LOAD_IN_PROGRESS)
  storage.disk.fault = () => null
  storage.clock.advance(COORDINATOR_LOAD_RETRY_MS)
  storage.settle()
  expect([next.phase, next.state.groups.size]).toEqual(['serving', 1])
})

it('restarts the load when the replica moves to another directory', () => {
  commit(5n)
  const { manager, clock } = storage
  const bytes = storage.read(storage.log(), 0)
  const path = partition.log.directoryPath === '/data' ? '/other' : '/data'
  const begun = manager.createFuture('t', 0, path)
  if (!begun.ok) throw new Error(begun.message)
  begun.log.append(bytes, { origin: 'replica', leaderEpoch: 0, nowMs: clock.nowMs })
  begun.log.requestDurable()
  storage.settle()
  const next = coordinate()
  const moved = promoteFuture(storage)
  if (moved === null) throw new Error('the copy did not take over')
  partition.replaceLog(moved)
  storage.settle()
  expect([next.phase, next.state.offsets.size]).toEqual(['serving', 1])
})

it('does not retry the load from a failed directory', () => {
  storage.disk.fault = (operation) => (operation === 'write' ? 'EIO' : null)
  commit(5n)
  expect(partition.log.isOffline).toBe(true)
  expect(coordinate().phase).toBe('resigned')
})
