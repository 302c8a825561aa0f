/**
 * Balances the number of partitions per member while moving as few as possible.
 *
 * 1. Each member keeps its previous target.
 * 2. Each unassigned partition goes to the least loaded subscriber of its topic.
 * 3. The most loaded members give partitions to subscribers that have at least two fewer, until none can.
 */
import type { Assignor, Subscriber } from './assignor.ts'

interface Load {
  readonly subscriber: Subscriber
  /** The most recently added partitions are last, and are the first to move on. */
  readonly partitions: Map<string, number[]>
  total: number
}

function give(load: Load, topicId: string, partition: number): void {
  const own = load.partitions.get(topicId)
  if (own === undefined) load.partitions.set(topicId, [partition])
  else own.push(partition)
  load.total++
}

export const assignUniformly: Assignor = (subscribers, partitionCounts) => {
  const loads = subscribers.map((subscriber): Load => ({ subscriber, partitions: new Map(), total: 0 }))
  const free = keepPrevious(loads, partitionCounts)
  const topics = [...free].flatMap(([topicId, partitions]) =>
    partitions.size === 0
      ? []
      : { topicId, partitions, takers: loads.filter((load) => load.subscriber.topicIds.has(topicId)) },
  )

  // Assign the topics with the fewest subscribers first, because they leave the least choice.
  for (const { topicId, partitions, takers } of topics.sort((a, b) => a.takers.length - b.takers.length)) {
    if (takers.length === 0) continue
    for (const partition of partitions)
      give(
        takers.reduce((least, load) => (load.total < least.total ? load : least)),
        topicId,
        partition,
      )
  }

  while (balance(loads));
  return new Map(
    loads.map(({ subscriber, partitions }) => [
      subscriber.id,
      new Map([...partitions].map(([topicId, own]) => [topicId, new Set(own)])),
    ]),
  )
}

/** Returns the partitions that no member keeps. */
function keepPrevious(
  loads: readonly Load[],
  partitionCounts: ReadonlyMap<string, number>,
): Map<string, Set<number>> {
  const free = new Map(
    [...partitionCounts].map(([topicId, count]) => [topicId, new Set(Array(count).keys())]),
  )
  for (const load of loads)
    for (const [topicId, partitions] of load.subscriber.previous) {
      if (!load.subscriber.topicIds.has(topicId)) continue
      for (const partition of partitions)
        if (free.get(topicId)?.delete(partition)) give(load, topicId, partition)
    }
  return free
}

/**
 * Returns whether any partition moved. If so, the caller runs another pass, because a skipped donor may now have a
 * taker.
 */
function balance(loads: Load[]): boolean {
  const passedOver = new Set<Load>()
  let hasMoved = false
  for (;;) {
    loads.sort((a, b) => a.total - b.total)
    const donor = loads.findLast((load) => !passedOver.has(load))
    if (donor === undefined || donor.total - (loads[0] as Load).total < 2) return hasMoved
    if (loads.some((taker) => donor.total - taker.total >= 2 && move(donor, taker))) hasMoved = true
    else passedOver.add(donor)
  }
}

/** Moves one partition, from the topic in which the donor's count exceeds the taker's most. That also spreads each topic. */
function move(donor: Load, taker: Load): boolean {
  let best: { topicId: string; own: number[]; surplus: number } | null = null
  for (const [topicId, own] of donor.partitions) {
    const surplus = own.length - (taker.partitions.get(topicId)?.length ?? 0)
    if (taker.subscriber.topicIds.has(topicId) && (best === null || surplus > best.surplus))
      best = { topicId, own, surplus }
  }
  if (best === null) return false
  give(taker, best.topicId, best.own.pop() as number)
  if (best.own.length === 0) donor.partitions.delete(best.topicId)
  donor.total--
  return true
}
