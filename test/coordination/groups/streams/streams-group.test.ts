/** Streams groups over time: delays, timeouts, reloads, and members that lose responses and crash. */
import { expect, it } from 'vitest'
import { statusCode } from '../../../../src/coordination/groups/streams/configure-topology.ts'
import { streamsGroupState } from '../../../../src/coordination/groups/streams/streams-group.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import {
  internal,
  noTasks,
  streamsJoin,
  subtopology,
} from '../../../cluster/support/typical/streams-groups.ts'
import { Random } from '../../random.ts'
import { TestCoordinator } from '../consumer/coordinator.ts'

const unchanged = {
  endpointInformationEpoch: 0,
  instanceId: null,
  rackId: null,
  rebalanceTimeoutMs: -1,
  topology: null,
  activeTasks: null,
  standbyTasks: null,
  warmupTasks: null,
  processId: null,
  userEndpoint: null,
  clientTags: null,
  taskOffsets: null,
  taskEndOffsets: null,
  shutdownApplication: false,
}
const stateful = [subtopology('0', { sourceTopics: ['in'], stateChangelogTopics: [internal('log')] })]
const partitionsOf = (tasks) => tasks.flatMap(({ partitions }) => partitions)

class StreamsCoordinator extends TestCoordinator {
  constructor(partitions: number, statics = {}) {
    super(
      { in: partitions, log: partitions },
      { 'group.streams.initial.rebalance.delay.ms': '0', ...statics },
    )
  }

  override get group() {
    return this.state.streamsGroups.get('g')
  }

  /** A member's id starts with the letter of its process. */
  send(memberId: string, memberEpoch: number, fields = {}) {
    const join = memberEpoch === 0 && {
      ...streamsJoin('g', stateful, memberId),
      processId: memberId[0],
      rebalanceTimeoutMs: 10_000,
    }
    return this.request('streams-group-heartbeat', 0, {
      ...unchanged,
      memberId,
      memberEpoch,
      ...join,
      ...fields,
    }).response
  }

  commit(type: string, memberId: string, epoch: number, partitionIndex: number): number {
    const partitions = [
      { partitionIndex, committedOffset: 1n, committedLeaderEpoch: -1, committedMetadata: '' },
    ]
    const committer = {
      memberId,
      groupInstanceId: null,
      generationIdOrMemberEpoch: epoch,
      retentionTimeMs: -1n,
      producerId: 7n,
    }
    const { topics } = this.request(type, type === 'offset-commit' ? 9 : 5, {
      ...committer,
      topics: [{ name: 'in', topicId: '', partitions }],
    })
    return topics[0].partitions[0].errorCode
  }
}

it('waits for the initial delay whenever the group was empty, also across a reload', () => {
  const coordinator = new StreamsCoordinator(2, { 'group.streams.initial.rebalance.delay.ms': '3000' })
  for (let round = 0; round < 2; round++) {
    const [a, b] = [coordinator.send('a', 0), coordinator.send('b', 0)]
    expect(b).toMatchObject({ activeTasks: [], status: [{ statusCode: statusCode.ASSIGNMENT_DELAYED }] })
    coordinator.advance(2_999)
    coordinator.reload()
    expect(coordinator.send('a', a.memberEpoch).status).toHaveLength(1)
    coordinator.advance(1)
    expect(coordinator.send('a', a.memberEpoch)).toMatchObject({
      status: [],
      activeTasks: [{ partitions: [0] }],
    })
    for (const member of ['a', 'b']) coordinator.send(member, -1)
    coordinator.advance(60_000)
  }
})

it('removes a member that does not revoke in time, and fences its transactional commits', () => {
  const coordinator = new StreamsCoordinator(2)
  const { memberEpoch } = coordinator.send('a', 0)
  const b = coordinator.send('b', 0)
  expect(partitionsOf(coordinator.send('a', memberEpoch).activeTasks)).toEqual([0])
  expect(coordinator.commit('txn-offset-commit', 'a', memberEpoch, 1)).toBe(0)
  coordinator.reload()
  coordinator.advance(10_000)
  expect(partitionsOf(coordinator.send('b', b.memberEpoch).activeTasks)).toEqual([0, 1])
  expect(coordinator.commit('txn-offset-commit', 'a', memberEpoch, 1)).toBe(errorCode.UNKNOWN_MEMBER_ID)
  expect(coordinator.commit('txn-offset-commit', 'b', b.memberEpoch, 1)).toBe(errorCode.ILLEGAL_GENERATION)
})

it('sends the endpoints only when they have changed, with the threads of an instance merged', () => {
  const coordinator = new StreamsCoordinator(2, { 'group.streams.initial.rebalance.delay.ms': '1' })
  const userEndpoint = { host: 'a', port: 1 }
  for (const member of ['a1', 'a2']) coordinator.send(member, 0, { userEndpoint })
  coordinator.advance(1)
  coordinator.send('a1', 1)
  const { memberEpoch, endpointInformationEpoch, partitionsByUserEndpoint } = coordinator.send('a2', 1)
  expect(partitionsByUserEndpoint).toEqual([
    { userEndpoint, activePartitions: [{ topic: 'in', partitions: [0, 1] }], standbyPartitions: [] },
  ])
  coordinator.reload()
  expect(
    coordinator.send('a2', memberEpoch, { endpointInformationEpoch }).partitionsByUserEndpoint,
  ).toBeNull()
  coordinator.send('a1', -1)
  expect(
    coordinator.send('a2', memberEpoch, { endpointInformationEpoch: 0 }).partitionsByUserEndpoint,
  ).toHaveLength(1)
})

it('keeps the offsets while it has members, and expires with them', () => {
  const coordinator = new StreamsCoordinator(1, { 'offsets.retention.minutes': '1' })
  const expireAfter = (ms: number) => {
    coordinator.nowMs += ms
    coordinator.execute({ type: 'expire-offsets' })
    return [coordinator.state.streamsGroups.size, coordinator.state.offsets.size]
  }
  expect(coordinator.commit('offset-commit', 'a', coordinator.send('a', 0).memberEpoch, 0)).toBe(0)
  expect(expireAfter(120_000)).toEqual([1, 1])
  coordinator.send('a', -1)
  expect(expireAfter(59_000)).toEqual([1, 1])
  expect(expireAfter(1_000)).toEqual([0, 0])
  expect(coordinator.state.groups.size).toBe(0)
})

it('enforces its limits, and refuses malformed topologies', () => {
  const coordinator = new StreamsCoordinator(10_000, { 'group.streams.max.size': '1' })
  const reading = (count: number, fields = {}) => ({
    topology: {
      epoch: 0,
      subtopologies: Array.from({ length: count }, (_, id) =>
        subtopology(String(id), { sourceTopics: ['in'], ...fields }),
      ),
    },
  })
  const copartitionGroups = [{ sourceTopics: [1], sourceTopicRegex: [], repartitionSourceTopics: [] }]
  for (const topology of [
    reading(10_001),
    reading(2, { subtopologyId: 'same' }),
    reading(1, { copartitionGroups }),
  ])
    expect(coordinator.send('a', 0, topology).errorCode).toBe(errorCode.STREAMS_INVALID_TOPOLOGY)
  expect(coordinator.send('a', 0, reading(6)).status[0].statusDetail).toMatch(/60000 tasks/)
  expect(coordinator.send('b', 0, reading(6)).errorCode).toBe(errorCode.GROUP_MAX_SIZE_REACHED)
})

it('quotes only the start of a very long id, so that the response can be encoded', () => {
  const coordinator = new StreamsCoordinator(1)
  const id = 'x'.repeat(32_767)
  expect(coordinator.send(id, 0, { shutdownApplication: true }).status[0].statusDetail.length).toBeLessThan(
    3_000,
  )
  expect(coordinator.send(id.slice(1), 5).errorMessage.length).toBeLessThan(3_000)
})

function runRandomly(seed: number): void {
  const random = new Random(seed)
  const [partitions, standbys] = [1 + random.below(8), random.below(3)]
  const coordinator = new StreamsCoordinator(partitions, {
    'group.streams.num.standby.replicas': String(standbys),
  })
  const clients = new Map()
  const heartbeat = (client, isLost = false) => {
    // A client gives up revoked tasks some time after it is told to.
    if (random.chance(0.7)) client.owned = client.assigned
    const response = coordinator.send(client.id, client.epoch, client.epoch === 0 ? {} : client.owned)
    if (isLost) return
    if (response.errorCode !== 0) {
      expect([errorCode.FENCED_MEMBER_EPOCH, errorCode.UNKNOWN_MEMBER_ID]).toContain(response.errorCode)
      Object.assign(client, { epoch: 0, assigned: noTasks, owned: noTasks })
      return
    }
    client.epoch = response.memberEpoch
    if (response.activeTasks)
      client.assigned = { ...noTasks, activeTasks: response.activeTasks, standbyTasks: response.standbyTasks }
  }
  /** What the clients that are still members may be running. */
  const running = (list: string) =>
    [...clients.values()]
      .filter(({ id }) => coordinator.group?.members.has(id))
      .flatMap(({ id, assigned, owned }) =>
        [...new Set(partitionsOf([...assigned[list], ...owned[list]]))].map((task) => ({ id, task })),
      )
  for (let step = 0; step < 150; step++) {
    const client = clients.size > 0 ? random.of([...clients.values()]) : null
    const action = random.below(20)
    if (client === null || (action < 2 && clients.size < 6)) {
      const id = random.of(['a', 'b', 'c']) + step
      clients.set(id, { id, epoch: 0, assigned: noTasks, owned: noTasks })
    } else if (action === 2 && clients.delete(client.id) && random.chance(0.5))
      coordinator.send(client.id, -1)
    else if (action === 3) coordinator.reload(random.below(11) / 10)
    else if (action === 4) coordinator.advance(random.below(8_000))
    else if (action > 4) heartbeat(client, random.chance(0.15))
    const active = running('activeTasks').map(({ task }) => task)
    const directories = [...running('activeTasks'), ...running('standbyTasks')].map(
      ({ id, task }) => id[0] + task,
    )
    expect([new Set(active).size, new Set(directories).size], `seed ${seed}, step ${step}`).toEqual([
      active.length,
      directories.length,
    ])
  }
  if (clients.size === 0) return
  for (let round = 0; round < 120; round++) {
    for (const client of clients.values()) heartbeat(client)
    coordinator.advance(500)
  }
  const processes = new Set([...clients.keys()].map((id) => id[0])).size
  expect(
    [streamsGroupState(coordinator.group), running('activeTasks').length, running('standbyTasks').length],
    `seed ${seed}`,
  ).toEqual(['Stable', partitions, partitions * Math.min(standbys, processes - 1)])
}

it('never lets two members run a task or share a state directory, and converges', () => {
  for (let seed = 1; seed <= 40; seed++) runRandomly(seed)
})
