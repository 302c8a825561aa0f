/** The group coordinators of this broker: one for each `__consumer_offsets` partition that it leads. */
import type { GroupReply, GroupsContext, TopicLookup } from '../../../coordination/groups/decision.ts'
import { type MetadataImage, topicByName } from '../../../coordination/metadata/image/image.ts'
import { CoordinatorRegistry, type CoordinatorServices } from '../runtime/coordinator-registry.ts'
import { type GroupTypes, groupStateMachine } from './group-state-machine.ts'

export const OFFSETS_TOPIC = '__consumer_offsets'

export class GroupCoordinators extends CoordinatorRegistry<GroupTypes> {
  constructor(services: () => CoordinatorServices) {
    super(services, {
      topic: OFFSETS_TOPIC,
      machine: groupStateMachine(() => groupsContext(services())),
      commitTimeoutMs: () => services().settings.number('offsets.commit.timeout.ms'),
      periodic: {
        event: { type: 'expire-offsets' },
        intervalMs: () => services().settings.number('offsets.retention.check.interval.ms'),
      },
    })
  }

  /** Also deletes the committed offsets of `deletedTopics`. */
  override follow(image: MetadataImage, deletedTopics: readonly string[] = []): void {
    super.follow(image)
    if (deletedTopics.length > 0) this.broadcast({ type: 'topics-deleted', topics: deletedTopics })
  }
}

function groupsContext({ world, settings, quorum }: CoordinatorServices): GroupsContext {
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
    topics: topicLookup(quorum.image),
  }
}

export function topicLookup(image: MetadataImage): TopicLookup {
  return {
    idOf: (topic) => image.topicIds.get(topic),
    nameOf: (topicId) => image.topics.get(topicId)?.name,
    hasPartition: (topic, partition) => topicByName(image, topic)?.partitions.has(partition) ?? false,
  }
}

type ReplyBody<A extends GroupReply['api']> = Extract<GroupReply, { readonly api: A }>['body']

/** Narrows a reply to the response type of `api`. */
export function replyBody<A extends GroupReply['api']>(reply: GroupReply, api: A): ReplyBody<A> {
  if (reply.api !== api) throw new Error(`Got a ${reply.api} response for a ${api} request`)
  // The compiler cannot narrow through a type parameter.
  return reply.body as ReplyBody<A>
}
