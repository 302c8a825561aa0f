/** Checks on disk that a node may give up its metadata log. A record can arrive between the guard's decision and the shutdown. */
import { listFirst } from '../../../common/list-first.ts'
import { keepsRecords, LEGACY_HISTORY } from '../../../coordination/cluster-history.ts'
import { type Disk, joinPath } from '../../../runtime/disk.ts'
import { hasRecords } from '../../../storage/directories/directory-inspection.ts'
import type { RejoinRequired } from '../../quorum/history-guard.ts'
import type { StoredNode } from '../startup-checks/directory-check.ts'
import { isWorthKeeping } from './holdings.ts'

const LISTED_PARTITIONS_MAX = 5

/** Throws an error that names the remedy if the node holds records that the peer's cluster does not know. */
export function checkRejoin(
  disk: Disk,
  stored: StoredNode,
  nodeId: number,
  { history, peerId }: RejoinRequired,
): void {
  if (keepsRecords(history, stored.history ?? LEGACY_HISTORY, nodeId)) return
  const partitions = stored.directories.flatMap(({ path, partitions: names }) =>
    names.filter(
      (name) => isWorthKeeping(name.replace(/-\d+$/, '')) && hasRecords(disk, joinPath(path, name)),
    ),
  )
  if (partitions.length === 0) return
  throw new Error(
    `Node ${nodeId} cannot join the cluster of node ${peerId}, because it has accepted other records: ${listFirst(partitions, LISTED_PARTITIONS_MAX)}. No data was changed. Start it again to see what each side holds, and how to continue.`,
  )
}
