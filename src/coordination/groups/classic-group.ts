/**
 * The immutable state of a classic group, with pure queries and updates.
 *
 * See KIP-134 for the initial rebalance delay and KIP-345 for static membership.
 */
import { compile } from '../../protocol/codec/compile.ts'
import { consumerProtocolSubscription } from '../../protocol/consumer-protocol.ts'
import { coordinationLimits } from '../limits.ts'
import { OrderedMap } from '../ordered-map.ts'
import type { GroupMetadataValue } from './record.ts'

/** A request that awaits its response. The coordinator runtime assigns the token. */
export interface ParkedRequest {
  readonly token: number
  readonly apiVersion: number
}

/** An assignment protocol that a member supports, with the member's metadata for it. */
export interface MemberProtocol {
  readonly name: string
  readonly metadata: Buffer
}

export interface Member {
  readonly id: string
  /** `group.instance.id`, or null for a dynamic member. */
  readonly instanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  readonly protocols: readonly MemberProtocol[]
  readonly assignment: Buffer
  /** The member's parked JoinGroup. */
  readonly joining: ParkedRequest | null
  /** The member's parked SyncGroup. */
  readonly syncing: ParkedRequest | null
  /** Whether the member has sent SyncGroup in this generation. */
  readonly hasSynced: boolean
  /** True until the member's first JoinGroup completes. */
  readonly isNew: boolean
  /** By its last JoinGroup. True if this coordinator has received none. */
  readonly needsRejoinHelp: boolean
  /** It has asked that the group skip the initial delay. */
  readonly startsAtOnce?: boolean
}

/** Kafka's group states. A Dead group is simply absent. */
export type GroupPhase = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable'

export interface ClassicGroup {
  readonly id: string
  readonly phase: GroupPhase
  /** The rebalance started from Empty, so it waits for more members. */
  readonly isInitialRebalance: boolean
  /** A member joined since the initial delay was last set. */
  readonly newMemberAdded: boolean
  readonly generation: number
  /** For example `consumer` or `connect`. Null for a simple group. */
  readonly protocolType: string | null
  /** The protocol selected for this generation, if any. */
  readonly protocolName: string | null
  readonly leaderId: string | null
  readonly members: OrderedMap<string, Member>
  /** Member id by instance id. */
  readonly instances: OrderedMap<string, string>
  /** Member ids that were assigned but have not joined yet. */
  readonly pendingMembers: OrderedMap<string, true>
  /** The members that have sent no JoinGroup or Heartbeat since the coordinator loaded the group. */
  readonly absentMembers: OrderedMap<string, true>
  /** The number of members with a parked JoinGroup. */
  readonly joiningCount: number
  /** The partitions of the topics that had outgrown the assignment at the leader's last heartbeat. */
  readonly grownPartitionCount: number
  /** How many rebalances that count has caused. */
  readonly growthRebalanceCount: number
  /** When the group's state was last persisted, or null if unknown. */
  readonly stateChangedMs: number | null
  /** The group's latest record in the log, if any. */
  readonly stored: GroupMetadataValue | null
}

export const noBytes: Buffer = Buffer.alloc(0)

export function newGroup(id: string): ClassicGroup {
  return {
    id,
    phase: 'Empty',
    isInitialRebalance: false,
    newMemberAdded: false,
    generation: 0,
    protocolType: null,
    protocolName: null,
    leaderId: null,
    members: OrderedMap.empty(),
    instances: OrderedMap.empty(),
    pendingMembers: OrderedMap.empty(),
    absentMembers: OrderedMap.empty(),
    joiningCount: 0,
    grownPartitionCount: 0,
    growthRebalanceCount: 0,
    stateChangedMs: null,
    stored: null,
  }
}

/** Adds or replaces a member. The first member becomes the leader. */
export function withMember(group: ClassicGroup, member: Member): ClassicGroup {
  const before = group.members.get(member.id)
  const joiningCount = group.joiningCount - joiningCountOf(before) + joiningCountOf(member)
  return {
    ...group,
    members: group.members.with(member.id, member),
    instances:
      member.instanceId === null ? group.instances : group.instances.with(member.instanceId, member.id),
    pendingMembers: group.pendingMembers.without(member.id),
    leaderId: group.leaderId ?? member.id,
    joiningCount,
  }
}

/** Removes a member, and picks a new leader if it was the leader. */
export function withoutMember(group: ClassicGroup, member: Member): ClassicGroup {
  const members = group.members.without(member.id)
  const ownsInstance = member.instanceId !== null && group.instances.get(member.instanceId) === member.id
  const [nextLeader] = members.keys()
  return {
    ...group,
    members,
    instances:
      ownsInstance && member.instanceId !== null
        ? group.instances.without(member.instanceId)
        : group.instances,
    absentMembers: group.absentMembers.without(member.id),
    leaderId: group.leaderId === member.id ? (nextLeader ?? null) : group.leaderId,
    joiningCount: group.joiningCount - joiningCountOf(member),
  }
}

function joiningCountOf(member: Member | undefined): number {
  return member === undefined || member.joining === null ? 0 : 1
}

/** True if every member has rejoined and no member is pending. */
export function hasAllMembersJoined(group: ClassicGroup): boolean {
  return group.joiningCount === group.members.size && group.pendingMembers.size === 0
}

/** The largest rebalance timeout of any member. */
export function rebalanceTimeoutMs(group: ClassicGroup): number {
  let longest = 0
  for (const member of group.members.values()) longest = Math.max(longest, member.rebalanceTimeoutMs)
  return longest
}

/** Whether a member with these protocols is compatible with the group. */
export function supportsProtocols(
  group: ClassicGroup,
  protocolType: string,
  protocols: readonly MemberProtocol[],
): boolean {
  if (protocolType === '' || protocols.length === 0) return false
  if (protocols.length > coordinationLimits.protocolsPerMemberMax) return false
  if (group.members.size === 0) return true
  if (group.protocolType !== protocolType) return false
  return protocols.some(({ name }) => isSupportedByAll(group, name))
}

function isSupportedByAll(group: ClassicGroup, name: string): boolean {
  for (const member of group.members.values()) {
    if (!member.protocols.some((protocol) => protocol.name === name)) return false
  }
  return true
}

/**
 * Selects the next generation's protocol. Each member votes for its first protocol that all members support.
 * The leader's preference breaks a tie.
 */
export function selectProtocol(group: ClassicGroup): string {
  const votes = new Map<string, number>()
  const supported = new Map<string, boolean>()
  for (const member of group.members.values()) {
    const vote = member.protocols.find(({ name }) => {
      const known = supported.get(name) ?? isSupportedByAll(group, name)
      supported.set(name, known)
      return known
    })
    if (vote !== undefined) votes.set(vote.name, (votes.get(vote.name) ?? 0) + 1)
  }

  const most = Math.max(...votes.values())
  const leader = group.leaderId === null ? undefined : group.members.get(group.leaderId)
  const chosen =
    leader?.protocols.find(({ name }) => votes.get(name) === most)?.name ??
    [...votes].find(([, count]) => count === most)?.[0]
  if (chosen === undefined) throw new Error(`Group ${group.id} has no protocol that all members support`)
  return chosen
}

export function metadataFor(member: Member, protocolName: string | null): Buffer {
  return member.protocols.find(({ name }) => name === protocolName)?.metadata ?? noBytes
}

/** Compares names, order and metadata bytes. */
export function hasSameProtocols(
  member: Pick<Member, 'protocols'>,
  protocols: readonly MemberProtocol[],
): boolean {
  if (member.protocols.length !== protocols.length) return false
  return member.protocols.every((own, index) => {
    const other = protocols[index]
    return other !== undefined && own.name === other.name && own.metadata.equals(other.metadata)
  })
}

const CONSUMER = 'consumer'

/**
 * Whether this classic group has the protocol type `consumer`. The coordinator can parse the subscriptions of no other
 * type.
 */
export function usesConsumerProtocolType(group: ClassicGroup): boolean {
  return group.protocolType === CONSUMER
}

/**
 * The topics that the members subscribe to. Returns null if this is not a consumer group, no protocol is
 * selected, or a subscription cannot be parsed.
 */
export function subscribedTopics(group: ClassicGroup): ReadonlySet<string> | null {
  if (!usesConsumerProtocolType(group) || group.protocolName === null) return null
  const topics = new Set<string>()
  for (const member of group.members.values()) {
    const subscribed = topicsOf(metadataFor(member, group.protocolName))
    if (subscribed === null) return null
    for (const topic of subscribed) topics.add(topic)
  }
  return topics
}

/** Empty if the member's metadata is not a consumer's subscription. */
export function subscribedTopicsOfMember({ protocols: [preferred] }: Member): readonly string[] {
  return topicsOf(preferred?.metadata ?? noBytes) ?? []
}

const VERSION_BYTES = 2

function topicsOf(subscription: Buffer): readonly string[] | null {
  if (subscription.length < VERSION_BYTES) return null
  // Every version starts with the fields of version 0, and some clients declare a version whose fields they omit.
  const decoded = compile(consumerProtocolSubscription, 0).decode(subscription, VERSION_BYTES)
  return decoded.ok ? decoded.value.topics : null
}

/** An unknown subscription counts as a subscription to every topic. */
export function isSubscribedTo(group: ClassicGroup, topic: string): boolean {
  if (!usesConsumerProtocolType(group)) return false
  const topics = subscribedTopics(group)
  return topics === null || topics.has(topic)
}

const EAGER_PROTOCOLS: readonly string[] = ['RoundRobinAssigner', 'range', 'roundrobin', 'sticky']

/** Whether the members give up all partitions in each rebalance. With any other protocol, an owner may keep its position. */
export function isEager({ stored }: ClassicGroup): boolean {
  return EAGER_PROTOCOLS.includes(stored?.protocol ?? '')
}

/** Such an assignor assigns every partition that the group's leader knows. */
export function hasStockAssignor(group: ClassicGroup): boolean {
  return isEager(group) || group.stored?.protocol === 'cooperative-sticky'
}
