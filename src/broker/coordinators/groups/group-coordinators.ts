/** The group coordinators of this broker: one for each `__consumer_offsets` partition that it leads. */
import type { GroupChangeEvent } from '../../../coordination/explain/group-changes.ts'
import type { GroupReply, GroupsContext } from '../../../coordination/groups/decision.ts'
import { GROUP_FEATURE } from '../../../coordination/metadata/features.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { EventHistory } from '../../../runtime/history/event-history.ts'
import { limits } from '../../../runtime/limits.ts'
import { CoordinatorRegistry } from '../runtime/coordinator-registry.ts'
import { type GroupTypes, groupStateMachine } from './group-state-machine.ts'
import { type GroupServices, groupsContext } from './groups-context.ts'
import { TopicPatterns } from './topic-patterns.ts'

export const OFFSETS_TOPIC = '__consumer_offsets'
const PROTOCOLS = 'group.coordinator.rebalance.protocols'

export class GroupCoordinators extends CoordinatorRegistry<GroupTypes> {
  readonly context: () => GroupsContext
  /** Why groups rebalanced. It outlives this broker's coordinators, but not the process. */
  readonly history = new EventHistory<Omit<GroupChangeEvent, 'groupId'> & { readonly timeMs: number }>()
  readonly #services: () => GroupServices
  #refusalWarningMs = Number.NEGATIVE_INFINITY

  constructor(services: () => GroupServices) {
    const patterns = new TopicPatterns()
    const context = (): GroupsContext => groupsContext(services(), patterns)
    super(services, {
      topic: OFFSETS_TOPIC,
      machine: groupStateMachine(context, (change) => this.#onChange(change)),
      commitTimeoutMs: () => services().settings.number('offsets.commit.timeout.ms'),
      periodic: {
        event: { type: 'expire-offsets' },
        intervalMs: () => services().settings.number('offsets.retention.check.interval.ms'),
      },
    })
    this.context = context
    this.#services = services
  }

  #onChange({ groupId, ...change }: GroupChangeEvent): void {
    const { clock, log } = this.#services().world
    this.history.add(groupId, { ...change, timeMs: clock.wallMs() })
    log.info(`Group ${JSON.stringify(groupId)}: ${change.message}`, { cause: change.cause })
  }

  /** Why clients cannot use `group.protocol=consumer`, or null if they can. Clients do not show the reason, so it is logged. */
  refuseConsumerProtocol(): string | null {
    const { quorum, settings, world } = this.#services()
    let reason: string
    if (!quorum.image.features.has(GROUP_FEATURE))
      reason = `${GROUP_FEATURE} is 0. Once all nodes run this version, enable it with \`sluice cluster upgrade\``
    else if (!settings.list(PROTOCOLS).includes('consumer')) reason = `${PROTOCOLS} does not list it`
    else return null
    const message = `The consumer group protocol is disabled because ${reason}.`
    const nowMs = world.clock.monotonicMs()
    if (nowMs - this.#refusalWarningMs >= limits.disabledFeatureWarningIntervalMs) {
      this.#refusalWarningMs = nowMs
      world.log.warn(`Rejected a consumer. ${message}`)
    }
    return message
  }

  /** Also deletes the committed offsets of `deletedTopics`. */
  override follow(image: MetadataImage, deletedTopics: readonly string[] = []): void {
    super.follow(image)
    if (deletedTopics.length > 0) this.broadcast({ type: 'topics-deleted', topics: deletedTopics })
  }
}

type ReplyBody<A extends GroupReply['api']> = Extract<GroupReply, { readonly api: A }>['body']

/** Narrows a reply to the response type of `api`. */
export function replyBody<A extends GroupReply['api']>(reply: GroupReply, api: A): ReplyBody<A> {
  if (reply.api !== api) throw new Error(`Got a ${reply.api} response for a ${api} request`)
  // The compiler cannot narrow through a type parameter.
  return reply.body as ReplyBody<A>
}
