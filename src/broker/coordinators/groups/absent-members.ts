/**
 * Lets every broker know which members have not found their new coordinator, because they may fetch from any broker.
 *
 * A coordinator lists its absent members only while a replica of its partition is out of the ISR. Otherwise the former
 * coordinator is running, and responds with NOT_COORDINATOR itself.
 *
 * A fetch names no group, and a needless rejoin can make a consumer skip records. So each broker responds with the listed members
 * that none of its present members resembles, and a member counts only once all brokers have named it.
 */
import { assert } from '../../../common/assert.ts'
import { type ClassicGroup, usesConsumerProtocolType } from '../../../coordination/groups/classic-group.ts'
import { withoutLookalikes } from '../../../coordination/groups/kafkajs/absent-members.ts'
import { type PartitionImage, topicByName } from '../../../coordination/metadata/image/image.ts'
import { OFFSETS_TOPIC } from '../../../coordination/metadata/topic-name.ts'
import {
  type AbsentMember,
  type AbsentMembersRequest,
  absentMembers,
} from '../../../protocol/extensions/absent-members.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'
import type { Settings } from '../../config/settings.ts'
import { BrokerChannel, type ChannelServices } from '../../peers/broker-channel.ts'
import type { Coordinator } from '../runtime/coordinator.ts'
import type { GroupCoordinators } from './group-coordinators.ts'
import type { GroupTypes } from './group-state-machine.ts'

/** How often a group coordinator sends its absent members to the other brokers, and how long they keep the list. */
export const ABSENT_MEMBERS_INTERVAL_MS = 200
export const ABSENT_MEMBERS_LEASE_MS = 2_000

type GroupCoordinator = Coordinator<GroupTypes>
type Absence = Omit<AbsentMember, 'isUnique'>

interface Services extends ChannelServices {
  readonly settings: Pick<Settings, 'boolean'>
  readonly groups: Pick<GroupCoordinators, 'at'>
}

export class AbsentMembers {
  readonly #services: () => Services
  readonly #channel: BrokerChannel<AbsentMembersRequest, readonly string[]>
  /** The latest list of each broker, including this one. */
  readonly #lists = new Map<number, { readonly members: readonly AbsentMember[]; readonly expiry: Timer }>()
  /** Only a load makes members absent, so a coordinator's groups are searched once. */
  readonly #groupIds = new WeakMap<GroupCoordinator, readonly string[]>()
  /** Each broker's latest response to this broker's list. */
  readonly #uniqueIds = new Map<number, ReadonlySet<string>>()
  readonly #requestsInFlight = new Set<number>()
  #timer: Timer | null = null
  #isClosed = false

  constructor(services: () => Services) {
    this.#services = services
    this.#channel = new BrokerChannel(services, 'absent-members', (connection, requests) =>
      Promise.all(
        requests.map((request) =>
          connection.request(absentMembers, request, ({ uniqueMemberIds }) => uniqueMemberIds),
        ),
      ),
    )
  }

  /** The absent members of all coordinators that have this client id and host. */
  ofClient(clientId: string, clientHost: string): AbsentMember[] {
    return [...this.#lists.values()].flatMap(({ members }) =>
      members.filter(
        (member) => member.isUnique && member.clientId === clientId && member.clientHost === clientHost,
      ),
    )
  }

  /** Returns the ids of the members that no present member of this broker's groups resembles. */
  onList({ brokerId, members }: AbsentMembersRequest): string[] {
    this.#lists.get(brokerId)?.expiry.cancel()
    const { clock } = this.#services().world
    const expiry = clock.schedule(ABSENT_MEMBERS_LEASE_MS, () => this.#lists.delete(brokerId))
    this.#lists.set(brokerId, { members, expiry })
    if (members.length === 0) return []

    const groups = this.#coordinators(() => true).flatMap((one) => [...(one?.state.groups.values() ?? [])])
    return withoutLookalikes(members, groups).map(({ memberId }) => memberId)
  }

  /** Call after the coordinators have followed a metadata update. */
  onMetadataChanged(): void {
    this.#channel.follow(this.#services().quorum.image)
    if (this.#timer === null && !this.#isClosed) this.#announce()
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    for (const { expiry } of this.#lists.values()) expiry.cancel()
    this.#channel.close()
  }

  /** Repeats until no member is absent and every coordinator has loaded its groups. */
  #announce(): void {
    const { world, config, quorum } = this.#services()
    const successors = this.#coordinators(({ isr, replicas }) => isr.length < replicas.length)
    const running = [...quorum.image.brokers.values()].filter(({ fenced }) => !fenced).map(({ id }) => id)
    const members = successors
      .flatMap((one) => (one === null ? [] : this.#absentFrom(one)))
      .slice(0, limits.absentMembersListedMax)
      .map((member) => ({
        ...member,
        isUnique: running.every((id) => this.#uniqueIds.get(id)?.has(member.memberId)),
      }))

    const wasListing = (this.#lists.get(config.nodeId)?.members.length ?? 0) > 0
    if (members.length > 0 || wasListing) {
      const request = { brokerId: config.nodeId, members }
      this.#uniqueIds.set(config.nodeId, new Set(this.onList(request)))
      for (const id of running) if (id !== config.nodeId) void this.#send(id, request)
    }

    const isDone = members.length === 0 && !successors.includes(null)
    this.#timer = isDone ? null : world.clock.schedule(ABSENT_MEMBERS_INTERVAL_MS, () => this.#announce())
  }

  /** The coordinators that the metadata assigns to this broker. Null for one that is not serving yet. */
  #coordinators(isWanted: (partition: PartitionImage) => boolean): (GroupCoordinator | null)[] {
    const { config, quorum, settings, groups } = this.#services()
    if (!settings.boolean('group.member.redirect.enable')) return []
    return [...(topicByName(quorum.image, OFFSETS_TOPIC)?.partitions ?? [])]
      .filter(([, partition]) => partition.leader === config.nodeId && isWanted(partition))
      .map(([index]) => groups.at(index))
      .map((one) => (typeof one !== 'number' && one.phase === 'serving' ? one : null))
  }

  #absentFrom(coordinator: GroupCoordinator): Absence[] {
    const { groups } = coordinator.state
    const waiting = [...(this.#groupIds.get(coordinator) ?? groups.keys())]
      .flatMap((id) => groups.get(id) ?? [])
      .filter((group) => group.absentMembers.size > 0 && usesConsumerProtocolType(group))
    const groupIds = waiting.map(({ id }) => id)
    this.#groupIds.set(coordinator, groupIds)
    return waiting.flatMap((group) => describeAbsent(group, coordinator.partition.leaderEpoch))
  }

  /** A slow broker misses lists instead of queuing them. A failed request needs no retry, because the next list follows. */
  async #send(brokerId: number, request: AbsentMembersRequest): Promise<void> {
    if (this.#requestsInFlight.has(brokerId)) return
    this.#requestsInFlight.add(brokerId)
    this.#uniqueIds.set(brokerId, new Set(await this.#channel.send(brokerId, request)))
    this.#requestsInFlight.delete(brokerId)
  }
}

function describeAbsent(group: ClassicGroup, coordinatorEpoch: number): Absence[] {
  assert(usesConsumerProtocolType(group), "only a consumer's assignment names partitions")
  return [...group.members.values()]
    .filter(({ id }) => group.absentMembers.has(id))
    .map(({ id, clientId, clientHost, assignment }) => ({
      memberId: id,
      coordinatorEpoch,
      clientId,
      clientHost,
      assignment,
    }))
}
