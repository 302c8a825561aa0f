/**
 * Makes a kafkajs consumer look up its coordinator, by failing its fetch with NOT_LEADER_OR_FOLLOWER.
 *
 * kafkajs looks up its coordinator only when it joins. If that broker is gone, it dials it until its retries run out,
 * crashes, and joins under a new member id. After this error it joins at once, with the id that it has.
 *
 * A fetch names no group. It is attributed to an absent member if it has that member's client id and host, reads only
 * that member's partitions, and follows a pause: a consumer that cannot reach its coordinator backs off, while
 * the others fetch again at once. `AbsentMembers` omits a member that a present one resembles.
 */
import { assignedPartitions } from '../../../coordination/groups/consumer/classic-protocol.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { AbsentMember } from '../../../protocol/extensions/absent-members.ts'
import { type FetchRequest, fetch } from '../../../protocol/messages/fetch.ts'
import { limits } from '../../../runtime/limits.ts'
import type { RequestContext, RequestInterceptor } from '../../requests/interceptor.ts'
import { errorResponses } from '../common/error-responses.ts'
import type { BrokerServices } from '../common/services.ts'
import { isKafkajsRequest } from './consumer-requests.ts'

/** A shorter time between a fetch response and the next fetch is no back-off. kafkajs backs off for at least 240 ms by default. */
const MEMBER_REDIRECT_PAUSE_MS_MIN = 100

type Connection = RequestContext['connection']

const NO_SESSION_EPOCH = -1

function isKafkajsFetch(context: RequestContext): boolean {
  if (context.api.key !== fetch.key || !isKafkajsRequest('Fetch', context)) return false
  // Behind a shared address, a member does not need to find its coordinator.
  if (context.connection.sharedAddress) return false
  const { replicaId, sessionEpoch } = context.request as FetchRequest
  return replicaId < 0 && sessionEpoch === NO_SESSION_EPOCH
}

function readsOnlyPartitionsOf({ assignment }: AbsentMember, { topics }: FetchRequest): boolean {
  const assigned = assignedPartitions(assignment)
  return topics.every(({ topic, partitions }) =>
    partitions.every(({ partition }) => assigned.get(topic)?.has(partition)),
  )
}

export function memberRedirect({
  world: { clock },
  absentMembers,
}: Pick<BrokerServices, 'world' | 'absentMembers'>): RequestInterceptor {
  const lastResponseMs = new WeakMap<Connection, number>()
  /** How often a connection was redirected for each of the absences that its last redirect matched. */
  const redirectCounts = new WeakMap<Connection, ReadonlyMap<string, number>>()

  return {
    onRequest(body, call) {
      if (!isKafkajsFetch(call)) return true
      const { connection } = call
      const pauseMs = call.receivedMs - (lastResponseMs.get(connection) ?? Number.NEGATIVE_INFINITY)
      if (pauseMs < MEMBER_REDIRECT_PAUSE_MS_MIN) return true

      const request = body as FetchRequest
      const absences = absentMembers
        .ofClient(call.clientId ?? '', `/${call.clientAddress}`)
        .filter((member) => readsOnlyPartitionsOf(member, request))
        .map(({ coordinatorEpoch, memberId }) => `${coordinatorEpoch}/${memberId}`)
      const countOf = (absence: string): number => redirectCounts.get(connection)?.get(absence) ?? 0
      if (absences.every((absence) => countOf(absence) >= limits.memberRedirectsMax)) return true

      redirectCounts.set(connection, new Map(absences.map((absence) => [absence, countOf(absence) + 1])))
      call.reply(errorResponses.Fetch(request, errorCode.NOT_LEADER_OR_FOLLOWER, '', call.apiVersion))
      return false
    },
    onComplete(context) {
      if (isKafkajsFetch(context)) lastResponseMs.set(context.connection, clock.monotonicMs())
    },
  }
}
