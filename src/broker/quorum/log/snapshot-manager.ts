/**
 * Writes, serves and installs metadata snapshots (KIP-630).
 *
 * Each node writes its own snapshots, by log size or age. The log then starts at the previous snapshot, so a
 * slightly lagging node can still fetch entries. Entries are deleted only if a durable snapshot covers them,
 * and a snapshot is kept while it is being sent.
 */
import { messageOf } from '../../../common/errors.ts'
import type { ClusterHistory } from '../../../coordination/cluster-history.ts'
import { apply } from '../../../coordination/metadata/image/apply.ts'
import { emptyImage, type MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { snapshotRecords } from '../../../coordination/metadata/image/snapshot.ts'
import { encodeAtLevel } from '../../../coordination/metadata/record-versions.ts'
import type { SnapshotId, Voter } from '../../../coordination/raft/message.ts'
import { limits } from '../../../runtime/limits.ts'
import type { Snapshot, SnapshotChunk } from '../../../storage/log/metadata-snapshots.ts'
import type { QuorumStorage, QuorumWorld, RaftQuorumOptions } from '../raft-quorum-options.ts'
import { historyOfRecord, votersOfRecord, votersRecords } from '../voters/voter-records.ts'
import { metadataRecordOf } from './metadata-batches.ts'
import type { RaftLog } from './raft-log.ts'

/** How long transfers of a metadata snapshot may keep starting over before the leader checks its file. */
const SNAPSHOT_CHECK_DELAY_MS = 5_000
/** A snapshot is retained for this long after a chunk of it was sent. */
const SNAPSHOT_SENDING_MS = 60_000

type SnapshotPolicy = Pick<RaftQuorumOptions, 'bytesBetweenSnapshots' | 'snapshotIntervalMs'>

/** A decoded snapshot. `voters` is null if it has no voter set. */
export interface LoadedSnapshot {
  readonly id: SnapshotId
  readonly image: MetadataImage
  readonly voters: readonly Voter[] | null
  readonly history: ClusterHistory | null
}

/** Throws if the snapshot's records cannot be applied. */
export function loadedSnapshot(snapshot: Snapshot): LoadedSnapshot {
  const result = apply(emptyImage, snapshot.values.map(metadataRecordOf))
  if (!result.ok) throw new Error(`Cannot apply the metadata snapshot: ${JSON.stringify(result.problem)}`)
  const record = snapshot.controls.findLast((control) => control.type === 'kRaftVoters')?.value
  return {
    id: { endOffset: snapshot.endOffset, epoch: snapshot.epoch },
    image: result.image,
    voters: record === undefined ? null : votersOfRecord(record),
    history: record === undefined ? null : historyOfRecord(record),
  }
}

export class SnapshotManager {
  readonly #world: QuorumWorld
  readonly #storage: QuorumStorage
  readonly #log: RaftLog
  readonly #policy: SnapshotPolicy
  #newest: SnapshotId | null
  #newestMs: number
  #bytesSince: number
  #isWriting = false
  /** When a chunk of each snapshot was last sent, by end offset. */
  readonly #sentMs = new Map<number, number>()
  /** Serializes the writes of received chunks. */
  #chunkWrites: Promise<void> = Promise.resolve()
  #isChunkMissing = false
  #nextCheckMs: number | null = null

  constructor(
    world: QuorumWorld,
    storage: QuorumStorage,
    log: RaftLog,
    policy: SnapshotPolicy,
    newest: SnapshotId | null,
    bytesSince: number,
  ) {
    this.#world = world
    this.#storage = storage
    this.#log = log
    this.#policy = policy
    this.#newest = newest
    this.#newestMs = world.clock.wallMs()
    this.#bytesSince = bytesSince
  }

  /** The epoch of the newest snapshot if it ends at `endOffset`, otherwise -1. */
  epochAt(endOffset: number): number {
    return this.#newest?.endOffset === endOffset ? this.#newest.epoch : -1
  }

  onApplied(sizeBytes: number): void {
    this.#bytesSince += sizeBytes
  }

  /**
   * Writes a snapshot of `image` at `endOffset` if one is due and none is being written. `voters` is the
   * log's voter set at that offset, if any. Resolves with the snapshot's id, or null if none was written.
   */
  async writeIfDue(
    image: MetadataImage,
    endOffset: number,
    voters: readonly Voter[] | null,
    history: () => ClusterHistory | null,
  ): Promise<SnapshotId | null> {
    const epoch = this.#log.epochBefore(endOffset)
    if (this.#isWriting || !this.#isDue() || image.openTransaction !== null || epoch < 0) return null
    this.#isWriting = true
    const bytesBefore = this.#bytesSince
    this.#bytesSince = 0
    this.#newestMs = this.#world.clock.wallMs()
    try {
      const leading = voters === null ? [] : votersRecords(voters, false, history())
      const { snapshots } = this.#storage
      await snapshots.write(endOffset, epoch, encodedRecords(image), this.#newestMs, leading)
    } catch (error) {
      // The log still has everything. The next attempt follows when it has grown again.
      const reason = messageOf(error)
      this.#world.log.warn('Cannot write a metadata snapshot', { reason, bytes: bytesBefore })
      return null
    } finally {
      this.#isWriting = false
    }
    return this.#onWritten({ endOffset, epoch })
  }

  #isDue(): boolean {
    if (this.#bytesSince === 0) return false
    const intervalMs = this.#policy.snapshotIntervalMs()
    const isOld = intervalMs > 0 && this.#world.clock.wallMs() - this.#newestMs >= intervalMs
    return isOld || this.#bytesSince >= this.#policy.bytesBetweenSnapshots()
  }

  #onWritten(id: SnapshotId): SnapshotId | null {
    // A newer snapshot from the leader was installed in the meantime.
    if (this.#log.startOffset > id.endOffset) return null
    const kept = this.#newest
    this.#newest = id
    if (kept !== null) this.#log.deleteBefore(kept.endOffset)
    const oldest = this.#oldestNeeded(kept ?? id)
    try {
      this.#storage.snapshots.removeOlderThan(oldest)
    } catch (error) {
      this.#world.log.warn('Cannot delete old metadata snapshots', {
        reason: messageOf(error),
      })
    }
    return id
  }

  #oldestNeeded(kept: SnapshotId): SnapshotId {
    let oldest = kept
    const now = this.#world.clock.monotonicMs()
    for (const [endOffset, sentMs] of this.#sentMs) {
      if (now - sentMs > SNAPSHOT_SENDING_MS) this.#sentMs.delete(endOffset)
      else if (endOffset < oldest.endOffset) oldest = { endOffset, epoch: 0 }
    }
    return oldest
  }

  /** Resolves with null if the snapshot is no longer available. */
  readChunk(id: SnapshotId, position: number): Promise<SnapshotChunk | null> {
    if (position === 0 && this.#isCheckDue() && this.#storage.snapshots.isCorrupt(id)) {
      this.#log.reportCorruption(`the snapshot at offset ${id.endOffset} is invalid`)
      return Promise.resolve(null)
    }
    this.#sentMs.set(id.endOffset, this.#world.clock.monotonicMs())
    return this.#storage.snapshots.readChunk(id, position, limits.quorumSnapshotChunkBytesMax)
  }

  /** A peer silently rejects a corrupt snapshot, and the transfer starts over. A check reads the whole file, so it is rare. */
  #isCheckDue(): boolean {
    const nowMs = this.#world.clock.monotonicMs()
    this.#nextCheckMs ??= nowMs + SNAPSHOT_CHECK_DELAY_MS
    if (nowMs < this.#nextCheckMs) return false
    this.#nextCheckMs = null
    return true
  }

  /** Stores a chunk of the leader's snapshot. */
  writeChunk(id: SnapshotId, position: number, bytes: Buffer): void {
    if (position === 0) this.#isChunkMissing = false
    this.#chunkWrites = this.#chunkWrites.then(async () => {
      // An earlier chunk is missing.
      if (this.#isChunkMissing) return
      try {
        await this.#storage.snapshots.writeFetchedChunk(id, position, bytes)
      } catch (error) {
        this.#isChunkMissing = true
        const reason = messageOf(error)
        this.#world.log.warn('Cannot write a chunk of the metadata snapshot from the leader', { reason })
      }
    })
  }

  /**
   * Installs the received snapshot and restarts the log after it. Resolves with null, and changes nothing, if
   * the snapshot is incomplete or the disk is full.
   */
  async install(id: SnapshotId): Promise<LoadedSnapshot | null> {
    await this.#chunkWrites
    if (this.#isChunkMissing) return null
    let snapshot: Snapshot | null
    try {
      snapshot = await this.#storage.snapshots.installFetched(id)
    } catch (error) {
      const reason = messageOf(error)
      this.#world.log.warn('Cannot install the metadata snapshot from the leader', { reason })
      return null
    }
    if (snapshot === null) return null
    const loaded = loadedSnapshot(snapshot)
    await new Promise<void>((resolve) => this.#log.restartAt(id.endOffset, resolve))
    this.#newest = id
    this.#newestMs = this.#world.clock.wallMs()
    this.#bytesSince = 0
    return loaded
  }
}

function* encodedRecords(image: MetadataImage): Generator<Buffer> {
  for (const record of snapshotRecords(image)) yield encodeAtLevel(record, image.features)
}
