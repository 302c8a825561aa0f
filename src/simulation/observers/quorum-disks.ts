/** Reads each node's synced vote and metadata log end: the state that would survive a power loss. */

import { decodeQuorumState } from '../../broker/quorum/log/quorum-state-file.ts'
import { joinPath } from '../../runtime/disk.ts'
import { alterationsInPlace } from '../altered-batches.ts'
import { endOf, type ObservedVote } from '../history.ts'
import { DATA, type SimulatedNode } from '../simulated-node.ts'
import { readingSynced } from '../without-faults.ts'
import { METADATA_TOPIC } from './metadata-archive.ts'
import { contentOf, ReplicaTracker } from './replica-tracker.ts'

const DIRECTORY = joinPath(DATA, `${METADATA_TOPIC}-0`)
const STATE_FILE = joinPath(DIRECTORY, 'quorum-state')

export class QuorumDisks {
  readonly #nodes: () => readonly SimulatedNode[]
  readonly #logs = new Map<number, ReplicaTracker>()

  /** `nodes` returns the current nodes, running or not. */
  constructor(nodes: () => readonly SimulatedNode[]) {
    this.#nodes = nodes
  }

  #disk(nodeId: number): SimulatedNode['disk'] | undefined {
    return this.#nodes().find(({ id }) => id === nodeId)?.disk
  }

  /** The node's synced vote, or null. */
  voteOf(nodeId: number): ObservedVote['onDisk'] {
    const disk = this.#disk(nodeId)
    const content = disk === undefined ? null : readingSynced(disk, () => contentOf(disk, STATE_FILE))
    const state = content === null ? null : decodeQuorumState(content)
    return state === null ? null : { epoch: state.epoch, candidate: state.votedFor?.id ?? null }
  }

  /** The synced end offset of the node's metadata log. */
  logEndOf(nodeId: number): number {
    const node = this.#nodes().find(({ id }) => id === nodeId)
    if (node === undefined) return 0
    const findAltered = () => alterationsInPlace(node, `${METADATA_TOPIC}-0`)
    const log =
      this.#logs.get(nodeId) ??
      new ReplicaTracker(DIRECTORY, { isSyncedOnly: true, isCompacted: false, findAltered })
    this.#logs.set(nodeId, log)
    return endOf(log.scan(node.disk, true))
  }
}
