/**
 * The goal that evens out preferred leaders, which copies nothing: first within each topic, then over all of them.
 *
 * In a busy cluster a leader counts by its traffic. A topic with a busy partition is left to the totals, because its
 * leader counts say little about its load. A gathered topic does not count, because its broker's work decides where it is.
 */
import { type ClusterModel, type ModelBroker, type ModelPartition, TOLERANCE } from '../model.ts'
import { level } from './level.ts'

/** In a busy cluster, traffic makes up this many parts of a broker's leader load, and the leader count one. */
const TRAFFIC_WEIGHT = 3
/** From this weight on, a partition counts more for its traffic than for itself. */
const BUSY_WEIGHT = 2

const leaderOf = ({ replicas }: ModelPartition): number => replicas[0] as number

const isMovable = ({ facts }: ModelPartition): boolean => facts.mobility === 'any' && !facts.isGathered

function add(sums: Map<number, number> | undefined, id: number, change: number): void {
  sums?.set(id, (sums.get(id) ?? 0) + change)
}

class Leaderships {
  /** The leader counts by broker id of each quiet topic with several partitions. */
  readonly topicCounts = new Map<string, Map<number, number>>()
  readonly #model: ClusterModel
  readonly #weightPerByte: number
  readonly #loads = new Map<number, number>()

  constructor(model: ClusterModel) {
    const { limits } = model
    const partitions = model.partitions.filter(({ facts }) => !facts.isGathered)
    const traffic = partitions.reduce((sum, { facts }) => sum + facts.bytesInPerSecond, 0)
    this.#model = model
    this.#weightPerByte =
      traffic < limits.trafficBytesPerSecondMin ? 0 : (TRAFFIC_WEIGHT * partitions.length) / traffic
  }

  *load(): Generator<void, void> {
    for (const [topicId, partitions] of this.#model.topics) {
      if (partitions[0]?.facts.isGathered) continue
      if (partitions.length > 1 && partitions.every((partition) => this.weightOf(partition) < BUSY_WEIGHT))
        this.topicCounts.set(topicId, new Map())
      for (const partition of partitions) this.#count(partition, 1)
      yield
    }
  }

  weightOf({ facts }: ModelPartition): number {
    return 1 + this.#weightPerByte * facts.bytesInPerSecond
  }

  loadOf({ facts }: ModelBroker): number {
    return this.#loads.get(facts.id) ?? 0
  }

  /** Whether the leaders of the partition's topic are spread at least as evenly after the transfer. */
  keepsSpread(partition: ModelPartition, toId: number): boolean {
    const counts = this.topicCounts.get(partition.facts.topicId)
    return counts === undefined || (counts.get(toId) ?? 0) < (counts.get(leaderOf(partition)) ?? 0)
  }

  /** Each partition goes to the leader of the next, and the last one to `to`. Returns false for an empty chain. */
  transfer(chain: readonly ModelPartition[], to: ModelBroker): boolean {
    for (const [index, partition] of chain.entries()) {
      const next = chain[index + 1]
      this.#count(partition, -1)
      this.#model.prefer(partition, next === undefined ? to.facts.id : leaderOf(next))
      this.#count(partition, 1)
    }
    return chain.length > 0
  }

  #count(partition: ModelPartition, sign: 1 | -1): void {
    add(this.#loads, leaderOf(partition), sign * this.weightOf(partition))
    add(this.topicCounts.get(partition.facts.topicId), leaderOf(partition), sign)
  }
}

export function* evenLeaders(model: ClusterModel): Generator<void, void> {
  if (!model.limits.movesLeaders) return
  const leaderships = new Leaderships(model)
  yield* leaderships.load()
  yield* evenEachTopic(model, leaderships)
  yield* evenTotals(model, leaderships)
}

function* evenEachTopic(model: ClusterModel, leaderships: Leaderships): Generator<void, void> {
  for (const [topicId, counts] of leaderships.topicCounts) {
    const partitions = model.topics.get(topicId) ?? []
    const loadOf = ({ facts }: ModelBroker): number => counts.get(facts.id) ?? 0
    yield
    yield* level(model, {
      loadOf,
      tieBreak: (broker) => leaderships.loadOf(broker),
      startAbove: TOLERANCE * model.mean(loadOf),
      stopAt: 1,
      step(from, to) {
        const candidates = ledBy(from, partitions)
        const direct = candidates.find(({ replicas }) => replicas.includes(to.facts.id))
        const chain = direct ? [direct] : chainOf(candidates, passableTo(model, to, partitions), () => true)
        return leaderships.transfer(chain, to)
      },
    })
  }
}

function* evenTotals(model: ClusterModel, leaderships: Leaderships): Generator<void, void> {
  const loadOf = (broker: ModelBroker): number => leaderships.loadOf(broker)
  const weightOf = (partition: ModelPartition): number => leaderships.weightOf(partition)
  const meanLoad = model.mean(loadOf)
  yield* level(model, {
    loadOf,
    startAbove: TOLERANCE * meanLoad,
    stopAt: (TOLERANCE * meanLoad) / 2,
    step(from, to) {
      const difference = loadOf(from) - loadOf(to)
      const error = (partition: ModelPartition): number => Math.abs(difference / 2 - weightOf(partition))
      const mayTake = (partition: ModelPartition): boolean =>
        partition.replicas.includes(to.facts.id) && leaderships.keepsSpread(partition, to.facts.id)
      const candidates = ledBy(from, from.partitions).filter((one) => weightOf(one) < 0.75 * difference)

      let best: ModelPartition | null = null
      for (const partition of candidates)
        if (mayTake(partition) && (best === null || error(partition) < error(best))) best = partition
      if (best !== null) return leaderships.transfer([best], to)

      const chain = chainOf(
        candidates,
        passableTo(model, to, to.partitions.filter(mayTake)),
        (first, second) =>
          weightOf(first) === weightOf(second) && leaderships.keepsSpread(first, leaderOf(second)),
      )
      return leaderships.transfer(chain, to)
    },
  })
}

function ledBy({ facts }: ModelBroker, partitions: readonly ModelPartition[]): ModelPartition[] {
  return partitions.filter((one) => leaderOf(one) === facts.id && isMovable(one))
}

/** By broker id, one of `partitions` that the broker leads and can pass on to `to`. */
function passableTo(
  model: ClusterModel,
  to: ModelBroker,
  partitions: readonly ModelPartition[],
): Map<number, ModelPartition> {
  const passable = new Map<number, ModelPartition>()
  for (const partition of partitions) {
    const isAvailable = model.broker(leaderOf(partition)).facts.state === 'available'
    if (isAvailable && isMovable(partition) && partition.replicas.indexOf(to.facts.id) > 0)
      passable.set(leaderOf(partition), partition)
  }
  return passable
}

/**
 * For two brokers that share no suitable partition: one of `candidates` that a third broker can lead, and one that this
 * broker passes on in return. Empty if there is no such pair.
 */
function chainOf(
  candidates: readonly ModelPartition[],
  passable: ReadonlyMap<number, ModelPartition>,
  isSuitable: (first: ModelPartition, second: ModelPartition) => boolean,
): ModelPartition[] {
  for (const first of candidates)
    for (const id of first.replicas.slice(1)) {
      const second = passable.get(id)
      if (second !== undefined && isSuitable(first, second)) return [first, second]
    }
  return []
}
