/** Writes the tickets of `start-tickets.ts` into OffsetFetch responses, and redeems those in ListOffsets requests. */

import type { GroupBody, PartitionBody } from '../../../coordination/groups/describe/offset-fetch.ts'
import {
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
import { requestNeeds } from '../../clients/client-profile.ts'
import { brokerRequests } from '../../peers/broker-request.ts'
import { clientOf } from '../../requests/call.ts'
import type { Permissions } from '../../security/authorizer.ts'
import { needsCluster } from '../common/access.ts'
import { withOverrides } from '../common/call-overrides.ts'
import { errorResponses } from '../common/error-responses.ts'
import { type Call, continueAfter, replyAsync, serve } from '../common/handler.ts'
import type { BrokerServices } from '../common/services.ts'
import { storeStarts } from '../groups/assignment-starts.ts'
import { identityOf } from '../groups/read-positions.ts'
import { issuerOf, type TicketHolder } from './start-tickets.ts'

/** kafkajs takes quadratic time for these entries. It requests the partitions that a response omits again before its next fetch. */
const REPEATED_ENTRIES_MAX = 10_000
/** With a gateway one partition would do, but a member may still have the true leaders in its cache. */
const REPEATED_ENTRIES_WITH_GATEWAY_MAX = 1_000
/** It covers the coordinator's wait for the leaders. */
const REDEEM_TIMEOUT_MS = 5_000
const LATEST = -1n

type ListOffsetsHandler = (request: ListOffsetsRequest, call: Call<ListOffsetsResponseInput>) => void

function holderOf(call: Call<never>): TicketHolder {
  return { principal: clientOf(call).principal, clientId: call.clientId ?? '' }
}

/**
 * Adds a ticket to a response that has partitions without an offset, if the client may be a kafkajs member. With a gateway, the
 * member sends one ListOffsets request for all of them, so only the first ones carry the ticket. Otherwise each does.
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
    groups.context().config.hasStartOffsets(groupId) &&
    startTickets.mayBeMember(connection, call.clientId ?? '', state, groupId)
  if (!isDue) return body

  const ticket = startTickets.issue(holderOf(call), groupId, quorum.image)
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
  const updates = partitions.map((id) => ({
    ...id,
    topicId: context.topics.idOf(id.topic) ?? '',
    offset: NO_OFFSET,
    policy: 'end' as const,
  }))
  coordinator.execute({ type: 'starts-updated', groupId, updates })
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
            atEnd.map((entry, index) => [entry, missedLogStart(entry, call) ?? offsets[index] ?? LATEST]),
          ),
          lookUp,
        )
    })
  }
}

/** After OFFSET_OUT_OF_RANGE the member has committed -1. The coordinator's end would skip the records that have arrived since. */
function missedLogStart({ topic, partition }: Entry, call: Call<never>): bigint | null {
  const { clientReads, quorum } = call.broker
  return clientReads.missedLogStart(identityOf(call), {
    topicId: quorum.image.topicIds.get(topic) ?? '',
    partition,
  })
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
