/** CompleteReassignment (1018): completes a reassignment that has waited for the scrub of a remaining replica. */
import { errorCode } from '../../../protocol/errors.ts'
import type { CompleteReassignmentRequest } from '../../../protocol/extensions/complete-reassignment.ts'
import type { NodeFacts } from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import type { MetadataImage } from '../image/image.ts'
import { automaticElection, topicElection } from '../partitions/election-rules.ts'
import { changePartition } from '../partitions/partition-change.ts'

export function decideCompleteReassignment(
  image: MetadataImage,
  { brokerId, topicId, partition: index, partitionEpoch }: CompleteReassignmentRequest,
  node: NodeFacts,
): MetadataDecision<{ readonly errorCode: number }> {
  const topic = image.topics.get(topicId)
  const partition = topic?.partitions.get(index)
  if (topic === undefined || partition?.partitionEpoch !== partitionEpoch)
    return { records: [], reply: { errorCode: errorCode.INVALID_UPDATE_VERSION } }

  const rules = topicElection(image, node, topic.name)
  const facts = { ...rules, election: automaticElection(rules), scrubbedReplica: brokerId }
  const record = changePartition(topicId, index, partition, {}, facts)
  return { records: record === null ? [] : [record], reply: { errorCode: errorCode.NONE } }
}
