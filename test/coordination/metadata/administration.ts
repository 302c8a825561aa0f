/**
 * Generates one random administration history from a seed.
 *
 * Brokers start, stop, lose their disks and are unregistered. Operators create, grow, reassign, configure and
 * delete topics. Leaders send delayed and duplicate AlterPartition requests. The real decisions build the
 * image, and a model tracks which replicas have all committed records. At the end the cluster heals, and
 * every partition must have its last requested assignment.
 */
import { decideAlterPartition } from '../../../src/coordination/metadata/decide/alter-partition.ts'
import { decideAlterPartitionReassignments } from '../../../src/coordination/metadata/decide/alter-partition-reassignments.ts'
import { decideBrokerHeartbeat } from '../../../src/coordination/metadata/decide/broker-heartbeat.ts'
import { decideCreatePartitions } from '../../../src/coordination/metadata/decide/create-partitions.ts'
import { decideCreateTopics } from '../../../src/coordination/metadata/decide/create-topics.ts'
import { decideDeleteTopics } from '../../../src/coordination/metadata/decide/delete-topics.ts'
import { decideElectLeaders } from '../../../src/coordination/metadata/decide/elect-leaders.ts'
import { decideFenceBroker } from '../../../src/coordination/metadata/decide/fence-broker.ts'
import { decideGrowTopics } from '../../../src/coordination/metadata/decide/grow-topics.ts'
import { decideIncrementalAlterConfigs } from '../../../src/coordination/metadata/decide/incremental-alter-configs.ts'
import { decideRegisterBroker } from '../../../src/coordination/metadata/decide/register-broker.ts'
import { decideUnregisterBroker } from '../../../src/coordination/metadata/decide/unregister-broker.ts'
import { decideUpdateFeatures } from '../../../src/coordination/metadata/decide/update-features.ts'
import type { MetadataDecision } from '../../../src/coordination/metadata/decision.ts'
import type {
  MetadataImage,
  PartitionImage,
  TopicImage,
} from '../../../src/coordination/metadata/image/image.ts'
import type { MetadataRecord } from '../../../src/coordination/metadata/record.ts'
import { Random } from '../random.ts'
import { AdministrationChecks, type BrokerState, keyOf, type PartitionRef } from './administration-checks.ts'
import {
  applied,
  CLUSTER_ID,
  cluster,
  heartbeat,
  node,
  registration,
  requestedTopic,
  uuid,
} from './support.ts'

const BROKERS = [1, 2, 3, 4, 5]
const TOPICS = ['a', 'b.c', 'b_c', '__consumer_offsets']
const FIRST_OFFSET = 100n
const HEALING_ROUNDS = 40

/** An AlterPartition request in flight. */
interface Proposal {
  readonly ref: PartitionRef
  readonly brokerId: number
  readonly brokerEpoch: bigint
  readonly requested: Parameters<typeof decideAlterPartition>[1]['topics'][number]['partitions'][number]
}

export class Administration {
  readonly lines: string[] = []
  readonly checks: AdministrationChecks
  readonly log: MetadataRecord[] = []
  readonly begin: MetadataImage
  image: MetadataImage
  readonly #random: Random
  readonly #isTold: boolean
  readonly #brokers = new Map<number, BrokerState>()
  readonly #actions: readonly (readonly [weight: number, act: () => void])[]
  #underWay: Proposal[] = []
  #offset = FIRST_OFFSET
  /** Brokers acknowledge unsynced records (`flush.messages`). */
  readonly #relaxesFlushing: boolean
  #ids = 100_000

  constructor(seed: number, isTold = false) {
    this.#random = new Random(seed)
    this.#isTold = isTold
    this.#relaxesFlushing = this.#random.chance(0.2)
    this.begin = cluster(...BROKERS.map((id) => (this.#random.chance(0.5) ? `r${id % 3}` : null)))
    this.image = this.begin
    for (const id of BROKERS) {
      const epoch = this.image.brokers.get(id)?.epoch ?? -1n
      this.#brokers.set(id, {
        id,
        epoch,
        isUp: true,
        isLeaving: false,
        directory: 1000 + id,
        hasLost: false,
        cleanEpoch: -1n,
      })
    }
    this.checks = new AdministrationChecks(this.#brokers, this.image)
    this.#actions = [...this.#everyday(), ...this.#rare().filter(() => this.#random.chance(0.6))]
  }

  #everyday(): (readonly [number, () => void])[] {
    return [
      [10, () => this.#create()],
      [30, () => this.#propose()],
      [40, () => this.#deliverProposal()],
      [40, () => this.checks.commit(this.image)],
      [40, () => this.#beat(this.#broker())],
      [8, () => this.#start(this.#broker())],
    ]
  }

  #rare(): (readonly [number, () => void])[] {
    return [
      [3, () => this.#delete()],
      [4, () => this.#grow()],
      [12, () => this.#move()],
      [5, () => this.#cancel()],
      [5, () => this.#elect(0)],
      [2, () => this.#elect(1)],
      [4, () => this.#set('min.insync.replicas', String(1 + this.#random.below(3)))],
      [2, () => this.#set('unclean.leader.election.enable', String(this.#random.chance(0.3)))],
      [1, () => this.#setFeature()],
      [6, () => this.#kill(this.#broker())],
      [6, () => this.#fence(this.#broker())],
      [2, () => this.#loseDisk(this.#broker())],
      [2, () => this.#forget(this.#broker())],
      [4, () => this.#leave(this.#broker())],
      [3, () => this.#cordon(this.#broker())],
      [3, () => this.#commit('grow internal topics', decideGrowTopics(this.image, node))],
    ]
  }

  /** Returns the first violation, or null. */
  run(steps: number): string | null {
    const sum = this.#actions.reduce((total, [weight]) => total + weight, 0)
    for (let step = 0; step < steps; step++) {
      let dice = this.#random.next() * sum
      const chosen = this.#actions.find(([weight]) => (dice -= weight) < 0)
      chosen?.[1]()
      if (this.checks.problem !== null) return this.checks.problem
    }
    return this.#heal()
  }

  #say(line: string): void {
    if (this.#isTold) this.lines.push(line)
  }

  #broker(): BrokerState {
    const broker = this.#brokers.get(1 + this.#random.below(BROKERS.length))
    if (broker === undefined) throw new Error('The broker must exist')
    return broker
  }

  #commit<Reply>(what: string, { records, reply }: MetadataDecision<Reply>, isAsked = false): Reply {
    const before = this.image
    if (records.length > 0) {
      this.image = applied(before, records)
      this.log.push(...records)
      this.#offset += BigInt(records.length)
    }
    if (this.#isTold) this.#say(`${what}: ${describe(before, this.image)}`)
    this.checks.changed(before, this.image, isAsked)
    return reply
  }

  #somePlace(): PartitionRef | undefined {
    const topic = this.#random.pick([...this.image.topics.values()])
    if (topic === undefined) return undefined
    return { topicId: topic.id, name: topic.name, index: this.#random.below(topic.partitions.size) }
  }

  #partition({ topicId, index }: PartitionRef): PartitionImage | undefined {
    return this.image.topics.get(topicId)?.partitions.get(index)
  }

  #someReplicas(): number[] {
    const left = [...BROKERS, 9]
    const count = 1 + this.#random.below(3)
    return Array.from({ length: count }, () => {
      const [id = 1] = left.splice(this.#random.below(left.length - (this.#random.chance(0.05) ? 0 : 1)), 1)
      return id
    })
  }

  #create(): void {
    const name = this.#random.pick(TOPICS) ?? 'a'
    const isPlaced = this.#random.chance(0.3)
    const configs = { 'min.insync.replicas': String(1 + this.#random.below(3)) }
    const topic = isPlaced
      ? requestedTopic(name, { assignments: [this.#someReplicas()], configs })
      : requestedTopic(name, {
          partitions: 1 + this.#random.below(3),
          factor: 1 + this.#random.below(4),
          configs,
        })
    const request = { topics: [topic], timeoutMs: 0, validateOnly: false }
    this.#commit(
      `create ${name}`,
      decideCreateTopics(this.image, request, { ...node, topicIds: [uuid(this.#ids++)] }),
    )
  }

  #delete(): void {
    const topics = [{ name: this.#random.pick(TOPICS) ?? 'a', topicId: uuid(0) }]
    this.#commit('delete', decideDeleteTopics(this.image, { topics, topicNames: [], timeoutMs: 0 }, node))
  }

  #grow(): void {
    const name = this.#random.pick(TOPICS) ?? 'a'
    const topics = [{ name, count: 1 + this.#random.below(4), assignments: null }]
    this.#commit(
      `grow ${name}`,
      decideCreatePartitions(this.image, { topics, timeoutMs: 0, validateOnly: false }, node),
    )
  }

  #reassign(ref: PartitionRef, replicas: number[] | null): number {
    const partitions = [{ partitionIndex: ref.index, replicas }]
    const topics = [{ name: ref.name, partitions }]
    const request = { timeoutMs: 0, allowReplicationFactorChange: true, topics }
    const reply = this.#commit(
      `reassign ${ref.name}-${ref.index} to ${replicas?.join(' ') ?? 'its original replicas'}`,
      decideAlterPartitionReassignments(this.image, request, node),
      replicas === null,
    )
    return reply.responses[0]?.partitions[0]?.errorCode ?? -1
  }

  #move(): void {
    const ref = this.#somePlace()
    if (ref === undefined) return
    const replicas = this.#someReplicas()
    if (this.#reassign(ref, replicas) === 0) this.checks.requested(ref, replicas)
  }

  #cancel(): void {
    const ref = this.#somePlace()
    if (ref === undefined) return
    const before = this.#partition(ref)
    if (this.#reassign(ref, null) !== 0 || before === undefined) return
    this.checks.requested(
      ref,
      before.replicas.filter((id) => !before.addingReplicas.includes(id)),
    )
  }

  #elect(electionType: number): void {
    const ref = this.#random.chance(0.3) ? undefined : this.#somePlace()
    const topicPartitions = ref === undefined ? null : [{ topic: ref.name, partitions: [ref.index] }]
    const request = { electionType, topicPartitions, timeoutMs: 0 }
    this.#commit(`elect ${electionType}`, decideElectLeaders(this.image, request, node), electionType === 1)
  }

  #set(name: string, value: string): void {
    const isBroker = this.#random.chance(0.3)
    const resourceName = isBroker ? '' : (this.#random.pick([...this.image.topics.values()])?.name ?? 'a')
    const isDeleted = this.#random.chance(0.2)
    const configs = [{ name, configOperation: isDeleted ? 1 : 0, value: isDeleted ? null : value }]
    const resources = [{ resourceType: isBroker ? 4 : 2, resourceName, configs }]
    this.#commit(
      `set ${name}=${value} of '${resourceName}'`,
      decideIncrementalAlterConfigs(this.image, { resources, validateOnly: false }, node),
    )
  }

  #setFeature(): void {
    const maxVersionLevel = this.#random.below(2)
    const feature = 'eligible.leader.replicas.version'
    const update = {
      feature,
      maxVersionLevel,
      allowDowngrade: true,
      upgradeType: maxVersionLevel === 1 ? 1 : 2,
    }
    const request = { timeoutMs: 0, featureUpdates: [update], validateOnly: false }
    const context = { ...node, apiVersion: 1, kraftVersion: 1 }
    this.#commit(`eligible leaders ${maxVersionLevel}`, decideUpdateFeatures(this.image, request, context))
  }

  #isRegistered({ id, epoch }: BrokerState): boolean {
    return this.image.brokers.get(id)?.epoch === epoch
  }

  #start(broker: BrokerState): void {
    if (broker.isUp) return
    broker.isUp = true
    broker.isLeaving = false
    broker.epoch = -1n
    this.#register(broker)
  }

  #register(broker: BrokerState): void {
    const { id } = broker
    const request = { ...registration(id, this.#ids++), logDirs: [uuid(broker.directory)] }
    const context = {
      clusterId: CLUSTER_ID,
      hasLiveSession: false,
      relaxesFlushing: this.#relaxesFlushing,
      ...node,
    }
    const decision = decideRegisterBroker(
      this.image,
      { ...request, previousBrokerEpoch: broker.cleanEpoch },
      { ...context, nextOffset: this.#offset },
    )
    broker.epoch = decision.reply.brokerEpoch ?? -1n
    broker.hasLost = false
    this.#commit(`register ${id}`, decision)
    broker.cleanEpoch = -1n
  }

  #beat(broker: BrokerState): void {
    const { id, epoch, isUp, isLeaving } = broker
    if (!isUp) return
    if (!this.#isRegistered(broker)) {
      this.#register(broker)
      return
    }
    const request = heartbeat(id, epoch, { shutDown: isLeaving })
    const reply = this.#commit(
      `heartbeat ${id}${isLeaving ? ', shutting down' : ''}`,
      decideBrokerHeartbeat(this.image, request, node),
    )
    if (reply.shouldShutDown !== true) return
    broker.isUp = false
    broker.cleanEpoch = epoch
  }

  #leave(broker: BrokerState): void {
    broker.isLeaving = broker.isUp
  }

  #kill(broker: BrokerState): void {
    if (!broker.isUp) return
    const losesTail = this.#relaxesFlushing && this.#random.chance(0.5)
    this.#say(`kill ${broker.id}${losesTail ? ', losing unsynced records' : ''}`)
    broker.isUp = false
    this.checks.died(broker)
    if (losesTail) this.#lose(broker)
  }

  #fence(broker: BrokerState): void {
    if (!broker.isUp || this.#random.chance(0.3)) this.#silence(broker)
  }

  #silence({ id, epoch }: BrokerState): void {
    const brokerEpoch = this.image.brokers.get(id)?.epoch ?? epoch
    this.#commit(`fence ${id}`, decideFenceBroker(this.image, { brokerId: id, brokerEpoch }, node))
  }

  #loseDisk(broker: BrokerState): void {
    this.#kill(broker)
    this.#say(`${broker.id} loses its disk`)
    broker.directory = this.#ids++
    broker.cleanEpoch = -1n
    this.#lose(broker)
  }

  #lose(broker: BrokerState): void {
    broker.hasLost = true
    this.checks.lost(broker)
  }

  #forget({ id, isUp }: BrokerState): void {
    if (isUp) return
    this.#commit(`unregister ${id}`, decideUnregisterBroker(this.image, { brokerId: id }, node))
  }

  #cordon(broker: BrokerState): void {
    if (!broker.isUp || !this.#isRegistered(broker)) return
    const cordonedLogDirs = this.#random.chance(0.5) ? [] : [uuid(broker.directory)]
    const request = { ...heartbeat(broker.id, broker.epoch), cordonedLogDirs }
    this.#commit(`cordon ${broker.id}`, decideBrokerHeartbeat(this.image, request, node))
  }

  /** A leader proposes to expand or shrink its ISR. */
  #propose(): void {
    const ref = this.#somePlace()
    const partition = ref === undefined ? undefined : this.#partition(ref)
    const leader = this.#brokers.get(partition?.leader ?? -1)
    if (ref === undefined || partition === undefined || leader === undefined) return
    const others = partition.replicas.filter((id) => id !== leader.id)
    const outside = others.filter((id) => !partition.isr.includes(id) && this.#isThere(id))
    const joins = this.#random.chance(0.7) ? outside.slice(0, 1 + this.#random.below(2)) : []
    const leaves = joins.length > 0 ? [] : others.filter((id) => partition.isr.includes(id)).slice(0, 1)
    if (joins.length + leaves.length > 0)
      this.#offer(ref, partition, leader, [...partition.isr.filter((id) => !leaves.includes(id)), ...joins])
  }

  #isThere(id: number): boolean {
    const broker = this.#brokers.get(id)
    const known = this.image.brokers.get(id)
    return (
      broker?.isUp === true && known?.epoch === broker.epoch && !known.fenced && !known.inControlledShutdown
    )
  }

  #offer(ref: PartitionRef, partition: PartitionImage, leader: BrokerState, isr: readonly number[]): void {
    if (!leader.isUp || !this.#isRegistered(leader) || !this.checks.proposes(ref, partition, isr)) return
    const newIsrWithEpochs = isr.map((brokerId) => ({
      brokerId,
      brokerEpoch: this.image.brokers.get(brokerId)?.epoch ?? -1n,
    }))
    const { leaderEpoch, partitionEpoch } = partition
    this.#underWay.push({
      ref,
      brokerId: leader.id,
      brokerEpoch: leader.epoch,
      requested: {
        partitionIndex: ref.index,
        leaderEpoch,
        partitionEpoch,
        newIsr: [],
        newIsrWithEpochs,
        leaderRecoveryState: 0,
      },
    })
  }

  /** Delivers one proposal, which may be delivered again later. */
  #deliverProposal(): void {
    const index = this.#random.below(this.#underWay.length)
    const proposal = this.#underWay[index]
    if (proposal === undefined) return
    if (this.#random.chance(0.8)) this.#underWay.splice(index, 1)
    const { ref, brokerId, brokerEpoch, requested } = proposal
    const request = { brokerId, brokerEpoch, topics: [{ topicId: ref.topicId, partitions: [requested] }] }
    const members = requested.newIsrWithEpochs.map((member) => member.brokerId).join(' ')
    const reply = this.#commit(
      `${brokerId} proposes isr ${members} of ${ref.name}-${ref.index} at ${requested.partitionEpoch}`,
      decideAlterPartition(this.image, request, node),
    )
    const code = reply.errorCode || (reply.topics[0]?.partitions[0]?.errorCode ?? 0)
    this.checks.answered(ref, requested, code)
  }

  /** Restarts the brokers and lets all followers catch up. Every reassignment must then complete. */
  #heal(): string | null {
    this.#say('heal the cluster')
    this.#underWay = []
    // Some brokers stay down permanently.
    const gone = [...this.#brokers.values()].filter(() => this.#random.chance(0.2))
    for (const broker of this.#brokers.values()) {
      if (broker.isLeaving || gone.includes(broker)) this.#kill(broker)
      if (!gone.includes(broker)) this.#start(broker)
    }
    for (const broker of gone) this.#silence(broker)
    for (let round = 0; round < HEALING_ROUNDS; round++) {
      for (const broker of this.#brokers.values()) this.#beat(broker)
      for (const topic of this.image.topics.values()) this.#healTopic(topic)
      if (this.checks.problem !== null) return this.checks.problem
    }
    return this.checks.unhealed(
      this.image,
      gone.map(({ id }) => id),
    )
  }

  #healTopic(topic: TopicImage): void {
    for (const [index] of topic.partitions) {
      const ref = { topicId: topic.id, name: topic.name, index }
      this.checks.forgets(ref)
      const partition = this.#partition(ref)
      const leader = this.#brokers.get(partition?.leader ?? -1)
      if (partition === undefined || leader === undefined) {
        // No replica with the data is left, so an operator accepts the loss.
        const topicPartitions = [{ topic: topic.name, partitions: [index] }]
        const request = { electionType: 1, topicPartitions, timeoutMs: 0 }
        this.#commit('unclean election', decideElectLeaders(this.image, request, node), true)
        continue
      }
      const alive = partition.replicas.filter((id) => partition.isr.includes(id) || this.#isThere(id))
      if (alive.length === partition.isr.length) continue
      this.#offer(ref, partition, leader, alive)
      while (this.#underWay.length > 0) this.#deliverProposal()
    }
  }
}

/** Describes the changes between two images. */
function describe(before: MetadataImage, after: MetadataImage): string {
  if (before === after) return 'nothing'
  const changes: string[] = []
  for (const topic of after.topics.values()) {
    for (const [index, partition] of topic.partitions) {
      if (before.topics.get(topic.id)?.partitions.get(index) === partition) continue
      const { leader, leaderEpoch, partitionEpoch, isr, replicas, addingReplicas, removingReplicas } =
        partition
      const eligible = partition.eligibleLeaderReplicas.join(' ')
      changes.push(
        `${keyOf({ topicId: topic.name, index })}@${partitionEpoch} leader ${leader}@${leaderEpoch} isr ${isr.join(' ')} replicas ${replicas.join(' ')} +${addingReplicas.join(' ')} -${removingReplicas.join(' ')} eligible ${eligible} last ${partition.lastKnownEligibleLeaderReplicas.join(' ')}`,
      )
    }
  }
  for (const broker of after.brokers.values()) {
    if (before.brokers.get(broker.id) === broker) continue
    changes.push(
      `broker ${broker.id}@${broker.epoch}${broker.fenced ? ' fenced' : ''}${broker.inControlledShutdown ? ' stops' : ''}`,
    )
  }
  return changes.join('; ') || 'something'
}
