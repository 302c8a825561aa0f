/**
 * Corrects one flipped bit per batch in the metadata log and its snapshots, before the log is opened.
 *
 * This needs no peer and loses no entry. So it also serves a sole voter, and a quorum in which every copy has a flipped bit.
 */
import { baseOffset, lastOffset, leaderEpoch, setLeaderEpoch } from '../../../protocol/records/batch.ts'
import { type Disk, joinPath } from '../../../runtime/disk.ts'
import { readSmallFile } from '../../../storage/atomic-file.ts'
import { decodeEpochStarts, type EpochStart } from '../../../storage/checkpoint-format.ts'
import { differInOneBit } from '../../../storage/checksums/bit-correction.ts'
import { LEADER_EPOCH_FILE } from '../../../storage/log/metadata-files.ts'
import { parseSnapshotFileName } from '../../../storage/log/metadata-snapshots.ts'
import { tailMarkIn } from '../../../storage/recovery/tail-mark.ts'
import { isLeaderChange } from './metadata-batches.ts'
import { batchesOfFile, batchesOfLog, type StoredBatch } from './stored-batches.ts'

/**
 * The batches from one LeaderChange record to the next, which all have the same epoch. No checksum covers the epoch, so two
 * other batches, or one and the epoch checkpoint, outvote a batch that differs. A checkpoint that cannot lag does so alone.
 */
class EpochRun {
  readonly #checkpointed: readonly EpochStart[]
  readonly #isCurrent: boolean
  readonly #byEpoch = new Map<number, { readonly first: StoredBatch; votes: number }>()

  constructor(checkpointed: readonly EpochStart[], isCurrent: boolean) {
    this.#checkpointed = checkpointed
    this.#isCurrent = isCurrent
  }

  add(batch: StoredBatch): void {
    const epoch = leaderEpoch(batch.bytes, 0)
    const known = this.#byEpoch.get(epoch)
    if (known !== undefined) known.votes++
    else this.#byEpoch.set(epoch, { first: batch, votes: 1 })
  }

  /** Returns the outvoted batches with their epoch corrected, and starts the next run. */
  end(): StoredBatch[] {
    const groups = [...this.#byEpoch]
    this.#byEpoch.clear()
    const [opening] = groups
    if (opening === undefined) return []
    const offset = baseOffset(opening[1].first.bytes, 0)
    const saved = this.#checkpointed.findLast(({ startOffset }) => startOffset <= offset)?.epoch
    const votes = new Map(groups.map(([epoch, group]) => [epoch, group.votes]))
    if (saved !== undefined) votes.set(saved, (votes.get(saved) ?? 0) + (this.#isCurrent ? 2 : 1))

    const [agreed, ...rivals] = [...votes].flatMap(([epoch, count]) => (count > 1 ? [epoch] : []))
    if (agreed === undefined || rivals.length > 0) return []
    return groups.flatMap(([epoch, { first }]) => {
      if (!differInOneBit(epoch, agreed)) return []
      const bytes = Buffer.from(first.bytes)
      setLeaderEpoch(bytes, 0, agreed)
      return [{ ...first, bytes, isCorrected: true }]
    })
  }
}

function* corrections(disk: Disk, dir: string): Generator<StoredBatch> {
  for (const { name } of disk.list(dir)) {
    const id = parseSnapshotFileName(name)
    if (id === null) continue
    const batches = batchesOfFile(disk, joinPath(dir, name), 0)
    yield* correctionsAmong(batches, new EpochRun([{ epoch: id.epoch, startOffset: 0 }], false))
  }

  const checkpoint = readSmallFile(disk, joinPath(dir, LEADER_EPOCH_FILE))
  const epochs = (checkpoint && decodeEpochStarts(checkpoint)) ?? []
  yield* correctionsAmong(batchesOfLog(disk, dir), new EpochRun(epochs, tailMarkIn(disk.list(dir)) !== null))
}

function* correctionsAmong(batches: Iterable<StoredBatch>, run: EpochRun): Generator<StoredBatch> {
  let nextOffset = -1
  for (const batch of batches) {
    if (batch.isCorrected) yield batch
    // A batch that was skipped may have started an epoch.
    if (isLeaderChange(batch.bytes) || baseOffset(batch.bytes, 0) !== nextOffset) yield* run.end()
    run.add(batch)
    nextOffset = lastOffset(batch.bytes, 0) + 1
  }
  yield* run.end()
}

/** Returns the corrected batches. The caller must hold the lock of the log directory. Throws `DiskError`. */
export function correctFlippedBits(disk: Disk, dir: string): StoredBatch[] {
  const batches = [...corrections(disk, dir)]
  for (const { path, position, bytes } of batches) {
    const file = disk.open(path, 'read-write')
    try {
      // Write only the byte that differs, so that a power loss cannot tear the batch.
      const stored = Buffer.alloc(bytes.length)
      file.readSync(stored, 0, stored.length, position)
      const at = bytes.findIndex((byte, index) => byte !== stored[index])
      if (at >= 0) file.writeSync([bytes.subarray(at, at + 1)], position + at)
      file.syncSync()
    } finally {
      file.close()
    }
  }
  return batches
}
