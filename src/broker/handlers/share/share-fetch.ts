/**
 * ShareFetch (78), versions 1–2: acknowledges records, and acquires further ones.
 *
 * Both changes go into one write of the share state, which the response waits for. A response has a partition only if
 * it is new to the session, was acknowledged, has records, or has or just had an error.
 */
import { partitionKey } from '../../../common/partitions.ts'
import type { SharePartitionId } from '../../../coordination/share/coordinator/state.ts'
import { shareLimits } from '../../../coordination/share/limits.ts'
import { invalidRequest, type ShareError } from '../../../coordination/share/partition/acknowledgements.ts'
import {
  type ShareFetchRequest,
  type ShareFetchResponseInput,
  shareFetch,
} from '../../../protocol/messages/share-fetch.ts'
import { limits } from '../../../runtime/limits.ts'
import type { Permissions } from '../../security/authorizer.ts'
import type { Reservation } from '../../share/batch-reader.ts'
import { DelayedShareFetch } from '../../share/delayed-share-fetch.ts'
import { ShareLeader } from '../../share/share-leader.ts'
import {
  FINAL_EPOCH,
  INITIAL_EPOCH,
  type SessionPartition,
  ShareSession,
} from '../../share/share-sessions.ts'
import { needs } from '../common/access.ts'
import { CurrentLeaders } from '../common/current-leaders.ts'
import { type AccessTo, continueAfter, type Call as HandlerCall, serve } from '../common/handler.ts'
import {
  type AcknowledgeResult,
  acknowledgeAll,
  byTopic,
  currentLeaderOf,
  groupDenialCode,
  identify,
  NO_ERROR,
  readablePartition,
  shareError,
  shareErrorResponse,
} from './acknowledge.ts'

type Call = HandlerCall<ShareFetchResponseInput>

interface Target {
  readonly entry: SessionPartition
  readonly source: ShareLeader | ShareError
}

interface Part {
  readonly id: SharePartitionId
  readonly error: ShareError
  acknowledgeError: ShareError
  readonly reservation: Reservation | undefined
}

const acquireMode = { batchOptimized: 0, recordLimit: 1 } as const

function validate(request: ShareFetchRequest): ShareError | null {
  const { shareAcquireMode, maxBytes, minBytes, maxRecords, maxWaitMs, topics } = request
  if (shareAcquireMode !== acquireMode.batchOptimized && shareAcquireMode !== acquireMode.recordLimit)
    return invalidRequest(`Unknown share acquire mode ${shareAcquireMode}.`)
  if (request.isRenewAck && [maxBytes, minBytes, maxRecords, maxWaitMs].some((value) => value !== 0))
    return invalidRequest(
      'A request that renews locks must have MaxBytes, MinBytes, MaxRecords and MaxWaitMs of 0.',
    )
  const acknowledges = topics.some(({ partitions }) =>
    partitions.some(({ acknowledgementBatches }) => acknowledgementBatches.length > 0),
  )
  return acknowledges && request.shareSessionEpoch === INITIAL_EPOCH
    ? invalidRequest('A request that opens a share session cannot acknowledge records.')
    : null
}

function sessionOf(request: ShareFetchRequest, { broker, connection }: Call): ShareSession | ShareError {
  const member = identify(broker, request)
  if ('errorCode' in member) return member
  const invalid = validate(request)
  if (invalid !== null) return invalid
  const session =
    request.shareSessionEpoch === INITIAL_EPOCH
      ? broker.shareSessions.open(member.groupId, member.memberId, connection)
      : broker.shareSessions.resume(member.groupId, member.memberId, request.shareSessionEpoch)
  if (typeof session === 'number') return shareError(session)
  for (const { topicId, partitions } of request.topics)
    for (const { partitionIndex } of partitions) session.add(topicId, partitionIndex)
  if (session.size <= shareLimits.sessionPartitionsMax) return session
  broker.shareSessions.close(session)
  return invalidRequest(`A share session can have at most ${shareLimits.sessionPartitionsMax} partitions.`)
}

function targetOf(entry: SessionPartition, { broker }: Call, permissions: Permissions): Target {
  const partition = readablePartition(broker, permissions, entry.id)
  if (typeof partition === 'number') return { entry, source: shareError(partition) }
  if (entry.leader === null || entry.leader.error !== null) {
    entry.leader = broker.shareLeaders.open(entry.id, partition)
    entry.leader.retain()
  }
  return { entry, source: entry.leader }
}

function delayedFetch(
  request: ShareFetchRequest,
  call: Call,
  session: ShareSession,
  targets: readonly Target[],
) {
  const { broker, connection } = call
  const leaders = targets.flatMap(({ source }) => (source instanceof ShareLeader ? [source] : []))
  // An error that the client already knows does not cut the wait for its other partitions short.
  const hasFailed = targets.some(
    ({ entry, source }) =>
      !(source instanceof ShareLeader) && (leaders.length === 0 || source.errorCode !== entry.lastErrorCode),
  )
  const allowedBytes = Math.min(limits.fetchResponseBytesMax, broker.settings.number('fetch.max.bytes'))
  const maxBytes = Math.min(Math.max(0, request.maxBytes), allowedBytes)
  const { requestCount } = session
  return new DelayedShareFetch(broker.world.clock, connection, leaders, {
    memberId: session.memberId,
    // Unlike Fetch, which always returns one batch, Kafka's ShareFetch acquires nothing without a byte to spare.
    maxRecords: maxBytes > 0 ? request.maxRecords : 0,
    batchSize: request.batchSize,
    isRecordLimit: request.shareAcquireMode === acquireMode.recordLimit,
    minBytes: Math.min(request.minBytes, maxBytes),
    maxBytes,
    maxWaitMs: hasFailed ? 0 : request.maxWaitMs,
    isWanted: () => !connection.closed && !session.isClosed && session.requestCount === requestCount,
  })
}

function partsOf(
  targets: readonly Target[],
  reservations: ReadonlyMap<ShareLeader, Reservation>,
  acknowledged: readonly AcknowledgeResult[],
): Iterable<Part> {
  const parts = new Map<string, Part>()
  for (const { entry, source } of targets) {
    const reservation = source instanceof ShareLeader ? reservations.get(source) : undefined
    // Records that were read before a failure are delivered. The next fetch meets the failure again.
    const readError = reservation?.count === 0 ? shareError(reservation.errorCode) : NO_ERROR
    const error = source instanceof ShareLeader ? (source.error ?? readError) : source
    if (reservation !== undefined || error.errorCode !== 0 || entry.lastErrorCode !== 0)
      parts.set(partitionKey(entry.id), { id: entry.id, error, acknowledgeError: NO_ERROR, reservation })
    entry.lastErrorCode = error.errorCode
  }
  for (const result of acknowledged) {
    const key = partitionKey(result.id)
    const part = parts.get(key)
    if (part === undefined)
      parts.set(key, { id: result.id, error: NO_ERROR, acknowledgeError: result, reservation: undefined })
    // A request may name a partition twice. A success must not hide a failure.
    else if (result.errorCode !== 0) part.acknowledgeError = result
  }
  return parts.values()
}

function responseOf(call: Call, groupId: string, parts: Iterable<Part>): ShareFetchResponseInput {
  const leaders = new CurrentLeaders(call)
  const responses = byTopic(parts, ({ id, error, acknowledgeError, reservation }) => ({
    partitionIndex: id.partition,
    errorCode: error.errorCode,
    errorMessage: error.errorMessage,
    acknowledgeErrorCode: acknowledgeError.errorCode,
    acknowledgeErrorMessage: acknowledgeError.errorMessage,
    currentLeader: currentLeaderOf(leaders, id, error.errorCode, acknowledgeError.errorCode),
    records: reservation?.buffers ?? [],
    acquiredRecords: (reservation?.ranges ?? []).map(({ firstOffset, lastOffset, deliveryCount }) => ({
      firstOffset: BigInt(firstOffset),
      lastOffset: BigInt(lastOffset),
      deliveryCount,
    })),
  }))
  return {
    throttleTimeMs: 0,
    errorCode: 0,
    acquisitionLockTimeoutMs: call.broker.shareLeaders.configsOf(groupId).lockDurationMs,
    responses,
    nodeEndpoints: leaders.endpoints,
  }
}

const access: AccessTo<typeof shareFetch> = needs(
  ({ groupId }, permissions) => groupDenialCode(groupId, permissions),
  shareErrorResponse,
)

export const shareFetchHandler = serve(shareFetch, access, (request, call, permissions) => {
  const { broker, connection } = call
  const session = sessionOf(request, call)
  if (!(session instanceof ShareSession))
    return call.reply(shareErrorResponse(request, session.errorCode, session.errorMessage))
  const acknowledged = acknowledgeAll(broker, permissions, session, request)
  for (const { topicId, partitions } of request.forgottenTopicsData)
    for (const index of partitions) session.forget(topicId, index)
  session.prune()
  if (request.shareSessionEpoch === FINAL_EPOCH) broker.shareSessions.close(session)
  const targets = request.isRenewAck ? [] : session.fetched.map((entry) => targetOf(entry, call, permissions))
  const fetch = delayedFetch(request, call, session, targets)
  continueAfter(call, Promise.all([acknowledged, fetch.reserve()]), ([results]) => {
    const reservations = fetch.deliver()
    for (const [{ partition }, { sizeBytes, count }] of reservations) {
      broker.traffic.onFetched(partition.topic, partition.topicId, sizeBytes, count === 0)
      broker.usage.onFetched(partition.topic, connection.principal, sizeBytes)
    }
    call.reply(responseOf(call, session.groupId, partsOf(targets, reservations, results)), () =>
      fetch.release(),
    )
  })
})
