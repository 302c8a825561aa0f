/** Checks that the cluster's backups know a topic in which a service stores how far it has written. */
import { type Client, ClientError } from '../../client/index.ts'
import { nameMatcher } from '../../common/config/name-patterns.ts'
import type { Log } from '../../runtime/log.ts'

/** Null unless backups are on. Apache Kafka has neither config. */
async function fetchPositionPatterns({ admin }: Client): Promise<string[] | null> {
  const { brokers } = await admin.describeCluster()
  const backupLeaderId = Math.min(...brokers.map(({ id }) => id))
  const [described] = await admin.describeConfigs([{ type: 'broker', name: String(backupLeaderId) }])
  if (described?.configs['backup.enable']?.value?.trim().toLowerCase() !== 'true') return null
  return described.configs['backup.position.topics']?.value?.split(',').map((name) => name.trim()) ?? null
}

export async function checkPositionTopic(client: Client, topic: string, log: Log): Promise<void> {
  const patterns = await fetchPositionPatterns(client).catch((error: unknown) => {
    // The check is only advice, and a service needs no right to describe the configs of brokers.
    if (error instanceof ClientError) return null
    throw error
  })
  if (patterns === null || nameMatcher(patterns)(topic)) return
  log.warn(
    `The broker config backup.position.topics does not match ${topic}. After a restore, its offsets can be ahead of the records, and sources would skip their input. Add the topic to that config`,
    { topic },
  )
}
