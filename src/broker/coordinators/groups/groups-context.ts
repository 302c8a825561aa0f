/** Presents the clock, the configs and the metadata image to the group logic. */

import { configResourceType } from '../../../coordination/configs/definition.ts'
import { enabledAssignors } from '../../../coordination/groups/consumer/assignors/index.ts'
import type {
  ConsumerGroupsConfig,
  GroupsContext,
  MembershipConfig,
  TopicLookup,
} from '../../../coordination/groups/decision.ts'
import { configsOf, type MetadataImage, topicByName } from '../../../coordination/metadata/image/image.ts'
import { OFFSETS_TOPIC } from '../../../coordination/metadata/topic-name.ts'
import type { Settings } from '../../config/settings.ts'
import type { CoordinatorServices } from '../runtime/coordinator-registry.ts'
import type { TopicPatterns } from './topic-patterns.ts'

export type GroupServices = CoordinatorServices & {
  readonly settings: Pick<Settings, 'boolean' | 'number' | 'text' | 'list' | 'layers' | 'isConfigured'>
}

const COMMIT_DELAY = 'offsets.commit.delay.ms'
const SIZE_CONFIGS = {
  consumer: 'group.consumer.max.size',
  share: 'group.share.max.size',
  streams: 'group.streams.max.size',
}

/** The types of groups with server-side assignment. */
export type ServerSideType = keyof typeof SIZE_CONFIGS

/** Every heartbeat and offset commit needs a context, so this builds one only when the image or the configs have changed. */
export function cachedGroupsContext(
  services: () => GroupServices,
  patterns: TopicPatterns,
): () => GroupsContext {
  let cached: { image: MetadataImage; layers: Settings['layers']; context: GroupsContext } | null = null
  return () => {
    const { world, settings, quorum } = services()
    if (cached?.image !== quorum.image || cached.layers !== settings.layers)
      cached = { image: quorum.image, layers: settings.layers, context: groupsContext(services(), patterns) }
    return { ...cached.context, nowMs: world.clock.wallMs() }
  }
}

export function groupsContext(
  { world, settings, quorum }: GroupServices,
  patterns: TopicPatterns,
): GroupsContext {
  const { image } = quorum
  const coordinatorCount = topicByName(image, OFFSETS_TOPIC)?.partitions.size ?? 1
  return {
    nowMs: world.clock.wallMs(),
    config: {
      sessionTimeoutMsMin: settings.number('group.min.session.timeout.ms'),
      sessionTimeoutMsMax: settings.number('group.max.session.timeout.ms'),
      groupSizeMax: settings.number('group.max.size'),
      initialRebalanceDelayMs: settings.number('group.initial.rebalance.delay.ms'),
      offsetMetadataBytesMax: settings.number('offset.metadata.max.bytes'),
      offsetsRetentionMs: settings.number('offsets.retention.minutes') * 60_000,
      idleGroupsMax: settings.isConfigured('offsets.retention.minutes')
        ? null
        : Math.ceil(settings.number('offsets.retention.groups.max') / coordinatorCount),
      hasStartOffsets: (groupId) =>
        ownConfig(image, groupId, 'start.offsets.enable')?.trim().toLowerCase() !== 'false',
      commitDelayMs: groupConfig(COMMIT_DELAY, settings, image, COMMIT_DELAY),
    },
    consumer: consumerGroupsConfig(settings, image),
    share: membershipConfig('share', settings, image),
    streams: {
      ...membershipConfig('streams', settings, image),
      standbyReplicas: groupConfig('streams.num.standby.replicas', settings, image),
      initialRebalanceDelayMs: groupConfig('streams.initial.rebalance.delay.ms', settings, image),
    },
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

function ownConfig(image: MetadataImage, groupId: string, name: string): string | undefined {
  return configsOf(image, { type: configResourceType.group, name: groupId }).get(name)
}

/** The group's own value, or else the broker's. */
function groupConfig(
  name: string,
  settings: GroupServices['settings'],
  image: MetadataImage,
  brokerName = `group.${name}`,
): (groupId: string) => number {
  return (groupId) => Number(ownConfig(image, groupId, name) ?? settings.number(brokerName))
}

function membershipConfig(
  type: ServerSideType,
  settings: GroupServices['settings'],
  image: MetadataImage,
): MembershipConfig {
  return {
    sessionTimeoutMs: groupConfig(`${type}.session.timeout.ms`, settings, image),
    heartbeatIntervalMs: groupConfig(`${type}.heartbeat.interval.ms`, settings, image),
    groupSizeMax: settings.number(SIZE_CONFIGS[type]),
  }
}

function consumerGroupsConfig(
  settings: GroupServices['settings'],
  image: MetadataImage,
): ConsumerGroupsConfig {
  const policy = settings.text('group.consumer.migration.policy')?.toLowerCase()
  return {
    ...membershipConfig('consumer', settings, image),
    assignors: enabledAssignors(settings.list('group.consumer.assignors')),
    allowsUpgrade: policy === 'upgrade' || policy === 'bidirectional',
    allowsDowngrade: policy === 'downgrade' || policy === 'bidirectional',
    regexRefreshMs: settings.number('group.consumer.regex.refresh.interval.ms'),
  }
}
