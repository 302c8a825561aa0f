/**
 * Finds the topics that were deleted while this node was down.
 *
 * Only a RemoveTopicRecord proves a deletion. A topic is also missing from the image if the cluster has lost
 * its metadata, and then its files are all that is left. Kafka 4.3.1 keeps the files in both cases.
 */
import type { Log } from '../../../runtime/log.ts'
import type { LogManager } from '../../../storage/directories/log-manager.ts'
import type { PartitionLog } from '../../../storage/log/partition-log.ts'
import type { ClusterQuorum } from '../metadata-quorum.ts'
import { metadataRecordsOf } from './metadata-batches.ts'
import { metadataLogChunks } from './metadata-log-reader.ts'

/**
 * Returns topic ids of local logs. Call after catching up. Deletions before the metadata log's start are not
 * found.
 */
export async function findDeletedTopics(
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
    for await (const { batches } of metadataLogChunks(metadataLog, appliedOffset))
      for (const { type, value } of metadataRecordsOf(batches, 0))
        if (type === 'RemoveTopicRecord' && unknown.has(value.topicId)) deleted.add(value.topicId)
  } catch (error) {
    // Not fatal: the node only keeps files that it could have deleted.
    log.warn('Cannot read topic deletions from the metadata log; keeping the logs of unknown topics', {
      reason: String(error),
    })
  }
  return deleted
}
