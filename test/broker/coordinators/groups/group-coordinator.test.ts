/** A coordinator whose partition cannot commit: it answers all the same, and goes on as soon as it can. */
import { beforeEach, expect, it } from 'vitest'
import {
  type GroupTypes,
  groupStateMachine,
} from '../../../../src/broker/coordinators/groups/group-state-machine.ts'
import { Coordinator } from '../../../../src/broker/coordinators/runtime/coordinator.ts'
import type { Partition } from '../../../../src/broker/partitions/partition.ts'
import type { GroupReply } from '../../../../src/coordination/groups/decision.ts'
import { limits } from '../../../../src/runtime/limits.ts'
import { silentLog } from '../../../../src/runtime/log.ts'
import { StoryHost } from '../../../coordination/groups/story-host.ts'
import { ManagedWorld } from '../../../storage/support/managed-world.ts'
import { partitionOn } from '../../support/partition.ts'

const UNKNOWN_SERVER_ERROR = -1
const COORDINATOR_LOAD_IN_PROGRESS = 14
const COORDINATOR_NOT_AVAILABLE = 15
const NOT_ENOUGH_REPLICAS_AFTER_APPEND = 20
const MEMBER_ID_REQUIRED = 79
const SETTINGS = { insyncReplicasMin: 2, lagMsMax: 30_000 }
const COMMIT_TIMEOUT_MS = 5_000
const { context } = new StoryHost({ decided() {}, replied() {}, rang() {}, lost() {} })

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
    },
  )
}

function followerHas(offset: number): void {
  const told = { persistedOffset: offset, logEndOffset: offset, logStartOffset: 0, order: 0 }
  partition.followerFetched({ replica: 2, brokerEpoch: 2n, nowMs: storage.clock.nowMs, ...told })
}

function inSync(isr: readonly number[]): void {
  const { assigned } = partition
  const partitionEpoch = assigned.partitionEpoch + 1
  partition.assignmentChanged({ ...assigned, partitionEpoch, isr }, SETTINGS, storage.clock.nowMs)
}

/** Commits without a member; what it was told, or null as long as it waits. */
function commit(offset: bigint): () => number | null | undefined {
  const told = askToCommit(offset)
  storage.settle()
  return told
}

function askToCommit(offset: bigint, answered = () => {}): () => number | null | undefined {
  let told: GroupReply | null = null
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
      told = reply
      answered()
    },
  )
  return () => (told?.api === 'offset-commit' ? told.body.topics[0]?.partitions[0]?.errorCode : null)
}

/** What a member asks for that was given no id yet. */
const newcomer = {
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 10_000,
  memberId: '',
  groupInstanceId: null,
  protocolType: 'consumer',
  protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
  reason: null,
}

it('refuses at once what too few replicas would hold, and keeps its state', () => {
  inSync([1])
  expect(commit(5n)()).toBe(COORDINATOR_NOT_AVAILABLE)
  expect([coordinator.phase, partition.log.logEndOffset]).toEqual(['serving', 0])
  inSync([1, 2])
  const later = commit(6n)
  followerHas(1)
  expect(later()).toBe(0)
})

it('lets nobody wait for ever for a replica that is silent', () => {
  const waiting = commit(5n)
  expect(waiting()).toBeNull()
  storage.clock.advance(COMMIT_TIMEOUT_MS)
  expect(waiting()).toBe(COORDINATOR_NOT_AVAILABLE)
  expect(coordinator.phase).toBe('serving')
  const later = commit(6n)
  followerHas(2)
  expect(later()).toBe(0)
})

it('still drops what turns out not to be in the log after that', () => {
  commit(5n)
  storage.clock.advance(COMMIT_TIMEOUT_MS)
  const { state } = coordinator
  partition.failed(0, 56)
  expect(coordinator.state).not.toBe(state)
})

it('serves nobody from the state that it has just dropped', () => {
  commit(5n)
  followerHas(1)
  const served: number[] = []
  // Its answer lets the next request begin that its client has sent already.
  askToCommit(6n, () => served.push(coordinator.unavailableCode))
  storage.settle()
  partition.failed(1, 56)
  expect(served).toEqual([COORDINATOR_LOAD_IN_PROGRESS])
})

it('keeps its state when the replicas in sync become too few for what it wrote', () => {
  const waiting = commit(5n)
  const { state } = coordinator
  inSync([1])
  expect(waiting()).toBe(COORDINATOR_NOT_AVAILABLE)
  expect(coordinator.state).toBe(state)
})

it('lets nobody wait behind what too few replicas have', () => {
  commit(5n)
  inSync([1])
  const told: number[] = []
  coordinator.whenCommitted((code) => told.push(code))
  expect(told).toEqual([NOT_ENOUGH_REPLICAS_AFTER_APPEND])
})

it('hands a newcomer one id, and not one for each time that it asks while nothing can be committed', () => {
  commit(5n)
  inSync([1])
  const request = { groupId: 'team', ...newcomer }
  const codes: (number | undefined)[] = []
  // As stock clients do: with the id that they were given, if they were.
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

it('forgets a member whose time was over while nothing could be written', () => {
  const request = { groupId: 'g', ...newcomer }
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
  storage.clock.advance(limits.groupTimerRetryMs)
  expect(members()).toBe(0)
})

it('tells a group that is too large for its log so, rather than to look for another coordinator', () => {
  const { log } = partition
  log.updateConfig({ ...log.config, maxMessageBytes: 1_000 })
  const replies: GroupReply[] = []
  const answer = (reply: GroupReply): void => {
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
  coordinator.request((token) => ({ type: 'join-group', token, request: join, ...asked }), answer)
  storage.clock.advance(context.config.initialRebalanceDelayMs)
  const [joined] = replies
  if (joined?.api !== 'join-group') throw new Error('nobody joined')
  const { memberId, generationId = -1 } = joined.body
  const sync = { ...member, memberId, generationId, protocolName: 'range', assignments: [] }
  coordinator.request((token) => ({ type: 'sync-group', token, apiVersion: 5, request: sync }), answer)
  expect(replies[1]?.body).toMatchObject({ errorCode: UNKNOWN_SERVER_ERROR })
})

it('serves only when it has read also what was still on its way to the disk', () => {
  askToCommit(5n)
  const next = coordinate()
  expect(next.phase).toBe('loading')
  storage.settle()
  expect([next.phase, next.state.offsets.size]).toEqual(['serving', 1])
})

it('reads its log again when there was no file descriptor for it', () => {
  commit(5n)
  storage.disk.fault = (operation) => (operation === 'read' ? 'EMFILE' : null)
  const next = coordinate()
  expect(next.unavailableCode).toBe(COORDINATOR_LOAD_IN_PROGRESS)
  storage.disk.fault = () => null
  storage.clock.advance(limits.groupLoadRetryMs)
  storage.settle()
  expect([next.phase, next.state.groups.size]).toEqual(['serving', 1])
})

it('goes on with the log that has taken the place of the one it was reading', () => {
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
  const moved = manager.promoteFuture('t', 0)
  if (moved === null) throw new Error('the copy did not take over')
  partition.replaceLog(moved)
  storage.settle()
  expect([next.phase, next.state.offsets.size]).toEqual(['serving', 1])
})

it('does not read again and again what lies in a directory that has failed', () => {
  storage.disk.fault = (operation) => (operation === 'write' ? 'EIO' : null)
  commit(5n)
  expect(partition.log.isOffline).toBe(true)
  expect(coordinate().phase).toBe('resigned')
})
