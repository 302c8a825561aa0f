/**
 * Kafka's range assignor. For each topic, members sorted by id get consecutive partitions, and the first
 * members get the remainder.
 */

export interface Subscriber {
  readonly memberId: string
  readonly topics: readonly string[]
}

/** Returns partitions by member and topic. Every member has an entry. */
export function assignRanges(
  members: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
): Map<string, Map<string, number[]>> {
  const assignments = new Map(members.map((member) => [member.memberId, new Map<string, number[]>()]))
  for (const [topic, count] of [...partitionCounts].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const subscribers = members
      .filter((member) => member.topics.includes(topic))
      .map((member) => member.memberId)
      .sort()
    const each = Math.floor(count / subscribers.length)
    const extra = count % subscribers.length
    subscribers.forEach((memberId, index) => {
      const start = each * index + Math.min(index, extra)
      const length = each + (index < extra ? 1 : 0)
      if (length > 0)
        assignments.get(memberId)?.set(
          topic,
          Array.from({ length }, (_, at) => start + at),
        )
    })
  }
  return assignments
}
