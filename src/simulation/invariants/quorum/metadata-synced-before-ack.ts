/**
 * A follower syncs metadata records before it acknowledges them, because the quorum leader counts them
 * towards a commit.
 */
import type { History } from '../../history.ts'

export function metadataSyncedBeforeAck({ metadataAccepted }: History): string[] {
  return metadataAccepted
    .filter(({ endOffset, endOnDisk }) => endOnDisk < endOffset)
    .map(
      ({ node, endOffset, endOnDisk }) =>
        `node ${node} acknowledged metadata up to ${endOffset} but had synced only up to ${endOnDisk}`,
    )
}
