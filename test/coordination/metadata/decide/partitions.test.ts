/** AlterPartition, AlterPartitionReassignments and ElectLeaders. */
import { describe, expect, it } from 'vitest'
import { decideAlterPartition } from '../../../../src/coordination/metadata/decide/alter-partition.ts'
import { decideAlterPartitionReassignments } from '../../../../src/coordination/metadata/decide/alter-partition-reassignments.ts'
import { decideBrokerHeartbeat } from '../../../../src/coordination/metadata/decide/broker-heartbeat.ts'
import { decideCompleteReassignment } from '../../../../src/coordination/metadata/decide/complete-reassignment.ts'
import { decideElectLeaders } from '../../../../src/coordination/metadata/decide/elect-leaders.ts'
import { decideFenceBroker } from '../../../../src/coordination/metadata/decide/fence-broker.ts'
import { listPartitionReassignments } from '../../../../src/coordination/metadata/describe/list-partition-reassignments.ts'
import { SLUICE_BROKER_MARKER } from '../../../../src/coordination/metadata/feature-support.ts'
import { type MetadataImage, topicByName } from '../../../../src/coordination/metadata/image/image.ts'
import { withMarker } from '../../health/support.ts'
import { applied, cluster, heartbeat, node, withTopic } from '../support.ts'

function only(image: MetadataImage, index = 0) {
  const partition = topicByName(image, 't')?.partitions.get(index)
  if (partition === undefined) throw new Error('no such partition')
  return partition
}

const trio = withTopic(cluster(null, null, null, null), 't', { assignments: [[1, 2, 3]] })

interface Asked {
  leader?: number
  brokerEpoch?: bigint
  leaderEpoch?: number
  partitionEpoch?: number
  isr?: readonly (readonly [number, bigint])[]
  recovery?: number
  topicId?: string
  index?: number
}

function alter(image: MetadataImage, requested: Asked) {
  const leader = requested.leader ?? 1
  const isr = requested.isr ?? [[1, 1n] as const, [2, 2n] as const]
  return decideAlterPartition(
    image,
    {
      brokerId: leader,
      brokerEpoch: requested.brokerEpoch ?? BigInt(leader),
      topics: [
        {
          topicId: requested.topicId ?? topicByName(image, 't')?.id ?? '',
          partitions: [
            {
              partitionIndex: requested.index ?? 0,
              leaderEpoch: requested.leaderEpoch ?? 0,
              newIsr: [],
              newIsrWithEpochs: isr.map(([brokerId, brokerEpoch]) => ({ brokerId, brokerEpoch })),
              leaderRecoveryState: requested.recovery ?? 0,
              partitionEpoch: requested.partitionEpoch ?? 0,
            },
          ],
        },
      ],
    },
    node,
  )
}

function codeOf(image: MetadataImage, requested: Asked): number | undefined {
  const { reply, records } = alter(image, requested)
  if (reply.errorCode !== 0) return reply.errorCode
  expect(records).toEqual([])
  return reply.topics[0]?.partitions[0]?.errorCode
}

describe('AlterPartition', () => {
  it('commits the proposed ISR and returns the new partition state', () => {
    const { reply, records } = alter(trio, {})
    expect(reply.topics[0]?.partitions[0]).toMatchObject({
      errorCode: 0,
      leaderId: 1,
      isr: [1, 2],
      partitionEpoch: 1,
    })
    expect(only(applied(trio, records))).toMatchObject({
      isr: [1, 2],
      leader: 1,
      leaderEpoch: 0,
      partitionEpoch: 1,
    })
  })

  const fenced = applied(trio, decideFenceBroker(trio, { brokerId: 3, brokerEpoch: 3n }, node).records)

  it.each<[string, MetadataImage, Asked, number]>([
    ['a stale broker epoch', trio, { brokerEpoch: 9n }, 77],
    ['an unknown topic', trio, { topicId: 'AAAAAAAAAAAAAAAAAAAAAA' }, 100],
    ['an unknown partition', trio, { index: 5 }, 3],
    ['an older leader epoch', applied(trio, electAway()), { leaderEpoch: 0, partitionEpoch: 1 }, 74],
    ['a future leader epoch', trio, { leaderEpoch: 1 }, 41],
    ['a requester that is not the leader', trio, { leader: 2 }, 42],
    ['an older partition epoch', fenced, { partitionEpoch: 0 }, 95],
    ['a future partition epoch', trio, { partitionEpoch: 4 }, 41],
    ['an empty ISR', trio, { isr: [] }, 42],
    [
      'an ISR with a non-replica',
      trio,
      {
        isr: [
          [1, 1n],
          [4, 4n],
        ],
      },
      42,
    ],
    [
      'an ISR with a duplicate',
      trio,
      {
        isr: [
          [1, 1n],
          [1, 1n],
        ],
      },
      42,
    ],
    ['a change from RECOVERED to RECOVERING', trio, { recovery: 1, isr: [[1, 1n]] }, 42],
    [
      'replicas with stale broker epochs (KIP-903)',
      trio,
      {
        isr: [
          [1, 1n],
          [2, 7n],
        ],
      },
      107,
    ],
  ])('rejects %s', (_, image, requested, code) => {
    expect(codeOf(image, requested)).toBe(code)
  })

  it('permanently rejects a request with a fenced replica, but accepts a new one after unfencing', () => {
    const isr = [
      [1, 1n],
      [2, 2n],
      [3, 3n],
    ] as const
    const { reply, records } = alter(fenced, { partitionEpoch: 1, isr })
    expect(reply.topics[0]?.partitions[0]?.errorCode).toBe(107)
    const rejected = applied(fenced, records)
    expect(only(rejected)).toMatchObject({ isr: [1, 2], leader: 1, leaderEpoch: 0 })
    const back = applied(rejected, decideBrokerHeartbeat(rejected, heartbeat(3, 3n), node).records)
    // The leader has stopped waiting for broker 3 by now.
    expect(codeOf(back, { partitionEpoch: 1, isr })).toBe(95)
    const { partitionEpoch } = only(back)
    expect(alter(back, { partitionEpoch, isr }).reply.topics[0]?.partitions[0]?.errorCode).toBe(0)
  })

  it('lets a leader remove itself from the ISR', () => {
    const { reply, records } = alter(trio, {
      isr: [
        [2, 2n],
        [3, 3n],
      ],
    })
    expect(reply.topics[0]?.partitions[0]?.errorCode).toBe(108)
    expect(only(applied(trio, records))).toMatchObject({ isr: [2, 3], leader: 2, leaderEpoch: 1 })
  })

  it('lets a follower remove itself, but no other replica', () => {
    const isr = [
      [1, 1n],
      [2, 2n],
    ] as const
    const { reply, records } = alter(trio, { leader: 3, isr })
    expect(reply.topics[0]?.partitions[0]).toMatchObject({ errorCode: 0, leaderId: 1, isr: [1, 2] })
    expect(only(applied(trio, records))).toMatchObject({ isr: [1, 2], leader: 1, leaderEpoch: 0 })
    expect(codeOf(trio, { leader: 3, isr: [[1, 1n]] })).toBe(42)
    expect(codeOf(trio, { leader: 4, isr })).toBe(42)
  })

  function electAway() {
    return decideFenceBroker(trio, { brokerId: 1, brokerEpoch: 1n }, node).records
  }

  it('tells the leader when a completed reassignment ends its epoch', () => {
    const moving = applied(trio, reassign(trio, [2, 4]).records)
    const isr = [
      [1, 1n],
      [2, 2n],
      [3, 3n],
      [4, 4n],
    ] as const
    const { reply, records } = alter(moving, { partitionEpoch: only(moving).partitionEpoch, isr })
    expect(reply.topics[0]?.partitions[0]?.errorCode).toBe(108)
    expect(only(applied(moving, records))).toMatchObject({
      replicas: [2, 4],
      isr: [2, 4],
      leader: 2,
      leaderEpoch: 1,
    })
  })
})

function reassign(
  image: MetadataImage,
  replicas: readonly number[] | null,
  allowsFactorChange = true,
  index = 0,
) {
  const topics = [{ name: 't', partitions: [{ partitionIndex: index, replicas }] }]
  return decideAlterPartitionReassignments(
    image,
    { timeoutMs: 1000, allowReplicationFactorChange: allowsFactorChange, topics },
    node,
  )
}

function verdict(decision: ReturnType<typeof reassign>) {
  return decision.reply.responses[0]?.partitions[0]?.errorCode
}

describe('a reassignment to fewer replicas', () => {
  function shrunk(image: MetadataImage): MetadataImage {
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [1] }] }]
    const request = { timeoutMs: 0, allowReplicationFactorChange: true, topics }
    return applied(image, decideAlterPartitionReassignments(image, request, node).records)
  }

  it('does not wait for a broker that Kafka has registered', () => {
    expect(only(shrunk(trio)).replicas).toEqual([1])
  })

  it.each([
    ['completes with the report of the remaining replica', 1, 0, [1]],
    ['ignores a delayed report', 1, -1, [1, 2, 3]],
    ['ignores the report of a removed replica', 2, 0, [1, 2, 3]],
  ])('%s', (_, brokerId, epochDelta, replicas) => {
    const image = shrunk(withMarker(trio, 1, SLUICE_BROKER_MARKER.max))
    const partitionEpoch = only(image).partitionEpoch + epochDelta
    const request = { brokerId, topicId: topicByName(image, 't').id, partition: 0, partitionEpoch }
    expect(only(applied(image, decideCompleteReassignment(image, request, node).records)).replicas).toEqual(
      replicas,
    )
  })
})

describe('AlterPartitionReassignments', () => {
  it('rejects both entries for a duplicate partition', () => {
    const partitions = [
      [3, 4],
      [1, 2, 4],
    ].map((replicas) => ({ partitionIndex: 0, replicas }))
    const decision = decideAlterPartitionReassignments(
      trio,
      { timeoutMs: 1_000, allowReplicationFactorChange: true, topics: [{ name: 't', partitions }] },
      node,
    )
    const codes = decision.reply.responses.flatMap((topic) =>
      topic.partitions.map(({ errorCode }) => errorCode),
    )
    expect([codes, decision.records]).toEqual([[42, 42], []])
  })

  it('reports unknown topics and partitions as Kafka does', () => {
    const partitions = [{ partitionIndex: 7, replicas: [1] }]
    const topics = [
      { name: 't', partitions },
      { name: 'u', partitions },
    ]
    const request = { timeoutMs: 0, allowReplicationFactorChange: true, topics }
    const { responses } = decideAlterPartitionReassignments(trio, request, node).reply
    expect(responses.flatMap((topic) => topic.partitions)).toEqual([
      { partitionIndex: 7, errorCode: 3, errorMessage: 'Unable to find partition t:7.' },
      { partitionIndex: 7, errorCode: 3, errorMessage: 'Unable to find a topic named u.' },
    ])
  })

  it('keeps old and new replicas until the new ones are in the ISR', () => {
    const moving = applied(trio, reassign(trio, [4, 1]).records)
    expect(only(moving)).toMatchObject({
      replicas: [4, 1, 2, 3],
      addingReplicas: [4],
      removingReplicas: [2, 3],
      isr: [1, 2, 3],
      leader: 1,
    })
    const listed = listPartitionReassignments(moving, { timeoutMs: 0, topics: null })
    expect(listed.topics).toMatchObject([
      { name: 't', partitions: [{ partitionIndex: 0, addingReplicas: [4] }] },
    ])
    expect(listPartitionReassignments(trio, { timeoutMs: 0, topics: null }).topics).toEqual([])
  })

  it('completes immediately if it only removes replicas', () => {
    expect(only(applied(trio, reassign(trio, [2, 3]).records))).toMatchObject({
      replicas: [2, 3],
      isr: [2, 3],
      leader: 2,
      leaderEpoch: 1,
      addingReplicas: [],
      removingReplicas: [],
    })
  })

  it('supersedes and cancels a reassignment in progress', () => {
    const moving = applied(trio, reassign(trio, [4, 1]).records)
    const other = applied(moving, reassign(moving, [1, 2, 4]).records)
    expect(only(other)).toMatchObject({ replicas: [1, 2, 4, 3], addingReplicas: [4], removingReplicas: [3] })
    const back = applied(moving, reassign(moving, null).records)
    expect(only(back)).toMatchObject({
      replicas: [1, 2, 3],
      addingReplicas: [],
      removingReplicas: [],
      isr: [1, 2, 3],
    })
  })

  describe('when the only in-sync follower is an adding replica', () => {
    const pair = { assignments: [[1, 2]], configs: { 'min.insync.replicas': '2' } }
    const settled = withTopic(cluster(null, null, null, null), 't', pair)
    const moving = applied(settled, reassign(settled, [3, 4]).records)
    const isr = [
      [1, 1n],
      [3, 3n],
    ] as const
    const { partitionEpoch } = only(moving)
    const scarce = applied(moving, alter(moving, { partitionEpoch, isr }).records)

    function caughtUp(image: MetadataImage, ids: readonly number[]) {
      const { partitionEpoch, leaderEpoch } = only(image)
      const isr = ids.map((id) => [id, BigInt(id)] as const)
      return only(applied(image, alter(image, { partitionEpoch, leaderEpoch, isr }).records))
    }

    it('drops it only after the remaining replicas have caught up', () => {
      const back = applied(scarce, reassign(scarce, null).records)
      expect(only(back)).toMatchObject({ replicas: [1, 2, 3], isr: [1, 3], leaderEpoch: 1 })
      expect(caughtUp(back, [1, 3, 2])).toMatchObject({
        replicas: [1, 2],
        isr: [1, 2],
        addingReplicas: [],
        removingReplicas: [],
      })
      // Repeating the request changes nothing.
      expect(only(applied(back, reassign(back, null).records))).toMatchObject({ replicas: [1, 2, 3] })
      expect(caughtUp(applied(back, reassign(back, null).records), [1, 3, 2]).replicas).toEqual([1, 2])
    })

    it('keeps it until a superseding reassignment has enough replicas in sync', () => {
      const other = applied(scarce, reassign(scarce, [1, 4]).records)
      expect(only(other)).toMatchObject({ replicas: [1, 4, 2, 3], isr: [1, 3] })
      expect(caughtUp(other, [1, 3, 4])).toMatchObject({ replicas: [1, 4], isr: [1, 4], addingReplicas: [] })
    })

    it('keeps it if the ELR members are down', () => {
      const alone = { ...only(scarce), isr: [3], leader: 3, eligibleLeaderReplicas: [1, 2] }
      const topic = topicByName(scarce, 't')
      if (topic === undefined) throw new Error('no topic')
      const partitions = topic.partitions.with(0, alone)
      const image = { ...scarce, topics: scarce.topics.with(topic.id, { ...topic, partitions }) }
      const other = applied(image, reassign(image, [1, 4]).records)
      expect(only(other)).toMatchObject({ replicas: [1, 4, 2, 3], isr: [3], leader: 3 })
    })
  })

  it('reassigns a leaderless partition, which completes when its replicas return', () => {
    const single = withTopic(cluster(null, null), 't', { assignments: [[1]] })
    const dead = applied(single, decideFenceBroker(single, { brokerId: 1, brokerEpoch: 1n }, node).records)
    const decision = reassign(dead, [2])
    expect(verdict(decision)).toBe(0)
    expect(only(applied(dead, decision.records))).toMatchObject({
      replicas: [2, 1],
      leader: -1,
      eligibleLeaderReplicas: [1],
    })
  })

  it.each(['false', 'true'])('rejects a cancellation that would lose data (unclean: %s)', (unclean) => {
    const configs = { 'unclean.leader.election.enable': unclean }
    const single = withTopic(cluster(null, null, null, null), 't', { assignments: [[1]], configs })
    const moving = applied(single, reassign(single, [2]).records)
    const onlyNew = { ...only(moving), isr: [2], leader: 2 }
    const topic = topicByName(moving, 't')
    if (topic === undefined) throw new Error('no topic')
    const image = {
      ...moving,
      topics: moving.topics.with(topic.id, { ...topic, partitions: topic.partitions.with(0, onlyNew) }),
    }
    expect(verdict(reassign(image, null))).toBe(39)
  })

  it.each([
    ['a cancellation without a reassignment', trio, null, true, 0, 85],
    ['an unknown broker', trio, [9], true, 0, 39],
    ['a duplicate broker', trio, [1, 1], true, 0, 39],
    ['no replicas', trio, [], true, 0, 39],
    ['a disallowed change of replication factor', trio, [1, 2], false, 0, 38],
    ['an unknown partition', trio, [1], true, 7, 3],
  ] as const)('rejects %s', (_, image, replicas, allowed, index, code) => {
    const decision = reassign(image, replicas, allowed, index)
    expect([verdict(decision), decision.records]).toEqual([code, []])
  })
})

describe('ElectLeaders', () => {
  const elect = (image: MetadataImage, electionType: number, requested: readonly number[] | null = [0]) =>
    decideElectLeaders(
      image,
      {
        electionType,
        timeoutMs: 1000,
        topicPartitions: requested === null ? null : [{ topic: 't', partitions: requested }],
      },
      node,
    )
  const codes = (decision: ReturnType<typeof elect>) =>
    decision.reply.replicaElectionResults[0]?.partitionResult.map((result) => result.errorCode)
  const moved = applied(trio, decideFenceBroker(trio, { brokerId: 1, brokerEpoch: 1n }, node).records)

  it('reports unneeded elections, impossible elections and unknown partitions', () => {
    expect(codes(elect(trio, 0, [0, 8]))).toEqual([84, 3])
    expect(codes(elect(moved, 0))).toEqual([80])
    expect(codes(elect(moved, 1))).toEqual([84])
    expect(elect(trio, 7).reply.errorCode).toBe(42)
  })

  it('elects the preferred leader', () => {
    const partition = { ...only(trio), leader: 2 }
    const topic = topicByName(trio, 't')
    if (topic === undefined) throw new Error('no topic')
    const image = {
      ...trio,
      topics: trio.topics.with(topic.id, { ...topic, partitions: topic.partitions.with(0, partition) }),
    }
    const decision = elect(image, 0, null)
    expect(codes(decision)).toEqual([0])
    expect(only(applied(image, decision.records)).leader).toBe(1)
    expect(elect(trio, 0, null).reply.replicaElectionResults).toEqual([])
  })

  it('runs an unclean election on request', () => {
    const lost = [1, 2].reduce(
      (image, brokerId) => {
        const alone = withTopicOn(image)
        return applied(
          alone,
          decideFenceBroker(alone, { brokerId, brokerEpoch: BigInt(brokerId) }, node).records,
        )
      },
      cluster(null, null, null),
    )
    expect(only(lost).leader).toBe(3)
    const gone = applied(lost, decideFenceBroker(lost, { brokerId: 3, brokerEpoch: 3n }, node).records)
    expect(only(gone)).toMatchObject({ leader: -1, isr: [], eligibleLeaderReplicas: [3] })
    expect(codes(elect(gone, 1))).toEqual([83])
    const back = applied(gone, decideBrokerHeartbeat(gone, heartbeat(2, 2n), node).records)
    expect(only(back)).toMatchObject({ leader: -1, isr: [] })
    const decision = elect(back, 1)
    expect(codes(decision)).toEqual([0])
    expect(only(applied(back, decision.records))).toMatchObject({
      leader: 2,
      isr: [2],
      leaderRecoveryState: 1,
    })
  })

  function withTopicOn(image: MetadataImage): MetadataImage {
    return image.topicIds.has('t') ? image : withTopic(image, 't', { assignments: [[1, 2, 3]] })
  }
})

describe('a leader in controlled shutdown without a successor', () => {
  const without3 = applied(trio, decideFenceBroker(trio, { brokerId: 3, brokerEpoch: 3n }, node).records)
  const alone = applied(without3, decideFenceBroker(without3, { brokerId: 2, brokerEpoch: 2n }, node).records)
  const stopping = applied(
    alone,
    decideBrokerHeartbeat(alone, heartbeat(1, 1n, { shutDown: true }), node).records,
  )

  it.each([
    ['a reassignment', () => reassign(stopping, [1, 4]).records],
    ['a reassignment to other brokers', () => reassign(stopping, [4, 2]).records],
  ])('keeps its leadership through %s, and becomes the last known leader', (_, recordsOf) => {
    const moving = applied(stopping, recordsOf())
    expect(only(moving)).toMatchObject({ leader: 1, isr: [1] })
    const left = applied(moving, decideFenceBroker(moving, { brokerId: 1, brokerEpoch: 1n }, node).records)
    expect(only(left)).toMatchObject({ leader: -1, lastKnownEligibleLeaderReplicas: [1] })
  })
})
