/** The balancer's working copy of the cluster. Goals move replicas in it, and the plan is the difference to the start. */
import { binarySearch } from '../../common/collections/binary-search.ts'

export interface BrokerFacts {
  readonly id: number
  readonly rack: string | null
  /** Absent if the broker declares none. */
  readonly hostId?: string | undefined
  /** Only an `available` broker receives replicas or leaderships. A `lost` one has been away for too long. */
  readonly state: 'available' | 'unavailable' | 'lost'
  /** Over all log directories, including other users of the disks. The capacity is infinite if it is unknown. */
  readonly capacityBytes: number
  readonly usedBytes: number
  /** It refuses producers, and has left the ISRs. */
  readonly isFull?: boolean
}

export interface PartitionFacts {
  readonly topicId: string
  readonly partition: number
  /** The preferred leader comes first. */
  readonly replicas: readonly number[]
  readonly sizeBytes: number
  readonly bytesInPerSecond: number
  /** `repair`: only replicas on lost or full brokers may move. `essential`: not for bytes or traffic, as after a recent move. */
  readonly mobility: 'none' | 'repair' | 'essential' | 'any'
  /** Its topic's leaders follow its writers (`gathering.ts`). */
  readonly isGathered?: boolean
}

export type MoveReason =
  'lost broker' | 'host' | 'rack' | 'disk' | 'topic spread' | 'replica count' | 'bytes' | 'leader'

export interface ModelPartition {
  readonly facts: PartitionFacts
  readonly replicas: number[]
  /** The first goal that changed the partition. */
  reason: MoveReason | null
  /** Orders partitions of equal size so that neighbours belong to different topics. */
  readonly shuffle: number
}

export interface ModelBroker {
  readonly facts: BrokerFacts
  /** By size, ascending. */
  readonly partitions: ModelPartition[]
  /** The number of replicas by topic id. */
  readonly topicCounts: Map<string, number>
  replicaBytes: number
  usedBytes: number
}

export interface BalancerLimits {
  /** A fuller disk is relieved. */
  readonly diskShareMax: number
  /** False while the reported usage may still include replicas that have moved away. */
  readonly relievesDisks: boolean
  /** Brokers that differ by fewer bytes are even, because segments come and go in such steps. */
  readonly bytesDifferenceMin: number
  /** Below this total, leaders are balanced by count. */
  readonly trafficBytesPerSecondMin: number
  readonly movesLeaders: boolean
}

/** A disk is relieved to one margin below the limit, and is filled to two margins below, so that nothing moves back. */
export const DISK_MARGIN = 0.05
/** The difference, as a share of the mean, at which a goal starts to act. */
export const TOLERANCE = 0.1

/** A goal yields between steps, so that its host can run it in slices. */
export type Goal = (model: ClusterModel) => Generator<void, void>

function bySize(a: ModelPartition, b: ModelPartition): number {
  return a.facts.sizeBytes - b.facts.sizeBytes || a.shuffle - b.shuffle
}

export class ClusterModel {
  readonly limits: BalancerLimits
  readonly brokers: ReadonlyMap<number, ModelBroker>
  readonly available: readonly ModelBroker[]
  readonly partitions: ModelPartition[] = []
  /** The partitions by topic id. */
  readonly topics = new Map<string, ModelPartition[]>()
  changeCount = 0

  constructor(brokers: readonly BrokerFacts[], limits: BalancerLimits) {
    this.limits = limits
    this.brokers = new Map(
      brokers.map((facts) => [
        facts.id,
        { facts, partitions: [], topicCounts: new Map(), replicaBytes: 0, usedBytes: facts.usedBytes },
      ]),
    )
    this.available = [...this.brokers.values()].filter(({ facts }) => facts.state === 'available')
  }

  /** Every replica must be on one of the model's brokers. */
  *load(partitions: Iterable<PartitionFacts>): Generator<void, void> {
    for (const facts of partitions) {
      const shuffle = Math.imul(this.partitions.length + 1, 0x9e3779b1)
      const partition = { facts, replicas: [...facts.replicas], reason: null, shuffle }
      this.partitions.push(partition)
      if (!this.topics.has(facts.topicId)) this.topics.set(facts.topicId, [])
      this.topics.get(facts.topicId)?.push(partition)
      for (const broker of facts.replicas.map((id) => this.broker(id))) {
        broker.partitions.push(partition)
        broker.replicaBytes += facts.sizeBytes
        addTopicCount(broker, facts.topicId, 1)
      }
      yield
    }
    for (const broker of this.brokers.values()) {
      broker.partitions.sort(bySize)
      yield
    }
  }

  broker(id: number): ModelBroker {
    const broker = this.brokers.get(id)
    if (broker === undefined) throw new Error(`The balancer's model lacks broker ${id}`)
    return broker
  }

  /** Whether another replica of the partition than the one on `from` is in the broker's rack. */
  sharesRack(partition: ModelPartition, from: ModelBroker, { facts: { rack } }: ModelBroker): boolean {
    return (
      rack !== null &&
      partition.replicas.some((id) => id !== from.facts.id && this.broker(id).facts.rack === rack)
    )
  }

  /** The same for the broker's host. */
  sharesHost(partition: ModelPartition, from: ModelBroker, { facts: { hostId } }: ModelBroker): boolean {
    return (
      hostId !== undefined &&
      partition.replicas.some((id) => id !== from.facts.id && this.broker(id).facts.hostId === hostId)
    )
  }

  /** Whether `to` and its host lack the partition once it has left `from`, and `to` stays `margins` below the disk limit. */
  accepts(partition: ModelPartition, from: ModelBroker, to: ModelBroker, margins: number): boolean {
    if (partition.replicas.includes(to.facts.id) || this.sharesHost(partition, from, to)) return false
    const bytesMax = to.facts.capacityBytes * (this.limits.diskShareMax - margins * DISK_MARGIN)
    return to.usedBytes + partition.facts.sizeBytes <= bytesMax
  }

  /** Whether the move keeps what the goals for racks and disks have achieved. */
  mayMove(partition: ModelPartition, from: ModelBroker, to: ModelBroker): boolean {
    const { mobility } = partition.facts
    const isPinned = mobility === 'none' || (mobility === 'repair' && from.facts.isFull !== true)
    if (isPinned || !this.accepts(partition, from, to, 2)) return false
    return !this.sharesRack(partition, from, to) || this.sharesRack(partition, from, from)
  }

  /** The new replica takes the place of the old one in the list. */
  move(partition: ModelPartition, from: ModelBroker, to: ModelBroker, reason: MoveReason): void {
    const { topicId, sizeBytes } = partition.facts
    partition.replicas[partition.replicas.indexOf(from.facts.id)] = to.facts.id
    from.partitions.splice(from.partitions.indexOf(partition, firstOfSize(from, sizeBytes)), 1)
    to.partitions.splice(
      firstWhere(to, (other) => bySize(other, partition) >= 0),
      0,
      partition,
    )
    addTopicCount(from, topicId, -1)
    addTopicCount(to, topicId, 1)
    from.replicaBytes -= sizeBytes
    from.usedBytes -= sizeBytes
    to.replicaBytes += sizeBytes
    to.usedBytes += sizeBytes
    this.#changed(partition, reason)
  }

  prefer(partition: ModelPartition, leader: number): void {
    partition.replicas.unshift(...partition.replicas.splice(partition.replicas.indexOf(leader), 1))
    this.#changed(partition, 'leader')
  }

  #changed(partition: ModelPartition, reason: MoveReason): void {
    partition.reason ??= reason
    this.changeCount++
  }

  /** Over the available brokers. */
  mean(load: (broker: ModelBroker) => number): number {
    return this.available.reduce((sum, broker) => sum + load(broker), 0) / Math.max(1, this.available.length)
  }
}

export function topicCount({ topicCounts }: ModelBroker, topicId: string): number {
  return topicCounts.get(topicId) ?? 0
}

function addTopicCount(broker: ModelBroker, topicId: string, change: number): void {
  broker.topicCounts.set(topicId, topicCount(broker, topicId) + change)
}

/** Whether the partition's topic is spread at least as evenly after the move. */
export function keepsSpread({ facts }: ModelPartition, from: ModelBroker, to: ModelBroker): boolean {
  return topicCount(to, facts.topicId) < topicCount(from, facts.topicId)
}

function firstWhere({ partitions }: ModelBroker, holds: (partition: ModelPartition) => boolean): number {
  return binarySearch(partitions.length, (index) => holds(partitions[index] as ModelPartition))
}

function firstOfSize(broker: ModelBroker, sizeBytes: number): number {
  return firstWhere(broker, ({ facts }) => facts.sizeBytes >= sizeBytes)
}

/** The broker's acceptable partition whose size is closest to `sizeBytes`. */
export function closestInSize(
  broker: ModelBroker,
  sizeBytes: number,
  isAcceptable: (partition: ModelPartition) => boolean,
): ModelPartition | null {
  const { partitions } = broker
  let above = firstOfSize(broker, sizeBytes)
  let below = above - 1
  const distance = (index: number): number =>
    Math.abs((partitions[index]?.facts.sizeBytes ?? Number.POSITIVE_INFINITY) - sizeBytes)
  while (below >= 0 || above < partitions.length) {
    const partition = partitions[distance(above) <= distance(below) ? above++ : below--] as ModelPartition
    if (isAcceptable(partition)) return partition
  }
  return null
}
