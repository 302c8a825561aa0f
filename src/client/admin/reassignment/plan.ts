/**
 * Plans reassignments, as a pure function so that a plan can be shown before it is executed.
 *
 * Replicas that may stay keep their place and order, which minimizes copying. A new replica goes to the
 * broker with the fewest replicas, on a host that has none of the partition.
 * If the preferred leader must change, the broker that leads the fewest
 * partitions takes over.
 */
import { countHosts, type Hosts, NO_HOSTS, sharesHost } from '../../../common/hosts.ts'
import type { TopicMetadata } from '../../cluster.ts'

export interface PlacedPartition {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[]
}

export interface PartitionMove extends PlacedPartition {
  /** The new replica list, with the preferred leader first. */
  readonly target: readonly number[]
}

/** A partition has more replicas than there are eligible brokers, or hosts of such brokers. */
export class TooFewBrokers extends Error {}

export function placesOf(topics: readonly TopicMetadata[]): PlacedPartition[] {
  return topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, replicaNodes }) => ({
      topic: name ?? '',
      partition: partitionIndex,
      replicas: replicaNodes,
    })),
  )
}

/**
 * Moves every replica that fails `mayStay` to one of `candidates`, and omits the partitions that need no
 * change. `all` lists the cluster's partitions, to count each broker's load. Throws `TooFewBrokers`.
 */
export function planMoves(
  partitions: readonly PlacedPartition[],
  candidates: readonly number[],
  mayStay: (broker: number) => boolean,
  all: readonly PlacedPartition[],
  hosts: Hosts = NO_HOSTS,
): PartitionMove[] {
  const held = new Counts(all.flatMap(({ replicas }) => replicas))
  const led = new Counts(all.flatMap(({ replicas }) => replicas.slice(0, 1)))
  const moves: PartitionMove[] = []
  for (const placed of partitions) {
    const { topic, partition, replicas } = placed
    const staying = replicas.filter(mayStay)
    if (staying.length === replicas.length) continue
    const free = candidates.filter((broker) => !sharesHost(hosts, broker, staying))
    const left = staying.length + countHosts(hosts, free)
    if (left < replicas.length)
      throw new TooFewBrokers(
        `${topic}-${partition} has ${replicas.length} replicas, but only ${left} ${unitOf(hosts)} are left for them. Add a broker, or lower the factor with: sluice topic alter ${topic} --replication-factor N --execute`,
      )
    const added: number[] = []
    while (staying.length + added.length < replicas.length)
      added.push(held.addToLeast(free.filter((broker) => !sharesHost(hosts, broker, added))))
    const [leader = -1] = replicas
    // Keep the preferred leader if it stays. Otherwise pick the least loaded one among the candidates.
    const next = staying.includes(leader)
      ? leader
      : led.addToLeast([...added, ...staying.filter((broker) => candidates.includes(broker))])
    moves.push({ ...placed, target: [next, ...[...staying, ...added].filter((broker) => broker !== next)] })
  }
  return moves
}

/**
 * Gives each partition `factor` replicas, and omits those that have them. `candidates` may receive replicas, and
 * `rackOf` knows every broker. The preferred leader stays. Throws `TooFewBrokers`.
 */
export function planReplicationFactor(
  partitions: readonly PlacedPartition[],
  factor: number,
  brokers: {
    readonly candidates: readonly number[]
    readonly hosts?: Hosts
    rackOf(broker: number): string | null
  },
  all: readonly PlacedPartition[],
): PartitionMove[] {
  const { hosts = NO_HOSTS } = brokers
  const changing = partitions.filter(({ replicas }) => replicas.length !== factor)
  const kept = new Set(changing.map(({ topic, partition }) => `${partition} ${topic}`))
  // Followers that may be dropped count only once they are chosen.
  const held = new Counts(
    all.flatMap(({ topic, partition, replicas }) =>
      kept.has(`${partition} ${topic}`) && replicas.length > factor ? replicas.slice(0, 1) : replicas,
    ),
  )
  return changing.map((placed) => {
    const { topic, partition, replicas } = placed
    const isGrowing = replicas.length < factor
    const target = isGrowing ? [...replicas] : replicas.slice(0, 1)
    while (target.length < factor) {
      const isOnFreeHost = (broker: number): boolean => !sharesHost(hosts, broker, target)
      const others = replicas.filter((broker) => !target.includes(broker))
      // Lowering the factor must work for replicas that already share a host.
      const free = isGrowing ? brokers.candidates.filter(isOnFreeHost) : preferring(others, isOnFreeHost)
      if (free.length === 0)
        throw new TooFewBrokers(
          `${topic}-${partition} cannot have ${factor} replicas on ${target.length} available ${unitOf(hosts)}`,
        )
      const usable = preferring(free, (broker) => brokers.candidates.includes(broker))
      const racks = target.map((broker) => brokers.rackOf(broker))
      target.push(held.addToLeast(preferring(usable, (broker) => !racks.includes(brokers.rackOf(broker)))))
    }
    return { ...placed, target }
  })
}

function unitOf(hosts: Hosts): string {
  return hosts.size === 0 ? 'brokers' : 'hosts'
}

function preferring(brokers: readonly number[], isPreferred: (broker: number) => boolean): readonly number[] {
  return brokers.some(isPreferred) ? brokers.filter(isPreferred) : brokers
}

/** A counter per broker. */
class Counts {
  readonly #of = new Map<number, number>()

  constructor(brokers: readonly number[]) {
    for (const broker of brokers) this.#add(broker)
  }

  /** Increments and returns the first broker with the lowest count. */
  addToLeast(brokers: readonly number[]): number {
    const least = brokers.reduce((best, broker) => (this.#count(broker) < this.#count(best) ? broker : best))
    this.#add(least)
    return least
  }

  #count(broker: number): number {
    return this.#of.get(broker) ?? 0
  }

  #add(broker: number): void {
    this.#of.set(broker, this.#count(broker) + 1)
  }
}
