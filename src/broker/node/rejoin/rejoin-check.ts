/** Decides whether a node may give up its own metadata log to join a peer's cluster. */
import { listFirst } from '../../../common/list-first.ts'
import { type ClusterHistory, keepsRecords, LEGACY_HISTORY } from '../../../coordination/cluster-history.ts'
import { type Disk, joinPath } from '../../../runtime/disk.ts'
import { hasRecords } from '../../../storage/directories/directory-inspection.ts'
import type { RejoinRequired } from '../../quorum/history-guard.ts'
import type { StoredNode } from '../startup-checks/directory-check.ts'

const LISTED_PARTITIONS_MAX = 5

/** Throws an error that names the remedy if the node holds records that the peer's cluster does not know. */
export function checkRejoin(
  disk: Disk,
  stored: StoredNode,
  nodeId: number,
  { history, peerId }: RejoinRequired,
): void {
  const own: ClusterHistory = stored.history ?? LEGACY_HISTORY
  if (history !== null && keepsRecords(history, own, nodeId)) return
  // Consumers that reconnect to an empty cluster write to its offsets topic. That alone is not worth keeping.
  const partitions = stored.directories.flatMap(({ path, partitions: names }) =>
    names.filter((name) => !name.startsWith('__consumer_offsets-') && hasRecords(disk, joinPath(path, name))),
  )
  if (partitions.length === 0) return
  const listed = listFirst(partitions, LISTED_PARTITIONS_MAX)
  const cause =
    history?.recovery?.previousId === own.id
      ? `the recovery counted node ${nodeId} as lost, and it may hold newer records`
      : `node ${nodeId} has accepted other records`
  throw new Error(
    [
      `Node ${peerId} runs a recovered cluster, but ${cause}: ${listed}. No data was changed.`,
      `To join that cluster, move ${stored.directories.map(({ path }) => path).join(', ')} away and start this node again.`,
      'To read these records first, stop the recovered node and start this one with its former peers.',
    ].join('\n'),
  )
}
