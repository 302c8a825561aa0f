/**
 * Reads from the disks of the quorum's nodes what they have recorded, as far as that was synced: a power cut now would leave no
 * more of a vote, and no more of the metadata log.
 */
import { decodeQuorumState } from '../../broker/quorum/log/quorum-state-file.ts'
import { joinPath } from '../../runtime/disk.ts'
import { endOf, type OverheardVote } from '../history.ts'
import { DATA, type SimulatedNode } from '../simulated-node.ts'
import { METADATA_TOPIC } from './disk-witness.ts'
import { contentOf, ofSynced, ReplicaTrack } from './replica-track.ts'

const FOLDER = joinPath(DATA, `${METADATA_TOPIC}-0`)
const STATE_FILE = joinPath(FOLDER, 'quorum-state')

export class QuorumDisks {
  readonly #nodes: () => readonly SimulatedNode[]
  readonly #logs = new Map<number, ReplicaTrack>()

  /** `nodes` answers those that there are now, running or not. */
  constructor(nodes: () => readonly SimulatedNode[]) {
    this.#nodes = nodes
  }

  #disk(nodeId: number): SimulatedNode['disk'] | undefined {
    return this.#nodes().find(({ id }) => id === nodeId)?.disk
  }

  /** The vote that the node has recorded; null for none. */
  voteOf(nodeId: number): OverheardVote['onDisk'] {
    const disk = this.#disk(nodeId)
    const content = disk === undefined ? null : ofSynced(disk, () => contentOf(disk, STATE_FILE))
    const state = content === null ? null : decodeQuorumState(content)
    return state === null ? null : { epoch: state.epoch, candidate: state.votedFor?.id ?? null }
  }

  /** Where its metadata log ends. */
  logEndOf(nodeId: number): number {
    const disk = this.#disk(nodeId)
    if (disk === undefined) return 0
    const log = this.#logs.get(nodeId) ?? new ReplicaTrack(FOLDER, { isSyncedOnly: true, isCompacted: false })
    this.#logs.set(nodeId, log)
    return endOf(log.look(disk, true))
  }
}
