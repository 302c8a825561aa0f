/** What a frozen cluster holds, as a client sees it. The release that wrote it and this checkout must report the same. */
import type { Client } from '../../src/client/index.ts'

export const TOPIC = 'orders'
export const COMPACTED_TOPIC = 'prices'
export const GROUP = 'billing'
export const PAUSED_GROUP = 'shipping'
export const UNCOMMITTED_GROUP = 'dashboard'
export const PARTITIONS = [0, 1, 2].map((partition) => ({ topic: TOPIC, partition }))

/** The committed records of the partitions, by partition and offset. */
export async function readRecords(client: Client, partitions: typeof PARTITIONS) {
  const isolation = 'read_committed'
  const ends = await client.admin.listOffsets(partitions, 'latest', { isolation })
  const consumer = client.consumer({ isolation, fetchMaxWaitMs: 50 })
  consumer.assign(partitions)

  const records = []
  while (
    ends.some(({ topic, partition, offset }) => (consumer.position({ topic, partition }) ?? -1) < offset)
  )
    for (const batch of await consumer.poll({ timeoutMs: 100 })) records.push(...batch.records)
  await consumer.close()

  return records
    .map(({ partition, offset, timestampMs, key, value }) => ({
      partition,
      offset,
      timestampMs,
      key: String(key),
      value: value === null ? null : String(value),
    }))
    .sort((a, b) => a.partition - b.partition || a.offset - b.offset)
}

async function readDynamicConfigs({ admin }: Client) {
  const resources = await admin.describeConfigs([
    { type: 'topic', name: TOPIC },
    { type: 'topic', name: COMPACTED_TOPIC },
  ])
  const names = ['cleanup.policy', 'retention.ms', 'max.message.bytes']
  return resources.map(({ configs }) => Object.fromEntries(names.map((name) => [name, configs[name].value])))
}

/** The first release has no ACLs, users or quotas. */
export async function readContents(client: Client, hasSecurity: boolean) {
  const { admin } = client
  const prices = await readRecords(client, [{ topic: COMPACTED_TOPIC, partition: 0 }])
  const topics = await admin.describeTopics([TOPIC, COMPACTED_TOPIC])
  const offsets = await admin.listGroupOffsets(GROUP)
  return {
    topics: topics.map(({ name, topicId, partitions }) => ({
      name,
      topicId,
      replicas: partitions.map(({ replicas }) => replicas),
    })),
    records: await readRecords(client, PARTITIONS),
    // Compaction may go on, so only each key's last value counts.
    prices: [...new Map(prices.map(({ key, value }) => [key, value]))]
      .filter(([, value]) => value !== null)
      .sort(),
    offsets: Object.fromEntries(offsets.map(({ partition, offset }) => [partition, offset])),
    configs: await readDynamicConfigs(client),
    ...(hasSecurity && {
      acls: await admin.describeAcls(),
      users: await admin.describeCredentials(),
      quotas: await admin.describeQuotas(),
    }),
  }
}
