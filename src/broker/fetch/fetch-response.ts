/** Builds the topics of a Fetch response from the partitions that were read. */

import { errorCode } from '../../protocol/errors.ts'
import { type FetchResponseInput, fetch } from '../../protocol/messages/fetch.ts'
import type { UnknownTaggedField } from '../../protocol/schema/field.ts'
import { codeForVersion } from '../requests/legacy-error-codes.ts'
import type { FetchSessions, OpenContext } from './fetch-sessions.ts'
import { FIRST_VERSION_WITH_TOPIC_IDS } from './fetch-sessions.ts'
import {
  EPOCH_REACHED,
  type LogRestart,
  writeArrivals,
  writePurgeMark,
  writeRestart,
} from './follower-tags.ts'
import type { FetchedPartition } from './partition-fetch.ts'

type TopicResponse = FetchResponseInput['responses'][number]
type PartitionResponse = TopicResponse['partitions'][number]

/** Looks up the current leader of a partition (KIP-951). */
interface LeaderHints {
  leaderOf(topic: { name: string; topicId: string }, index: number): PartitionResponse['currentLeader']
}

const FIRST_VERSION_WITH_PREFERRED_REPLICA = 11
const LEADER_CHANGED: ReadonlySet<number> = new Set([
  errorCode.NOT_LEADER_OR_FOLLOWER,
  errorCode.FENCED_LEADER_EPOCH,
])

function partitionResponse(
  part: FetchedPartition,
  apiVersion: number,
  leaders: LeaderHints | null,
): PartitionResponse {
  const { target, divergingEpoch } = part
  const response: PartitionResponse = {
    partitionIndex: target.index,
    errorCode: codeForVersion(fetch.key, apiVersion, partitionErrorCode(part, apiVersion)),
    highWatermark: BigInt(part.highWatermark),
    lastStableOffset: BigInt(part.lastStableOffset),
    logStartOffset: BigInt(part.logStartOffset),
    abortedTransactions:
      part.abortedTransactions?.map((aborted) => ({
        producerId: aborted.producerId,
        firstOffset: BigInt(aborted.firstOffset),
      })) ?? null,
    preferredReadReplica: part.preferredReadReplica,
    records: part.records,
  }

  if (leaders !== null && LEADER_CHANGED.has(part.errorCode)) {
    const { topic: name, topicId, index } = target
    return { ...response, currentLeader: leaders.leaderOf({ name, topicId }, index) }
  }
  if (divergingEpoch === null) return response
  const { epoch, endOffset } = divergingEpoch
  return { ...response, divergingEpoch: { epoch, endOffset: BigInt(endOffset) } }
}

function followerResponse(part: FetchedPartition, apiVersion: number): PartitionResponse {
  const response = partitionResponse(part, apiVersion, null)
  const fields = followerTags(part)
  return fields === undefined ? response : { ...response, _unknownTaggedFields: fields }
}

/** Call after the read, so that the purge mark covers every gap in the records. */
export function followerTags(part: FetchedPartition): UnknownTaggedField[] | undefined {
  const mark = part.partition?.log.purgeMark
  const restart = loadLogRestart(part)
  const isBelowMark = mark !== undefined && part.target.fetchOffset < mark.offset
  const mustSync = mustSyncEpoch(part)
  const arrivals = part.partition?.log.pastArrivals(Number(part.target.fetchOffset), part.nextOffset) ?? null
  if (!isBelowMark && restart === null && !mustSync && arrivals === null) return undefined
  return [
    ...(isBelowMark ? writePurgeMark(mark) : []),
    ...(restart === null ? [] : [writeRestart(restart)]),
    ...(mustSync ? [EPOCH_REACHED] : []),
    ...(arrivals === null ? [] : [writeArrivals(arrivals)]),
  ]
}

/** Whether the follower has every record before this leader's epoch, but does not count until it has stored that. */
export function mustSyncEpoch({
  partition,
  target,
  errorCode: code,
  divergingEpoch,
}: FetchedPartition): boolean {
  if (!target.awaitsEpochSync || code !== 0 || divergingEpoch !== null || !partition?.leader) return false
  const hasReached = target.fetchOffset > 0n && target.fetchOffset >= partition.leader.epochStartOffset
  return hasReached && target.lastFetchedEpoch < partition.leaderEpoch
}

/**
 * The offset and producer state for a follower that may have to empty its log, or null. OFFSET_MOVED_TO_TIERED_STORAGE
 * is one case. A follower also empties its log without that error, if the prefix that it shares with the leader ends at
 * the leader's log start offset.
 */
function loadLogRestart({
  partition,
  target,
  divergingEpoch,
  restartOffset,
}: FetchedPartition): LogRestart | null {
  if (partition === null || partition.records.state === null) return null
  const { log, records } = partition
  const endsAtStart = target.logStartOffset < target.fetchOffset && target.fetchOffset <= log.logStartOffset
  const mayRestart = records.hasRemoteRecords && (divergingEpoch !== null || endsAtStart)
  const offset = restartOffset ?? (mayRestart ? log.logStartOffset : null)
  const producers = offset === null ? null : log.producersAt(offset)
  return offset === null || producers === null ? null : { offset, producers }
}

/** Clients before version 11 cannot fetch from followers and do not know OFFSET_NOT_AVAILABLE. */
function partitionErrorCode(part: FetchedPartition, apiVersion: number): number {
  if (part.errorCode === errorCode.OFFSET_NOT_AVAILABLE && apiVersion < FIRST_VERSION_WITH_PREFERRED_REPLICA)
    return errorCode.NOT_LEADER_OR_FOLLOWER
  return part.errorCode
}

/** `leaders` collects the current leaders of partitions that have moved. */
export function fetchResponseTopics(
  parts: readonly FetchedPartition[],
  apiVersion: number,
  leaders: LeaderHints | null = null,
): TopicResponse[] {
  return groupByTopic(parts, apiVersion, (part) => partitionResponse(part, apiVersion, leaders))
}

export function followerResponseTopics(
  parts: readonly FetchedPartition[],
  apiVersion: number,
): TopicResponse[] {
  return groupByTopic(parts, apiVersion, (part) => followerResponse(part, apiVersion))
}

/** Keeps the order of the request. */
function groupByTopic(
  parts: readonly FetchedPartition[],
  apiVersion: number,
  respond: (part: FetchedPartition) => PartitionResponse,
): TopicResponse[] {
  const byKey = new Map<string, { topic: string; topicId: string; partitions: PartitionResponse[] }>()
  for (const part of parts) {
    const { topic, topicId } = part.target
    const key = apiVersion >= FIRST_VERSION_WITH_TOPIC_IDS ? topicId : topic
    let entry = byKey.get(key)
    if (entry === undefined) {
      entry = { topic, topicId, partitions: [] }
      byKey.set(key, entry)
    }
    entry.partitions.push(respond(part))
  }
  return [...byKey.values()]
}

/** The parts of a consumer's response. An incremental one has only the partitions that changed. */
export function partsToReport(
  sessions: Pick<FetchSessions, 'onResponded'>,
  { session, kind }: OpenContext,
  parts: readonly FetchedPartition[],
): readonly FetchedPartition[] {
  if (session === null) return parts
  return parts.filter((part) => {
    const { target } = part
    const highWatermark = BigInt(part.highWatermark)
    const logStartOffset = BigInt(part.logStartOffset)
    const hasChanged =
      target.mustRespond ||
      part.sizeBytes > 0 ||
      part.errorCode !== 0 ||
      part.divergingEpoch !== null ||
      part.preferredReadReplica >= 0 ||
      highWatermark !== target.lastHighWatermark ||
      logStartOffset !== target.lastLogStartOffset
    target.lastHighWatermark = highWatermark
    target.lastLogStartOffset = logStartOffset
    target.mustRespond = part.errorCode !== 0
    sessions.onResponded(session, target, part.sizeBytes > 0)
    return hasChanged || kind === 'full'
  })
}
