/**
 * Notices a state topic that has fewer replicas than it should.
 *
 * A new topic gets at most one replica for each registered broker, so that a service also runs on a single node. Kafka keeps
 * that number when more brokers join, and so does Sluice unless it was the default factor.
 */

import { Gauge, type Registry } from '@prometheus-io/client'
import type { Client, TopicDetails } from '../../client/index.ts'
import { messageOf } from '../../common/errors.ts'
import { replicationFactorMax } from '../../common/hosts.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import { repeat } from '../../runtime/scheduling/waiting.ts'

export interface StateTopic {
  readonly name: string
  /** Lowered to the number of brokers. */
  readonly replicationFactor: number
}

const CHECK_INTERVAL_MS = 60_000
const METRIC = 'sluice_state_topic_missing_replicas'

function replicationFactorOf({ partitions }: TopicDetails): number {
  return Math.min(...partitions.map(({ replicas }) => replicas.length))
}

/** Null if the topic has enough. */
export function describeMissingReplicas(topic: TopicDetails, wanted: number): string | null {
  const factor = replicationFactorOf(topic)
  if (factor >= wanted) return null
  return `Topic ${topic.name} has replication factor ${factor} instead of ${wanted}, so a lost broker can lose its records. Run: sluice topic alter ${topic.name} --replication-factor ${wanted}`
}

/** Checks now and then every minute. It warns at each change, and keeps a gauge. */
export function watchReplicas(
  { client, clock, log, metrics }: { client: Client; clock: Clock; log: Log; metrics: Registry },
  topics: readonly StateTopic[],
): { close(): void } {
  const help =
    'Replicas that a topic with the state of this service lacks, although the cluster has brokers for them.'
  const gauge =
    (metrics.getSingleMetric(METRIC) as Gauge<'topic'> | undefined) ??
    new Gauge({ name: METRIC, help, labelNames: ['topic'], registers: [metrics] })
  const warnings = new Map<string, string | null>()

  const checkOne = async ({ name, replicationFactor }: StateTopic, factorMax: number): Promise<void> => {
    const [details] = await client.admin.describeTopics([name])
    if (details === undefined) return
    const wanted = Math.min(replicationFactor, factorMax)
    const warning = describeMissingReplicas(details, wanted)
    gauge.set({ topic: name }, Math.max(0, wanted - replicationFactorOf(details)))
    if (warning !== null && warning !== warnings.get(name)) log.warn(warning)
    warnings.set(name, warning)
  }
  const checkAll = async (): Promise<void> => {
    const { brokers } = await client.admin.describeCluster()
    await Promise.all(topics.map((topic) => checkOne(topic, replicationFactorMax(brokers))))
  }
  // The service reports an outage or a missing topic by itself.
  const check = (): void =>
    void checkAll().catch((error) => log.debug(`Cannot check replicas: ${messageOf(error)}`))

  check()
  const timer = repeat(clock, CHECK_INTERVAL_MS, check)
  return { close: () => timer.cancel() }
}
