/**
 * The disk of one log directory: its free space, the space reserved for metadata and offsets, and its stalls.
 *
 * As the space runs out:
 *
 * 1. At the reserve, producers are refused.
 * 2. At half of the reserve, followers are refused too. Until then they can copy what their leaders have accepted.
 * 3. At zero, internal topics and transaction markers may free half of the reserve file.
 * 4. The other half is for the metadata log, the vote and the checkpoints.
 *
 * The reserve file is shrunk only when a write has failed, and that write is repeated at once. Space that is freed any
 * earlier would go to the program that is filling the disk. Reserved inodes are freed in the same way, and in the same halves.
 */
import { BATCH_HEADER_BYTES, isControl } from '../../protocol/records/batch.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { DiskError } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import type { World } from '../../runtime/world.ts'
import { SPILL_FILE } from '../cleanup/spill-file.ts'
import { METADATA_TOPIC, parsePartitionDirName } from '../directories/partition-dir-names.ts'
import { catchDiskError } from '../disk-errors.ts'
import type { AppendOrigin } from '../log/append/append-outcome.ts'
import type { LogVolume } from './log-volume.ts'
import { ReserveFile } from './reserve-file.ts'
import { ReserveInodes } from './reserve-inodes.ts'
import { StallDetector } from './stall-detector.ts'

/** A disk with an operation pending for this long gets no writes on the event loop. */
const DISK_SLOW_MS = 500

export type VolumeWorld = Pick<World, 'clock' | 'disk' | 'random'>

export interface VolumeSettings {
  /** `disk.reserve.bytes`. A negative value derives it from the size of the disk. */
  readonly reserveBytes: () => number
  /** `disk.stall.timeout.ms` */
  readonly stallTimeoutMs: () => number
  readonly isInternalTopic: (topic: string) => boolean
}

interface PendingRemoval {
  readonly timer: Timer
  readonly remove: () => void
}

export class Volume implements LogVolume {
  readonly path: string
  readonly stalls = new StallDetector()
  readonly #world: VolumeWorld
  readonly #settings: VolumeSettings
  readonly #file: ReserveFile
  readonly #inodes: ReserveInodes
  readonly #removals = new Set<PendingRemoval>()
  /** Both are infinite if the file system does not report them. Nothing is reserved then. */
  #totalBytes = Number.POSITIVE_INFINITY
  /** As last measured, minus what was admitted since. */
  #usableBytes = Number.POSITIVE_INFINITY
  #reserveBytes = 0
  /** Undefined if the file system does not count inodes. None are reserved then. */
  #lacksInodes: boolean | undefined
  /** What was admitted during the current stall. */
  #stalledBytes = 0
  /** Starts as true, so that a disk that was full before a restart still needs `#resumeBytes` free before producers resume. */
  #isFull = true
  /** A write has failed. Under a quota the measured space is wrong, so only a successful write proves that space is free. */
  #needsProbe = false

  constructor(path: string, world: VolumeWorld, settings: VolumeSettings) {
    this.path = path
    this.#world = world
    this.#settings = settings
    this.#file = new ReserveFile(world, path)
    this.#inodes = new ReserveInodes(world.disk, path)
  }

  get isFull(): boolean {
    return this.#isFull
  }

  get isNearlyFull(): boolean {
    return this.spareBytes === 0
  }

  get spareBytes(): number {
    const marginBytes = Math.min(this.#totalBytes * limits.tightDiskShare, limits.tightDiskBytesMax)
    return this.#isFull ? 0 : Math.max(0, this.#usableBytes - this.#resumeBytes - marginBytes)
  }

  get isSlow(): boolean {
    return this.stalls.stalledMs >= DISK_SLOW_MS
  }

  get isStalled(): boolean {
    return this.isSlow && this.stalls.stalledMs >= this.#settings.stallTimeoutMs()
  }

  get takesNewLogs(): boolean {
    return this.#usableBytes >= this.#reserveBytes / 2
  }

  get segmentBytesMax(): number {
    return Math.max(limits.smallDiskSegmentBytesMin, this.#totalBytes / limits.segmentsPerDiskMin)
  }

  /** Producers resume with a margin above the reserve, so that the state does not change with every append. */
  get #resumeBytes(): number {
    return this.#reserveBytes * 1.25
  }

  get #fileBytes(): number {
    const scaledBytes = Math.max(limits.reserveFileBytes, this.#reserveBytes / 8)
    return Math.floor(Math.min(this.#reserveBytes / 2, scaledBytes))
  }

  admit(topic: string, origin: AppendOrigin, records: Buffer): string | null {
    const sizeBytes = records.length
    const needsReserve = this.#isFull || this.#usableBytes - sizeBytes < this.#reserveBytes
    const isBacklogged = this.#stalledBytes > limits.stalledAppendBytesMax
    const refusal = needsReserve || isBacklogged ? this.#refusalOf(topic, origin, records) : null
    if (refusal !== null) return refusal
    this.#usableBytes -= sizeBytes
    if (this.isStalled) this.#stalledBytes += sizeBytes
    return null
  }

  #refusalOf(topic: string, origin: AppendOrigin, records: Buffer): string | null {
    if (origin === 'coordinator' || topic === METADATA_TOPIC) return null
    // The request memory bounds what producers queue for a stalled disk. Nothing would bound a follower.
    if (origin === 'replica' && this.#stalledBytes > limits.stalledAppendBytesMax)
      return `Log directory ${this.path} is on a stalled disk`
    if (origin === 'replica' && (this.#settings.isInternalTopic(topic) || isMarker(records))) return null

    const leftBytes = this.#usableBytes - records.length
    // Refusing one large batch does not mark the disk as full while smaller batches still fit.
    this.#isFull ||= leftBytes < this.#reserveBytes && this.#usableBytes < this.#resumeBytes
    const fits =
      origin === 'replica'
        ? leftBytes >= this.#reserveBytes / 2 && !this.#needsProbe
        : leftBytes >= this.#reserveBytes && !this.#isFull
    return fits ? null : `Log directory ${this.path} is full`
  }

  /** An operation on `path` that writes `sizeBytes` has failed. Returns whether to repeat it, because space was freed. */
  onFailed(error: DiskError, path: string, sizeBytes: number): boolean {
    if (error.code !== 'ENOSPC' && error.code !== 'EDQUOT') return false
    this.#measure()
    this.#needsProbe = this.#reserveBytes > 0
    this.#isFull ||= this.#needsProbe

    const keptShare = this.#keptShareFor(path, sizeBytes)
    if (keptShare === 1) return false
    const freeInode = (): boolean =>
      sizeBytes === 0 &&
      this.#lacksInodes !== undefined &&
      this.#inodes.freeOne(limits.reserveInodes * keptShare)
    if (this.#lacksInodes === true && freeInode()) return true

    const keptBytes = Math.floor(this.#fileBytes * keptShare)
    const wantedBytes = this.#file.sizeBytes - sizeBytes - limits.reserveStepBytes
    // The measurement does not show a quota on inodes.
    return this.#file.shrinkTo(Math.max(keptBytes, wantedBytes)) || freeInode()
  }

  /** The share of the reserve that is out of reach for a write to `path`. */
  #keptShareFor(path: string, sizeBytes: number): number {
    const [name = ''] = path.slice(this.path.length + 1).split('/')
    const topic = parsePartitionDirName(name)?.topic
    if (topic === undefined || topic === METADATA_TOPIC) return 0
    if (path.endsWith(SPILL_FILE)) return 1
    const isRecords = /\.(log|cleaned)$/.test(path) && sizeBytes > limits.markerAppendBytesMax
    const mayUseFile = !isRecords || (this.#settings.isInternalTopic(topic) && path.endsWith('.log'))
    return mayUseFile ? 1 / 2 : 1
  }

  scheduleRemoval(delayMs: number, remove: () => void): void {
    const removal = { remove, timer: this.#world.clock.schedule(delayMs, () => this.#runRemoval(removal)) }
    this.#removals.add(removal)
  }

  runRemovals(): void {
    for (const removal of [...this.#removals]) this.#runRemoval(removal)
  }

  #runRemoval(removal: PendingRemoval): void {
    removal.timer.cancel()
    this.#removals.delete(removal)
    removal.remove()
  }

  /** Call every `volumeTickMs`, while this process holds the directory's lock. */
  tick(): void {
    this.stalls.tick(this.#settings.stallTimeoutMs())
    if (!this.isStalled) this.#stalledBytes = 0
    // Measuring is synchronous and may hang on a stalled disk. Measure a full disk anyway, because only that can end the
    // refusals.
    if (this.isStalled && !this.#isFull) return

    this.#measure()
    const neededBytes = this.#isFull ? this.#resumeBytes : this.#reserveBytes
    this.#isFull = this.#usableBytes < neededBytes || this.#needsProbe
    if (this.#isFull) this.runRemovals()
    this.#maybeResizeFile()
    if (this.#reserveBytes > 0 && this.#lacksInodes !== undefined && !this.isSlow) this.#inodes.fill()
  }

  #measure(): void {
    // If this fails, the last measurement stands. A failed disk shows in the logs' own operations.
    catchDiskError(() => {
      const space = this.#world.disk.space(this.path)
      const isKnown = space !== null && space.totalBytes > 0
      this.#totalBytes = isKnown ? space.totalBytes : Number.POSITIVE_INFINITY
      this.#usableBytes = isKnown ? space.usableBytes : Number.POSITIVE_INFINITY
      this.#reserveBytes = isKnown ? reserveBytesOf(space.totalBytes, this.#settings.reserveBytes()) : 0
      this.#lacksInodes = space?.lacksInodes
      this.#needsProbe &&= this.#reserveBytes > 0
    })
  }

  #maybeResizeFile(): void {
    const file = this.#file
    if (file.isGrowing) return
    const fileBytes = this.#fileBytes
    const probeBytes = this.#needsProbe ? Math.ceil(fileBytes / 4) : 0
    const missingBytes = fileBytes + probeBytes - file.sizeBytes
    if (missingBytes <= 0) file.shrinkTo(fileBytes)
    else if (this.#usableBytes - missingBytes >= this.#reserveBytes / 2)
      file.growTo(fileBytes + probeBytes, (hasGrown) => {
        if (!hasGrown || probeBytes === 0) return
        this.#needsProbe = false
        file.shrinkTo(fileBytes)
      })
  }
}

function reserveBytesOf(totalBytes: number, configuredBytes: number): number {
  if (configuredBytes >= 0) return configuredBytes
  return Math.min(limits.diskReserveBytes, totalBytes * limits.diskReserveShareMax)
}

/** A transaction must be able to end on a full disk, or `read_committed` consumers would stop at its first record. */
function isMarker(records: Buffer): boolean {
  const { length } = records
  return length >= BATCH_HEADER_BYTES && length <= limits.markerAppendBytesMax && isControl(records, 0)
}
