/**
 * Which topics the cluster has deleted while this node was away, as its metadata log tells.
 *
 * Only the record of a deletion proves it. A cluster that has lost its metadata knows none of its topics either, and then
 * their files are all that is left of them; Kafka 4.3.1 therefore keeps the files of both for ever.
 */
import type { Log } from '../../../runtime/log.ts'
import type { LogManager } from '../../../storage/directories/log-manager.ts'
import type { PartitionLog } from '../../../storage/log/partition-log.ts'
import type { ClusterQuorum } from '../metadata-quorum.ts'
import { metadataRecordsOf } from './metadata-batches.ts'
import { metadataLogPieces } from './metadata-log-reader.ts'

/** Of the topics that have a log here, once this node has caught up; without those whose deletion the log reaches back to no more. */
export async function deletedMeanwhile(
  manager: LogManager,
  metadataLog: PartitionLog,
  { image, appliedOffset }: Pick<ClusterQuorum, 'image' | 'appliedOffset'>,
  log: Log,
): Promise<ReadonlySet<string>> {
  const unknown = new Set<string>()
  for (const { topicId } of manager.logs())
    if (topicId !== null && topicId !== metadataLog.topicId && !image.topics.has(topicId))
      unknown.add(topicId)
  const deleted = new Set<string>()
  if (unknown.size === 0) return deleted
  try {
    for await (const { batches } of metadataLogPieces(metadataLog, appliedOffset))
      for (const { type, value } of metadataRecordsOf(batches, 0))
        if (type === 'RemoveTopicRecord' && unknown.has(value.topicId)) deleted.add(value.topicId)
  } catch (error) {
    // The node can do without: it keeps more than it need.
    log.warn('it is not known which topics were deleted', { reason: String(error) })
  }
  return deleted
}
