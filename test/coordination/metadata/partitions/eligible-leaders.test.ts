/** Eligible leader replicas (KIP-966): which broker leads after each sequence of failures and restarts. */

import { describe, expect, it } from 'vitest'
import { decideAlterPartition } from '../../../../src/coordination/metadata/decide/alter-partition.ts'
import { decideBrokerHeartbeat } from '../../../../src/coordination/metadata/decide/broker-heartbeat.ts'
import { decideCreatePartitions } from '../../../../src/coordination/metadata/decide/create-partitions.ts'
import { decideFenceBroker } from '../../../../src/coordination/metadata/decide/fence-broker.ts'
import { decideIncrementalAlterConfigs } from '../../../../src/coordination/metadata/decide/incremental-alter-configs.ts'
import { decideRegisterBroker } from '../../../../src/coordination/metadata/decide/register-broker.ts'
import { decideUpdateFeatures } from '../../../../src/coordination/metadata/decide/update-features.ts'
import {
  configsOf,
  type MetadataImage,
  topicByName,
} from '../../../../src/coordination/metadata/image/image.ts'
import { PartitionLeader } from '../../../../src/coordination/replication/partition-leader.ts'
import { countIteratedEntries } from '../../../support/steps.ts'
import {
  applied,
  CLUSTER_ID,
  cluster,
  heartbeat,
  node,
  registration,
  uuid,
  withoutEligible,
  withTopic,
} from '../support.ts'

interface ReturnOptions {
  readonly clean?: boolean
  readonly relaxed?: boolean
  readonly newDisk?: boolean
}

/** Three brokers that host one partition with three replicas. */
class History {
  image: MetadataImage
  #next = 100

  constructor(configs: Readonly<Record<string, string>>, image = cluster(null, null, null)) {
    this.image = withTopic(image, 't', { assignments: [[1, 2, 3]], configs })
  }

  /** The leader, ISR, ELR and last known ELR. `!` marks an unclean recovery. */
  get state(): string {
    const partition = topicByName(this.image, 't')?.partitions.get(0)
    if (partition === undefined) throw new Error('no partition')
    const { leader, isr, eligibleLeaderReplicas: eligible, lastKnownEligibleLeaderReplicas: last } = partition
    const mark = partition.leaderRecoveryState === 1 ? '!' : ''
    return `${leader}${mark} [${isr}] elr [${eligible}] last [${last}]`
  }

  #epoch(broker: number): bigint {
    return this.image.brokers.get(broker)?.epoch ?? -1n
  }

  fence(...brokers: readonly number[]): string {
    for (const brokerId of brokers) {
      const command = { brokerId, brokerEpoch: this.#epoch(brokerId) }
      this.image = applied(this.image, decideFenceBroker(this.image, command, node).records)
    }
    return this.state
  }

  /** Registers a new incarnation of the broker. */
  register(broker: number, { clean = false, relaxed = false, newDisk = false }: ReturnOptions = {}): string {
    const nextOffset = BigInt(this.#next++)
    const request = {
      ...registration(broker, Number(nextOffset)),
      previousBrokerEpoch: clean ? this.#epoch(broker) : -1n,
      ...(newDisk && { logDirs: [uuid(Number(nextOffset))] }),
    }
    const context = {
      clusterId: CLUSTER_ID,
      nextOffset,
      hasLiveSession: false,
      relaxesFlushing: relaxed,
      ...node,
    }
    const { records, reply } = decideRegisterBroker(this.image, request, context)
    expect(reply.errorCode).toBe(0)
    this.image = applied(this.image, records)
    return this.state
  }

  unfence(broker: number): string {
    const beat = heartbeat(broker, this.#epoch(broker))
    this.image = applied(this.image, decideBrokerHeartbeat(this.image, beat, node).records)
    return this.state
  }

  /** Sends a heartbeat that requests a controlled shutdown. */
  leave(broker: number): string {
    const beat = heartbeat(broker, this.#epoch(broker), { shutDown: true })
    this.image = applied(this.image, decideBrokerHeartbeat(this.image, beat, node).records)
    return this.state
  }

  /** The leader proposes an ISR. */
  inSync(isr: readonly number[], lost: readonly number[] = []): string {
    const topic = topicByName(this.image, 't')
    const partition = topic?.partitions.get(0)
    if (topic === undefined || partition === undefined) throw new Error('no partition')
    const { leaderEpoch, partitionEpoch, leader } = partition
    const newIsrWithEpochs = isr.map((brokerId) => ({ brokerId, brokerEpoch: this.#epoch(brokerId) }))
    const requested = {
      partitionIndex: 0,
      leaderEpoch,
      newIsr: [],
      newIsrWithEpochs,
      leaderRecoveryState: 0,
      partitionEpoch,
    }
    const topics = [{ topicId: topic.id, partitions: [requested] }]
    const request = { brokerId: leader, brokerEpoch: this.#epoch(leader), topics }
    this.image = applied(
      this.image,
      decideAlterPartition(this.image, request, { ...node, lostBy: () => lost }).records,
    )
    return this.state
  }

  set(resourceType: number, resourceName: string, name: string, value: string): string {
    const configs = [{ name, configOperation: 0, value }]
    const request = { resources: [{ resourceType, resourceName, configs }], validateOnly: false }
    const requested = { ...node, nodeId: Number(resourceName) || 1 }
    const { records, reply } = decideIncrementalAlterConfigs(this.image, request, requested)
    expect(reply.responses[0]?.errorMessage).toBeNull()
    this.image = applied(this.image, records)
    return this.state
  }

  level(maxVersionLevel: number): readonly unknown[] {
    const feature = 'eligible.leader.replicas.version'
    const upgradeType = maxVersionLevel === 0 ? 2 : 1
    const featureUpdates = [{ feature, maxVersionLevel, upgradeType, allowDowngrade: false }]
    const request = { timeoutMs: 0, validateOnly: false, featureUpdates }
    const { records } = decideUpdateFeatures(this.image, request, { ...node, apiVersion: 2, kraftVersion: 1 })
    this.image = applied(this.image, records)
    return records.map(({ value }) => value)
  }
}

const MIN_2 = { 'min.insync.replicas': '2' }

describe('a partition that is created while replicas are down', () => {
  function created(down: readonly number[], configs = {}, image = cluster(null, null, null)): History {
    const fence = (before: MetadataImage, brokerId: number) =>
      applied(before, decideFenceBroker(before, { brokerId, brokerEpoch: BigInt(brokerId) }, node).records)
    return new History(configs, down.reduce(fence, image))
  }

  it('keeps them eligible until its ISR can commit', () => {
    const history = created([1, 3], MIN_2)
    expect(history.state).toBe('2 [2] elr [1,3] last []')
    history.unfence(1)
    expect(history.inSync([2, 1])).toBe('2 [2,1] elr [] last []')
  })

  it('elects one of them if its only ISR member loses its disk', () => {
    const history = created([1, 3], MIN_2)
    history.fence(2)
    history.register(2, { newDisk: true })
    expect(history.unfence(3)).toBe('3 [3] elr [1] last []')
  })

  it('has no eligible replica if its ISR can commit at once', () => {
    expect(created([3], MIN_2).state).toBe('1 [1,2] elr [] last []')
    expect(created([1, 3], { 'min.insync.replicas': '1' }).state).toBe('2 [2] elr [] last []')
  })

  it('has none after a lower minimum lets its ISR commit', () => {
    expect(created([1, 3], MIN_2).set(2, 't', 'min.insync.replicas', '1')).toBe('2 [2] elr [] last []')
  })

  it.each([
    ['1', []],
    ['2', [1, 3]],
  ])("applies the topic's minimum of %s to an added partition", (minimum, eligible) => {
    const { image } = created([1, 3], { 'min.insync.replicas': minimum })
    const topics = [{ name: 't', count: 2, assignments: [{ brokerIds: [1, 2, 3] }] }]
    const { records } = decideCreatePartitions(image, { topics, timeoutMs: 0, validateOnly: false }, node)
    const partition = topicByName(applied(image, records), 't')?.partitions.get(1)
    expect(partition?.eligibleLeaderReplicas).toEqual(eligible)
  })

  it('has none without the feature', () => {
    const image = withoutEligible(cluster(null, null, null))
    expect(created([1, 3], MIN_2, image).state).toBe('2 [2] elr [] last []')
  })
})

describe('all three brokers killed at once', () => {
  const orders = [
    [1, 2, 3],
    [1, 3, 2],
    [2, 1, 3],
    [2, 3, 1],
    [3, 1, 2],
    [3, 2, 1],
  ]

  it.each(orders)(
    'restarting %i, %i, %i elects a replica with the data, without unclean recovery',
    (...order) => {
      for (const min of ['1', '2', '3']) {
        const cut = new History({ 'min.insync.replicas': min })
        for (const broker of order) {
          cut.register(broker)
          cut.unfence(broker)
        }
        expect(cut.state).toMatch(/^[123] \[/)
      }
    },
  )

  it.each(orders)('fenced one by one, then restarted as %i, %i, %i', (...order) => {
    const cut = new History(MIN_2)
    expect(cut.fence(1, 2, 3)).toBe('-1 [] elr [2,3] last [3]')
    const leaders = order.map((broker) => {
      cut.register(broker)
      return cut.unfence(broker)[0]
    })
    // Broker 1 left while the ISR could still commit, so it may lack records and cannot lead alone.
    expect(leaders[0]).toBe(order[0] === 1 ? '-' : String(order[0]))
    expect(leaders[1]).not.toBe('-')
  })

  it('elects a leader when one of the last two ISR members returns, whereas Kafka waits for the last', () => {
    const cut = new History(MIN_2)
    expect(cut.register(2)).toBe('1 [1,3] elr [] last []')
    expect(cut.fence(1)).toBe('3 [3] elr [1] last []')
    expect(cut.fence(3)).toBe('-1 [] elr [1,3] last [3]')
    expect(cut.unfence(2)).toBe('-1 [] elr [1,3] last [3]')
    expect(cut.register(1)).toBe('-1 [] elr [1,3] last [3]')
    expect(cut.unfence(1)).toBe('1 [1] elr [3] last []')
    expect(cut.inSync([1, 2])).toBe('1 [1,2] elr [] last []')
  })
})

describe('an ELR member after another replica is elected', () => {
  it('loses eligibility after an unclean election', () => {
    const history = new History({ 'unclean.leader.election.enable': 'true' })
    expect(history.fence(1, 2, 3)).toBe('-1 [] elr [3] last [3]')
    expect(history.unfence(2)).toBe('2! [2] elr [] last []')
    history.set(2, 't', 'unclean.leader.election.enable', 'false')
    expect(history.fence(2)).toBe('-1! [] elr [2] last [2]')
    expect(history.unfence(3)).toBe('-1! [] elr [2] last [2]')
  })

  it('loses eligibility if the min ISR was lowered during the outage', () => {
    const history = new History(MIN_2)
    expect(history.fence(1, 2, 3)).toBe('-1 [] elr [2,3] last [3]')
    expect(history.set(2, 't', 'min.insync.replicas', '1')).toBe('-1 [] elr [2,3] last [3]')
    expect(history.unfence(2)).toBe('2 [2] elr [] last []')
    expect(history.fence(2)).toBe('-1 [] elr [2] last [2]')
    expect(history.unfence(3)).toBe('-1 [] elr [2] last [2]')
  })
})

describe('an unclean shutdown', () => {
  it('keeps eligibility if records are synced before they are acknowledged', () => {
    const history = new History(MIN_2)
    history.fence(1, 2)
    expect(history.register(2)).toBe('3 [3] elr [2] last []')
  })

  it.each([
    ['the topic', (history: History) => history.set(2, 't', 'flush.messages', '1000')],
    ['the broker', (history: History) => history.set(4, '2', 'log.flush.interval.ms', '1000')],
    ['the cluster', (history: History) => history.set(4, '', 'log.flush.interval.messages', '1000')],
  ])('removes eligibility if %s relaxes flushing, as in Kafka', (_, relax) => {
    const history = new History(MIN_2)
    relax(history)
    history.fence(1, 2)
    expect(history.state).toBe('3 [3] elr [2] last []')
    expect(history.register(2)).toBe('3 [3] elr [] last []')
  })

  it('removes eligibility if a static config relaxes flushing, unlike a clean shutdown', () => {
    const history = new History(MIN_2)
    history.fence(1, 2)
    expect(history.register(2, { clean: true, relaxed: true })).toBe('3 [3] elr [2] last []')
    expect(history.register(2, { relaxed: true })).toBe('3 [3] elr [] last []')
  })

  it('of all brokers with relaxed flushing elects the last known leader as an unclean recovery', () => {
    const history = new History({ ...MIN_2, 'flush.ms': '1000' })
    history.fence(1, 2, 3)
    for (const broker of [1, 2, 3]) history.register(broker)
    expect(history.state).toBe('-1 [] elr [] last [3]')
    expect(history.unfence(2)).toBe('-1 [] elr [] last [3]')
    expect(history.unfence(3)).toBe('3! [3] elr [] last []')
  })
})

describe('election configs', () => {
  it('take constant time per topic, regardless of the topic count', () => {
    let image = cluster(null, null, null)
    for (let n = 0; n < 5_000; n++) image = withTopic(image, `topic-${n}`, { factor: 3 })
    const configs = [{ name: 'min.insync.replicas', configOperation: 0, value: '2' }]
    const iterated = countIteratedEntries(() => {
      for (let n = 0; n < 200; n++) {
        const resources = [{ resourceType: 2, resourceName: `topic-${n}`, configs }]
        decideIncrementalAlterConfigs(image, { resources, validateOnly: false }, node)
      }
    })
    // All changes together scan less than the topics once.
    expect(iterated).toBeLessThan(5_000)
  })
})

describe('unclean elections', () => {
  it.each([
    ['the topic', 2, 't'],
    ['the cluster', 4, ''],
  ])('run as soon as %s enables them, if a leaderless partition has an active replica', (_, type, name) => {
    const history = new History({})
    history.fence(1, 2, 3)
    expect(history.unfence(2)).toBe('-1 [] elr [3] last [3]')
    expect(history.set(type, name, 'unclean.leader.election.enable', 'true')).toBe('2! [2] elr [] last []')
  })
})

describe('a replaced disk', () => {
  it('is never eligible, and never wins over out-of-sync replicas', () => {
    const history = new History(MIN_2)
    history.fence(1, 2, 3)
    expect(history.register(3, { newDisk: true })).toBe('-1 [] elr [2] last []')
    expect(history.unfence(3)).toBe('-1 [] elr [2] last []')
    history.register(2)
    expect(history.unfence(2)).toBe('2 [2] elr [] last []')
  })

  it("is not eligible if it registers during the last leader's controlled shutdown", () => {
    const history = new History(MIN_2, cluster(null, null, null, null))
    expect(history.fence(3, 2)).toBe('1 [1] elr [2] last []')
    expect(history.leave(1)).toBe('1 [1] elr [2] last []')
    expect(history.register(2, { newDisk: true })).toBe('1 [1] elr [] last []')
    history.unfence(2)
    expect(history.leave(1)).toBe('-1 [] elr [1] last [1]')
  })
})

describe('a follower that lost its log', () => {
  it('is not eligible, whether or not it was in the ISR', () => {
    const history = new History(MIN_2)
    history.fence(3)
    expect(history.inSync([1], [2])).toBe('1 [1] elr [] last []')
    const later = new History(MIN_2)
    later.fence(3, 2)
    expect(later.state).toBe('1 [1] elr [2] last []')
    expect(later.inSync([1], [2])).toBe('1 [1] elr [] last []')
  })
})

describe('a leader that resigns', () => {
  it('is not eligible, because its log is corrupt', () => {
    const history = new History(MIN_2)
    history.fence(3)
    expect(history.inSync([2])).toBe('2 [2] elr [] last []')
  })
})

describe('the ELR feature', () => {
  it('sets a cluster-level min.insync.replicas and deletes the broker-level ones', () => {
    const history = new History({}, withoutEligible(cluster(null, null, null)))
    const cleared = { resourceType: 4, resourceName: '', name: 'min.insync.replicas', value: null }
    history.image = applied(history.image, [{ type: 'ConfigRecord', value: cleared }])
    history.set(4, '2', 'min.insync.replicas', '2')
    expect(history.level(1)).toEqual([
      { resourceType: 4, resourceName: '', name: 'min.insync.replicas', value: '1' },
      { resourceType: 4, resourceName: '2', name: 'min.insync.replicas', value: null },
      { name: 'eligible.leader.replicas.version', featureLevel: 1 },
    ])
    expect([...configsOf(history.image, { type: 4, name: '2' })]).toEqual([])
  })

  it('clears the ELR when it is disabled', () => {
    const history = new History(MIN_2)
    expect(history.fence(1, 2)).toBe('3 [3] elr [2] last []')
    expect(history.level(0).at(-1)).toEqual({ name: 'eligible.leader.replicas.version', featureLevel: 0 })
    expect(history.state).toBe('3 [3] elr [] last []')
    expect(history.fence(3)).toBe('-1 [3] elr [] last []')
  })

  it('writes a record per cleared partition, so that leaders stop waiting for the ELR to change', () => {
    const history = new History(MIN_2)
    history.fence(1, 2)
    const partition = () => topicByName(history.image, 't')?.partitions.get(0)
    const leader = new PartitionLeader({
      nodeId: 3,
      partition: partition() ?? expect.unreachable(),
      settings: { insyncReplicasMin: 2, lagMsMax: 30_000 },
      brokerEpochs: new Map(),
      endOffset: 10,
      epochStartOffset: 10,
      highWatermark: 10,
      nowMs: 0,
    })
    expect(leader.isElectableDespiteLoss(2, 5)).toBe(true)
    history.level(0)
    leader.receive({ type: 'partition-committed', partition: partition() ?? expect.unreachable(), nowMs: 0 })
    expect(leader.isElectableDespiteLoss(2, 5)).toBe(false)
    expect(leader.isLeader).toBe(true)
  })

  it('turns the ELR of a leaderless partition into its ISR when it is disabled', () => {
    const history = new History(MIN_2)
    expect(history.fence(1, 2, 3)).toBe('-1 [] elr [2,3] last [3]')
    history.level(0)
    expect(history.state).toBe('-1 [2,3] elr [] last []')
    expect(history.unfence(1)).toBe('-1 [2,3] elr [] last []')
    expect(history.unfence(2)).toBe('2 [2] elr [] last []')
    const relaxed = new History({ ...MIN_2, 'flush.ms': '1000' })
    relaxed.fence(1, 2, 3)
    for (const broker of [2, 3]) relaxed.register(broker)
    expect(relaxed.state).toBe('-1 [] elr [] last [3]')
    relaxed.level(0)
    expect(relaxed.unfence(3)).toBe('3 [3] elr [] last []')
  })

  it('does not elect an empty disk over a complete replica when it is disabled', () => {
    const history = new History(MIN_2)
    history.fence(1, 2, 3)
    history.level(0)
    expect(history.register(2, { newDisk: true })).toBe('-1 [3] elr [] last []')
    expect(history.unfence(2)).toBe('-1 [3] elr [] last []')
    expect(history.unfence(3)).toBe('3 [3] elr [] last []')
  })

  it('clears stale ELR members if several config changes together lower the min ISR', () => {
    const history = new History(MIN_2)
    history.set(4, '', 'min.insync.replicas', '2')
    expect(history.fence(3, 2)).toBe('1 [1] elr [2] last []')
    const name = 'min.insync.replicas'
    const resources = [
      { resourceType: 2, resourceName: 't', configs: [{ name, configOperation: 1, value: null }] },
      { resourceType: 4, resourceName: '', configs: [{ name, configOperation: 0, value: '1' }] },
    ]
    const request = { resources, validateOnly: false }
    const { records } = decideIncrementalAlterConfigs(history.image, request, node)
    history.image = applied(history.image, records)
    expect(history.state).toBe('1 [1] elr [] last []')
  })

  it('clears the ELR only where the lower min ISR lets the ISR commit', () => {
    const history = new History({ 'min.insync.replicas': '3' })
    expect(history.fence(3)).toBe('1 [1,2] elr [3] last []')
    expect(history.set(2, 't', 'min.insync.replicas', '2')).toBe('1 [1,2] elr [] last []')
    const leaderless = new History(MIN_2)
    leaderless.fence(1, 2, 3)
    expect(leaderless.set(4, '', 'min.insync.replicas', '2')).toBe('-1 [] elr [2,3] last [3]')
  })
})
