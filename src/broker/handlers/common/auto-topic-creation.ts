/**
 * Creates topics on first use, including the internal topics (Kafka's AutoTopicCreationManager).
 *
 * When the promise resolves, the topic is committed, its logs are open and its leaders are known. Concurrent
 * callers get the same topic.
 */

import { DEAD_LETTER_TOPIC_CONFIGS } from '../../../common/dead-letter-topic.ts'
import { replicationFactorMax } from '../../../common/hosts.ts'
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { placementBrokers } from '../../../coordination/metadata/partitions/placement.ts'
import { OFFSETS_TOPIC, USAGE_TOPIC } from '../../../coordination/metadata/topic-name.ts'
import { SHARE_STATE_TOPIC } from '../../../coordination/share/coordinator/state.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { type CreateTopicsRequest, createTopics } from '../../../protocol/messages/create-topics.ts'
import type { Requester } from '../../controller/commands/envelope.ts'
import { TRANSACTIONS_TOPIC } from '../../coordinators/transactions/add-partitions.ts'
import { forwardCreateTopics } from '../create-topics.ts'
import type { BrokerServices } from './services.ts'

/** The minimum of a topic's `segment.bytes`. The internal topics' configs may be set lower. */
const SEGMENT_BYTES_MIN = 1_048_576
/** 400 days, so that a month can be compared with the same month a year earlier. */
const USAGE_RETENTION_MS = 400 * 86_400_000

export interface TopicSpec {
  readonly name: string
  /** -1 selects the broker's default. */
  readonly partitions: number
  readonly replicationFactor: number
  readonly configs: Readonly<Record<string, string>>
}

/** Returns the error code of each topic that could not be created. */
export async function createMissingTopics(
  broker: BrokerServices,
  specs: readonly TopicSpec[],
  requester: Requester | null = null,
): Promise<ReadonlyMap<string, number>> {
  const request: CreateTopicsRequest = {
    topics: specs.map((topic) => ({
      name: topic.name,
      numPartitions: topic.partitions,
      replicationFactor: topic.replicationFactor,
      assignments: [],
      configs: Object.entries(topic.configs).map(([name, value]) => ({ name, value })),
    })),
    timeoutMs: 30_000,
    validateOnly: false,
  }
  const failures = new Map<string, number>()
  const reply = await forwardCreateTopics(broker, createTopics.versions.max, request, requester)
  for (const { name, errorCode: code } of reply.topics) {
    if (code === 0)
      broker.world.log.info(`Created topic ${name} automatically on its first use`, { topic: name })
    if (code === 0 || code === errorCode.TOPIC_ALREADY_EXISTS) continue
    // A full disk, an unreachable controller and a quota may recover, so return a code that clients retry.
    const isRetriable =
      code === errorCode.KAFKA_STORAGE_ERROR ||
      code === errorCode.REQUEST_TIMED_OUT ||
      code === errorCode.THROTTLING_QUOTA_EXCEEDED
    failures.set(name, isRetriable ? errorCode.LEADER_NOT_AVAILABLE : code)
  }
  return failures
}

export async function ensureOffsetsTopic(broker: BrokerServices): Promise<void> {
  if (topicByName(broker.quorum.image, OFFSETS_TOPIC) === undefined)
    await createMissingTopics(broker, [offsetsTopic(broker)])
}

export async function ensureTransactionsTopic(broker: BrokerServices): Promise<void> {
  if (topicByName(broker.quorum.image, TRANSACTIONS_TOPIC) === undefined)
    await createMissingTopics(broker, [transactionsTopic(broker)])
}

export async function ensureShareStateTopic(broker: BrokerServices): Promise<void> {
  if (topicByName(broker.quorum.image, SHARE_STATE_TOPIC) === undefined)
    await createMissingTopics(broker, [shareStateTopic(broker)])
}

/** Resolves with an error code. */
export async function createDeadLetterTopic(broker: BrokerServices, name: string): Promise<number> {
  const spec = { name, partitions: -1, replicationFactor: -1, configs: DEAD_LETTER_TOPIC_CONFIGS }
  return (await createMissingTopics(broker, [spec])).get(name) ?? 0
}

export async function ensureUsageTopic(broker: BrokerServices): Promise<void> {
  if (topicByName(broker.quorum.image, USAGE_TOPIC) === undefined)
    await createMissingTopics(broker, [usageTopic(broker)])
}

/** Overrides every broker default that could delete or refuse its records. */
function usageTopic(broker: BrokerServices): TopicSpec {
  return {
    name: USAGE_TOPIC,
    partitions: 1,
    replicationFactor: cappedReplicationFactor(broker, 'offsets.topic.replication.factor'),
    configs: {
      'cleanup.policy': 'compact,delete',
      'retention.ms': String(USAGE_RETENTION_MS),
      'retention.bytes': '-1',
      'segment.bytes': String(16 * SEGMENT_BYTES_MIN),
      'max.message.bytes': String(SEGMENT_BYTES_MIN),
      'compression.type': 'producer',
      'message.timestamp.type': 'CreateTime',
    },
  }
}

function cappedReplicationFactor({ settings, quorum }: BrokerServices, config: string): number {
  return Math.min(settings.number(config), Math.max(1, replicationFactorMax(placementBrokers(quorum.image))))
}

/** Kafka's definition of `__transaction_state`, with the replication factor capped at the number of hosts. */
function transactionsTopic(broker: BrokerServices): TopicSpec {
  const { settings } = broker
  const replicationFactor = cappedReplicationFactor(broker, 'transaction.state.log.replication.factor')
  return {
    name: TRANSACTIONS_TOPIC,
    partitions: settings.number('transaction.state.log.num.partitions'),
    replicationFactor,
    configs: {
      'cleanup.policy': 'compact',
      'segment.bytes': String(
        Math.max(SEGMENT_BYTES_MIN, settings.number('transaction.state.log.segment.bytes')),
      ),
      'compression.type': 'uncompressed',
      'unclean.leader.election.enable': 'false',
      ...minIsrConfig(broker, 'transaction.state.log.min.isr', replicationFactor),
    },
  }
}

/** Kafka's default of 2 would let one failure stop the coordinators in a cluster of two. */
function minIsrConfig(
  { settings }: BrokerServices,
  config: string,
  replicationFactor: number,
): TopicSpec['configs'] {
  const minIsr = settings.number(config)
  return settings.isConfigured(config) || replicationFactor > minIsr
    ? { 'min.insync.replicas': String(minIsr) }
    : {}
}

/** Retention must never delete from `__share_group_state`: its coordinators prune it. */
function shareStateTopic(broker: BrokerServices): TopicSpec {
  const { settings } = broker
  const replicationFactor = cappedReplicationFactor(
    broker,
    'share.coordinator.state.topic.replication.factor',
  )
  return {
    name: SHARE_STATE_TOPIC,
    partitions: settings.number('share.coordinator.state.topic.num.partitions'),
    replicationFactor,
    configs: {
      'cleanup.policy': 'delete',
      'retention.ms': '-1',
      'retention.bytes': '-1',
      'segment.bytes': String(
        Math.max(SEGMENT_BYTES_MIN, settings.number('share.coordinator.state.topic.segment.bytes')),
      ),
      'compression.type': 'producer',
      'unclean.leader.election.enable': 'false',
      ...minIsrConfig(broker, 'share.coordinator.state.topic.min.isr', replicationFactor),
    },
  }
}

/**
 * Kafka's definition of `__consumer_offsets`, with the replication factor capped at the number of hosts.
 */
export function offsetsTopic(broker: BrokerServices): TopicSpec {
  const { settings } = broker
  return {
    name: OFFSETS_TOPIC,
    partitions: settings.number('offsets.topic.num.partitions'),
    replicationFactor: cappedReplicationFactor(broker, 'offsets.topic.replication.factor'),
    configs: {
      'cleanup.policy': 'compact',
      'segment.bytes': String(Math.max(SEGMENT_BYTES_MIN, settings.number('offsets.topic.segment.bytes'))),
      'compression.type': 'producer',
    },
  }
}
