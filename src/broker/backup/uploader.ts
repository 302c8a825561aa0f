/** Uploads the committed batches of the partitions that this broker leads, a bounded amount per request. */

import { reportedElsewhere } from '../../common/errors.ts'
import { PACK_BYTES, pacedMs, uploadOffset } from '../../coordination/backup/upload-plan.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { PartitionReport, StepRequest, UploadRequest } from '../../protocol/extensions/backup.ts'
import type { Extent } from '../../protocol/stored/backup.ts'
import { limits } from '../../runtime/limits.ts'
import type { Counter } from '../../runtime/metrics/metrics.ts'
import { randomUuid } from '../../runtime/random.ts'
import { nextTurn, pause } from '../../runtime/scheduling/waiting.ts'
import type { BackupStore } from '../../storage/backup/backup-store.ts'
import { PackWriter } from '../../storage/backup/pack-writer.ts'
import { hasErasureDeadline } from '../../storage/log/log-config.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { RetryableBackupError, UnreadableLog, unreadableLog } from '../object-store/errors.ts'
import { readyLeader, type StoreServices } from '../object-store/services.ts'
import type { Partition } from '../partitions/partition.ts'
import { backupStartOf, type LocalCut } from './local-cut.ts'

/** A request starts no pack after this time, so that the backup leader can record the progress. */
const STEP_MS = 5_000
const PUTS_IN_FLIGHT_MAX = 2
const PAUSE_MS_MIN = 10

/** A partition's upload in one request. */
interface Upload {
  readonly partition: Partition
  readonly log: PartitionLog
  readonly leaderEpoch: number
  readonly purgeCount: number
  readonly startOffset: number
  readonly fromOffset: number
  readonly boundOffset: number
  readonly extents: Extent[]
  nextOffset: number
  isUnreadable?: boolean
}

export interface UploadEnvironment {
  readonly services: StoreServices
  readonly store: BackupStore
  readonly uploadedBytes: Counter
  /** Identifies a log's count of purges, which starts again with each log and process. */
  readonly logIds: WeakMap<PartitionLog, string>
}

/** Estimated from the average size of a record. */
function pendingBytesOf({ log, nextOffset, boundOffset }: Upload): number {
  return (log.sizeBytes * (boundOffset - nextOffset)) / Math.max(1, log.logEndOffset - log.logStartOffset)
}

export class UploadStep {
  readonly #env: UploadEnvironment
  readonly #request: StepRequest
  readonly #cut: LocalCut | null
  readonly #startMs: number
  readonly #puts: Promise<void>[] = []
  #pack: PackWriter | null = null
  #sentBytes = 0
  #plannedBytes = 0

  /** With a cut, the uploads end at its offsets, and otherwise at the high watermarks. */
  constructor(env: UploadEnvironment, request: StepRequest, cut: LocalCut | null) {
    this.#env = env
    this.#request = request
    this.#cut = cut
    this.#startMs = env.services.world.clock.monotonicMs()
  }

  /** Omits the partitions that this broker does not lead. Rejects unless all reported extents are stored. */
  async run(): Promise<{ partitions: PartitionReport[]; pendingBytes: number }> {
    const uploads = this.#request.uploads.flatMap((copy) => this.#plan(copy) ?? [])
    const pendingBytes = (): number => uploads.reduce((sum, upload) => sum + pendingBytesOf(upload), 0)
    // Less than a pack waits for the next point.
    if (this.#cut === null && pendingBytes() < PACK_BYTES)
      return { partitions: [], pendingBytes: pendingBytes() }

    this.#plannedBytes = pendingBytes()
    try {
      // A pack stays while any partition needs it. So those with an erasure deadline share packs only with each other.
      for (const alike of Map.groupBy(uploads, ({ log }) => hasErasureDeadline(log.config)).values()) {
        for (const upload of alike)
          await this.#copy(upload).catch((error: unknown) => {
            if (!(error instanceof UnreadableLog)) throw error
            upload.isUnreadable = true
          })
        await this.#send()
      }
    } finally {
      this.#pack?.draft.release()
    }
    await Promise.all(this.#puts)

    if (this.#cut?.isFinished) throw new RetryableBackupError('The cut expired before its upload')
    return { partitions: uploads.map((upload) => this.#reportOf(upload)), pendingBytes: pendingBytes() }
  }

  get #isOutOfTime(): boolean {
    const elapsedMs = this.#env.services.world.clock.monotonicMs() - this.#startMs
    return this.#pack === null && this.#sentBytes > 0 && elapsedMs > STEP_MS
  }

  #plan(copy: UploadRequest): Upload | null {
    const partition = readyLeader(this.#env.services, copy.topicId, copy.partition)
    if (partition === null) return null
    const { log, leaderEpoch } = partition
    const cutAt = this.#cut?.at(copy.topicId, copy.partition)
    if (this.#cut !== null && (cutAt?.log !== log || cutAt.leaderEpoch !== leaderEpoch)) return null

    const boundOffset = cutAt?.endOffset ?? log.highWatermark
    const startOffset = Math.min(cutAt?.startOffset ?? backupStartOf(partition), boundOffset)
    const purgeCount = log.purgeMark.count
    const fromOffset = uploadOffset(copy, {
      logStartOffset: startOffset,
      boundOffset,
      sizeBytes: log.sizeBytes,
      compacts: log.config.compacts,
      purgedOffset: log.purgeMark.offset,
      purgeStamp: this.#purgeStamp(log, purgeCount),
      leaderEpochOf: (offset) => log.leaderEpochOf(offset),
    })
    const offsets = { startOffset, fromOffset, boundOffset, nextOffset: fromOffset }
    return { partition, log, leaderEpoch, purgeCount, ...offsets, extents: [] }
  }

  #purgeStamp(log: PartitionLog, count: number): string {
    const { logIds, services } = this.#env
    const id = logIds.get(log) ?? randomUuid(services.world.random)
    logIds.set(log, id)
    return `${id}:${count}`
  }

  async #copy(upload: Upload): Promise<void> {
    const { store, services } = this.#env
    const { log, boundOffset } = upload
    const bounds = {
      sizeBytesMax: limits.readChunkBytes,
      upperBoundOffset: boundOffset,
      includesDeleted: true,
    }
    while (upload.nextOffset < boundOffset && !this.#isOutOfTime) {
      this.#pack ??= new PackWriter(store, this.#request.backupId, randomUuid(services.world.random))
      const pack = this.#pack
      await this.#pace(this.#sentBytes + pack.draft.sizeBytes)

      const outcome = await pack.draft.read(log, upload.nextOffset, bounds)
      if (!outcome.ok && outcome.errorCode === errorCode.OFFSET_OUT_OF_RANGE) {
        if (this.#cut !== null)
          throw new RetryableBackupError('Records of the cut were deleted to free space')
        // Retention has passed the offset, and the next request starts from the new log start.
        return
      }
      if (!outcome.ok) throw this.#unreadable(upload, outcome.message)
      if (!this.#isCurrent(upload)) return

      const { content, endOffset } = outcome
      const leaderEpoch = log.leaderEpochOf(endOffset - 1)
      pack.add(
        upload.extents,
        content,
        { baseOffset: upload.nextOffset, endOffset, leaderEpoch },
        log.arrivals,
      )
      upload.nextOffset = endOffset
      if (pack.draft.sizeBytes >= PACK_BYTES) await this.#send()
    }
  }

  #pace(copiedBytes: number): Promise<void> {
    const { clock } = this.#env.services.world
    const waitMs =
      this.#startMs + pacedMs(this.#request.spreadMs, copiedBytes, this.#plannedBytes) - clock.monotonicMs()
    return waitMs >= PAUSE_MS_MIN ? pause(clock, waitMs) : nextTurn(clock)
  }

  /** Whether what was just read continues what was read before. */
  #isCurrent({ partition, log, leaderEpoch, purgeCount, nextOffset }: Upload): boolean {
    const isSameLog = partition.leaderError(leaderEpoch) === 0 && partition.log === log
    return isSameLog && (log.purgeMark.count === purgeCount || log.purgeMark.offset <= nextOffset)
  }

  async #send(): Promise<void> {
    const pack = this.#pack
    if (pack === null || pack.draft.sizeBytes === 0) return
    const { services, uploadedBytes } = this.#env
    const { clock } = services.world
    this.#pack = null
    this.#sentBytes += pack.draft.sizeBytes

    const put = pack.upload().then(() => uploadedBytes.add(pack.draft.sizeBytes))
    void reportedElsewhere(put)
    this.#puts.push(put)
    if (this.#puts.length >= PUTS_IN_FLIGHT_MAX) await this.#puts.shift()

    const dueMs = (1_000 * this.#sentBytes) / services.settings.number('backup.throttle.bytes.per.second')
    await pause(clock, this.#startMs + dueMs - clock.monotonicMs())
  }

  #reportOf(upload: Upload): PartitionReport {
    const { partition, log, leaderEpoch, startOffset, fromOffset, nextOffset, extents } = upload
    return {
      topicId: partition.topicId,
      partition: partition.index,
      leaderEpoch,
      startOffset,
      fromOffset,
      endOffset: nextOffset,
      extents,
      isDone: nextOffset === upload.boundOffset || upload.isUnreadable === true,
      isUnreadable: upload.isUnreadable === true,
      purgeStamp: this.#purgeStamp(log, upload.purgeCount),
      tier: null,
    }
  }

  #unreadable({ log, nextOffset }: Upload, reason: string): Error {
    return unreadableLog(this.#env.services, log, nextOffset, reason)
  }
}
