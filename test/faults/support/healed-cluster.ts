/** Checks that follow a fault on three brokers: every ISR is full, and the replicas are equal. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import type { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { RawConnection } from '../../cluster/support/raw-connection.ts'
import { until } from '../../support/wait.ts'

const NODE_IDS = [1, 2, 3] as const
const NODES = NODE_IDS.length
const HEAL_MS_MAX = 90_000

type Addresses = Pick<BrokerCluster, 'hostOf' | 'portOf'>

interface TopicSeen {
  readonly name: string | null
  readonly topicId: string
  readonly partitions: readonly string[]
  readonly isWhole: boolean
}

/** One node's metadata for all topics, or null if it does not respond. */
async function topicsOn(cluster: Addresses, node: number): Promise<readonly TopicSeen[] | null> {
  let connection: RawConnection | null = null
  try {
    connection = await RawConnection.open(cluster.portOf(node), cluster.hostOf(node))
    const response = await connection.request(metadata, 12, { topics: null })
    if (response.brokers.length !== NODES) return null
    return response.topics
      .map(({ name, topicId, partitions }) => ({
        name,
        topicId,
        partitions: partitions
          .map((one) => `${one.partitionIndex}: ${one.leaderId}/${one.leaderEpoch} [${one.isrNodes}]`)
          .sort(),
        isWhole: partitions.every(({ isrNodes, replicaNodes }) => isrNodes.length === replicaNodes.length),
      }))
      .sort((one, other) => (one.topicId < other.topicId ? -1 : 1))
  } catch {
    return null
  } finally {
    connection?.close()
  }
}

/** Waits until every node reports a full ISR for every partition. */
export async function healed(cluster: Addresses): Promise<void> {
  await until('every replica in sync', HEAL_MS_MAX, async () => {
    const views = await Promise.all(NODE_IDS.map((node) => topicsOn(cluster, node)))
    const isWhole = views.every(
      (topics) => topics !== null && topics.length > 0 && topics.every((topic) => topic.isWhole),
    )
    return isWhole
  })
}

/**
 * Waits until all nodes return the same metadata with full ISRs. A node that was partitioned serves stale
 * metadata until it catches up. No topics may be created meanwhile.
 */
export async function agreed(cluster: BrokerCluster): Promise<void> {
  await until('all nodes return the same metadata', HEAL_MS_MAX, async () => {
    const views = await Promise.all(NODE_IDS.map((node) => topicsOn(cluster, node)))
    const [first = '', ...others] = views.map((topics) => JSON.stringify(topics))
    const isWhole = views[0]?.every((topic) => topic.isWhole) ?? false
    return isWhole && others.every((other) => other === first)
  })
}

/** All segment bytes of one replica. */
function bytesOf(cluster: BrokerCluster, node: number, topic: string, partition: number): Buffer {
  const directory = join(cluster.dataDirectory(node), `${topic}-${partition}`)
  const segments = readdirSync(directory).filter((name) => name.endsWith('.log'))
  return Buffer.concat(segments.sort().map((name) => readFileSync(join(directory, name))))
}

/** Compares the topics' replicas byte by byte. Their workload must have ended. */
export function compareReplicas(
  cluster: BrokerCluster,
  topics: ReadonlyMap<string, number>,
  violations: string[],
): void {
  for (const [topic, partitions] of topics)
    for (let partition = 0; partition < partitions; partition++) {
      const [first, ...others] = NODE_IDS.map((node) => bytesOf(cluster, node, topic, partition))
      for (const [index, other] of others.entries())
        if (first === undefined || !first.equals(other))
          violations.push(
            `replicas of ${topic}-${partition} differ: ${first?.length} bytes on node 1, ${other.length} on node ${index + 2}`,
          )
    }
}
