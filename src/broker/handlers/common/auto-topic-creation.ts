/**
 * Creates topics on first use, including the internal topics.
 *
 * When the promise resolves, the topic is committed, its logs are open and its leaders are known. Concurrent
 * callers get the same topic.
 */

import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { placementBrokers } from '../../../coordination/metadata/partitions/placement.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { type CreateTopicsRequest, createTopics } from '../../../protocol/messages/create-topics.ts'
import { OFFSETS_TOPIC } from '../../coordinators/groups/group-coordinators.ts'
import { forwardCreateTopics } from '../create-topics.ts'
import type { BrokerServices } from './services.ts'

/** The minimum of a topic's `segment.bytes`. `offsets.topic.segment.bytes` may be set lower. */
const SEGMENT_BYTES_MIN = 1_048_576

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
  const reply = await forwardCreateTopics(broker, createTopics.versions.max, request)
  for (const { name, errorCode: code } of reply.topics) {
    if (code === 0 || code === errorCode.TOPIC_ALREADY_EXISTS) continue
    // A full disk or an unreachable controller may recover, so return a code that clients retry.
    const isRetriable = code === errorCode.KAFKA_STORAGE_ERROR || code === errorCode.REQUEST_TIMED_OUT
    failures.set(name, isRetriable ? errorCode.LEADER_NOT_AVAILABLE : code)
  }
  return failures
}

export async function ensureOffsetsTopic(broker: BrokerServices): Promise<void> {
  if (topicByName(broker.quorum.image, OFFSETS_TOPIC) === undefined)
    await createMissingTopics(broker, [offsetsTopic(broker)])
}

/**
 * Kafka's definition of `__consumer_offsets`, with the replication factor capped at the number of brokers.
 */
export function offsetsTopic(broker: BrokerServices): TopicSpec {
  const { settings, quorum } = broker
  return {
    name: OFFSETS_TOPIC,
    partitions: settings.number('offsets.topic.num.partitions'),
    replicationFactor: Math.min(
      settings.number('offsets.topic.replication.factor'),
      Math.max(1, placementBrokers(quorum.image).length),
    ),
    configs: {
      'cleanup.policy': 'compact',
      'segment.bytes': String(Math.max(SEGMENT_BYTES_MIN, settings.number('offsets.topic.segment.bytes'))),
      'compression.type': 'producer',
    },
  }
}
