/**
 * Gives each subscriber of a topic a contiguous range of its partitions. Topics with the same partition count and
 * subscribers are assigned alike, which joins rely on.
 */
import type { Assignor, Subscriber } from './assignor.ts'

/** Static members come first and by instance id, so that a restart does not move their ranges. */
function sortKey({ id, instanceId }: Subscriber): string {
  return instanceId === null ? `1${id}` : `0${instanceId}`
}

export const assignRanges: Assignor = (subscribers, partitionCounts) => {
  const sorted = subscribers.toSorted((a, b) => (sortKey(a) < sortKey(b) ? -1 : 1))
  const targets = new Map(sorted.map(({ id }) => [id, new Map<string, Set<number>>()]))
  for (const [topicId, count] of partitionCounts) {
    const members = sorted.filter(({ topicIds }) => topicIds.has(topicId))
    let next = 0
    for (const [index, { id }] of members.entries()) {
      const size = Math.floor(count / members.length) + (index < count % members.length ? 1 : 0)
      if (size > 0) targets.get(id)?.set(topicId, new Set(Array.from({ length: size }, () => next++)))
    }
  }
  return targets
}
