/** The goals that protect data: no replica on a lost broker, replicas on different hosts and racks, and no full disk. */
import {
  type ClusterModel,
  closestInSize,
  DISK_MARGIN,
  keepsSpread,
  type ModelBroker,
  type ModelPartition,
  topicCount,
} from '../model.ts'

/** Prefers a rack that the partition lacks, then fewer replicas of its topic, then fewer replicas, then fewer bytes. */
function bestDestination(
  model: ClusterModel,
  partition: ModelPartition,
  from: ModelBroker,
  margins: number,
): ModelBroker | undefined {
  const sharesRack = (broker: ModelBroker): number => Number(model.sharesRack(partition, from, broker))
  let best: ModelBroker | undefined
  for (const to of model.available) {
    if (!model.accepts(partition, from, to, margins)) continue
    const order =
      best &&
      (sharesRack(to) - sharesRack(best) ||
        topicCount(to, partition.facts.topicId) - topicCount(best, partition.facts.topicId) ||
        to.partitions.length - best.partitions.length ||
        to.replicaBytes - best.replicaBytes)
    if (order === undefined || order < 0) best = to
  }
  return best
}

export function* replaceLostBrokers(model: ClusterModel): Generator<void, void> {
  for (const from of model.brokers.values()) {
    if (from.facts.state !== 'lost') continue
    // The largest come first, while there is the most room.
    for (const partition of from.partitions.toReversed()) {
      const to = partition.facts.mobility === 'none' ? undefined : bestDestination(model, partition, from, 1)
      if (to !== undefined) model.move(partition, from, to, 'lost broker')
      yield
    }
  }
}

/** Placement never puts two replicas on one host, but brokers may declare their host after they have got replicas. */
export function* spreadOverHosts(model: ClusterModel): Generator<void, void> {
  if (model.available.every(({ facts }) => facts.hostId === undefined)) return
  for (const partition of model.partitions) {
    if (partition.facts.mobility === 'none' || partition.facts.mobility === 'repair') continue
    // The preferred leader comes last, so that it stays.
    for (const from of partition.replicas.toReversed().map((id) => model.broker(id))) {
      if (!model.sharesHost(partition, from, from)) continue
      const to = bestDestination(model, partition, from, 1)
      if (to !== undefined) model.move(partition, from, to, 'host')
    }
    yield
  }
}

export function* spreadOverRacks(model: ClusterModel): Generator<void, void> {
  if (new Set(model.available.map(({ facts }) => facts.rack)).size < 2) return
  for (const partition of model.partitions) {
    if (partition.facts.mobility === 'none' || partition.facts.mobility === 'repair') continue
    const fullestFirst = partition.replicas
      .map((id) => model.broker(id))
      .sort((a, b) => b.partitions.length - a.partitions.length)
    for (const from of fullestFirst) {
      if (from.facts.state !== 'available' || !model.sharesRack(partition, from, from)) continue
      const to = bestDestination(model, partition, from, 2)
      if (to !== undefined && !model.sharesRack(partition, from, to)) model.move(partition, from, to, 'rack')
    }
    yield
  }
}

export function* relieveDisks(model: ClusterModel): Generator<void, void> {
  const { diskShareMax, relievesDisks } = model.limits
  if (!relievesDisks) return
  const shareOf = ({ usedBytes, facts }: ModelBroker): number => usedBytes / facts.capacityBytes
  for (const from of model.available.filter((broker) => shareOf(broker) > diskShareMax)) {
    const excessBytes = (): number => from.usedBytes - from.facts.capacityBytes * (diskShareMax - DISK_MARGIN)
    for (const to of model.available.toSorted((a, b) => shareOf(a) - shareOf(b))) {
      while (excessBytes() > 0) {
        const helps = (one: ModelPartition): boolean =>
          one.facts.sizeBytes > 0 && model.mayMove(one, from, to)
        const partition =
          closestInSize(from, excessBytes(), (one) => keepsSpread(one, from, to) && helps(one)) ??
          closestInSize(from, excessBytes(), helps)
        yield
        if (partition === null) break
        model.move(partition, from, to, 'disk')
      }
    }
  }
}
