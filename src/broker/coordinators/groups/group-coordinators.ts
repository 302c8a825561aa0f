/** The group coordinators of this broker: one for each `__consumer_offsets` partition that it leads. */

import type { GroupChangeEvent } from '../../../coordination/explain/group-changes.ts'
import type {
  DeleteShareStateCommand,
  GroupEvent,
  GroupReply,
  GroupsContext,
  ResetShareStateCommand,
  ShareStateChange,
} from '../../../coordination/groups/decision.ts'
import type { GroupsState } from '../../../coordination/groups/state.ts'
import { GROUP_FEATURE, SHARE_FEATURE, STREAMS_FEATURE } from '../../../coordination/metadata/features.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { OFFSETS_TOPIC } from '../../../coordination/metadata/topic-name.ts'
import { isProblem, type Problem } from '../../../coordination/problem.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { EventHistory } from '../../../runtime/history/event-history.ts'
import { limits } from '../../../runtime/limits.ts'
import { CoordinatorRegistry } from '../runtime/coordinator-registry.ts'
import type { PartitionResult, SharePersister } from '../share/persister.ts'
import { CommitWaits } from './commit-waits.ts'
import { type GroupTypes, groupStateMachine } from './group-state-machine.ts'
import { cachedGroupsContext, type GroupServices, type ServerSideType } from './groups-context.ts'
import { InternalTopicCreations } from './internal-topic-creations.ts'
import { MemberConnections } from './member-connections.ts'
import { OwnerHistory } from './owner-history.ts'
import type { BoundsLookup } from './partition-bounds.ts'
import { TopicPatterns } from './topic-patterns.ts'

const PROTOCOLS = 'group.coordinator.rebalance.protocols'
const FEATURES = { consumer: GROUP_FEATURE, share: SHARE_FEATURE, streams: STREAMS_FEATURE }

type Services = GroupServices & {
  readonly shares: { readonly persister: SharePersister }
  readonly absentMembers: { onRebalanceChanged(groupId: string): void }
}

export class GroupCoordinators extends CoordinatorRegistry<GroupTypes> {
  readonly context: () => GroupsContext
  /** Why groups rebalanced. It outlives this broker's coordinators, but not the process. */
  readonly history = new EventHistory<Omit<GroupChangeEvent, 'groupId'> & { readonly timeMs: number }>()
  readonly owners = new OwnerHistory()
  readonly internalTopics = new InternalTopicCreations(() => this.#services().world.clock)
  readonly commitWaits = new CommitWaits(() => this.#services().world.clock)
  readonly memberConnections = new MemberConnections(() => this.#services().world.clock)
  /** The lookups in flight for start offsets, by group and partitions. */
  readonly boundsLookups = new Map<string, Promise<BoundsLookup>>()
  readonly #services: () => Services
  #refusalWarningMs = Number.NEGATIVE_INFINITY

  constructor(services: () => Services) {
    const context = cachedGroupsContext(services, new TopicPatterns())
    super(services, {
      topic: OFFSETS_TOPIC,
      machine: groupStateMachine(
        (command) =>
          command?.type === 'expire-offsets' || command?.type === 'evict-groups'
            ? { ...context(), nowMs: services().world.calendar.wallMs() }
            : context(),
        (change, before) => this.#onChange(change, before),
        (change) => (host) => {
          void sendShareStateChange(services().shares.persister, change).then(({ event }) =>
            host.submit(event),
          )
        },
        (groupIds) => this.#onEvicted(groupIds),
        (groupId) => services().absentMembers.onRebalanceChanged(groupId),
      ),
      commitTimeoutMs: () => services().settings.number('offsets.commit.timeout.ms'),
      periodic: {
        event: { type: 'expire-offsets' },
        intervalMs: () => services().settings.number('offsets.retention.check.interval.ms'),
      },
    })
    this.context = context
    this.#services = services
  }

  #onChange(event: GroupChangeEvent, before: GroupsState): void {
    const { groupId, ...change } = event
    const { clock, log } = this.#services().world
    this.owners.onChange(event, before, this.context())
    this.history.add(groupId, { ...change, timeMs: clock.wallMs() })
    log.info(`Group ${JSON.stringify(groupId)}: ${change.message}`, { cause: change.cause })
  }

  #onEvicted(groupIds: readonly string[]): void {
    const message = `Deleted the offsets of the ${groupIds.length} longest idle group(s): more than offsets.retention.groups.max have no members`
    this.#services().world.log.warn(message, { groups: groupIds.join(', ') })
  }

  /** Includes uncommitted changes. Returns an error code if this broker is not serving the group. */
  stateOf(groupId: string): GroupsState | number {
    const coordinator = this.of(groupId)
    return typeof coordinator === 'number' ? coordinator : coordinator.unavailableCode || coordinator.state
  }

  /** Null if clients can use this type of group. */
  whyDisabled(type: ServerSideType): string | null {
    const { quorum, settings } = this.#services()
    let reason: string
    if (!quorum.image.features.has(FEATURES[type]))
      reason = `${FEATURES[type]} is 0. Once all nodes run this version, enable it with \`sluice cluster upgrade\``
    // As in Kafka, share groups depend only on their feature level, not on this config.
    else if (type !== 'share' && !settings.list(PROTOCOLS).includes(type))
      reason = `${PROTOCOLS} does not list it`
    else return null
    return `The ${type} group protocol is disabled because ${reason}.`
  }

  /** Like `whyDisabled`, and logs the reason, because clients do not show it. */
  refuseMember(type: ServerSideType): string | null {
    const message = this.whyDisabled(type)
    if (message === null) return null
    const { clock, log } = this.#services().world
    if (clock.monotonicMs() - this.#refusalWarningMs >= limits.disabledFeatureWarningIntervalMs) {
      this.#refusalWarningMs = clock.monotonicMs()
      log.warn(`Rejected a consumer. ${message}`)
    }
    return message
  }

  /** Resolves once the group has recorded the outcome, with a result for each partition that the change involved. */
  async changeShareState(
    command: Omit<ResetShareStateCommand, 'token'> | Omit<DeleteShareStateCommand, 'token'>,
  ): Promise<readonly PartitionResult[] | Problem> {
    const coordinator = this.of(command.groupId)
    if (typeof coordinator === 'number') return { errorCode: coordinator, errorMessage: null }
    const reply = await new Promise<GroupReply>((resolve) =>
      coordinator.request((token) => ({ ...command, token }), resolve),
    )
    const change = replyBody(reply, 'share-state')
    if (isProblem(change)) return change

    const { results, event } = await sendShareStateChange(this.#services().shares.persister, change)
    const isRecorded = coordinator.unavailableCode === 0 && coordinator.execute(event)
    const isCommitted =
      isRecorded && (await new Promise((resolve) => coordinator.whenCommitted(resolve))) === 0
    return isCommitted ? results : { errorCode: errorCode.COORDINATOR_NOT_AVAILABLE, errorMessage: null }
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

export interface ShareStateOutcome {
  /** For every partition of the change. */
  readonly results: readonly PartitionResult[]
  /** Reports the outcome to the group. */
  readonly event: GroupEvent
}

/** A fenced partition has state from a later epoch, so repeating the change would not help. */
function isSettled(result: PartitionResult): boolean {
  return result.errorCode === 0 || result.errorCode === errorCode.FENCED_STATE_EPOCH
}

/** Sends the changes of a share group's state to the share coordinators. */
export async function sendShareStateChange(
  persister: Pick<SharePersister, 'initialize' | 'delete' | 'findMissing'>,
  { groupId, stateEpoch, ...change }: ShareStateChange,
): Promise<ShareStateOutcome> {
  const atEpoch = <Partition>(partition: Partition) => ({ ...partition, stateEpoch })
  const [initializations, deletions, missing] = await Promise.all([
    persister.initialize(groupId, change.initialize.map(atEpoch)),
    persister.delete(groupId, change.delete.map(atEpoch)),
    persister.findMissing(groupId, change.verify ?? []),
  ])

  const initialized = initializations.filter(isSettled)
  const deletedTopicIds = new Set(deletions.map(({ topicId }) => topicId))
  for (const result of deletions) if (!isSettled(result)) deletedTopicIds.delete(result.topicId)
  return {
    results: [...initializations, ...deletions],
    event: { type: 'share-state-changed', groupId, initialized, deletedTopicIds, missing, stateEpoch },
  }
}
