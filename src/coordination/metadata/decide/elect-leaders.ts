/**
 * ElectLeaders (43): runs a preferred or an unclean leader election (KIP-460).
 *
 * A listed partition that needs no election gets ELECTION_NOT_NEEDED. The response to a request for all
 * partitions omits such partitions. An unclean election sets the leader recovery state to RECOVERING.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  ElectLeadersRequest,
  ElectLeadersResponseInput,
} from '../../../protocol/messages/elect-leaders.ts'
import type { NodeFacts } from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import { type MetadataImage, type PartitionImage, type TopicImage, topicByName } from '../image/image.ts'
import { topicElection } from '../partitions/election-rules.ts'
import { changePartition, NO_LEADER } from '../partitions/partition-change.ts'
import type { MetadataRecord } from '../record.ts'

const PREFERRED = 0
const UNCLEAN = 1

interface ElectionResult {
  readonly errorCode: number
  readonly errorMessage: string | null
}

const ELECTED: ElectionResult = { errorCode: 0, errorMessage: null }

export function decideElectLeaders(
  image: MetadataImage,
  request: ElectLeadersRequest,
  node: NodeFacts,
): MetadataDecision<ElectLeadersResponseInput> {
  const { electionType } = request
  if (electionType !== PREFERRED && electionType !== UNCLEAN) {
    const reply = { throttleTimeMs: 0, errorCode: errorCode.INVALID_REQUEST, replicaElectionResults: [] }
    return { records: [], reply }
  }
  const records: MetadataRecord[] = []
  const elect = (topic: TopicImage, index: number): ElectionResult =>
    electOne(image, node, topic, index, electionType === UNCLEAN, records)
  const replicaElectionResults =
    request.topicPartitions === null
      ? electAll(image, elect)
      : electRequested(image, request.topicPartitions, elect)
  return { records, reply: { throttleTimeMs: 0, errorCode: 0, replicaElectionResults } }
}

type Elect = (topic: TopicImage, index: number) => ElectionResult

function electRequested(
  image: MetadataImage,
  requested: NonNullable<ElectLeadersRequest['topicPartitions']>,
  elect: Elect,
): ElectLeadersResponseInput['replicaElectionResults'] {
  return requested.map(({ topic: name, partitions }) => {
    const topic = topicByName(image, name)
    return {
      topic: name,
      partitionResult: partitions.map((partitionId) => ({
        partitionId,
        ...(topic === undefined ? unknown(`No such topic as ${name}`) : elect(topic, partitionId)),
      })),
    }
  })
}

function electAll(image: MetadataImage, elect: Elect): ElectLeadersResponseInput['replicaElectionResults'] {
  const results = []
  for (const topic of image.topics.values()) {
    const partitionResult = []
    for (const partitionId of topic.partitions.keys()) {
      const result = elect(topic, partitionId)
      if (result.errorCode !== errorCode.ELECTION_NOT_NEEDED) partitionResult.push({ partitionId, ...result })
    }
    if (partitionResult.length > 0) results.push({ topic: topic.name, partitionResult })
  }
  return results
}

function electOne(
  image: MetadataImage,
  node: NodeFacts,
  topic: TopicImage,
  index: number,
  unclean: boolean,
  records: MetadataRecord[],
): ElectionResult {
  const partition = topic.partitions.get(index)
  if (partition === undefined) return unknown(`No such partition as ${topic.name}-${index}`)
  if (isNotNeeded(partition, unclean)) {
    return {
      errorCode: errorCode.ELECTION_NOT_NEEDED,
      errorMessage: 'Leader election not needed for topic partition.',
    }
  }
  const facts = {
    ...topicElection(image, node, topic.name),
    election: unclean ? 'unclean' : 'preferred',
  } as const
  const record = changePartition(topic.id, index, partition, {}, facts)
  if (record === null) return unclean ? noEligible : noPreferred
  records.push(record)
  return ELECTED
}

function isNotNeeded(partition: PartitionImage, unclean: boolean): boolean {
  return unclean ? partition.leader !== NO_LEADER : partition.leader === partition.replicas[0]
}

const noPreferred: ElectionResult = {
  errorCode: errorCode.PREFERRED_LEADER_NOT_AVAILABLE,
  errorMessage: 'The preferred leader was not available.',
}

const noEligible: ElectionResult = {
  errorCode: errorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE,
  errorMessage: 'Eligible topic partition leaders are not available.',
}

function unknown(errorMessage: string): ElectionResult {
  return { errorCode: errorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage }
}
