/** A rebalance ends the waiting fetch of a kafkajs member, unless a rejoin could interrupt or repeat its work, or be another's. */

import { describe, expect, it } from 'vitest'
import { FETCH_EXPECTED_MS } from '../../../../src/broker/coordinators/groups/absent-member-lists.ts'
import { encodeSubscription } from '../../../../src/coordination/groups/consumer/classic-protocol.ts'
import { errorName } from '../../../../src/protocol/errors.ts'
import { apiVersions } from '../../../../src/protocol/messages/api-versions.ts'
import { findCoordinator } from '../../../../src/protocol/messages/find-coordinator.ts'
import { heartbeat } from '../../../../src/protocol/messages/heartbeat.ts'
import { joinGroup } from '../../../../src/protocol/messages/join-group.ts'
import { offsetCommit } from '../../../../src/protocol/messages/offset-commit.ts'
import { syncGroup } from '../../../../src/protocol/messages/sync-group.ts'
import { assignmentOf } from '../../../coordination/groups/rejoin/kafkajs-group.ts'
import { forwardingCluster, TOPIC } from '../../forwarding/support.ts'

const REDIRECT = 'NOT_LEADER_OR_FOLLOWER'
const WAIT_MS = 2_000
const SHARED_ID = 'app;sluice.address=localhost:19092'

/** The group `g` has one member with partitions 0 and 1, which has committed the record in partition 0. */
async function withMember({ clientId = 'app', node = 1, settings = {}, ...options } = {}) {
  const cluster = await forwardingCluster({
    ...options,
    replicas: options.nodes === 1 ? [[1], [1], [1]] : null,
    settings: { 'group.initial.rebalance.delay.ms': '0', ...settings },
  })
  const { connect, run, simulation } = cluster
  const coordinatorOf = async (groupId: string, id: string) => {
    const { nodeId } = await run(connect(node).request(findCoordinator, 2, { key: groupId }))
    await simulation.pass(200)
    return connect(id === SHARED_ID ? 2 : nodeId, id)
  }

  async function requestJoin(groupId: string, id = clientId) {
    const connection = await coordinatorOf(groupId, id)
    const protocols = [{ name: 'RoundRobinAssigner', metadata: encodeSubscription([TOPIC]) }]
    const request = {
      groupId,
      protocolType: 'consumer',
      protocols,
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: 60_000,
    }
    const { memberId } = await run(connection.request(joinGroup, 5, { ...request, memberId: '' }))
    return { connection, join: () => connection.request(joinGroup, 5, { ...request, memberId }) }
  }

  async function addMember(groupId: string, partitions: number[], id = clientId) {
    const { connection, join } = await requestJoin(groupId, id)
    const { memberId, generationId } = await run(join())
    const assignments = [{ memberId, assignment: assignmentOf({ [TOPIC]: partitions }) }]
    await run(connection.request(syncGroup, 3, { groupId, memberId, generationId, assignments }))
    const commit = (committedOffset: bigint) =>
      run(
        connection.request(offsetCommit, 5, {
          groupId,
          memberId,
          generationIdOrMemberEpoch: generationId,
          topics: [{ name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset }] }],
        }),
      )
    const beat = async () =>
      errorName((await run(connection.request(heartbeat, 3, { groupId, memberId, generationId }))).errorCode)
    return { commit, beat, join }
  }

  const { commit, beat, join } = await addMember('g', [0, 1])
  const send = (value: string) => run(connect(node).send(`<${value}>`))
  await send('a')
  await commit(1n)
  const newcomer = await requestJoin('g', 'newcomer')
  const rebalance = () => void newcomer.join().catch(({ kind }) => kind)
  /** A member that has its id, and for whose JoinGroup the rebalance waits. */
  const addLaggard = async () => {
    const { join } = await requestJoin('g', 'laggard')
    return () => void join().catch(({ kind }) => kind)
  }
  const fetcher = connect(node, clientId)
  const poll = (offsets = { 0: 1, 1: 0 }, connection = fetcher) =>
    connection.poll(offsets, { maxWaitMs: WAIT_MS })

  /** Starts a rebalance while the fetch waits. */
  async function outcomeOf(polling) {
    await simulation.pass(100)
    rebalance()
    const { result, ms } = await cluster.timed(polling)
    const hasSleepers = clientId !== SHARED_ID && options.nodes !== 1
    if (result[0] !== (hasSleepers ? REDIRECT : 'REBALANCE_IN_PROGRESS'))
      return ms > WAIT_MS / 2 ? 'waited' : `returned early: ${JSON.stringify(result)}`
    return ms < 20 ? 'redirected' : `redirected after ${ms} ms`
  }
  return { ...cluster, addMember, addLaggard, commit, beat, join, send, rebalance, poll, outcomeOf }
}

it.each([
  ['through a gateway', {}],
  ['through a gateway without replicas', { extraBrokers: 1, node: 4 }],
  ['at a shared address', { clientId: SHARED_ID }],
  ['on a single node', { nodes: 1 }],
])('ends a waiting fetch %s, once', async (_where, options) => {
  const { poll, outcomeOf, run } = await withMember(options)
  expect(await outcomeOf(poll())).toBe('redirected')
  expect(await run(poll())).toEqual({ 0: [], 1: [] })
})

it('fails the next fetch of a member that was handling records, although more are waiting', async () => {
  const { poll, send, commit, rebalance, simulation, run } = await withMember()
  await send('b')
  expect(await run(poll())).toEqual({ 0: ['b'], 1: [] })
  rebalance()
  await send('c')
  await simulation.pass(50)
  await commit(2n)
  expect(await run(poll({ 0: 2, 1: 0 }))).toEqual({ 0: REDIRECT, 1: REDIRECT })
})

it('ends the fetch of a member that has moved past transaction markers without a commit', async () => {
  const { poll, outcomeOf, run, connect, transactional, commit, simulation } = await withMember()
  const { batch, begin, end } = await transactional()
  await run(begin())
  await run(connect(1).send('<b>', { ...batch, baseSequence: 0 }))
  await run(end(true))
  await commit(2n)
  for (const offset of [2, 3]) {
    await simulation.pass(100)
    expect(await run(poll({ 0: offset, 1: 0 }))).toEqual({ 0: [], 1: [] })
    if (offset === 2) await run(begin().then(() => end(true)))
  }
  expect(await outcomeOf(poll({ 0: 4, 1: 0 }))).toBe('redirected')
})

it.each([
  ['after a moment, if the member has sleeping fetchers', {}, 'NONE'],
  ['at once at a shared address', { clientId: SHARED_ID }, 'REBALANCE_IN_PROGRESS'],
  ['at once on a single node', { nodes: 1 }, 'REBALANCE_IN_PROGRESS'],
])('reports the rebalance in a heartbeat %s', async (_when, options, first) => {
  const { rebalance, beat, simulation } = await withMember(options)
  rebalance()
  await simulation.pass(FETCH_EXPECTED_MS - 50)
  expect(await beat()).toBe(first)
  await simulation.pass(100)
  expect(await beat()).toBe('REBALANCE_IN_PROGRESS')
})

it("accepts a sleeping fetcher's heartbeat that has waited behind the member's JoinGroup, and no later one of that generation", async () => {
  const { rebalance, beat, join, simulation, run, addLaggard } = await withMember()
  const laggard = await addLaggard()
  rebalance()
  await simulation.pass(10)
  const joining = join()
  await simulation.pass(10)
  simulation.client('timer').world.clock.schedule(1_000, laggard)
  expect(await beat()).toBe('NONE')
  expect(await run(joining)).toMatchObject({ errorCode: 0, generationId: 2 })
  expect(await beat()).toBe('ILLEGAL_GENERATION')
})

it('ends the fetch wherever the member has read a partition without a commit', async () => {
  const { poll, outcomeOf, run, connect } = await withMember()
  await run(connect(1).send('<b>', { partition: 1 }))
  expect(await outcomeOf(poll({ 0: 1, 1: 1 }))).toBe('redirected')
})

it('lets a member wait for its fetchers if a refresh of its metadata could change its list of brokers', async () => {
  const { poll, rebalance, simulation, run } = await withMember({ extraBrokers: 1 })
  await run(poll())
  await run(simulation.node(4).stop())
  const polling = poll()
  rebalance()
  expect((await run(polling))[0]).toBe('REBALANCE_IN_PROGRESS')
})

describe('leaves a fetch waiting', () => {
  it('that is ahead of the commit, because the rejoin would repeat records', async () => {
    const { poll, outcomeOf, send, run } = await withMember()
    await send('b')
    expect(await run(poll())).toEqual({ 0: ['b'], 1: [] })
    expect(await outcomeOf(poll({ 0: 2, 1: 0 }))).toBe('waited')
  })

  it.each([
    ["that lacks one of the member's partitions, whose handler may be running", { 0: 1 }],
    ['that has a further partition', { 0: 1, 1: 0, 2: 0 }],
    ['of other partitions', { 0: 1, 2: 0 }],
  ])('%s', async (_what, offsets) => {
    const { poll, outcomeOf } = await withMember()
    expect(await outcomeOf(poll(offsets))).toBe('waited')
  })

  it.each([{ version: 10 }, { sessionEpoch: 0 }])('that kafkajs would not send: %j', async (difference) => {
    const { outcomeOf, connect } = await withMember()
    expect(await outcomeOf(connect(1).poll({ 0: 1, 1: 0 }, { maxWaitMs: WAIT_MS, ...difference }))).toBe(
      'waited',
    )
  })

  it('of another client id', async () => {
    const { poll, outcomeOf, connect } = await withMember()
    expect(await outcomeOf(poll(undefined, connect(1, 'other')))).toBe('waited')
  })

  it('of a client that names its software', async () => {
    const { poll, outcomeOf, connect, run } = await withMember({ nodes: 1 })
    const named = connect(1)
    await run(named.request(apiVersions, 3, { clientSoftwareName: 'java', clientSoftwareVersion: '4' }))
    expect(await outcomeOf(poll(undefined, named))).toBe('waited')
  })

  it.each(['a', 'b', 'c'])(
    'that may be that of group %s, with the same client id and partition',
    async (groupId) => {
      const { poll, outcomeOf, addMember } = await withMember()
      await addMember(groupId, [1, 2])
      expect(await outcomeOf(poll())).toBe('waited')
    },
  )
})

it('ends the fetch beside a group that has the same client id and other partitions', async () => {
  const { poll, outcomeOf, addMember } = await withMember()
  await addMember('a', [2])
  expect(await outcomeOf(poll())).toBe('redirected')
})
