/** What the tests of PostgreSQL's change data capture share. */
import { PASSWORD } from './servers.ts'

/** `name` is the topic prefix and the slot. */
export const captureConfig = (postgres, name: string, more = {}) => ({
  'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
  'plugin.name': 'pgoutput',
  'database.hostname': '127.0.0.1',
  'database.port': String(postgres.port),
  'database.user': 'app',
  'database.password': PASSWORD,
  'database.dbname': 'postgres',
  'topic.prefix': name,
  'slot.name': name,
  ...more,
})

/** The committed records of the topics that match, by topic. Each topic has one partition. */
export async function readTopics(client, pattern: RegExp) {
  const topics = (await client.admin.listTopics()).filter((name) => pattern.test(name))
  const records = Object.fromEntries(topics.sort().map((topic) => [topic, []]))
  if (topics.length === 0) return records

  const partitions = topics.map((topic) => ({ topic, partition: 0 }))
  const ends = await client.admin.listOffsets(partitions, 'latest')
  await using consumer = client.consumer({ offsetReset: 'none', fetchMaxWaitMs: 5 })
  consumer.assign(partitions.map((one) => ({ ...one, offset: 'earliest' })))
  while (ends.some((end) => (consumer.position(end) ?? -1) < end.offset))
    for (const batch of await consumer.poll({ timeoutMs: 5 }))
      for (const record of batch.records) records[record.topic].push(record)
  return records
}

export const summaryOf = ({ value }) => value && `${value.op} ${(value.after ?? value.before).id}`

/** Polls until `check` holds, and returns the records on the way. */
export async function pollUntil(source, check) {
  const records = []
  while (!(await check(records))) records.push(...(await source.poll()))
  return records
}
