/** A user's rights in Kafka, which also guard the services that have no ACLs of their own. */
import { type Cluster, OPERATIONS } from '../../../client/internal.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'

/** `bits` is a response's field of authorized operations. If the broker has omitted it, it allows nothing. */
export function allows(bits: number | undefined, operation: keyof typeof OPERATIONS): boolean {
  return ((bits ?? 0) & (1 << OPERATIONS[operation])) !== 0
}

export async function clusterRights(cluster: Cluster): Promise<number> {
  const request = { includeClusterAuthorizedOperations: true }
  return (await cluster.retrying(() => cluster.request(null, describeCluster, request)))
    .clusterAuthorizedOperations
}
