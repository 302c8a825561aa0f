/** Writes the partitions of a restore point to a log directory that no broker has open, or continues to. */

import { assert } from '../../../common/assert.ts'
import { bestEffort, reportedElsewhere } from '../../../common/errors.ts'
import { partitionName } from '../../../common/partitions.ts'
import type { Loss } from '../../../common/reports/restore-losses.ts'
import { memberRemovals, offsetRemovals } from '../../../coordination/backup/restored-groups.ts'
import { sizeOf } from '../../../coordination/backup/upload-plan.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import type { OpenTransaction } from '../../../protocol/extensions/backup.ts'
import { baseOffset } from '../../../protocol/records/batch.ts'
import type { Extent, Manifest, PartitionCopy } from '../../../protocol/stored/backup.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { repeat } from '../../../runtime/scheduling/waiting.ts'
import { ExtentReader } from '../../../storage/backup/extent-reader.ts'
import type { Piece } from '../../../storage/backup/extent-salvage.ts'
import {
  abortBatches,
  appendBlocks,
  appendCopied,
  fillerBatches,
} from '../../../storage/backup/log-filling.ts'
import { LogRebuilder } from '../../../storage/backup/log-rebuilder.ts'
import type { LogManager } from '../../../storage/directories/log-manager.ts'
import type { PartitionLog } from '../../../storage/log/partition-log.ts'
import { encodeStoredRecord, groupReplayer } from '../../coordinators/groups/group-state-machine.ts'
import { type LoadResult, loadState } from '../../coordinators/runtime/loader.ts'
import { buildBatches } from '../../coordinators/runtime/record-batches.ts'
import { rewindPositions } from './partial-points.ts'
import type { PointReader } from './point-reader.ts'
import { checkLosses } from './points.ts'
import { type LogProgress, NO_PROGRESS } from './progress.ts'
import { lossesOf } from './verification.ts'

const SAVE_INTERVAL_MS = 500

export interface LogWriterEnvironment {
  readonly clock: Clock
  readonly reader: PointReader
  readonly manager: LogManager
  /** The metadata that the cluster will start with. */
  readonly image: MetadataImage
  readonly manifest: Manifest
  readonly omittedTopics: readonly string[]
  readonly acceptsLoss: boolean
  onProgress(addedBytes: number, isResumed: boolean): void
  /** Makes the progress durable. */
  save(progress: LogProgress): void
}

function restartLog(log: PartitionLog, offset: number): Promise<void> {
  return new Promise((resolve) => log.truncateFullyAndStartAt(offset, resolve))
}

/** Left to the collector, the written blocks would cause a full collection every few dozen megabytes. */
function free({ buffer, length }: Buffer): void {
  if (buffer instanceof ArrayBuffer && length === buffer.byteLength) buffer.transfer(0)
}

export class LogWriter {
  readonly #env: LogWriterEnvironment
  readonly #copies: readonly PartitionCopy[]
  readonly #unsynced = new Set<PartitionLog>()
  #progress: LogProgress
  /** Stays set after a failed sync, which no later one makes up for. */
  #saving: Promise<void> | null = null

  constructor(env: LogWriterEnvironment, progress: LogProgress) {
    this.#env = env
    this.#copies = env.manifest.partitions
    this.#progress = progress
  }

  /** Returns the losses, with those of earlier attempts. */
  async run(): Promise<readonly Loss[]> {
    const { clock, reader, onProgress } = this.#env
    await this.#resume()
    const { copyIndex, extentCount } = this.#progress
    const pending = this.#copies
      .slice(copyIndex)
      .flatMap(({ extents }) => extents)
      .slice(extentCount)
    const extents = new ExtentReader(pending, (extent) => reader.read(extent))
    onProgress(sizeOf(this.#copies.flatMap((copy) => copy.extents)) - sizeOf(pending), true)

    const timer = repeat(clock, SAVE_INTERVAL_MS, () => void reportedElsewhere(this.#save()))
    const saveAll = async (): Promise<void> => {
      timer.cancel()
      await this.#saving
      await this.#save()
    }
    try {
      for (const [index, copy] of this.#copies.entries()) {
        const log = this.#logOf(copy) ?? this.#create(copy)
        if (log.topicId === null) log.assignTopicId(copy.topicId)
        if (index >= copyIndex) await this.#writeRecords(extents, log, copy)
        await this.#finish(log, copy)
      }
    } catch (error) {
      await bestEffort(saveAll())
      throw error
    }

    await saveAll()
    return this.#progress.losses
  }

  /** Truncates to the saved progress. If a log lacks what that claims, the restore goes back to the log's beginning. */
  async #resume(): Promise<void> {
    const { copyIndex, extentCount, logEndOffset, losses } = this.#progress
    const claimed = this.#copies.slice(0, extentCount > 0 ? copyIndex + 1 : copyIndex)
    const kept = new Set<string>()
    for (const [index, copy] of claimed.entries()) {
      const log = this.#logOf(copy)
      if (log !== null && index === copyIndex) await new Promise((done) => log.truncateTo(logEndOffset, done))

      const endOffset = index === copyIndex ? logEndOffset : copy.endOffset
      if (
        log === null ||
        log.corruption !== null ||
        log.logEndOffset < endOffset ||
        log.logStartOffset > copy.startOffset
      ) {
        const earlier = losses.filter(({ topic, partition }) => kept.has(partitionName({ topic, partition })))
        this.#progress = { ...NO_PROGRESS.logs, copyIndex: index, losses: earlier }
        this.#env.save(this.#progress)
        return
      }
      kept.add(partitionName(log))
    }
  }

  async #writeRecords(
    extents: ExtentReader<Extent, Piece[]>,
    log: PartitionLog,
    copy: PartitionCopy,
  ): Promise<void> {
    const { clock, image, acceptsLoss, onProgress } = this.#env
    const { copyIndex, extentCount, open } = this.#progress
    const { epoch } = this.#placeOf(copy)
    if (extentCount === 0 && (log.logEndOffset > 0 || log.corruption !== null)) await restartLog(log, 0)
    const startAt = async (offset: number): Promise<void> => {
      if (log.logEndOffset === 0 && offset > 0) await restartLog(log, offset)
    }

    const nextOffset = Math.max(copy.startOffset, log.logEndOffset)
    const rebuilder = new LogRebuilder({ nextOffset, leaderEpoch: log.latestLeaderEpoch, open })
    for (const { sizeBytes, arrivals } of copy.extents.slice(extentCount)) {
      const { buffers, lost } = await rebuilder.add(await extents.next())
      const losses = lossesOf(image, copy, lost)
      checkLosses(losses, acceptsLoss)

      // The first batch may begin with records that were deleted before the point.
      if (buffers[0] !== undefined) await startAt(Math.min(copy.startOffset, baseOffset(buffers[0], 0)))
      await appendBlocks(log, buffers, epoch, clock.wallMs(), arrivals)
      for (const buffer of buffers) free(buffer)
      this.#onExtentWritten(log, rebuilder.open, losses)
      onProgress(sizeBytes, false)
    }

    await startAt(copy.startOffset)
    await appendCopied(log, fillerBatches(log.logEndOffset, copy.endOffset, epoch), epoch, clock.wallMs())
    assert(log.logEndOffset >= copy.endOffset, 'a restored log has every offset of its copy')
    this.#unsynced.add(log)
    this.#progress = { ...NO_PROGRESS.logs, copyIndex: copyIndex + 1, losses: this.#progress.losses }
  }

  #onExtentWritten(log: PartitionLog, open: readonly OpenTransaction[], added: readonly Loss[]): void {
    const { copyIndex, extentCount, losses } = this.#progress
    const { logEndOffset } = log
    this.#unsynced.add(log)
    this.#progress = {
      copyIndex,
      extentCount: extentCount + 1,
      logEndOffset,
      open,
      losses: losses.concat(added),
    }
  }

  /** Needs no download, so every attempt repeats it. */
  async #finish(log: PartitionLog, copy: PartitionCopy): Promise<void> {
    const env = this.#env
    const { epoch } = this.#placeOf(copy)
    await appendCopied(log, abortBatches(log, epoch, env.clock.wallMs()), epoch, env.clock.wallMs())
    if (log.topic === '__consumer_offsets') await resetGroups(env, log, epoch)
    await rewindPositions(log, env.clock, env, epoch)

    log.setHighWatermark(log.logEndOffset)
    log.deleteRecordsBefore(copy.startOffset)
    this.#unsynced.add(log)
  }

  /** Runs beside the writes. It joins a save that is in flight. */
  #save(): Promise<void> {
    this.#saving ??= this.#syncAndSave().then(() => {
      this.#saving = null
    })
    return this.#saving
  }

  async #syncAndSave(): Promise<void> {
    const progress = this.#progress
    const syncs = Array.from(this.#unsynced, (log) => new Promise((done) => log.whenDurable(done)))
    this.#unsynced.clear()
    if (syncs.length === 0) return
    if ((await Promise.all(syncs)).includes(false))
      throw new Error('Cannot sync the logs: the disk is full or has failed')

    // Above the checkpointed recovery point, a recovery takes the gaps of a compacted log for a torn write.
    await this.#env.manager.checkpoint()
    this.#env.save(progress)
  }

  #placeOf({ topicId, partition }: PartitionCopy): { readonly name: string; readonly epoch: number } {
    const topic = this.#env.image.topics.get(topicId)
    const epoch = topic?.partitions.get(partition)?.leaderEpoch
    if (topic === undefined || epoch === undefined)
      throw new Error('The restore point has an unknown partition')
    return { name: topic.name, epoch }
  }

  #logOf(copy: PartitionCopy): PartitionLog | null {
    return this.#env.manager.log(this.#placeOf(copy).name, copy.partition)
  }

  #create(copy: PartitionCopy): PartitionLog {
    const { name } = this.#placeOf(copy)
    const created = this.#env.manager.create(name, copy.partition, copy.topicId, null)
    if (!created.ok) throw new Error(`Cannot create ${name}-${copy.partition}: ${created.message}`)
    return created.log
  }
}

async function resetGroups(
  { clock, omittedTopics }: LogWriterEnvironment,
  log: PartitionLog,
  leaderEpoch: number,
): Promise<void> {
  const name = partitionName(log)
  const loaded = await new Promise<LoadResult<typeof groupReplayer.emptyState>>((done) =>
    loadState(log, clock, groupReplayer, done),
  )
  if (!loaded.ok) throw new Error(`Cannot read the groups in ${name}: ${loaded.reason}`)

  const nowMs = clock.wallMs()
  const records = [
    ...memberRemovals(loaded.state, nowMs),
    ...offsetRemovals(loaded.state, new Set(omittedTopics)),
  ]
  if (records.length === 0) return
  const batches = buildBatches(records.map(encodeStoredRecord), nowMs, log.config.maxMessageBytes)
  const outcome = log.append(batches, { origin: 'coordinator', leaderEpoch, nowMs })
  if (!outcome.ok) throw new Error(`Cannot write to ${name}: ${outcome.message}`)
}
