/**
 * Makes a kafkajs member join, by failing its fetch. It then looks up its coordinator and joins with the id that it has.
 *
 * A fetch names no group. It needs the member's client id and host, and `AbsentMembers` omits a member that another one resembles.
 *
 * - **A member that has lost its coordinator** dials it until its retries run out, crashes, and joins under a new id. Its fetch reads
 *   only its partitions and follows a pause: it backs off, while other consumers fetch again at once.
 * - **A member of a rebalancing group** learns of that from a heartbeat, and then waits for its sleeping fetchers. Its fetch must read
 *   all its partitions, so that no handler is running, and from the group's offsets, so that the rejoin repeats nothing.
 * - **A member whose gateway has changed** would otherwise lose its connection during a fetch, or refresh its metadata during a handler.
 *
 * Two errors make it join. After REBALANCE_IN_PROGRESS it waits for its other fetchers, which behind a gateway sleep for up to 5 s,
 * and emits REBALANCING. After NOT_LEADER_OR_FOLLOWER it refreshes its metadata and joins at once. But if that refresh, or a lost
 * connection, changes its list of brokers, it replaces its fetchers, and a `disconnect()` meanwhile makes its process spin for ever.
 * And if the refresh names another gateway, a fetcher handles records during the join. So that error is used only where it saves
 * the wait, and the list and the gateway stay as they are.
 */
import { assignedPartitions } from '../../../coordination/groups/consumer/classic-protocol.ts'
import { errorCode } from '../../../protocol/errors.ts'
import {
  type AbsentMember,
  ANY_OFFSET,
  type RebalancingMember,
} from '../../../protocol/extensions/groups/absent-members.ts'
import type { FetchRequest } from '../../../protocol/messages/fetch.ts'
import { batchSizeBytes, isControl, lastOffset } from '../../../protocol/records/batch.ts'
import { limits } from '../../../runtime/limits.ts'
import type { World } from '../../../runtime/world.ts'
import { type AbsentMembers, absenceOf } from '../../coordinators/groups/absent-member-lists.ts'
import type { FetchedPartition } from '../../fetch/partition-fetch.ts'
import { type Gateway, METADATA_AGE_MS_MAX } from '../../forwarding/gateway.ts'
import { type Call, clientOf } from '../../requests/call.ts'

/** A shorter time between a fetch response and the next fetch is no back-off. kafkajs backs off for at least 240 ms by default. */
const MEMBER_REDIRECT_PAUSE_MS_MIN = 100
/**
 * The first error makes the member stop its fetchers and join, but only the group's leader then refreshes its metadata. Any other
 * member fetches here again at once. The second error makes it refresh while its fetcher for the new gateway has just begun to sleep.
 */
const GATEWAY_CHANGE_CODES = [errorCode.REBALANCE_IN_PROGRESS, errorCode.NOT_LEADER_OR_FOLLOWER]

interface Services {
  readonly world: Pick<World, 'clock'>
  readonly gateway: Gateway
  readonly absentMembers: AbsentMembers
}

type FetchCall = Pick<Call<never>, 'apiVersion' | 'clientId' | 'connection' | 'forwardedFor'>

/** Offsets that hold only transaction markers. kafkajs moves past them without a commit. */
interface Markers {
  readonly fromOffset: bigint
  readonly nextOffset: bigint
}

/** What is known of a consumer's connection for fetches. */
interface Fetcher {
  respondedMs: number
  /** How often it was redirected for each of the absences that its last redirect matched. */
  redirectCounts: ReadonlyMap<string, number>
  /** The error with which the fetch in flight must end, or 0. */
  redirectCode: number
  /** How often the list of brokers had changed at its first fetch. */
  readonly brokerChangeCount: number
  /** The last markers that it has received of each partition. */
  readonly markers: Map<string, Markers>
}

function fetchOffsetsOf({ topics }: FetchRequest): Map<string, bigint> {
  return new Map(
    topics.flatMap(({ topic, partitions }) =>
      partitions.map(({ partition, fetchOffset }) => [`${topic}-${partition}`, fetchOffset] as const),
    ),
  )
}

function readsOnlyPartitionsOf({ assignment }: AbsentMember, { topics }: FetchRequest): boolean {
  const assigned = assignedPartitions(assignment)
  return topics.every(({ topic, partitions }) =>
    partitions.every(({ partition }) => assigned.get(topic)?.has(partition)),
  )
}

function resumesAt(
  { positions }: RebalancingMember,
  fetchOffsets: ReadonlyMap<string, bigint>,
  { markers }: Fetcher,
): boolean {
  return (
    positions.length === fetchOffsets.size &&
    positions.every(({ topic, partition, offset }) => {
      const key = `${topic}-${partition}`
      const fetchOffset = fetchOffsets.get(key)
      if (offset === ANY_OFFSET) return fetchOffset !== undefined
      const skipped = markers.get(key)
      if (skipped === undefined || skipped.nextOffset !== fetchOffset) return offset === fetchOffset
      return skipped.fromOffset <= offset && offset <= fetchOffset
    })
  )
}

/** The offset after the records if all are transaction markers, and otherwise null. */
function offsetAfterMarkers(records: readonly Buffer[]): bigint | null {
  let nextOffset: bigint | null = null
  for (const buffer of records)
    for (let at = 0; at < buffer.length; at += batchSizeBytes(buffer, at)) {
      if (!isControl(buffer, at)) return null
      nextOffset = BigInt(lastOffset(buffer, at) + 1)
    }
  return nextOffset
}

function noteMarkers({ markers }: Fetcher, parts: readonly FetchedPartition[]): void {
  for (const { target, records } of parts) {
    // A kafkajs consumer gets no file regions.
    const nextOffset = offsetAfterMarkers(records as readonly Buffer[])
    if (nextOffset === null) continue

    const { topic, index, fetchOffset } = target
    const earlier = markers.get(`${topic}-${index}`)
    const fromOffset = earlier?.nextOffset === fetchOffset ? earlier.fromOffset : fetchOffset
    markers.set(`${topic}-${index}`, { fromOffset, nextOffset })
  }
}

export class MemberRedirect {
  readonly #services: Services
  readonly #fetchers = new WeakMap<FetchCall['connection'], Fetcher>()
  readonly #inFlight = new Map<FetchCall, FetchRequest>()

  constructor(services: Services) {
    this.#services = services
    services.absentMembers.onListed = () => this.#endWaitingFetches()
    services.gateway.sendConsumersAway = () => this.#endWaitingFetches()
  }

  /** Returns the error with which the fetch must fail at once. After 0, call `onResponse`. */
  onFetch(call: FetchCall, request: FetchRequest): number {
    const fetcher = this.#fetcherOf(call)
    const nowMs = this.#services.world.clock.monotonicMs()
    // Behind a shared address, a member does not need to find its coordinator.
    const mayBeLost =
      call.connection.view !== 'shared' && nowMs - fetcher.respondedMs >= MEMBER_REDIRECT_PAUSE_MS_MIN
    const code = this.#takeRedirect(call, request, mayBeLost)
    if (code === 0) this.#inFlight.set(call, request)
    else fetcher.respondedMs = nowMs
    return code
  }

  /** Returns the error that must replace `parts`, or 0. */
  onResponse(call: FetchCall, parts: readonly FetchedPartition[]): number {
    const fetcher = this.#fetcherOf(call)
    const { redirectCode } = fetcher
    this.#inFlight.delete(call)
    fetcher.respondedMs = this.#services.world.clock.monotonicMs()
    fetcher.redirectCode = 0
    if (redirectCode === 0) noteMarkers(fetcher, parts)
    return redirectCode
  }

  #fetcherOf({ connection }: FetchCall): Fetcher {
    return this.#fetchers.getOrInsertComputed(connection, () => ({
      respondedMs: Number.NEGATIVE_INFINITY,
      redirectCounts: new Map(),
      redirectCode: 0,
      brokerChangeCount: this.#services.gateway.brokerChanges.count,
      markers: new Map(),
    }))
  }

  #endWaitingFetches(): void {
    for (const [call, request] of this.#inFlight) {
      const fetcher = this.#fetcherOf(call)
      if (fetcher.redirectCode !== 0) continue
      fetcher.redirectCode = this.#takeRedirect(call, request, false)
      if (fetcher.redirectCode !== 0) call.connection.longPoll?.end()
    }
  }

  /** Returns the error that makes the fetch's member join, or 0. */
  #takeRedirect(call: FetchCall, request: FetchRequest, mayBeLost: boolean): number {
    const { gateway, world } = this.#services
    const hasSleepers = call.connection.view === 'gateway' && gateway.isForwarding
    if (hasSleepers && gateway.isStopping && !call.connection.isDirect && gateway.hasSuccessorFor(call))
      return errorCode.REBALANCE_IN_PROGRESS
    const refusal = gateway.takeRefusal('Fetch', call, GATEWAY_CHANGE_CODES)
    if (refusal !== 0) return refusal

    const members = this.#takeAbsences(call, request, mayBeLost)
    if (members.length === 0) return 0
    const { count, lastMs } = gateway.brokerChanges
    const knowsBrokers =
      count === this.#fetcherOf(call).brokerChangeCount ||
      world.clock.monotonicMs() - lastMs > METADATA_AGE_MS_MAX
    const isQuick = hasSleepers && knowsBrokers && members.every((member) => 'positions' in member)
    return isQuick ? errorCode.NOT_LEADER_OR_FOLLOWER : errorCode.REBALANCE_IN_PROGRESS
  }

  /** Returns the absent members that the fetch may belong to, if one has a redirect left, and counts that. */
  #takeAbsences(call: FetchCall, request: FetchRequest, mayBeLost: boolean): AbsentMember[] {
    const candidates = this.#services.absentMembers.ofClient(
      call.clientId ?? '',
      `/${clientOf(call).address}`,
    )
    if (candidates.length === 0) return []

    const fetcher = this.#fetcherOf(call)
    const fetchOffsets = fetchOffsetsOf(request)
    const members = candidates.filter((member) =>
      'positions' in member
        ? resumesAt(member, fetchOffsets, fetcher)
        : mayBeLost && readsOnlyPartitionsOf(member, request),
    )
    const countOf = (member: AbsentMember): number => fetcher.redirectCounts.get(absenceOf(member)) ?? 0
    // A list may still have a member that has rejoined, so a rebalance redirects it once.
    if (members.every((member) => countOf(member) >= ('positions' in member ? 1 : limits.memberRedirectsMax)))
      return []

    fetcher.redirectCounts = new Map(members.map((member) => [absenceOf(member), countOf(member) + 1]))
    return members
  }
}
