/** Creates the topic that holds a service's state, or checks that an existing one cannot lose it. */

import { type Client, ClientError } from '../../client/index.ts'
import { replicationFactorMax } from '../../common/hosts.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import { pause, timeoutSignal } from '../../runtime/scheduling/waiting.ts'
import type { StateTopic } from './state-replicas.ts'

export interface CompactedTopic extends StateTopic {
  /** For a new topic whose records need no total order. An existing one may then have any number. */
  readonly partitions?: number
}

/** What Sluice's default replication factor grows to. */
const DEFAULT_REPLICAS = 3

function unless(code: string): (error: unknown) => null {
  return (error) => {
    if (error instanceof ClientError && error.code === code) return null
    throw error
  }
}

async function create({ admin }: Client, topic: CompactedTopic, log: Log): Promise<void> {
  const { name } = topic
  const { brokers } = await admin.describeCluster()
  const replicationFactor = Math.min(topic.replicationFactor, replicationFactorMax(brokers))
  const withDefault = { name, partitions: topic.partitions ?? 1, configs: { 'cleanup.policy': 'compact' } }
  // Sluice adds replicas to a topic with the default factor as brokers join, so prefer that where it gives as many now.
  const takesDefault =
    replicationFactor < DEFAULT_REPLICAS &&
    topic.replicationFactor >= DEFAULT_REPLICAS &&
    (await admin.createTopics([withDefault], { validateOnly: true }).then(
      ([planned]) => planned?.replicationFactor === replicationFactor,
      // The default may exceed the brokers. The creation reports any other error.
      () => false,
    ))
  const created = await admin
    .createTopics([takesDefault ? withDefault : { ...withDefault, replicationFactor }])
    .catch(unless('TOPIC_ALREADY_EXISTS'))
  if (created !== null) log.info(`Created topic ${name} with replication factor ${replicationFactor}`)
}

/** Returns the number of partitions. */
export async function ensureCompactedTopic(client: Client, topic: CompactedTopic, log: Log): Promise<number> {
  const { admin } = client
  const { name } = topic
  // Looking first spares a user without the CREATE right an error.
  const found = await admin.describeTopics([name]).catch(unless('UNKNOWN_TOPIC_OR_PARTITION'))
  if (found === null) await create(client, topic, log)
  const [details] = found ?? (await admin.describeTopics([name]))
  const partitionCount = details?.partitions.length ?? 0
  if (topic.partitions === undefined && partitionCount !== 1)
    throw new Error(`Topic ${name} has ${partitionCount} partitions, but its records need one order`)
  const [described] = await admin.describeConfigs([{ type: 'topic', name }])
  const policy = described?.configs['cleanup.policy']?.value
  if (policy !== 'compact')
    throw new Error(
      `Topic ${name} has cleanup.policy=${policy}, so retention would delete its records. Run: sluice topic alter ${name} --config cleanup.policy=compact`,
    )
  return partitionCount
}

const RETRY_MS = 500

/** Repeats `work` while the cluster is unreachable, because a service often starts together with its brokers. */
export async function whenReachable<T>(
  work: () => Promise<T>,
  timeoutMs: number,
  clock: Clock,
  log: Log,
): Promise<T> {
  const deadline = timeoutSignal(clock, timeoutMs)
  for (;;) {
    try {
      return await work()
    } catch (error) {
      if (!(error instanceof ClientError && error.retriable) || deadline.aborted) throw error
      log.warn(`Waiting for the cluster: ${error.message}`)
      await pause(clock, RETRY_MS)
    }
  }
}
