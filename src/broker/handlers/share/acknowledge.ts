/** What ShareFetch and ShareAcknowledge have in common: the checks of a request, and its acknowledgements. */
import type { SharePartitionId } from '../../../coordination/share/coordinator/state.ts'
import { shareLimits } from '../../../coordination/share/limits.ts'
import {
  type AcknowledgementBatch,
  invalidRequest,
  parseAcknowledgements,
  type ShareError,
} from '../../../coordination/share/partition/acknowledgements.ts'
import { errorMessage } from '../../../protocol/error-messages.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { Partition } from '../../partitions/partition.ts'
import type { Permissions } from '../../security/authorizer.ts'
import { NOT_LEADER } from '../../share/share-leader.ts'
import type { ShareSession } from '../../share/share-sessions.ts'
import { denialCode } from '../common/access.ts'
import type { CurrentLeaders } from '../common/current-leaders.ts'
import type { BrokerServices } from '../common/services.ts'

interface ShareRequest {
  readonly groupId: string | null
  readonly memberId: string | null
  readonly isRenewAck: boolean
  readonly topics: readonly {
    readonly topicId: string
    readonly partitions: readonly {
      readonly partitionIndex: number
      readonly acknowledgementBatches: readonly AcknowledgementBatch[]
    }[]
  }[]
}

export interface AcknowledgeResult extends ShareError {
  readonly id: SharePartitionId
}

export const NO_ERROR: ShareError = { errorCode: 0, errorMessage: null }

export function shareError(code: number): ShareError {
  return { errorCode: code, errorMessage: errorMessage(code) }
}

export function shareErrorResponse<Request>(_request: Request, code: number, message: string | null) {
  return {
    throttleTimeMs: 0,
    errorCode: code,
    errorMessage: message,
    acquisitionLockTimeoutMs: 0,
    responses: [],
    nodeEndpoints: [],
  }
}

/** The handler authorizes the topics, because a session has some that the request does not name. */
export function groupDenialCode(groupId: string | null, permissions: Permissions): number {
  return groupId === null ? 0 : denialCode(permissions, 'READ', 'Group', groupId)
}

export function identify(
  { groups }: BrokerServices,
  { groupId, memberId }: ShareRequest,
): { readonly groupId: string; readonly memberId: string } | ShareError {
  const whyDisabled = groups.whyDisabled('share')
  if (whyDisabled !== null) return { errorCode: errorCode.UNSUPPORTED_VERSION, errorMessage: whyDisabled }
  if (!groupId) return invalidRequest('The group id is missing.')
  if (!memberId || memberId.length > shareLimits.memberIdLengthMax)
    return invalidRequest(`The member id must have 1 to ${shareLimits.memberIdLengthMax} characters.`)
  return { groupId, memberId }
}

/** Returns the partition if the client may read it and this broker leads it. Otherwise returns an error code. */
export function readablePartition(
  { quorum, partitions }: BrokerServices,
  permissions: Permissions,
  { topicId, partition: index }: SharePartitionId,
): Partition | number {
  const topic = quorum.image.topics.get(topicId)
  if (topic === undefined) return errorCode.UNKNOWN_TOPIC_ID
  const denial = denialCode(permissions, 'READ', 'Topic', topic.name)
  if (denial !== 0) return denial
  if (!topic.partitions.has(index)) return errorCode.UNKNOWN_TOPIC_OR_PARTITION
  const partition = partitions.byTopicId(topicId, index)
  return typeof partition === 'number' ? partition : partition.leaderError(-1) || partition
}

/** Applies the acknowledgements before it returns, and resolves when they are durable. */
export function acknowledgeAll(
  broker: BrokerServices,
  permissions: Permissions,
  session: ShareSession,
  { topics, isRenewAck }: ShareRequest,
): Promise<AcknowledgeResult[]> {
  const acknowledge = async (id: SharePartitionId, batches: readonly AcknowledgementBatch[]) => {
    const partition = readablePartition(broker, permissions, id)
    if (typeof partition === 'number') return shareError(partition)
    const acknowledgements = parseAcknowledgements(batches, isRenewAck)
    if (!Array.isArray(acknowledgements)) return acknowledgements
    const leader = broker.shareLeaders.get(id)
    if (leader !== undefined) return leader.acknowledge(session.memberId, acknowledgements)
    const hasFetched = session.get(id.topicId, id.partition)?.leader
    return hasFetched ? NOT_LEADER : shareError(errorCode.UNKNOWN_TOPIC_OR_PARTITION)
  }
  const results = topics.flatMap(({ topicId, partitions }) =>
    partitions
      .filter(({ acknowledgementBatches }) => acknowledgementBatches.length > 0)
      .map(async ({ partitionIndex: partition, acknowledgementBatches }) => {
        const id = { groupId: session.groupId, topicId, partition }
        const { errorCode: code, errorMessage: message } =
          (await acknowledge(id, acknowledgementBatches)) ?? NO_ERROR
        return { id, errorCode: code, errorMessage: message }
      }),
  )
  return Promise.all(results)
}

/** The hint that accompanies NOT_LEADER_OR_FOLLOWER (KIP-951). Kafka sends zeros otherwise. */
export function currentLeaderOf(leaders: CurrentLeaders, id: SharePartitionId, ...codes: number[]) {
  if (!codes.includes(errorCode.NOT_LEADER_OR_FOLLOWER)) return { leaderId: 0, leaderEpoch: 0 }
  return (
    leaders.leaderOf({ name: '', topicId: id.topicId }, id.partition) ?? { leaderId: -1, leaderEpoch: -1 }
  )
}

export function byTopic<Item extends { readonly id: SharePartitionId }, Result>(
  items: Iterable<Item>,
  resultOf: (item: Item) => Result,
): { topicId: string; partitions: Result[] }[] {
  return Array.from(
    Map.groupBy(items, ({ id }) => id.topicId),
    ([topicId, ofTopic]) => ({ topicId, partitions: ofTopic.map(resultOf) }),
  )
}
