/**
 * Lets every broker know which kafkajs members a coordinator is waiting for, because they may fetch from any broker.
 *
 * A member is absent from a rebalance until it rejoins, and from a new coordinator until it finds it. The second kind is listed only
 * while the former coordinator may be down, because a running one responds with NOT_COORDINATOR itself.
 *
 * A fetch names no group, and a needless rejoin can make a consumer repeat records. So each broker responds with the listed members
 * that none of its present members resembles, and a member counts only once all brokers have named it.
 */
import { type ClassicGroup, usesConsumerProtocolType } from '../../../coordination/groups/classic-group.ts'
import {
  lostMembers,
  rebalancingMembers,
  withoutLookalikes,
} from '../../../coordination/groups/rejoin/awaited-members.ts'
import {
  type PartitionImage,
  topicByName,
  unfencedBrokerIds,
} from '../../../coordination/metadata/image/image.ts'
import { OFFSETS_TOPIC } from '../../../coordination/metadata/topic-name.ts'
import {
  type AbsentMember,
  type AbsentMembersRequest,
  absentMembers,
} from '../../../protocol/extensions/groups/absent-members.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'
import { BrokerChannel, type ChannelServices } from '../../peers/broker-channel.ts'
import type { Coordinator } from '../runtime/coordinator.ts'
import type { GroupCoordinators } from './group-coordinators.ts'
import type { GroupTypes } from './group-state-machine.ts'

/** How often a group coordinator sends its absent members to the other brokers, and how long they keep the list. */
export const ABSENT_MEMBERS_INTERVAL_MS = 200
export const ABSENT_MEMBERS_LEASE_MS = 2_000
/** For how long a rebalance counts on its members' next fetches. It delays one that needs heartbeats by at most this. */
export const FETCH_EXPECTED_MS = 500

type GroupCoordinator = Coordinator<GroupTypes>

interface Services extends ChannelServices {
  readonly groups: Pick<GroupCoordinators, 'at' | 'of' | 'context'>
}

/** Identifies one wait for a member. */
export function absenceOf(member: Omit<AbsentMember, 'isUnique'> & { readonly generation?: number }): string {
  return `${member.coordinatorEpoch}/${member.generation ?? ''}/${member.memberId}`
}

function membersOf({ members, rebalancing }: AbsentMembersRequest): AbsentMember[] {
  return [...members, ...rebalancing]
}

export class AbsentMembers {
  /** Runs when a broker's list has members that count. */
  onListed: () => void = () => {}
  readonly #services: () => Services
  readonly #channel: BrokerChannel<AbsentMembersRequest, readonly string[]>
  /** The members that count in the latest list of each broker, including this one, by client id. */
  readonly #lists = new Map<
    number,
    { readonly members: Map<string, AbsentMember[]>; readonly expiry: Timer }
  >()
  /** Only a load makes members lose their coordinator, so its groups are searched once. */
  readonly #groupIds = new WeakMap<GroupCoordinator, readonly string[]>()
  /** When each rebalance began, by group id. */
  readonly #rebalances = new Map<string, number>()
  /** The absences that each broker has named in its latest response. */
  readonly #unique = new Map<number, ReadonlySet<string>>()
  /** For each broker with a request in flight, the list that must follow it. */
  readonly #nextRequests = new Map<number, AbsentMembersRequest | null>()
  #timer: Timer | null = null
  #isDue = false
  #wasListing = false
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
    return [...this.#lists.values()]
      .flatMap(({ members }) => members.get(clientId) ?? [])
      .filter((member) => member.clientHost === clientHost)
  }

  /** Returns the ids of the members that no present member of this broker's groups resembles. */
  onList(request: AbsentMembersRequest): string[] {
    const { brokerId } = request
    const listed = membersOf(request)
    this.#lists.get(brokerId)?.expiry.cancel()
    this.#lists.delete(brokerId)
    if (listed.length === 0) return []

    // The assignment points into the request's memory, which is reused.
    const unique = listed.flatMap((one) =>
      one.isUnique ? { ...one, assignment: Buffer.from(one.assignment) } : [],
    )
    if (unique.length > 0) {
      const { clock } = this.#services().world
      const expiry = clock.schedule(ABSENT_MEMBERS_LEASE_MS, () => this.#lists.delete(brokerId))
      this.#lists.set(brokerId, { members: Map.groupBy(unique, ({ clientId }) => clientId), expiry })
      this.onListed()
    }

    const groups = this.#coordinators(() => true).flatMap((one) => [...(one?.state.groups.values() ?? [])])
    return withoutLookalikes(listed, groups).map(({ memberId }) => memberId)
  }

  /** Call after the coordinators have followed a metadata update. */
  onMetadataChanged(): void {
    this.#channel.follow(this.#services().quorum.image)
    if (this.#timer === null) this.#announce()
  }

  /** Call when a rebalance of the group begins or ends, after each commit during it, and when a lost member has returned. */
  onRebalanceChanged(groupId: string): void {
    if (!this.#rebalances.has(groupId))
      this.#rebalances.set(groupId, this.#services().world.clock.monotonicMs())
    this.#announceSoon()
  }

  /** Whether the member's rebalance has only just begun, so that its next fetch may yet make it rejoin. */
  expectsFetch(groupId: string, memberId: string): boolean {
    return (
      this.rebalanceAgeMs(groupId) < FETCH_EXPECTED_MS &&
      this.#rebalancingIn(groupId).some((member) => member.memberId === memberId)
    )
  }

  /** Infinite unless the group's rebalance is waiting for a member that can be redirected. */
  rebalanceAgeMs(groupId: string): number {
    return (
      this.#services().world.clock.monotonicMs() - (this.#rebalances.get(groupId) ?? Number.NEGATIVE_INFINITY)
    )
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    for (const { expiry } of this.#lists.values()) expiry.cancel()
    this.#channel.close()
  }

  #announceSoon(): void {
    if (this.#isDue) return
    this.#isDue = true
    this.#services().world.clock.endOfTurn(() => {
      this.#isDue = false
      this.#announce()
    })
  }

  /** Repeats until no member is absent and every coordinator has loaded its groups. */
  #announce(): void {
    if (this.#isClosed) return
    const { world, config, quorum } = this.#services()
    const running = unfencedBrokerIds(quorum.image)
    const listed = <Member extends Parameters<typeof absenceOf>[0]>(members: readonly Member[]) =>
      members.slice(0, limits.absentMembersListedMax).map((member) => ({
        ...member,
        isUnique: this.#isUnique(absenceOf(member), running),
      }))
    // After a reassignment, as in a drain, the former coordinator is no replica of the partition.
    const isAnyFenced = running.length < quorum.image.brokers.size
    const successors = this.#coordinators(({ isr, replicas }) => isAnyFenced || isr.length < replicas.length)
    const request = {
      brokerId: config.nodeId,
      members: listed(successors.flatMap((one) => (one === null ? [] : this.#lostFrom(one)))),
      rebalancing: listed([...this.#rebalances.keys()].flatMap((id) => this.#rebalancingIn(id))),
    }

    const isListing = membersOf(request).length > 0
    if (isListing || this.#wasListing) {
      this.#onResponse(config.nodeId, request, this.onList(request))
      for (const id of running) if (id !== config.nodeId) void this.#send(id, request)
    }
    this.#wasListing = isListing

    this.#timer?.cancel()
    const isDone = !isListing && !successors.includes(null)
    // Every broker works through each list. The longest one is repeated twice within its lease.
    const lengthShare = request.members.length / limits.absentMembersListedMax
    const intervalMs = Math.max(ABSENT_MEMBERS_INTERVAL_MS, (lengthShare * ABSENT_MEMBERS_LEASE_MS) / 2)
    this.#timer = isDone ? null : world.clock.schedule(intervalMs, () => this.#announce())
  }

  /** The coordinators that the metadata assigns to this broker. Null for one that is not serving yet. */
  #coordinators(isWanted: (partition: PartitionImage) => boolean): (GroupCoordinator | null)[] {
    const { config, quorum, groups } = this.#services()
    return [...(topicByName(quorum.image, OFFSETS_TOPIC)?.partitions ?? [])]
      .filter(([, partition]) => partition.leader === config.nodeId && isWanted(partition))
      .map(([index]) => groups.at(index))
      .map((one) => (typeof one !== 'number' && one.phase === 'serving' ? one : null))
  }

  #isUnique(absence: string, runningIds: readonly number[]): boolean {
    return runningIds.every((id) => this.#unique.get(id)?.has(absence))
  }

  #lostFrom(coordinator: GroupCoordinator) {
    const { groups } = coordinator.state
    const waiting: ClassicGroup[] = [...(this.#groupIds.get(coordinator) ?? groups.keys())]
      .flatMap((id) => groups.get(id) ?? [])
      .filter((group) => group.absentMembers.size > 0 && usesConsumerProtocolType(group))
    const groupIds = waiting.map(({ id }) => id)
    this.#groupIds.set(coordinator, groupIds)
    const coordinatorEpoch = coordinator.partition.leaderEpoch
    return waiting.flatMap(lostMembers).map((member) => ({ ...member, coordinatorEpoch }))
  }

  #rebalancingIn(groupId: string) {
    const { groups } = this.#services()
    const coordinator = groups.of(groupId)
    const isServing = typeof coordinator !== 'number' && coordinator.unavailableCode === 0
    const members = isServing ? rebalancingMembers(coordinator.state, groupId, groups.context()) : []
    if (members.length === 0) this.#rebalances.delete(groupId)
    return members.map((member) => ({
      ...member,
      coordinatorEpoch: isServing ? coordinator.partition.leaderEpoch : -1,
    }))
  }

  /** A slow broker misses all lists but the latest. A failed request needs no retry, because the next list follows. */
  async #send(brokerId: number, request: AbsentMembersRequest): Promise<void> {
    const isBusy = this.#nextRequests.has(brokerId)
    this.#nextRequests.set(brokerId, isBusy ? request : null)
    if (isBusy) return

    const uniqueIds = await this.#channel.send(brokerId, request)
    const next = this.#nextRequests.get(brokerId)
    this.#nextRequests.delete(brokerId)
    this.#onResponse(brokerId, request, uniqueIds ?? [])
    if (next) void this.#send(brokerId, next)
  }

  /** Once the last broker has named a member, the next list follows at once. */
  #onResponse(brokerId: number, request: AbsentMembersRequest, uniqueIds: readonly string[]): void {
    const ids = new Set(uniqueIds)
    const absences = membersOf(request).flatMap((member) =>
      ids.has(member.memberId) ? absenceOf(member) : [],
    )
    const known = this.#unique.get(brokerId)
    this.#unique.set(brokerId, new Set(absences))
    const running = unfencedBrokerIds(this.#services().quorum.image)
    if (absences.some((absence) => !known?.has(absence) && this.#isUnique(absence, running)))
      this.#announceSoon()
  }
}
