/** The host as a hard constraint: placement, manual assignments, defaults, min ISR, the balancer and the client's plans. */
import { describe, expect, it } from 'vitest'
import { healthProblems } from '../../../src/client/admin/cluster/health.ts'
import { planMoves, planReplicationFactor } from '../../../src/client/admin/reassignment/plan.ts'
import { countHosts } from '../../../src/common/hosts.ts'
import { decideBalancerStep } from '../../../src/coordination/balancer/step.ts'
import { handOverRecords } from '../../../src/coordination/health/hand-over.ts'
import { decideAlterPartitionReassignments } from '../../../src/coordination/metadata/decide/alter-partition-reassignments.ts'
import { decideBrokerHeartbeat } from '../../../src/coordination/metadata/decide/broker-heartbeat.ts'
import { decideGrowTopics } from '../../../src/coordination/metadata/decide/grow-topics.ts'
import { decideRegisterBroker } from '../../../src/coordination/metadata/decide/register-broker.ts'
import { hostWarnings } from '../../../src/coordination/metadata/describe/host-warnings.ts'
import { partitionHealth } from '../../../src/coordination/metadata/describe/partition-health.ts'
import { SLUICE_BROKER_MARKER } from '../../../src/coordination/metadata/feature-support.ts'
import { hostMarker, hostsOf } from '../../../src/coordination/metadata/hosts.ts'
import { emptyImage, topicByName } from '../../../src/coordination/metadata/image/image.ts'
import { snapshotRecords } from '../../../src/coordination/metadata/image/snapshot.ts'
import { planReassignment } from '../../../src/coordination/metadata/partitions/reassignment.ts'
import { PartitionLeader } from '../../../src/coordination/replication/partition-leader.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { broker, plan, roundRobin } from '../balancer/clusters.ts'
import {
  applied,
  CLUSTER_ID,
  cluster,
  creation,
  heartbeat,
  node,
  registration,
  requestedTopic,
  withTopic,
} from './support.ts'

/** Registers brokers 1, 2, … on the hosts that the letters name. `-` declares none. */
function onHosts(letters: string, before = cluster()) {
  let image = before
  for (const [index, letter] of [...letters].entries()) {
    const id = index + 1
    const request = registration(id, id)
    for (const { name, min, max } of [SLUICE_BROKER_MARKER, ...(letter === '-' ? [] : [hostMarker(letter)])])
      request.features.push({ name, minSupportedVersion: min, maxSupportedVersion: max })
    const context = {
      clusterId: CLUSTER_ID,
      nextOffset: BigInt(id),
      hasLiveSession: false,
      relaxesFlushing: false,
      ...node,
    }
    image = applied(image, decideRegisterBroker(image, request, context).records)
    image = applied(image, decideBrokerHeartbeat(image, heartbeat(id, BigInt(id)), node).records)
  }
  return image
}

const partitionsOf = (image, topic = 't') => [...topicByName(image, topic).partitions.values()]
const replyTo = (image, options) => creation(image, [requestedTopic('t', options)]).reply.topics[0]
const THREE_HOSTS = hostsOf(onHosts('aabbcc'))

/** Brokers 1 and 2 got their replicas before they declared that they share a host. */
function colocated(assignment: number[], letters = 'aabc') {
  const options = { assignments: [assignment], configs: { 'min.insync.replicas': '2' } }
  return onHosts(letters, withTopic(onHosts('-'.repeat(letters.length)), 't', options))
}

function reassign(image, replicas: number[]) {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas }] }]
  const request = { timeoutMs: 0, allowReplicationFactorChange: true, topics }
  return decideAlterPartitionReassignments(image, request, node).reply.responses[0].partitions[0]
}

describe('placement', () => {
  it.each(['aabbcc', 'aaaabc', 'aab-', 'aa--'])('puts each replica on another host of %s', (letters) => {
    const image = withTopic(onHosts(letters), 't', { partitions: 24, factor: 3 })
    for (const { replicas } of partitionsOf(image)) expect(countHosts(hostsOf(image), replicas)).toBe(3)
  })

  it('uses all brokers evenly', () => {
    const image = withTopic(onHosts('aabbcc'), 't', { partitions: 12, factor: 3 })
    expect([...image.loads.values()]).toEqual(Array(6).fill({ replicas: 6, leaders: 2 }))
  })

  it('refuses more replicas than hosts', () => {
    expect(replyTo(onHosts('aabb'), { factor: 3 })).toMatchObject({
      errorCode: errorCode.INVALID_REPLICATION_FACTOR,
      errorMessage: expect.stringContaining('the 4 brokers that accept replicas run on 2 host(s)'),
    })
  })

  it.each([
    ['aaaa', 1],
    ['aabb', 2],
    ['aabc', 3],
    ['---', 3],
  ])('counts the hosts of %s for the default factor', (letters, factor) => {
    expect(replyTo(onHosts(letters), { factor: -1 }).replicationFactor).toBe(factor)
  })

  it('grows internal topics only to new hosts', () => {
    const single = withTopic(onHosts('aaa'), '__consumer_offsets', { partitions: 3 })
    expect(decideGrowTopics(single, node).records).toEqual([])

    const joined = onHosts('aaabb', single)
    const grown = applied(joined, decideGrowTopics(joined, node).records)
    for (const { replicas } of partitionsOf(grown, '__consumer_offsets'))
      expect(replicas.map((id) => hostsOf(grown).get(id))).toEqual(['a', 'b'])
  })

  it('keeps the hosts in a snapshot', () => {
    expect(hostsOf(applied(emptyImage, [...snapshotRecords(onHosts('a-b'))]))).toEqual(
      new Map([
        [1, 'a'],
        [3, 'b'],
      ]),
    )
  })
})

describe('a manual assignment', () => {
  const refusal = {
    errorCode: errorCode.INVALID_REPLICA_ASSIGNMENT,
    errorMessage: expect.stringContaining('brokers 1 and 2, which both run on host a'),
  }

  it('must not put two replicas on a host', () => {
    expect(replyTo(onHosts('aab'), { assignments: [[1, 3, 2]] })).toMatchObject(refusal)
    expect(reassign(withTopic(onHosts('aab'), 't', { assignments: [[1, 3]] }), [1, 2])).toMatchObject(refusal)
  })

  it('may move a replica within its host, and keep two that already share one', () => {
    expect(reassign(withTopic(onHosts('aab'), 't', { assignments: [[1, 3]] }), [2, 3]).errorCode).toBe(0)
    expect(reassign(colocated([1, 2, 3]), [1, 2, 4]).errorCode).toBe(0)
  })
})

describe('min ISR', () => {
  function leader(partition) {
    return new PartitionLeader({
      nodeId: 1,
      partition: { leader: 1, leaderEpoch: 0, partitionEpoch: 0, ...partition },
      settings: { insyncReplicasMin: 2, lagMsMax: 30_000 },
      brokerEpochs: new Map(),
      endOffset: 5,
      epochStartOffset: 0,
      highWatermark: 0,
      nowMs: 0,
      hosts: () => THREE_HOSTS,
    })
  }
  const fetched = (replica: number) =>
    ({ type: 'follower-fetched', replica, brokerEpoch: 1n, fetchOffset: 5, nowMs: 0 }) as const

  it('counts a replica and its successor on the same host once', () => {
    const machine = leader({ replicas: [2, 3, 5, 1], addingReplicas: [2], isr: [1, 2] })
    machine.receive(fetched(2))
    expect(machine.appendError).toBe(errorCode.NOT_ENOUGH_REPLICAS)
    expect(machine.highWatermark).toBe(0)
  })

  it('is met by two hosts, and is capped at the hosts of the assignment', () => {
    expect(leader({ replicas: [1, 2, 3], isr: [1, 3] }).appendError).toBe(0)
    expect(leader({ replicas: [1, 2], isr: [1, 2] }).appendError).toBe(0)
    expect(leader({ replicas: [1, 2], isr: [1] }).appendError).toBe(errorCode.NOT_ENOUGH_REPLICAS)
  })

  it('keeps a silent follower that is the only copy on another host', () => {
    const silence = (replica: number, other: number) => {
      const machine = leader({ replicas: [1, 2, 3], isr: [1, 2, 3] })
      machine.receive(fetched(other))
      return machine.receive({ type: 'follower-silent', replica, isSilent: true }).map(({ type }) => type)
    }
    expect(silence(3, 2)).toEqual([])
    expect(silence(2, 3)).toEqual(['propose-isr'])
  })

  it('keeps an impaired follower that is the only copy on another host', () => {
    const isrWithout = (id: number) => {
      const image = colocated([1, 2, 3])
      const impairments = new Map([[id, [{ cause: 'disk-stalled', message: '', directoryIds: null }]]])
      return partitionsOf(applied(image, handOverRecords(image, impairments, node)))[0].isr
    }
    expect(isrWithout(3)).toEqual([1, 2, 3])
    expect(isrWithout(2)).toEqual([1, 3])
  })

  it('keeps the only copy on another host when a reassignment is superseded', () => {
    const partition = {
      replicas: [2, 5, 1, 3],
      addingReplicas: [2, 5],
      removingReplicas: [1, 3],
      isr: [1, 2, 5],
      eligibleLeaderReplicas: [],
    }
    expect(planReassignment(partition, [2, 3], 2, THREE_HOSTS).isr).toEqual([1, 2, 5])
  })

  it('does not let a broker stand in for another of its host during a restart', () => {
    expect([...partitionHealth(colocated([1, 2, 3]), node).interruptedTopics.keys()]).toEqual([1, 2, 3])
  })

  it('is reported by hosts', () => {
    const image = colocated([1, 2, 3])
    const stopped = applied(
      image,
      decideBrokerHeartbeat(image, heartbeat(3, 3n, { fence: true }), node).records,
    )
    expect(partitionHealth(stopped, node).unhealthy).toMatchObject([{ state: 'under-min-isr', isr: [1, 2] }])
  })
})

describe('the balancer', () => {
  const brokersOf = (lost: number[] = []) =>
    [...THREE_HOSTS].map(([id, hostId]) =>
      broker(id, { hostId, ...(lost.includes(id) && { state: 'lost' }) }),
    )
  const onFirstBrokers = roundRobin(12, 3, 3, () => ({ replicas: [1, 3, 5] }))

  it('fills new brokers from their own hosts', () => {
    const result = plan(brokersOf(), onFirstBrokers)
    for (const { replicas } of result.partitions) expect(countHosts(THREE_HOSTS, replicas)).toBe(3)
    expect(result.brokers.map(({ after }) => after.replicas)).toEqual(Array(6).fill(6))
  })

  it('separates replicas that share a host', () => {
    const result = plan(brokersOf(), roundRobin(12, 6, 3))
    for (const { replicas } of result.partitions) expect(countHosts(THREE_HOSTS, replicas)).toBe(3)
    expect(result.moves[0].reason).toBe('host')
  })

  it('replaces a lost broker on its host, and never doubles up for a lost host', () => {
    expect(plan(brokersOf([5]), onFirstBrokers, true).partitions.map(({ replicas }) => replicas)).toEqual(
      Array(12).fill([1, 3, 6]),
    )
    expect(plan(brokersOf([5, 6]), onFirstBrokers, true).moves).toEqual([])
  })

  it('drops a move that was planned before a broker declared its host', () => {
    const image = withTopic(onHosts('aabc'), 't', { assignments: [[1, 3]] })
    const started = (after: number[]) => {
      const move = {
        topicId: topicByName(image, 't').id,
        partition: 0,
        before: [1, 3],
        after,
        reason: 'bytes',
        sizeBytes: 0,
      }
      return decideBalancerStep(image, [move], { node, lostBrokers: new Set(), movesLeaders: true }).reply
        .started
    }
    expect(started([1, 2])).toEqual([])
    expect(started([1, 4])).toHaveLength(1)
  })
})

describe("the client's plans", () => {
  const placed = [{ topic: 't', partition: 0, replicas: [1, 3, 5] }]

  it('drain a broker to a host without a replica', () => {
    const drain = (candidates: number[]) =>
      planMoves(placed, candidates, (id) => id !== 5, placed, THREE_HOSTS)
    expect(drain([1, 2, 3, 4, 6])[0].target).toEqual([1, 3, 6])
    expect(() => drain([1, 2, 3, 4])).toThrow('t-0 has 3 replicas, but only 2 hosts are left')
  })

  it('change the replication factor by hosts', () => {
    const brokers = { candidates: [1, 2, 3, 4, 5, 6], hosts: THREE_HOSTS, rackOf: () => null }
    const target = (replicas: number[], factor: number) =>
      planReplicationFactor([{ ...placed[0], replicas }], factor, brokers, [])[0].target
    expect(target([1], 3)).toEqual([1, 3, 5])
    expect(target([1, 2, 3], 2)).toEqual([1, 3])
    expect(() => target([1], 4)).toThrow('cannot have 4 replicas on 3 available hosts')
  })
})

describe('health', () => {
  it('warns of replicas and voters that share a host', () => {
    expect(hostWarnings(colocated([1, 3, 4]), [1, 3, 4])).toEqual([])
    expect(hostWarnings(colocated([1, 2, 3]), [1, 2, 3])).toEqual([
      expect.stringContaining('several replicas on one host: 1.'),
      expect.stringContaining('Several voters'),
    ])
  })

  it('reports a host that is down as one problem', () => {
    const nodes = [...THREE_HOSTS].map(([nodeId, hostId]) => ({ nodeId, hostId, isUp: nodeId > 3 }))
    const counts = { offlineCount: 0, underMinIsrCount: 0, underReplicatedCount: 0 }
    expect(healthProblems({ quorumProblem: null, nodes, ...counts })).toEqual([
      'Host a is down, with nodes 1, 2.',
      'Node 3 is down.',
    ])
  })
})
