/**
 * OffsetFetch (9), versions 1–10: committed offsets, for several groups from version 8 and by topic id from
 * version 10.
 *
 * The response waits until the coordinator's earlier writes have committed, so a client never reads an offset
 * that a crash could lose.
 */

import { connectionNeeds, requestNeeds } from '../../coordination/client-profile.ts'
import {
  fetchOffsets,
  fetchOffsetsError,
  type GroupBody,
  offsetFetchResponse,
  type RequestedGroup,
  requestedGroups,
  type ShownStarts,
} from '../../coordination/groups/describe/offset-fetch.ts'
import { errorCode } from '../../protocol/errors.ts'
import { type OffsetFetchResponseInput, offsetFetch } from '../../protocol/messages/offset-fetch.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import type { Permissions } from '../security/authorizer.ts'
import { checkedByHandler, denialCode, topicDenialCode } from './common/access.ts'
import { type Call, serve } from './common/handler.ts'
import { withTicket } from './consumers/start-ticket-requests.ts'

type TopicBody = NonNullable<GroupBody['topics']>[number]

function fetchGroup(
  requested: RequestedGroup,
  requireStable: boolean,
  call: Call<OffsetFetchResponseInput>,
  permissions: Permissions,
  done: (body: GroupBody) => void,
): void {
  const { groups } = call.broker
  const coordinator = groups.of(requested.groupId)
  const unavailable = typeof coordinator === 'number' ? coordinator : coordinator.unavailableCode
  if (typeof coordinator === 'number' || unavailable !== 0) {
    done(fetchOffsetsError(requested, unavailable, call.apiVersion))
    return
  }
  const { state } = coordinator
  const { rejoinHelp } = requestNeeds('OffsetFetch', call)
  const respond = (code: number): void => {
    if (code !== 0) {
      // kafkajs sends no heartbeat while it repeats this request, so no other response could make it leave.
      done(fetchOffsetsError(requested, rejoinHelp ? errorCode.NOT_COORDINATOR : code, call.apiVersion))
      return
    }
    const shown = shownStarts(requested, requireStable, call)
    const body = fetchOffsets(state, requested, requireStable, call.apiVersion, groups.context(), shown)
    done(withTicket(body, state, call, permissions))
  }
  coordinator.whenCommitted(respond)
}

/** Only a tool requests all topics. `requireStable` distinguishes a consumer from an admin client, by their defaults. */
function shownStarts({ topics }: RequestedGroup, requireStable: boolean, call: Call<never>): ShownStarts {
  const { startTickets, extensions } = requestNeeds('OffsetFetch', call)
  if (topics === null || startTickets) return 'none'
  if (extensions) return 'beginnings'
  return requireStable ? 'after-commit-all' : 'after-commit'
}

/** A request for all offsets omits the topics that the client may not describe. A named topic gets an error. */
function fetchAuthorized(
  requested: RequestedGroup,
  requireStable: boolean,
  call: Call<OffsetFetchResponseInput>,
  permissions: Permissions,
  done: (body: GroupBody) => void,
): void {
  const groupCode = denialCode(permissions, 'DESCRIBE', 'Group', requested.groupId)
  if (groupCode !== 0) {
    done(fetchOffsetsError(requested, groupCode, call.apiVersion))
    return
  }
  fetchGroup(requested, requireStable, call, permissions, (body) => {
    const topics = body.topics ?? []
    if (body.errorCode !== 0) done(body)
    else if (requested.topics === null)
      done({
        ...body,
        topics: topics.filter(({ name = '' }) => permissions.allows('DESCRIBE', 'Topic', name)),
      })
    else done({ ...body, topics: topics.map((topic) => authorizedTopic(topic, call, permissions)) })
  })
}

function authorizedTopic(topic: TopicBody, { broker }: Call<never>, permissions: Permissions): TopicBody {
  const { name = '', topicId = ZERO_UUID, partitions = [] } = topic
  const code = topicDenialCode(permissions, 'DESCRIBE', { name, topicId }, broker.quorum.image)
  if (code === 0) return topic
  const noOffset = { committedOffset: -1n, committedLeaderEpoch: -1, metadata: '', errorCode: code }
  return { ...topic, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, ...noOffset })) }
}

/**
 * After NOT_COORDINATOR, a librdkafka consumer stays in its group and never reads its partitions. After a disconnect, it looks up
 * the coordinator and repeats the request. `requireStable` distinguishes it from an admin client, by their defaults.
 */
function needsDisconnect({ errorCode: code }: GroupBody, requireStable: boolean, call: Call<never>): boolean {
  if (code !== errorCode.NOT_COORDINATOR || !requireStable || call.connection.view === 'shared') return false
  return connectionNeeds(call.connection).disconnectFromFormerCoordinator
}

export const offsetFetchHandler = serve(offsetFetch, checkedByHandler(), (request, call, permissions) => {
  const requested = requestedGroups(request, call.apiVersion)
  const bodies: GroupBody[] = []
  let pending = requested.length
  if (pending === 0) call.reply(offsetFetchResponse([], call.apiVersion))
  requested.forEach((group, index) => {
    fetchAuthorized(group, request.requireStable, call, permissions, (body) => {
      bodies[index] = body
      if (--pending > 0) return
      if (needsDisconnect(body, request.requireStable, call))
        call.disconnect('the group has another coordinator')
      else call.reply(offsetFetchResponse(bodies, call.apiVersion))
    })
  })
})
