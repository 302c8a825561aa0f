/**
 * Groups of kafkajs consumers, and the producer of their topic. Two partitions have records before the groups join, one stays
 * empty for a while, and others are added.
 *
 * Several faults may crash a kafkajs consumer, but the loss of one node must not. So some seeds begin with only that fault.
 */
import { ClientError } from '../../../../client/index.ts'
import { Admin, type Cluster, ONCE, Producer } from '../../../../client/internal.ts'
import { coordinatorPartition } from '../../../../coordination/coordinator-partition.ts'
import type { SeededRandom } from '../../../../runtime/seeded-random.ts'
import { awaitFullIsr } from '../../../final-state.ts'
import type { GroupPhase, KafkajsGroupHistory, PlacedRecord } from '../../../kafkajs-group-history.ts'
import { currentAssignment } from '../../../nemesis/partition-copies.ts'
import type { Simulation } from '../../../simulation.ts'
import type { Balancer } from '../../balancer.ts'
import { OFFSETS } from '../../topics.ts'
import type { Workload } from '../../workload.ts'
import { Group } from './group.ts'
import { GroupOperator } from './operator.ts'

export const TOPIC = 'events'
const PARTITIONS = 3
const PARTITIONS_MAX = 5
const GROUP_IDS = [['billing'], ['billing'], ['billing', 'shipping']] as const
const CLIENT = { retryMs: 60_000, requestTimeoutMs: 2_000, connectTimeoutMs: 1_000 }
const PADDING_BYTES = [0, 100, 400, 2_000] as const
const WRITE_MS_MAX = 500
const CHANGES = [
  'restart',
  'restart',
  'grow',
  'grow',
  'freeze',
  'own pause',
  'pause',
  'rewind',
  'rewind',
] as const
const CHANGE_MS_MAX = 6_000
const PAUSE_MS_MAX = 4_000
const POLL_MS = 200
const FROM_BEGINNING_SHARE = 0.5
/** Of the seeds that also have a group that starts at the end and never commits. */
const FEED_SHARE = 0.5
const COORDINATOR_LOSS_SHARE = 0.4
/** A smaller cluster cannot spare a node. */
const NODES_MIN = 3

export class KafkajsGroups implements Workload {
  readonly name = 'kafkajs groups'
  readonly isConsumer = true
  readonly #simulation: Simulation
  readonly #random: SeededRandom
  readonly #cluster: Cluster
  readonly #producer: Producer
  readonly #operator: GroupOperator
  readonly #groups: readonly Group[]
  /** The partitions that the producer keeps writing to. */
  readonly #begun = new Set([0])
  #partitionCount = PARTITIONS
  #sentCount = 0
  #isWriting = true
  #writing: Promise<void> | null = null
  #consuming: Promise<unknown> | null = null

  constructor(simulation: Simulation, history: KafkajsGroupHistory, balancer: Balancer | null = null) {
    this.#simulation = simulation
    this.#random = simulation.random.stream('kafkajs groups')
    this.#cluster = simulation.client(TOPIC, CLIENT)
    this.#producer = new Producer(balancer?.client('writer', CLIENT) ?? this.#cluster)
    this.#operator = new GroupOperator(simulation)
    const onJoining = (): void => this.#beginPartition()
    const fromBeginning = this.#random.chance(FROM_BEGINNING_SHARE)
    const options = { topic: TOPIC, balancer, onJoining }
    const groups = this.#random
      .pick(GROUP_IDS)
      .map((id) => new Group(simulation, { ...options, id, fromBeginning }))
    if (this.#random.chance(FEED_SHARE))
      groups.push(new Group(simulation, { ...options, id: 'feed', fromBeginning: false, autoCommit: false }))
    this.#groups = groups
    history.groups.push(...this.#groups.map((group) => group.history))
  }

  async prepare(topics: readonly string[]): Promise<void> {
    const topic = { name: TOPIC, partitions: PARTITIONS, replicationFactor: -1, configs: {} }
    await new Admin(this.#cluster).createTopics([topic], ONCE)
    await Promise.all([0, 0, 1].map((partition) => this.#send(partition)))
    if (this.#simulation.nodes.length < NODES_MIN || !this.#random.chance(COORDINATOR_LOSS_SHARE)) return

    const awaitHealthy = () => awaitFullIsr(this.#simulation, this.#cluster, [...topics, TOPIC, OFFSETS.name])
    this.#start()
    await this.#until(() => this.#arePromisedRecords && this.#groups.every(({ isReading }) => isReading))
    await awaitHealthy()
    await this.#during('planned', () => this.#deploy())
    await this.#loseCoordinator()
    await awaitHealthy()
  }

  async run(isOver: () => boolean): Promise<void> {
    const { clock } = this.#cluster.world
    this.#start()
    while (!isOver()) {
      const dueMs = clock.monotonicMs() + this.#random.between(0, CHANGE_MS_MAX)
      await this.#until(() => isOver() || clock.monotonicMs() >= dueMs)
      // A rebalance during `awaitProgress` would hide a consumer that is stuck.
      if (!isOver() && this.#groups.every(({ phase }) => phase === 'any faults')) await this.#change()
    }

    await this.#operator.resumeAll()
    await this.#until(() => this.#arePromisedRecords)
    this.#isWriting = false
    await this.#writing
    const lastRecords = await this.#sendToAll()
    await Promise.all(this.#groups.map((group) => group.stopAfter(lastRecords)))
    await this.#consuming
  }

  /** Resolves when each group has passed a new record of every partition. */
  awaitProgress(): Promise<void> {
    return this.#during('majority serves', () => this.#operator.resumeAll().then(() => this.#awaitCommits()))
  }

  async #during(phase: GroupPhase, work: () => Promise<void>): Promise<void> {
    for (const group of this.#groups) group.phase = phase
    await work()
    for (const group of this.#groups) group.phase = 'any faults'
  }

  async #awaitCommits(): Promise<void> {
    await this.#until(() => this.#arePromisedRecords)
    const records = await this.#sendToAll()
    await this.#until(() => this.#groups.every((group) => records.every((one) => group.hasPassed(one))))
  }

  get #arePromisedRecords(): boolean {
    return this.#groups.every(({ isPromisedRecords }) => isPromisedRecords)
  }

  #start(): void {
    this.#consuming ??= Promise.all(this.#groups.map((group) => group.run()))
    this.#writing ??= this.#write()
  }

  async #deploy(): Promise<void> {
    await this.#awaitCommits()
    for (const group of this.#groups) group.restartMember()
    await this.#awaitCommits()
    await this.#until(() => this.#groups.every(({ isReading }) => isReading))
  }

  async #loseCoordinator(): Promise<void> {
    const { nodes, transcript } = this.#simulation
    const index = coordinatorPartition(this.#random.pick(this.#groups).history.id, OFFSETS.partitions)
    const node = this.#simulation.node(currentAssignment(nodes, `${OFFSETS.name}-${index}`)?.leader ?? -1)
    const isKilled = this.#random.chance(0.5)
    transcript.note(TOPIC, `${isKilled ? 'kills' : 'stops'} the coordinator ${node.host}`)

    await this.#during(isKilled ? 'one node lost' : 'planned', async () => {
      if (isKilled) node.kill()
      else await node.stop()
      await this.#awaitCommits()
    })
    await node.start()
  }

  async #change(): Promise<void> {
    const group = this.#random.pick(this.#groups)
    switch (this.#random.pick(CHANGES)) {
      case 'restart':
        return group.restartMember()
      case 'grow':
        return await this.#grow()
      case 'freeze':
        return group.freezeMember()
      case 'own pause':
        return await group.pauseMembers()
      case 'pause':
        await this.#operator.pause(group.history.id)
        this.#beginPartition()
        await this.#cluster.pause(this.#random.between(0, PAUSE_MS_MAX))
        return await this.#operator.resumeAll()
      case 'rewind': {
        const target = group.pickRewindTarget()
        if (target !== null) await this.#operator.rewind(group.history, target)
      }
    }
  }

  async #grow(): Promise<void> {
    if (this.#partitionCount === PARTITIONS_MAX) return
    const count = this.#partitionCount + 1
    const grow = () => new Admin(this.#cluster).createPartitions([{ topic: TOPIC, count }], ONCE)
    try {
      await this.#cluster.retrying(grow)
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      // That error shows that an earlier attempt has succeeded.
      if (error.code !== 'INVALID_PARTITIONS') return
    }
    this.#simulation.transcript.note(TOPIC, `has ${count} partitions`)
    this.#partitionCount = count
    this.#beginPartition(count - 1)
  }

  /** Resumes the writes to a partition without a commit, at a moment when a consumer without a start offset would skip them. */
  #beginPartition(partition = this.#random.below(this.#partitionCount)): void {
    if (!this.#isWriting || this.#begun.has(partition) || !this.#arePromisedRecords) return
    this.#begun.add(partition)
    void this.#send(partition)
  }

  async #write(): Promise<void> {
    while (this.#isWriting) {
      await this.#cluster.pause(this.#random.between(0, WRITE_MS_MAX))
      // A partition without a leader must not hold up the others.
      void this.#send(this.#random.pick([...this.#begun]))
    }
  }

  async #sendToAll(): Promise<PlacedRecord[]> {
    const sendUntilAcknowledged = async (partition: number): Promise<PlacedRecord> => {
      this.#begun.add(partition)
      for (;;) {
        const record = await this.#send(partition)
        if (record !== null) return record
        await this.#cluster.pause(POLL_MS)
      }
    }
    return await Promise.all(
      Array.from({ length: this.#partitionCount }, (_, index) => sendUntilAcknowledged(index)),
    )
  }

  /** Returns null if the record is not acknowledged. */
  async #send(partition: number): Promise<PlacedRecord | null> {
    const label = `${TOPIC}:${this.#sentCount++}`
    const value = `${label} ${'.'.repeat(this.#random.pick(PADDING_BYTES))}`
    const recipients = this.#groups.filter(({ isPromisedRecords }) => isPromisedRecords)
    try {
      const { offset } = await this.#producer.send(TOPIC, { partition, value })
      // The acknowledgement of a duplicate may lack the offset.
      if (offset < 0) return null
      for (const { history } of recipients) history.promised.push({ partition, offset, label })
      for (const { history, excludesRecords } of this.#groups)
        if (excludesRecords) history.excluded.push({ partition, offset, label })
      return { partition, offset, label }
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      return null
    }
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) await this.#cluster.pause(POLL_MS)
  }
}
