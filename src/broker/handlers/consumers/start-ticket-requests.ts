/** Writes the tickets of `start-tickets.ts` into OffsetFetch responses, and redeems those in ListOffsets requests. */

import { partitionName } from '../../../common/partitions.ts'
import { requestNeeds } from '../../../coordination/client-profile.ts'
import { membersOf } from '../../../coordination/explain/group-changes.ts'
import type { GroupBody, PartitionBody } from '../../../coordination/groups/describe/offset-fetch.ts'
import {
  assignmentOf,
  NO_OFFSET,
  offsetInPlaceOfEnd,
  positionsOf,
  withoutStart,
} from '../../../coordination/groups/start-offsets.ts'
import { committedOffset, type GroupsState } from '../../../coordination/groups/state.ts'
import { errorCode } from '../../../protocol/errors.ts'
import {
  type StartTicketRequest,
  type StartTicketResponse,
  startTicket,
} from '../../../protocol/extensions/groups/start-ticket.ts'
import type { ListOffsetsRequest, ListOffsetsResponseInput } from '../../../protocol/messages/list-offsets.ts'
import { BOUNDS_TIMEOUT_MS, BOUNDS_WAIT_MS_MAX } from '../../coordinators/groups/partition-bounds.ts'
import { brokerRequests } from '../../peers/broker-request.ts'
import { clientOf } from '../../requests/call.ts'
import type { Permissions } from '../../security/authorizer.ts'
import { needsCluster } from '../common/access.ts'
import { withOverrides } from '../common/call-overrides.ts'
import { errorResponses } from '../common/error-responses.ts'
import { type Call, continueAfter, replyAsync, serve } from '../common/handler.ts'
import type { BrokerServices } from '../common/services.ts'
import { storeStarts } from '../groups/subscription-starts.ts'
import { issuerOf, type TicketHolder } from './start-tickets.ts'

/** kafkajs takes quadratic time for these entries. It requests the partitions that a response omits again before its next fetch. */
const REPEATED_ENTRIES_MAX = 10_000
/** With a gateway one partition would do, but a member may still have the true leaders in its cache. */
const REPEATED_ENTRIES_WITH_GATEWAY_MAX = REPEATED_ENTRIES_MAX / 10
/** It covers the coordinator's wait for the leaders. */
const REDEEM_TIMEOUT_MS = BOUNDS_WAIT_MS_MAX + 2 * BOUNDS_TIMEOUT_MS
const LATEST = -1n

type ListOffsetsHandler = (request: ListOffsetsRequest, call: Call<ListOffsetsResponseInput>) => void

function holderOf(call: Call<never>): TicketHolder {
  return { principal: clientOf(call).principal, clientId: call.clientId ?? '' }
}

/**
 * kafkajs's admin sends the same OffsetFetch as a member, so only the connection shows a member. But a member that has reconnected
 * may send OffsetFetch first. So a caller is `unknown` if it resembles a member without a connection, and names only its partitions.
 */
function callerOf(
  { groupId = '', topics = [] }: GroupBody,
  state: GroupsState,
  call: Call<never>,
): 'member' | 'other' | 'unknown' {
  const { groups } = call.broker
  const members = membersOf(state, groupId)
  if (members.has(groups.memberConnections.memberIdOf(call.connection) ?? '')) return 'member'

  const requested = topics.flatMap(({ name: topic = '', partitions = [] }) =>
    partitions.map(({ partitionIndex: partition = 0 }) => partitionName({ topic, partition })),
  )
  const mayBeMember = [...members.values()].some(({ id, clientId, clientHost }) => {
    const resembles = clientId === (call.clientId ?? '') && clientHost === `/${clientOf(call).address}`
    if (!resembles || groups.memberConnections.isConnected(id)) return false
    const assigned = new Set(assignmentOf(state, groupId, id, groups.context().topics).map(partitionName))
    return requested.every((name) => assigned.has(name))
  })
  return mayBeMember ? 'unknown' : 'other'
}

/**
 * Adds a ticket to a kafkajs member's response that has partitions without an offset. With a gateway, the member sends one
 * ListOffsets request for all of them, so only the first ones carry the ticket. Otherwise each does.
 *
 * An unknown caller's response omits those partitions. A member requests them again, after a heartbeat that shows its connection.
 */
export function withTicket(
  body: GroupBody,
  state: GroupsState,
  call: Call<never>,
  permissions: Permissions,
): GroupBody {
  const { groupId = '', topics = [] } = body
  const { connection, broker } = call
  const { startTickets, quorum, groups, gateway } = broker
  const lacksOffset = (partition: PartitionBody): boolean => (partition.committedOffset ?? NO_OFFSET) < 0n
  const isDue =
    requestNeeds('OffsetFetch', call).startTickets &&
    topics.some(({ partitions = [] }) => partitions.some(lacksOffset)) &&
    permissions.allows('READ', 'Group', groupId) &&
    groups.context().config.hasStartOffsets(groupId)
  const caller = isDue ? callerOf(body, state, call) : 'other'
  if (caller === 'other') return body

  const ticket = caller === 'member' ? startTickets.issue(holderOf(call), groupId, quorum.image) : 0
  const seesLeaders = gateway.isForwarding && connection.isDirect
  let entryCount = 0
  const repeat = (topic: string, partition: PartitionBody): PartitionBody[] => {
    // An assignment may be from before the topic was recreated with fewer partitions. kafkajs would stop for good at their lookup.
    if (!groups.context().topics.hasPartition(topic, partition.partitionIndex ?? 0))
      return [{ ...partition, committedOffset: 0n }]
    if (!lacksOffset(partition) || (entryCount >= REPEATED_ENTRIES_WITH_GATEWAY_MAX && !seesLeaders))
      return [partition]
    if (entryCount >= REPEATED_ENTRIES_MAX) return []
    entryCount += ticket
    return Array.from({ length: ticket }, () => partition)
  }
  return {
    ...body,
    topics: topics.map((topic) => ({
      ...topic,
      partitions: topic.partitions?.flatMap((one) => repeat(topic.name ?? '', one)),
    })),
  }
}

export function startTicketError(_request: unknown, code: number): StartTicketResponse {
  return { errorCode: code, offsets: [] }
}

async function redeemHere(broker: BrokerServices, request: StartTicketRequest): Promise<StartTicketResponse> {
  const { startTickets, groups } = broker
  const { partitions, ticket } = request
  const refusal = startTicketError(request, errorCode.NOT_COORDINATOR)
  const groupId = startTickets.groupOf(request, ticket)
  const state = groupId === undefined ? errorCode.NOT_COORDINATOR : groups.stateOf(groupId)
  if (groupId === undefined || typeof state === 'number') return refusal

  // A seek to the end, or an offset beyond it, has made the member commit -1 since its assignment.
  const reset = withoutStart(state, groupId, partitions, groups.context()).filter(
    ({ topic, partition }) => committedOffset(state, groupId, topic, partition) !== undefined,
  )
  if (reset.length > 0 && !(await storeStarts(broker, groupId, reset))) return refusal

  const coordinator = groups.of(groupId)
  if (typeof coordinator === 'number' || coordinator.unavailableCode !== 0) return refusal
  // If this write fails, the group's lag counts from the beginning. Each of the member's fetchers sends its own request, so the
  // group may also have committed by now.
  const context = groups.context()
  coordinator.execute({ type: 'end-looked-up', groupId, partitions })
  return {
    errorCode: 0,
    offsets: partitions.map(positionsOf(coordinator.state, groupId, context)).map(offsetInPlaceOfEnd),
  }
}

export const startTicketHandler = serve(
  startTicket,
  needsCluster('CLUSTER_ACTION', startTicketError),
  (request, call) => replyAsync(call, redeemHere(call.broker, request)),
)

async function redeem(broker: BrokerServices, request: StartTicketRequest): Promise<StartTicketResponse> {
  const issuer = issuerOf(request.ticket, broker.quorum.image) ?? broker.config.nodeId
  if (issuer === broker.config.nodeId) return await redeemHere(broker, request)
  try {
    return await brokerRequests(() => broker, 'start-ticket')(issuer, startTicket, request, REDEEM_TIMEOUT_MS)
  } catch (error) {
    broker.world.log.debug('Cannot request start offsets', { broker: issuer, reason: String(error) })
    return startTicketError(request, errorCode.NETWORK_EXCEPTION)
  }
}

/** Serves a request with a ticket. `lookUp` gets each partition once, and only if the group has no start offset for it. */
export function redeemingTickets(lookUp: ListOffsetsHandler) {
  return (
    request: ListOffsetsRequest,
    call: Call<ListOffsetsResponseInput>,
    permissions: Permissions,
  ): void => {
    const entries =
      requestNeeds('ListOffsets', call).startTickets && request.replicaId < 0 ? entriesOf(request) : []
    const ticket = entries.reduce((max, { count }) => Math.max(max, count), 0)
    if (ticket <= 1) {
      lookUp(request, call)
      return
    }

    // Redeeming writes to the group, so it needs the rights of a commit.
    const atEnd = entries.filter(
      ({ topic, timestamp }) => timestamp === LATEST && permissions.allows('READ', 'Topic', topic),
    )
    const redeeming =
      atEnd.length === 0
        ? Promise.resolve({ errorCode: 0, offsets: [] })
        : redeem(call.broker, { ...holderOf(call), ticket, partitions: atEnd })
    continueAfter(call, redeeming, ({ errorCode: code, offsets }) => {
      // After this error kafkajs rejoins, and so finds its coordinator and gets a new ticket.
      if (code !== 0)
        call.reply(errorResponses.ListOffsets(request, errorCode.NOT_LEADER_OR_FOLLOWER, '', call.apiVersion))
      else
        respondWithStarts(
          request,
          call,
          entries,
          new Map(
            atEnd.map((entry, index) => [entry, withMissedRecords(offsets[index] ?? LATEST, entry, call)]),
          ),
          lookUp,
        )
    })
  }
}

/**
 * After OFFSET_OUT_OF_RANGE in an empty log, the member has committed -1, and its new start would skip the records that have arrived
 * since. If the fetch was that of another group's member, this one only gets the records of those seconds too.
 */
function withMissedRecords(start: bigint, { topic, partition }: Entry, call: Call<never>): bigint {
  const { missedRecords, world } = call.broker
  const missed = missedRecords
    .of(topic, partition)
    .findLast(
      ({ clientId, clientHost }) => clientId === call.clientId && clientHost === `/${clientOf(call).address}`,
    )
  const isRecent = missed !== undefined && world.clock.wallMs() - missed.timeMs < REDEEM_TIMEOUT_MS
  return isRecent && missed.toOffset < start ? missed.toOffset : start
}

interface Entry {
  readonly topic: string
  readonly partition: number
  readonly timestamp: bigint
  /** How often the request has the partition. */
  readonly count: number
}

function entriesOf({ topics }: ListOffsetsRequest): Entry[] {
  return topics.flatMap(({ name, partitions }) =>
    [...Map.groupBy(partitions, ({ partitionIndex }) => partitionIndex)].map(([partition, repeats]) => ({
      topic: name,
      partition,
      timestamp: repeats[0]?.timestamp ?? LATEST,
      count: repeats.length,
    })),
  )
}

function respondWithStarts(
  request: ListOffsetsRequest,
  call: Call<ListOffsetsResponseInput>,
  entries: readonly Entry[],
  starts: ReadonlyMap<Entry, bigint>,
  lookUp: ListOffsetsHandler,
): void {
  const byTopic = <Partition>(selected: readonly Entry[], partitionOf: (entry: Entry) => Partition) =>
    [...Map.groupBy(selected, ({ topic }) => topic)].map(([name, ofTopic]) => ({
      name,
      partitions: ofTopic.map(partitionOf),
    }))
  const startOf = (entry: Entry): bigint => starts.get(entry) ?? LATEST

  // kafkajs merges the entries of a topic that a response has twice.
  const known = byTopic(
    entries.filter((entry) => startOf(entry) >= 0n),
    (entry) => ({ partitionIndex: entry.partition, errorCode: 0, timestamp: -1n, offset: startOf(entry) }),
  )
  const others = byTopic(
    entries.filter((entry) => startOf(entry) < 0n),
    (entry) => ({
      partitionIndex: entry.partition,
      currentLeaderEpoch: -1,
      timestamp: starts.get(entry) ?? entry.timestamp,
    }),
  )
  const reply = (found: ListOffsetsResponseInput): void =>
    call.reply({ ...found, topics: [...known, ...found.topics] })
  lookUp({ ...request, topics: others }, withOverrides(call, { reply }))
}
