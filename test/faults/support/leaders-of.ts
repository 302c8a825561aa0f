/** Fetches a topic's leaders and ISRs with a short timeout. */

import type { Client } from '../../../src/client/index.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import type { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { RawConnection } from '../../cluster/support/raw-connection.ts'
import { until, within } from '../../support/wait.ts'

const ASK_MS = 400
const SETTLE_MS_MAX = 120_000

export interface PartitionView {
  readonly leader: number
  readonly inSync: readonly number[]
}

export type TopicView = ReadonlyMap<number, PartitionView>

/** One node's view, by partition. Null on timeout or if the node does not know the topic. */
export async function leadersBy(
  cluster: BrokerCluster,
  topic: string,
  node: number,
): Promise<TopicView | null> {
  let connection: RawConnection | null = null
  try {
    connection = await within(RawConnection.open(cluster.portOf(node), cluster.hostOf(node)), ASK_MS)
    const response = await within(connection.request(metadata, 9, { topics: [{ name: topic }] }), ASK_MS)
    const partitions = response.topics[0]?.partitions ?? []
    if (partitions.length === 0) return null
    return new Map(
      partitions.map((one) => [one.partitionIndex, { leader: one.leaderId, inSync: one.isrNodes }]),
    )
  } catch {
    return null
  } finally {
    connection?.close()
  }
}

/** The view of the first node other than `except` that responds, or null. */
export async function leadersOf(
  cluster: BrokerCluster,
  topic: string,
  except = 0,
): Promise<TopicView | null> {
  for (const node of cluster.runningNodes) {
    const view = node === except ? null : await leadersBy(cluster, topic, node)
    if (view !== null) return view
  }
  return null
}

/** Waits until every partition has a full ISR and its preferred leader. */
export async function untilSettled(admin: Client['admin'], topics: string[]): Promise<void> {
  await until('The partitions have settled', SETTLE_MS_MAX, async () => {
    const partitions = (await admin.describeTopics(topics)).flatMap((topic) => topic.partitions)
    return partitions.every(
      ({ leader, replicas, isr }) => leader === replicas[0] && isr.length === replicas.length,
    )
  })
}
