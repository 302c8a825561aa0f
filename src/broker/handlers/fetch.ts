/**
 * Fetch (1), versions 4–18, with sessions (KIP-227). Topics are named by id from version 13 (KIP-516).
 *
 * Opens the request's session, and passes it to `FollowerFetch` or `ClientFetch`.
 */

import { errorCode } from '../../protocol/errors.ts'
import { type FetchRequest, type FetchResponseInput, fetch } from '../../protocol/messages/fetch.ts'
import {
  CONSUMER,
  FIRST_VERSION_WITH_TOPIC_IDS,
  NO_SESSION,
  type OpenContext,
} from '../fetch/fetch-sessions.ts'
import { type FetchingReplica, FollowerFetch } from '../fetch/follower-fetch.ts'
import { FollowerSession, followerSessions } from '../fetch/follower-session.ts'
import type { Permissions } from '../security/authorizer.ts'
import { checkedByHandler, dependsOn, needsCluster } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, type Call, serve } from './common/handler.ts'
import { ClientFetch } from './consumers/client-fetch.ts'

/** Returns null for a consumer. */
function replicaOf(request: FetchRequest): FetchingReplica | null {
  const { replicaId, replicaEpoch } = request.replicaState
  if (replicaId >= 0) return { id: replicaId, brokerEpoch: replicaEpoch }
  return request.replicaId >= 0 ? { id: request.replicaId, brokerEpoch: -1n } : null
}

function replyError(call: Call<FetchResponseInput>, code: number): void {
  call.reply({ throttleTimeMs: 0, errorCode: code, sessionId: NO_SESSION, responses: [] })
}

/** A follower's session lasts as long as its connection. */
function followerSessionOf(
  call: Call<FetchResponseInput>,
  context: OpenContext,
  replica: FetchingReplica,
): FollowerSession {
  const { broker, connection } = call
  const { session } = context
  const known = session === null ? undefined : followerSessions.get(session)
  if (known !== undefined) return known
  const created = new FollowerSession(replica.id, broker)
  if (session === null) return created
  followerSessions.set(session, created)

  const unsubscribeClose = connection.onClosed(() => {
    broker.suspectedLeaders.suspectBriefly(replica.id)
    broker.fetchSessions.end(session.id, replica.id)
  })
  session.onClosed = () => {
    unsubscribeClose()
    created.end()
  }
  return created
}

function fetchAsReplica(
  request: FetchRequest,
  call: Call<FetchResponseInput>,
  replica: FetchingReplica,
): void {
  const { broker } = call
  // Reject a client that claims to be an unknown broker or this one (CVE-2018-1288).
  const isKnown = broker.partitions.image?.brokers.has(replica.id) === true
  if (!isKnown || replica.id === broker.config.nodeId) {
    replyError(call, errorCode.CLUSTER_AUTHORIZATION_FAILED)
    return
  }

  const nowMs = broker.world.clock.monotonicMs()
  const context = broker.fetchSessions.open(
    request,
    call.apiVersion,
    nowMs,
    replica.id,
    call.connection.principal,
  )
  if (context.kind === 'error') {
    replyError(call, context.errorCode)
    return
  }
  broker.partitions.onFollowerFetch(request, replica.id)

  const follower = followerSessionOf(call, context, replica)
  const byTopicId = call.apiVersion >= FIRST_VERSION_WITH_TOPIC_IDS
  if (context.kind === 'full') follower.update(context.targets, [], byTopicId)
  else follower.update(context.updated, context.forgotten, byTopicId)
  new FollowerFetch(call, request, replica, context.session, follower).read()
}

/**
 * As in Kafka, a denied follower gets an error for each partition. An incremental request may list no partition, so it
 * gets a session error, which makes the follower send a full request.
 */
function followerDenial(
  request: FetchRequest,
  _code: number,
  message: string,
  apiVersion: number,
): FetchResponseInput {
  if (request.sessionEpoch > 0)
    return { throttleTimeMs: 0, errorCode: errorCode.FETCH_SESSION_ID_NOT_FOUND, responses: [] }
  return errorResponses.Fetch(request, errorCode.TOPIC_AUTHORIZATION_FAILED, message, apiVersion)
}

const access: AccessTo<typeof fetch> = dependsOn((request) =>
  replicaOf(request) === null ? checkedByHandler() : needsCluster('CLUSTER_ACTION', followerDenial),
)

function respond(request: FetchRequest, call: Call<FetchResponseInput>, permissions: Permissions): void {
  const { broker } = call
  const replica = replicaOf(request)
  if (replica !== null) {
    fetchAsReplica(request, call, replica)
    return
  }

  const nowMs = broker.world.clock.monotonicMs()
  const context = broker.fetchSessions.open(
    request,
    call.apiVersion,
    nowMs,
    CONSUMER,
    call.connection.principal,
  )
  if (context.kind === 'error') replyError(call, context.errorCode)
  else new ClientFetch(call, request, context).start(permissions)
}

export const fetchHandler = serve(fetch, access, respond, { forwardingDenial: errorResponses.Fetch })
