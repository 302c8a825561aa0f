/** Creates a test cluster's initial topics and records through an ordinary client. */

import type { ProducerRecord } from '../client/index.ts'
import { type Cluster, createTopics, ONCE, Producer, roundRobinPartitioner } from '../client/internal.ts'
import {
  type InitialRecord,
  replicaCount,
  stringifyConfigs,
  type TestClusterOptions,
} from './cluster-options.ts'

export function hasInitialData({ topics = [], records = {} }: TestClusterOptions): boolean {
  return topics.length > 0 || Object.keys(records).length > 0
}

/** Resolves when every broker serves the topics, and every record is committed. */
export async function makeInitialData(client: Cluster, options: TestClusterOptions): Promise<void> {
  for (const topic of options.topics ?? []) {
    const {
      name,
      partitions = 1,
      replicationFactor = replicaCount(options),
      configs = {},
    } = typeof topic === 'string' ? { name: topic } : topic
    await createTopics(
      client,
      [{ name, partitions, replicationFactor, configs: stringifyConfigs(configs) }],
      ONCE,
    )
  }
  const producer = new Producer(client, { idempotent: false, partitioner: roundRobinPartitioner() })
  for (const [topic, records] of Object.entries(options.records ?? {}))
    await producer.send(topic, records.map(outgoing))
  await producer.close()
}

function outgoing(record: string | InitialRecord): ProducerRecord {
  return typeof record === 'string' ? { value: record } : record
}
