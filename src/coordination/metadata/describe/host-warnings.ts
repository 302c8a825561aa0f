/** Finds what the loss of one host would take twice. Brokers that declare their host late can cause that. */
import { countHosts } from '../../../common/hosts.ts'
import { hostsOf } from '../hosts.ts'
import type { MetadataImage } from '../image/image.ts'
import { targetReplicas } from '../partitions/reassignment.ts'

/** The warnings name no topic, because the caller may not be allowed to see it. */
export function hostWarnings(image: MetadataImage, voters: readonly number[]): string[] {
  const hosts = hostsOf(image)
  if (hosts.size === 0) return []
  const isColocated = (brokers: readonly number[]): boolean => countHosts(hosts, brokers) < brokers.length

  let count = 0
  for (const { partitions } of image.topics.values())
    for (const partition of partitions.values()) if (isColocated(targetReplicas(partition))) count++

  const warnings: string[] = []
  if (count > 0)
    warnings.push(
      `Partitions with several replicas on one host: ${count}. The balancer separates them if there are enough hosts and they were not assigned manually. Otherwise reassign them, or lower their replication factor.`,
    )
  if (isColocated(voters))
    warnings.push('Several voters run on one host, so the quorum may not survive its loss.')
  return warnings
}
