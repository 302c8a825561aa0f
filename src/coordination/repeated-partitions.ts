/**
 * Finds the partitions that a request lists more than once. Kafka rejects them where each entry would cause
 * separate work.
 */
interface NamedPartitions {
  readonly name: string
  readonly partitions: readonly { readonly partitionIndex: number }[]
}

/** Returns a predicate that is true for a duplicate partition. */
export function repeatedPartitions(
  topics: readonly NamedPartitions[],
): (topic: string, partition: number) => boolean {
  const keyOf = (topic: string, partition: number): string => `${topic}/${partition}`
  const seen = new Set<string>()
  const repeated = new Set<string>()
  for (const { name, partitions } of topics) {
    for (const { partitionIndex } of partitions) {
      const key = keyOf(name, partitionIndex)
      if (seen.has(key)) repeated.add(key)
      seen.add(key)
    }
  }
  return (topic, partition) => repeated.has(keyOf(topic, partition))
}
