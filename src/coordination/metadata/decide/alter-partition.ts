/**
 * AlterPartition (56): validates and commits an ISR change that a partition leader proposes (KIP-497,
 * KIP-903).
 *
 * The request must have the current leader epoch and partition epoch. Every proposed member must be active,
 * with the broker epoch that the leader saw. A rejected request can never succeed later. An ISR change may
 * complete a reassignment, which ends the leader's epoch.
 *
 * Unlike in Kafka, a replica that cannot serve its log may remove itself from the ISR. A leader resigns that
 * way, and a follower saves its leader from waiting for it.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  AlterPartitionRequest,
  AlterPartitionResponseInput,
} from '../../../protocol/messages/alter-partition.ts'
import type { NodeFacts } from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import { applyPlanned } from '../image/apply.ts'
import type { BrokerImage, MetadataImage, PartitionImage } from '../image/image.ts'
import { automaticElection, topicElection } from '../partitions/election-rules.ts'
import { isActive } from '../partitions/new-partition.ts'
import { changePartition, RECOVERED, RECOVERING } from '../partitions/partition-change.ts'
import { unchangedPartition } from '../partitions/unchanged-partition.ts'
import type { MetadataRecord } from '../record.ts'

type PartitionRequest = AlterPartitionRequest['topics'][number]['partitions'][number]
type TopicResponse = AlterPartitionResponseInput['topics'][number]
type PartitionResponse = TopicResponse['partitions'][number]

export interface AlterPartitionContext extends NodeFacts {
  /** Returns the followers that the leader found to lack committed records. They must not be elected. */
  readonly lostBy?: (requested: PartitionRequest) => readonly number[]
  /** Whether the leader leaves the ISR only because another replica is ahead. It then stays electable. */
  readonly isHandOver?: (requested: PartitionRequest) => boolean
}

export function decideAlterPartition(
  image: MetadataImage,
  request: AlterPartitionRequest,
  context: AlterPartitionContext,
): MetadataDecision<AlterPartitionResponseInput> {
  const broker = image.brokers.get(request.brokerId)
  if (broker === undefined || broker.epoch !== request.brokerEpoch) {
    return { records: [], reply: { throttleTimeMs: 0, errorCode: errorCode.STALE_BROKER_EPOCH, topics: [] } }
  }
  const records: MetadataRecord[] = []
  const topics = request.topics.map(
    ({ topicId, partitions }): TopicResponse => ({
      topicId,
      partitions: partitions.map((requested) =>
        alterPartition(image, request.brokerId, topicId, requested, context, records),
      ),
    }),
  )
  return { records, reply: { throttleTimeMs: 0, errorCode: 0, topics } }
}

function alterPartition(
  image: MetadataImage,
  requesterId: number,
  topicId: string,
  requested: PartitionRequest,
  context: AlterPartitionContext,
  records: MetadataRecord[],
): PartitionResponse {
  const topic = image.topics.get(topicId)
  if (topic === undefined) return errorResponse(requested, errorCode.UNKNOWN_TOPIC_ID)
  const partition = topic.partitions.get(requested.partitionIndex)
  if (partition === undefined) return errorResponse(requested, errorCode.UNKNOWN_TOPIC_OR_PARTITION)

  const code = validationError(image, requesterId, partition, requested)
  // After this error the leader stops waiting for the rejected replicas. A duplicate of the request may still
  // be in flight, and must not add them to the ISR once they are unfenced. Bumping the partition epoch makes
  // the duplicate stale.
  if (code === errorCode.INELIGIBLE_REPLICA && mayBecomeEligible(image, requested))
    records.push({
      type: 'PartitionChangeRecord',
      value: unchangedPartition(topicId, requested.partitionIndex),
    })
  if (code !== 0) return errorResponse(requested, code)

  const rules = topicElection(image, context, topic.name)
  // Otherwise a replica removes itself only if its log is corrupt or missing.
  const resigned = context.isHandOver?.(requested) === true ? [] : [requesterId]
  const lost = [...resigned, ...(context.lostBy?.(requested) ?? [])]
  const record = changePartition(
    topicId,
    requested.partitionIndex,
    partition,
    { isr: isrOf(requested), leaderRecoveryState: requested.leaderRecoveryState },
    {
      ...rules,
      election: automaticElection(rules),
      lossOf: (id) => (lost.includes(id) ? 'everything' : 'none'),
    },
  )
  const changed =
    record === null ? partition : partitionAfter(image, record, topicId, requested.partitionIndex)
  if (record !== null) records.push(record)

  // The change is committed, but it ended the requester's leader epoch. The broker learns the new state from
  // the metadata log.
  if (changed.leader !== partition.leader) return errorResponse(requested, errorCode.NEW_LEADER_ELECTED)
  if (changed.leaderEpoch !== partition.leaderEpoch)
    return errorResponse(requested, errorCode.FENCED_LEADER_EPOCH)
  return {
    partitionIndex: requested.partitionIndex,
    errorCode: 0,
    leaderId: changed.leader,
    leaderEpoch: changed.leaderEpoch,
    isr: changed.isr,
    leaderRecoveryState: changed.leaderRecoveryState,
    partitionEpoch: changed.partitionEpoch,
  }
}

function partitionAfter(
  image: MetadataImage,
  record: MetadataRecord,
  topicId: string,
  index: number,
): PartitionImage {
  const changed = applyPlanned(image, [record]).topics.get(topicId)?.partitions.get(index)
  if (changed === undefined)
    throw new Error(`Cannot apply the change to partition ${index} of topic id ${topicId}`)
  return changed
}

function isrOf(requested: PartitionRequest): readonly number[] {
  return requested.newIsrWithEpochs.length > 0
    ? requested.newIsrWithEpochs.map(({ brokerId }) => brokerId)
    : requested.newIsr
}

function validationError(
  image: MetadataImage,
  requesterId: number,
  partition: PartitionImage,
  requested: PartitionRequest,
): number {
  if (requested.leaderEpoch < partition.leaderEpoch) return errorCode.FENCED_LEADER_EPOCH
  // The leader has newer metadata, so this controller is stale.
  if (requested.leaderEpoch > partition.leaderEpoch) return errorCode.NOT_CONTROLLER
  if (partition.leader !== requesterId && !removesOnlyItself(requesterId, partition, requested))
    return errorCode.INVALID_REQUEST
  if (requested.partitionEpoch < partition.partitionEpoch) return errorCode.INVALID_UPDATE_VERSION
  if (requested.partitionEpoch > partition.partitionEpoch) return errorCode.NOT_CONTROLLER
  const isr = isrOf(requested)
  const isDistinct = new Set(isr).size === isr.length
  if (!isDistinct || isr.length === 0 || !isr.every((id) => partition.replicas.includes(id))) {
    return errorCode.INVALID_REQUEST
  }
  const recovers = requested.leaderRecoveryState === RECOVERING
  if (recovers && (isr.length > 1 || partition.leaderRecoveryState === RECOVERED))
    return errorCode.INVALID_REQUEST
  return isr.every((id) => isEligible(image.brokers.get(id), requested)) ? 0 : errorCode.INELIGIBLE_REPLICA
}

/** Whether the only change to the ISR is that the requester leaves it. */
function removesOnlyItself(
  requesterId: number,
  { isr }: PartitionImage,
  requested: PartitionRequest,
): boolean {
  const kept = isrOf(requested)
  return (
    isr.includes(requesterId) &&
    kept.length === isr.length - 1 &&
    isr.every((id) => id === requesterId || kept.includes(id))
  )
}

/**
 * Whether the broker is active and has the broker epoch that the leader saw. The leader sends -1 for an
 * unknown epoch.
 */
function isEligible(broker: BrokerImage | undefined, requested: PartitionRequest): boolean {
  if (broker === undefined || !isActive(broker)) return false
  const seen = requested.newIsrWithEpochs.find(({ brokerId }) => brokerId === broker.id)?.brokerEpoch ?? -1n
  return seen === -1n || seen === broker.epoch
}

/** Whether unfencing brokers, without a new broker epoch, would make the request valid. */
function mayBecomeEligible(image: MetadataImage, requested: PartitionRequest): boolean {
  return isrOf(requested).every((id) => {
    const broker = image.brokers.get(id)
    return broker !== undefined && isEligible({ ...broker, fenced: false }, requested)
  })
}

function errorResponse(requested: PartitionRequest, code: number): PartitionResponse {
  return {
    partitionIndex: requested.partitionIndex,
    errorCode: code,
    leaderId: 0,
    leaderEpoch: 0,
    isr: [],
    leaderRecoveryState: 0,
    partitionEpoch: 0,
  }
}
