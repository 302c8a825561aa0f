/** What the recorded conversations with Kafka cannot show: timeouts, reloads, regexes and retention. */
import { describe, expect, it } from 'vitest'
import {
  encodeAssignment,
  encodeSubscription,
} from '../../../../src/coordination/groups/consumer/classic-protocol.ts'
import { encodeToBuffer } from '../../../../src/protocol/codec/compile.ts'
import { consumerProtocolSubscription } from '../../../../src/protocol/consumer-protocol.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { idOf, TestCoordinator } from './coordinator.ts'

const onOrders = { subscribedTopicNames: ['orders'] }
const DAY_MS = 86_400_000
const countOf = ({ assignment }) => assignment.topicPartitions.flatMap(({ partitions }) => partitions).length

function classicJoin(coordinator, memberId = '', groupInstanceId = null) {
  const protocols = [{ name: 'range', metadata: encodeSubscription(['orders']) }]
  const timeouts = { sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 20_000 }
  return coordinator.request('join-group', 3, {
    memberId,
    groupInstanceId,
    protocolType: 'consumer',
    protocols,
    ...timeouts,
  })
}

/** The JoinGroup of a cooperative member, which keeps its partitions while it rejoins. */
function cooperativeJoin(coordinator, memberId, partitions) {
  const subscription = { topics: ['orders'], ownedPartitions: [{ topic: 'orders', partitions }] }
  const body = encodeToBuffer(consumerProtocolSubscription, 1, subscription)
  return coordinator.request('join-group', 5, {
    memberId,
    groupInstanceId: null,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: Buffer.concat([Buffer.of(0, 1), body]) }],
    sessionTimeoutMs: 30_000,
    rebalanceTimeoutMs: 20_000,
  })
}

function classic(coordinator, type, { memberId, generationId }, assignments = []) {
  return coordinator.request(type, 3, {
    memberId,
    generationId,
    groupInstanceId: null,
    protocolType: null,
    protocolName: null,
    assignments,
  })
}

it.each([false, true])(
  'removes a member that heartbeats but does not revoke in time (after a reload: %s)',
  (reloads) => {
    const coordinator = new TestCoordinator({ orders: 2 })
    coordinator.heartbeat('a', 0, onOrders)
    coordinator.heartbeat('b', 0, onOrders)
    coordinator.heartbeat('a', 2)
    if (reloads) coordinator.reload()
    coordinator.advance(9_000)
    expect(coordinator.heartbeat('a', 2).errorCode).toBe(0)
    coordinator.advance(1_000)
    expect(coordinator.heartbeat('a', 2).errorCode).toBe(errorCode.UNKNOWN_MEMBER_ID)
    expect(countOf(coordinator.heartbeat('b', 3))).toBe(2)
  },
)

it('asks for fast heartbeats only around a rebalance', () => {
  const coordinator = new TestCoordinator({ orders: 2 })
  expect(coordinator.heartbeat('a', 0, onOrders).heartbeatIntervalMs).toBe(200)
  coordinator.advance(5_000)
  expect(coordinator.heartbeat('a', 2).heartbeatIntervalMs).toBe(5_000)
})

it('keeps offsets for the retention time after the last member has left', () => {
  const coordinator = new TestCoordinator({ orders: 1 }, { 'offsets.retention.minutes': '10080' })
  coordinator.heartbeat('a', 0, onOrders)
  const topics = [
    { name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: 5n, committedLeaderEpoch: -1 }] },
  ]
  coordinator.request('offset-commit', 9, {
    memberId: 'a',
    generationIdOrMemberEpoch: 2,
    retentionTimeMs: -1n,
    topics,
  })
  const remainsAfter = (days) => {
    coordinator.nowMs += days * DAY_MS
    coordinator.execute({ type: 'expire-offsets' })
    coordinator.reload()
    return [
      coordinator.state.offsets.size,
      coordinator.state.consumerGroups.size + coordinator.state.groups.size,
    ]
  }
  expect(remainsAfter(30)).toEqual([1, 1])
  coordinator.heartbeat('a', -1)
  expect([remainsAfter(6), remainsAfter(1)]).toEqual([
    [1, 1],
    [0, 0],
  ])
})

describe('a regex', () => {
  it('matches whole names, finds new topics, and hides those that the member may not describe', () => {
    const coordinator = new TestCoordinator({ 'log-a': 1, 'log-secret': 2, 'old-log-a': 4 })
    const rights = { mayDescribe: (topic) => topic !== 'log-secret' }
    expect(countOf(coordinator.heartbeat('a', 0, { subscribedTopicRegex: 'log-.*' }, rights))).toBe(1)
    coordinator.setTopic('log-b', 8)
    expect(countOf(coordinator.heartbeat('a', 2, {}, rights))).toBe(9)
  })

  it('does not rebalance back and forth between members with different rights', () => {
    const coordinator = new TestCoordinator({ x: 1, y: 1 })
    const rights = { a: { mayDescribe: () => true }, b: { mayDescribe: (topic) => topic === 'x' } }
    for (const id of 'abab') coordinator.heartbeat(id, 0, { subscribedTopicRegex: '.' }, rights[id])
    expect(coordinator.group.epoch).toBe(3)
  })

  it.each(['x'.repeat(5_000), '(.{100}){100}', 'x{1000}'.repeat(20)])(
    'is refused if it is too large (%#)',
    (subscribedTopicRegex) => {
      expect(new TestCoordinator({}).heartbeat('a', 0, { subscribedTopicRegex }).errorCode).toBe(
        errorCode.INVALID_REGULAR_EXPRESSION,
      )
    },
  )
})

describe('a migrating group', () => {
  /** A classic member and the new member `b`, with one partition each. */
  function mixedGroup(fields = {}) {
    const coordinator = new TestCoordinator({ orders: 2 })
    const first = classicJoin(coordinator)
    const assignment = encodeAssignment(new Map([[idOf('orders'), new Set([0, 1])]]), {
      nameOf: () => 'orders',
    })
    classic(coordinator, 'sync-group', first, [{ memberId: first.memberId, assignment }])
    const { memberEpoch } = coordinator.heartbeat('b', 0, { ...onOrders, ...fields })
    const member = classicJoin(coordinator, first.memberId)
    classic(coordinator, 'sync-group', member)
    expect(countOf(coordinator.heartbeat('b', memberEpoch, fields))).toBe(1)
    return { coordinator, member }
  }

  /** A stable classic group in which each member reported `owned` in JoinGroup, and was then given `assigned`. */
  function cooperativeGroup(...members) {
    const coordinator = new TestCoordinator({ orders: 2 })
    const ids = members.map(() => cooperativeJoin(coordinator, '', []).memberId)
    const joined = members.map(({ owned }, index) => cooperativeJoin(coordinator, ids[index], owned)).at(-1)
    const assignments = members.map(({ assigned }, index) => ({
      memberId: ids[index],
      assignment: encodeAssignment(new Map([[idOf('orders'), new Set(assigned)]]), {
        nameOf: () => 'orders',
      }),
    }))
    classic(coordinator, 'sync-group', { ...joined, memberId: joined.leader }, assignments)
    expect(coordinator.state.groups.get('g').phase).toBe('Stable')
    return { coordinator, ids }
  }

  it.each([false, true])(
    'withholds a partition that a cooperative member is revoking at the upgrade (after a reload: %s)',
    (reloads) => {
      const { coordinator, ids } = cooperativeGroup({ owned: [0, 1], assigned: [0] })
      if (reloads) coordinator.reload()
      const joined = coordinator.heartbeat('b', 0, onOrders)
      expect(countOf(joined)).toBe(0)

      cooperativeJoin(coordinator, ids[0], [0])
      expect(countOf(coordinator.heartbeat('b', joined.memberEpoch))).toBe(1)
    },
  )

  it('withholds claimed partitions at an upgrade during a rebalance that has cleared the assignments', () => {
    const { coordinator, ids } = cooperativeGroup({ owned: [], assigned: [0, 1] })
    cooperativeJoin(coordinator, ids[0], [0, 1])
    cooperativeJoin(coordinator, cooperativeJoin(coordinator, '', []).memberId, [])
    expect(coordinator.state.groups.get('g').members.get(ids[0]).assignment).toHaveLength(0)

    coordinator.heartbeat('b', 0, onOrders)
    expect(coordinator.group.members.get(ids[0]).assigned.get(idOf('orders'))).toEqual(new Set([0, 1]))
  })

  it.each([
    ['its assignee', { owned: [], assigned: [1] }, [[0], [1]]],
    ['the first of two claimants', { owned: [1], assigned: [] }, [[0, 1], []]],
  ])('gives a claimed partition only to %s at the upgrade', (_, second, expected) => {
    const { coordinator, ids } = cooperativeGroup({ owned: [0, 1], assigned: [0] }, second)
    coordinator.heartbeat('b', 0, onOrders)
    const assigned = ids.map((id) => [
      ...(coordinator.group.members.get(id).assigned.get(idOf('orders')) ?? []),
    ])
    expect(assigned).toEqual(expected)
  })

  it('still rebalances if the coordinator reloads right after the downgrade', () => {
    const { coordinator, member } = mixedGroup()
    coordinator.heartbeat('b', -1)
    coordinator.reload()
    const codes = [25_000, 25_000].map((ms) => {
      coordinator.advance(ms)
      return classic(coordinator, 'heartbeat', member).errorCode
    })
    expect(codes).toEqual([0, errorCode.REBALANCE_IN_PROGRESS])
  })

  it('readmits the member whose departure downgraded the group, after a reload', () => {
    const { coordinator } = mixedGroup()
    coordinator.heartbeat('b', -1)
    coordinator.reload()
    expect(coordinator.heartbeat('b', 0, onOrders)).toMatchObject({ errorCode: 0, memberId: 'b' })
    expect(coordinator.group.members.size).toBe(2)
    expect(coordinator.group.members.get('b').classic).toBeNull()
  })

  it('becomes classic when a classic member takes over the last static one', () => {
    const { coordinator, member } = mixedGroup({ instanceId: 'i' })
    coordinator.heartbeat('b', -2, { instanceId: 'i' })
    expect(classicJoin(coordinator, '', 'i')).toBeUndefined()
    expect(classicJoin(coordinator, member.memberId).members).toHaveLength(2)
    expect(coordinator.group).toBeUndefined()
  })

  it('removes a classic member that keeps heartbeating instead of rejoining', () => {
    const { coordinator, member } = mixedGroup()
    coordinator.heartbeat('c', 0, onOrders)
    const codes = [0, 15_000, 5_000].map((ms) => {
      coordinator.advance(ms)
      return classic(coordinator, 'heartbeat', member).errorCode
    })
    expect(codes).toEqual([
      errorCode.REBALANCE_IN_PROGRESS,
      errorCode.REBALANCE_IN_PROGRESS,
      errorCode.UNKNOWN_MEMBER_ID,
    ])
  })

  it('fences an expired classic member that rejoins with its partitions, and admits it without them', () => {
    const { coordinator, member } = mixedGroup()
    coordinator.advance(31_000)
    expect(countOf(coordinator.heartbeat('b', coordinator.group.members.get('b').epoch))).toBe(2)

    expect(cooperativeJoin(coordinator, member.memberId, [0]).errorCode).toBe(errorCode.UNKNOWN_MEMBER_ID)
    expect([...coordinator.group.members.keys()]).toEqual(['b'])

    const issued = cooperativeJoin(coordinator, '', [])
    expect(issued.errorCode).toBe(errorCode.MEMBER_ID_REQUIRED)
    expect(cooperativeJoin(coordinator, issued.memberId, []).errorCode).toBe(0)
  })

  it('admits a fenced classic member that drops its id but keeps claiming partitions', () => {
    const { coordinator } = mixedGroup()
    const { errorCode: code, memberId } = cooperativeJoin(coordinator, '', [0, 1])
    expect(code).toBe(0)
    expect(coordinator.group.members.get(memberId).assigned.size).toBe(0)
  })

  it('stays classic if the policy forbids the upgrade, or if the new member does not fit', () => {
    for (const statics of [
      { 'group.consumer.migration.policy': 'downgrade' },
      { 'group.consumer.max.size': '1' },
    ]) {
      const coordinator = new TestCoordinator({ orders: 2 }, statics)
      classicJoin(coordinator)
      expect(coordinator.heartbeat('b', 0, onOrders).errorCode).not.toBe(0)
      expect([coordinator.state.groups.has('g'), coordinator.group]).toEqual([true, undefined])
    }
  })
})

it('keeps the assignment for a second if the members need it steady', () => {
  const coordinator = new TestCoordinator({ orders: 4 })
  const steady = { needsSteadyAssignment: true }
  const first = coordinator.heartbeat('a', 0, onOrders, steady)
  const second = coordinator.heartbeat('b', 0, onOrders, steady)
  expect([countOf(first), countOf(second), second.heartbeatIntervalMs]).toEqual([4, 0, 200])

  coordinator.advance(999)
  coordinator.reload()
  expect(coordinator.heartbeat('a', first.memberEpoch, {}, steady).assignment).toBeNull()
  coordinator.advance(1)
  expect(countOf(coordinator.heartbeat('a', first.memberEpoch, {}, steady))).toBe(2)
})
