/** Presents the clock, the configs and the metadata image to the group logic. */
import { configResourceType } from '../../../coordination/configs/definition.ts'
import { enabledAssignors } from '../../../coordination/groups/consumer/assignors/index.ts'
import type {
  ConsumerGroupsConfig,
  GroupsContext,
  TopicLookup,
} from '../../../coordination/groups/decision.ts'
import { configsOf, type MetadataImage, topicByName } from '../../../coordination/metadata/image/image.ts'
import type { Settings } from '../../config/settings.ts'
import type { CoordinatorServices } from '../runtime/coordinator-registry.ts'
import type { TopicPatterns } from './topic-patterns.ts'

export type GroupServices = CoordinatorServices & {
  readonly settings: Pick<Settings, 'number' | 'text' | 'list'>
}

export function groupsContext(
  { world, settings, quorum }: GroupServices,
  patterns: TopicPatterns,
): GroupsContext {
  const { image } = quorum
  return {
    nowMs: world.clock.wallMs(),
    config: {
      sessionTimeoutMsMin: settings.number('group.min.session.timeout.ms'),
      sessionTimeoutMsMax: settings.number('group.max.session.timeout.ms'),
      groupSizeMax: settings.number('group.max.size'),
      initialRebalanceDelayMs: settings.number('group.initial.rebalance.delay.ms'),
      offsetMetadataBytesMax: settings.number('offset.metadata.max.bytes'),
      offsetsRetentionMs: settings.number('offsets.retention.minutes') * 60_000,
    },
    consumer: consumerGroupsConfig(settings, image),
    topics: topicLookup(image),
    patterns: {
      problemOf: (regex) => patterns.problemOf(regex),
      matching: (regex) => patterns.matching(regex, image),
    },
  }
}

export function topicLookup(image: MetadataImage): TopicLookup {
  return {
    idOf: (topic) => image.topicIds.get(topic),
    nameOf: (topicId) => image.topics.get(topicId)?.name,
    hasPartition: (topic, partition) => topicByName(image, topic)?.partitions.has(partition) ?? false,
    partitionCount: (topic) => topicByName(image, topic)?.partitions.size ?? 0,
  }
}

function consumerGroupsConfig(
  settings: GroupServices['settings'],
  image: MetadataImage,
): ConsumerGroupsConfig {
  const ofGroup = (name: string) => (groupId: string) =>
    Number(
      configsOf(image, { type: configResourceType.group, name: groupId }).get(name) ??
        settings.number(`group.${name}`),
    )
  const policy = settings.text('group.consumer.migration.policy')?.toLowerCase()
  return {
    sessionTimeoutMs: ofGroup('consumer.session.timeout.ms'),
    heartbeatIntervalMs: ofGroup('consumer.heartbeat.interval.ms'),
    groupSizeMax: settings.number('group.consumer.max.size'),
    get assignors() {
      return enabledAssignors(settings.list('group.consumer.assignors'))
    },
    allowsUpgrade: policy === 'upgrade' || policy === 'bidirectional',
    allowsDowngrade: policy === 'downgrade' || policy === 'bidirectional',
    regexRefreshMs: settings.number('group.consumer.regex.refresh.interval.ms'),
  }
}
