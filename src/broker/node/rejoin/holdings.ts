/** Sums up the records on this node, for a peer or an operator who must choose between two histories. */
import type { StoredRecords } from '../../../coordination/cluster-history.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { isInternalTopic } from '../../../coordination/metadata/topic-name.ts'
import type { LogManager } from '../../../storage/directories/log-manager.ts'
import { METADATA_TOPIC } from '../../../storage/directories/partition-dir-names.ts'
import { catchDiskError } from '../../../storage/disk-errors.ts'
import type { Log } from '../../../storage/log/log.ts'

/** Clients that reconnect to an empty cluster cause writes to its internal topics. Those alone are not worth keeping. */
export function isWorthKeeping(topic: string): boolean {
  return topic !== METADATA_TOPIC && !isInternalTopic(topic)
}

function newestTimestampOf({ state }: Log): number {
  let timestampMs = -1
  // The log reports a disk that fails when it is used.
  catchDiskError(() => {
    timestampMs = state.segments.all.findLast(({ writtenBytes }) => writtenBytes > 0)?.maxTimestampMs ?? -1
  })
  return timestampMs
}

export function storedRecordsOf(manager: LogManager, image: MetadataImage): StoredRecords {
  const logs = [...manager.logs()].filter((log) => isWorthKeeping(log.topic) && log.logEndOffset > 0)
  const topics = [...image.topics.values()].filter(({ name }) => isWorthKeeping(name))
  const recordCount = logs.reduce((sum, log) => sum + Math.max(0, log.logEndOffset - log.logStartOffset), 0)
  const newestRecordMs = logs.reduce((newest, log) => Math.max(newest, newestTimestampOf(log)), -1)
  return {
    partitionCount: logs.length,
    // A peer would reject a Hello with an unsafe integer, and a client chooses the timestamps.
    recordCount: Math.min(recordCount, Number.MAX_SAFE_INTEGER),
    newestRecordMs: Math.min(newestRecordMs, Number.MAX_SAFE_INTEGER),
    isComplete: topics.every(({ name, partitions }) =>
      [...partitions.keys()].every((index) => manager.log(name, index) !== null),
    ),
  }
}
