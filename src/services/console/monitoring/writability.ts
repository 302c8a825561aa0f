/** Finds the partitions that have a leader, but refuse writes with acks=all. */
import { type Cluster, clusterHealth, fetchMinIsrs, type TopicMetadata } from '../../../client/internal.ts'
import { orNull } from '../errors.ts'
import { consoleLimits } from '../limits.ts'

/** By topic. The health report knows of hosts and impaired replicas. Without it, the topics' configs decide. */
export async function fetchNotWritableCounts(
  cluster: Cluster,
  topics: readonly TopicMetadata[],
): Promise<Map<string, number>> {
  const health = await clusterHealth(cluster, consoleLimits.healthTimeoutMs).catch(orNull)
  if (health?.unwritableTopics)
    return new Map(health.unwritableTopics.map(({ topic, partitionCount }) => [topic, partitionCount]))

  const underReplicated = topics.flatMap(({ name, partitions }) => {
    const isrSizes = partitions
      .filter(
        ({ leaderId, isrNodes, replicaNodes }) => leaderId >= 0 && isrNodes.length < replicaNodes.length,
      )
      .map(({ isrNodes }) => isrNodes.length)
    return name === null || isrSizes.length === 0 ? [] : [{ name, isrSizes }]
  })
  const minIsrs = await fetchMinIsrs(
    cluster,
    underReplicated.map(({ name }) => name),
  )
  return new Map(
    underReplicated.map(({ name, isrSizes }) => {
      const minIsr = minIsrs.get(name)?.effective ?? 1
      return [name, isrSizes.filter((size) => size < minIsr).length]
    }),
  )
}
