/** The goals that even out load: the number of replicas, their bytes, and the traffic of leaders. */
import {
  type ClusterModel,
  closestInSize,
  type ModelBroker,
  type ModelPartition,
  TOLERANCE,
} from '../model.ts'
import { level } from './level.ts'

const countOf = (broker: ModelBroker): number => broker.partitions.length
const bytesOf = (broker: ModelBroker): number => broker.replicaBytes

/** How many of the emptier broker's smallest partitions are tried for a swap. */
const SWAP_CANDIDATES = 8
/** In a busy cluster, traffic makes up this many parts of a broker's leader load, and the leader count one. */
const TRAFFIC_WEIGHT = 3

/** Chooses partitions whose sizes also even out the bytes, so that they need not move again. */
export function* evenReplicaCounts(model: ClusterModel): Generator<void, void> {
  const [meanCount, meanBytes] = [model.mean(countOf), model.mean(bytesOf)]
  yield* level(model, {
    loadOf: countOf,
    startAbove: TOLERANCE * meanCount,
    stopAt: 1,
    step(from, to) {
      const missingBytes = Math.max(0, meanBytes - to.replicaBytes) / Math.max(1, meanCount - countOf(to))
      const partition = closestInSize(from, missingBytes, (one) => model.mayMove(one, from, to))
      if (partition !== null) model.move(partition, from, to, 'replica count')
      return partition !== null
    },
  })
}

/** Swaps a large partition for a small one, which keeps the counts. */
export function* evenBytes(model: ClusterModel): Generator<void, void> {
  const meanBytes = model.mean(bytesOf)
  const { bytesDifferenceMin } = model.limits
  const isFree = (partition: ModelPartition, from: ModelBroker, to: ModelBroker): boolean =>
    partition.facts.mobility === 'any' && model.mayMove(partition, from, to)
  yield* level(model, {
    loadOf: bytesOf,
    startAbove: Math.max(bytesDifferenceMin, TOLERANCE * meanBytes),
    stopAt: Math.max(bytesDifferenceMin, TOLERANCE * meanBytes) / 2,
    step(from, to) {
      const difference = from.replicaBytes - to.replicaBytes
      // Going past the mean would have to be undone by another swap.
      const wantedBytes = Math.min(
        difference / 2,
        Math.max(from.replicaBytes - meanBytes, meanBytes - to.replicaBytes),
      )
      let tried = 0
      for (const small of to.partitions) {
        if (!isFree(small, to, from)) continue
        const isWorthwhile = (large: ModelPartition): boolean => {
          const gain = large.facts.sizeBytes - small.facts.sizeBytes
          // The gain must be at least a fifth of what is copied, and must not merely exchange the two loads.
          return (
            5 * gain > large.facts.sizeBytes + small.facts.sizeBytes &&
            gain < 0.75 * difference &&
            isFree(large, from, to)
          )
        }
        const large = closestInSize(from, small.facts.sizeBytes + wantedBytes, isWorthwhile)
        if (large !== null) {
          model.move(large, from, to, 'bytes')
          model.move(small, to, from, 'bytes')
          return true
        }
        if (++tried === SWAP_CANDIDATES) break
      }
      return false
    },
  })
}

/** Changes preferred leaders, which copies nothing. */
export function* evenLeaders(model: ClusterModel): Generator<void, void> {
  if (!model.limits.movesLeaders) return
  const traffic = model.partitions.reduce((sum, { facts }) => sum + facts.bytesInPerSecond, 0)
  const perByte =
    traffic < model.limits.trafficBytesPerSecondMin ? 0 : (TRAFFIC_WEIGHT * model.partitions.length) / traffic
  const weightOf = ({ facts }: ModelPartition): number => 1 + perByte * facts.bytesInPerSecond
  const loads = new Map<number, number>()
  const add = (id: number, weight: number): void => void loads.set(id, (loads.get(id) ?? 0) + weight)
  for (const partition of model.partitions) add(partition.replicas[0] as number, weightOf(partition))
  const loadOf = (broker: ModelBroker): number => loads.get(broker.facts.id) ?? 0
  const meanLoad = model.mean(loadOf)
  const transfer = (partition: ModelPartition, toId: number): void => {
    add(partition.replicas[0] as number, -weightOf(partition))
    add(toId, weightOf(partition))
    model.prefer(partition, toId)
  }
  yield* level(model, {
    loadOf,
    startAbove: TOLERANCE * meanLoad,
    stopAt: (TOLERANCE * meanLoad) / 2,
    step(from, to) {
      const difference = loadOf(from) - loadOf(to)
      const error = (partition: ModelPartition): number => Math.abs(difference / 2 - weightOf(partition))
      const candidates = from.partitions.filter(
        (partition) =>
          partition.replicas[0] === from.facts.id &&
          partition.facts.mobility === 'any' &&
          weightOf(partition) < 0.75 * difference,
      )
      let best: ModelPartition | null = null
      for (const partition of candidates)
        if (partition.replicas.includes(to.facts.id) && (best === null || error(partition) < error(best)))
          best = partition
      const chain = best === null ? chainOf(model, candidates, to, weightOf) : [best]
      // The second partition's leader takes the first one.
      for (const [index, partition] of chain.entries())
        transfer(partition, chain[index + 1]?.replicas[0] ?? to.facts.id)
      return chain.length > 0
    },
  })
}

/**
 * For two brokers that share no suitable partition: one of `candidates` that a third broker can lead, and one of the
 * same weight that this broker can pass on to `to`. Empty if there is no such pair.
 */
function chainOf(
  model: ClusterModel,
  candidates: readonly ModelPartition[],
  to: ModelBroker,
  weightOf: (partition: ModelPartition) => number,
): ModelPartition[] {
  const available = new Set(model.available.map(({ facts }) => facts.id))
  const passable = new Map<number, ModelPartition>()
  for (const partition of to.partitions) {
    const leaderId = partition.replicas[0] as number
    if (leaderId !== to.facts.id && available.has(leaderId) && partition.facts.mobility === 'any')
      passable.set(leaderId, partition)
  }
  for (const first of candidates)
    for (const id of first.replicas.slice(1)) {
      const second = passable.get(id)
      if (second !== undefined && weightOf(second) === weightOf(first)) return [first, second]
    }
  return []
}
