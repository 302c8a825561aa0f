/**
 * Remembers every metadata batch and snapshot that was observed on any disk.
 *
 * A snapshot replaces the start of a node's log, but the invariants need the whole log. An end offset and an epoch identify
 * a batch and all batches before it (Raft's log matching), so the archive can restore what precedes any log.
 */
import { joinPath } from '../../runtime/disk.ts'
import { METADATA_LOG_NAME } from '../../storage/directories/partition-dir-names.ts'
import { parseSnapshotFileName } from '../../storage/log/metadata-snapshots.ts'
import { alterationsInPlace } from '../altered-batches.ts'
import type { History, ObservedBatch } from '../history.ts'
import { DATA, type SimulatedNode } from '../simulated-node.ts'
import { contentOf, validBatches } from './replica-tracker.ts'

export const METADATA_TOPIC = '__cluster_metadata'
const DIRECTORY = joinPath(DATA, METADATA_LOG_NAME)

interface ArchivedBatch {
  readonly bytes: Buffer
  readonly baseOffset: number
  /** Null if the batch was seen only at the start of a log. */
  previousEpoch: number | null
}

function keyOf(endOffset: number, epoch: number): string {
  return `${endOffset}@${epoch}`
}

export class MetadataArchive {
  readonly #snapshots: History['metadataSnapshots']
  readonly #batches = new Map<string, ArchivedBatch>()
  readonly #snapshotFiles = new Set<string>()
  /** Of each node's directory. */
  readonly #lastChanges = new Map<number, number | null>()

  constructor({ metadataSnapshots }: History) {
    this.#snapshots = metadataSnapshots
  }

  add({ baseOffset, lastOffset, leaderEpoch }: ObservedBatch, bytes: Buffer): void {
    const key = keyOf(lastOffset + 1, leaderEpoch)
    if (!this.#batches.has(key)) this.#batches.set(key, { bytes, baseOffset, previousEpoch: null })
  }

  /** The two batches are adjacent in some log. */
  link(previous: ObservedBatch | undefined, { baseOffset, lastOffset, leaderEpoch }: ObservedBatch): void {
    const batch = this.#batches.get(keyOf(lastOffset + 1, leaderEpoch))
    if (batch !== undefined && previous?.lastOffset === baseOffset - 1)
      batch.previousEpoch ??= previous.leaderEpoch
  }

  /** Adds the node's new snapshots to the history. */
  observeSnapshots({ id: node, disk }: SimulatedNode): void {
    const lastChange = disk.lastChangeIn(DIRECTORY)
    if (lastChange === this.#lastChanges.get(node) || disk.status(DIRECTORY) === null) return
    this.#lastChanges.set(node, lastChange)

    for (const { name } of disk.list(DIRECTORY)) {
      const id = parseSnapshotFileName(name)
      if (id === null || id.endOffset === 0 || this.#snapshotFiles.has(`${node} ${name}`)) continue
      this.#snapshotFiles.add(`${node} ${name}`)
      this.#snapshots.push({ ...id, node, bytes: contentOf(disk, joinPath(DIRECTORY, name)) as Buffer })
    }
  }

  /** The node's log from offset 0. Throws if no disk ever had a batch that precedes the node's segments. */
  wholeLog(node: SimulatedNode): Buffer {
    this.observeSnapshots(node)
    // A running node has no reason to read its old metadata, so that may stay altered until its next start.
    const stored = node.segmentBytes(METADATA_TOPIC, 0, alterationsInPlace(node, METADATA_LOG_NAME))
    const [first] = validBatches(stored)
    if (first === undefined) return stored

    const parts = [stored]
    const archived = this.#batches.get(keyOf(first.lastOffset + 1, first.leaderEpoch))
    let { baseOffset, previousEpoch } = archived ?? { baseOffset: first.baseOffset, previousEpoch: null }
    while (baseOffset > 0) {
      previousEpoch ??= this.#snapshots.find(({ endOffset }) => endOffset === baseOffset)?.epoch ?? -1
      const previous = this.#batches.get(keyOf(baseOffset, previousEpoch))
      if (previous === undefined)
        throw new Error(`No disk had the metadata that precedes offset ${baseOffset} on ${node.host}`)
      parts.push(previous.bytes)
      baseOffset = previous.baseOffset
      previousEpoch = previous.previousEpoch
    }
    return Buffer.concat(parts.reverse())
  }
}
