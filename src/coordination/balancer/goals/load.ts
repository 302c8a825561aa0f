/** The goals that even out load: the replicas of each topic, the number of all replicas, and their bytes. */
import {
  type ClusterModel,
  closestInSize,
  keepsSpread,
  type ModelBroker,
  type ModelPartition,
  TOLERANCE,
  topicCount,
} from '../model.ts'
import { level } from './level.ts'

const countOf = (broker: ModelBroker): number => broker.partitions.length
const bytesOf = (broker: ModelBroker): number => broker.replicaBytes

/** How many of the emptier broker's smallest partitions are tried for a swap. */
const SWAP_CANDIDATES = 8

/** Even totals are not enough: a topic on few brokers is limited by them, and is unavailable without them. */
export function* spreadTopics(model: ClusterModel): Generator<void, void> {
  for (const [topicId, partitions] of model.topics) {
    yield
    if (partitions.length === 1) continue
    const loadOf = (broker: ModelBroker): number => topicCount(broker, topicId)
    const typicalBytes = partitions.reduce((sum, { facts }) => sum + facts.sizeBytes, 0) / partitions.length
    yield* level(model, {
      loadOf,
      tieBreak: countOf,
      startAbove: TOLERANCE * model.mean(loadOf),
      stopAt: 1,
      step(from, to) {
        const isMovable = (one: ModelPartition): boolean =>
          one.facts.topicId === topicId && model.mayMove(one, from, to)
        const partition = closestInSize(from, typicalBytes, isMovable)
        if (partition !== null) model.move(partition, from, to, 'topic spread')
        return partition !== null
      },
    })
  }
}

/** Chooses partitions whose sizes also even out the bytes, so that they need not move again. */
export function* evenReplicaCounts(model: ClusterModel): Generator<void, void> {
  const meanCount = model.mean(countOf)
  const meanBytes = model.mean(bytesOf)
  yield* level(model, {
    loadOf: countOf,
    startAbove: TOLERANCE * meanCount,
    stopAt: 1,
    step(from, to) {
      const missingBytes = Math.max(0, meanBytes - to.replicaBytes) / Math.max(1, meanCount - countOf(to))
      const partition = closestInSize(
        from,
        missingBytes,
        (one) => keepsSpread(one, from, to) && model.mayMove(one, from, to),
      )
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
        const keepsSpreads = (large: ModelPartition): boolean =>
          large.facts.topicId === small.facts.topicId ||
          (keepsSpread(large, from, to) && keepsSpread(small, to, from))
        const isWorthwhile = (large: ModelPartition): boolean => {
          const gain = large.facts.sizeBytes - small.facts.sizeBytes
          // The gain must be at least a fifth of what is copied, and must not merely exchange the two loads.
          return (
            5 * gain > large.facts.sizeBytes + small.facts.sizeBytes &&
            gain < 0.75 * difference &&
            keepsSpreads(large) &&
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
