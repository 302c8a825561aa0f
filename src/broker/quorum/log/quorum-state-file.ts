/**
 * The `quorum-state` file: this node's epoch and vote in Kafka's JSON format. It is durable before any peer
 * learns of them.
 *
 * The file is replaced atomically, so a crash cannot tear it. If it is missing or malformed beside a log with
 * entries, the votes are lost and the node could vote twice in one epoch. The node then refuses to start,
 * unless it is the only voter.
 */

import type { DurableState } from '../../../coordination/raft/event.ts'
import { UNKNOWN_DIRECTORY } from '../../../coordination/raft/message.ts'
import { type Disk, type DiskError, joinPath } from '../../../runtime/disk.ts'
import { limits } from '../../../runtime/limits.ts'
import { AtomicFile, readSmallFile } from '../../../storage/atomic-file.ts'
import { JSON_TRAILER, jsonWithChecksum, verifiedContent } from '../../../storage/checksums/text-checksum.ts'
import { isTransient } from '../../../storage/disk-errors.ts'
import type { QuorumWorld } from '../raft-quorum-options.ts'

export const QUORUM_STATE_FILE = 'quorum-state'
const DATA_VERSION = 1
const NO_NODE = -1

/** The state of a node that has never voted. */
export const initialQuorumState: DurableState = { epoch: 0, votedFor: null, leaderId: null }

export function encodeQuorumState(state: DurableState): Buffer {
  return jsonWithChecksum(
    JSON.stringify({
      leaderId: state.leaderId ?? NO_NODE,
      leaderEpoch: state.epoch,
      votedId: state.votedFor?.id ?? NO_NODE,
      votedDirectoryId: state.votedFor?.directoryId ?? UNKNOWN_DIRECTORY,
      data_version: DATA_VERSION,
    }),
  )
}

/** Reads versions 0 and 1. Returns null if the content is malformed, or has more than one flipped bit. */
export function decodeQuorumState(content: Buffer): DurableState | null {
  const verified = verifiedContent(content, JSON_TRAILER)
  if (verified === null) return null
  let fields: unknown
  try {
    fields = JSON.parse(verified.toString('utf8'))
  } catch {
    return null
  }
  if (typeof fields !== 'object' || fields === null) return null
  const leaderId = 'leaderId' in fields ? fields.leaderId : NO_NODE
  const epoch = 'leaderEpoch' in fields ? fields.leaderEpoch : null
  const votedId = 'votedId' in fields ? fields.votedId : NO_NODE
  const directoryId = 'votedDirectoryId' in fields ? fields.votedDirectoryId : UNKNOWN_DIRECTORY
  if (!isId(leaderId) || !isId(votedId) || typeof directoryId !== 'string') return null
  if (typeof epoch !== 'number' || !Number.isInteger(epoch) || epoch < 0) return null
  return {
    epoch,
    votedFor: votedId === NO_NODE ? null : { id: votedId, directoryId },
    leaderId: leaderId === NO_NODE ? null : leaderId,
  }
}

function isId(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= NO_NODE
}

/**
 * Loads the state. `logEpoch` is the log's last epoch, or 0 if it is empty. Throws if the votes are unknown.
 */
export function readQuorumState(
  disk: Disk,
  folder: string,
  logEpoch: number,
  isOnlyVoter: boolean,
): DurableState {
  const content = readSmallFile(disk, joinPath(folder, QUORUM_STATE_FILE))
  const state = content === null ? null : decodeQuorumState(content)
  if (state !== null) return state.epoch >= logEpoch ? state : { ...initialQuorumState, epoch: logEpoch }
  if (content === null && logEpoch === 0) return initialQuorumState
  if (isOnlyVoter) return { ...initialQuorumState, epoch: logEpoch }
  throw new Error(
    `${joinPath(folder, QUORUM_STATE_FILE)} ${content === null ? 'is missing' : 'cannot be read'}, so this node's votes are unknown. ` +
      `Move ${folder} out of the log directory and create it empty. The node then copies the metadata log from the quorum.`,
  )
}

/** Writes states in order, and retries while the disk is full. */
export class QuorumStateFile {
  readonly #file: AtomicFile
  readonly #world: QuorumWorld
  readonly #failed: (error: DiskError) => void
  /** Unconfirmed states, oldest first. Only the newest is written. */
  #pending: Array<{ readonly state: DurableState; readonly done: () => void }> = []
  #retryIsSet = false
  #isClosed = false

  /** Calls `failed` on a permanent disk error. */
  constructor(world: QuorumWorld, folder: string, failed: (error: DiskError) => void) {
    this.#file = new AtomicFile(world.disk, joinPath(folder, QUORUM_STATE_FILE))
    this.#world = world
    this.#failed = failed
  }

  /** Calls `done` when this state or a newer one is durable. Callbacks run in order. */
  write(state: DurableState, done: () => void): void {
    this.#pending.push({ state, done })
    this.#flush()
  }

  #flush(): void {
    const newest = this.#pending.at(-1)
    if (this.#isClosed || newest === undefined) return
    let covered = newest
    this.#file.replace(
      () => {
        // The write may start later, after newer states have arrived.
        covered = this.#pending.at(-1) ?? newest
        return encodeQuorumState(covered.state)
      },
      (error) => {
        if (this.#isClosed) return
        if (error === null) this.#confirm(covered)
        else if (isTransient(error)) this.#retryLater(error)
        else this.#failed(error)
      },
    )
  }

  /** Confirms all states up to `covered` that are still pending. */
  #confirm(covered: { readonly state: DurableState; readonly done: () => void }): void {
    const confirmed = this.#pending.splice(0, this.#pending.indexOf(covered) + 1)
    for (const { done } of confirmed) done()
  }

  #retryLater(error: DiskError): void {
    this.#world.log.warn('Cannot write the quorum-state file; retrying', { reason: error.message })
    if (this.#retryIsSet) return
    this.#retryIsSet = true
    this.#world.clock.schedule(limits.quorumDiskRetryMs, () => {
      this.#retryIsSet = false
      this.#flush()
    })
  }

  /** Stops all writes and callbacks. */
  close(): void {
    this.#isClosed = true
  }
}
