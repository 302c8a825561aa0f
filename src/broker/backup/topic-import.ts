/**
 * Fills the led partitions of a topic that is being restored, a bounded amount per request.
 *
 * The log itself is the progress, so a new leader continues at its log end offset.
 */
import { type LostRange, refusalText, UNDECIDED } from '../../common/reports/restore-losses.ts'
import type { TopicRestore } from '../../coordination/backup/backup-state.ts'
import { sizeOf } from '../../coordination/backup/upload-plan.ts'
import { errorCode, errorName } from '../../protocol/errors.ts'
import type { PartitionReport } from '../../protocol/extensions/backup.ts'
import {
  BatchField,
  baseOffset,
  hasProducerId,
  lastOffset,
  refreshCrc,
  setLeaderEpoch,
} from '../../protocol/records/batch.ts'
import type { Extent } from '../../protocol/stored/backup.ts'
import { batchesIn, ExtentReader } from '../../storage/backup/extent-reader.ts'
import {
  abortBatches,
  appendRun,
  appendRuns,
  fillerBatches,
  importedProducerId,
} from '../../storage/backup/log-filling.ts'
import { LogRebuilder, mergeRanges } from '../../storage/backup/log-rebuilder.ts'
import { BackupError, RetryableBackupError } from '../object-store/errors.ts'
import { readyLeader, type StoreServices } from '../object-store/services.ts'
import type { Partition } from '../partitions/partition.ts'
import { emptyReport } from './local-cut.ts'
import type { PointReader, WholeCopy } from './restore/point-reader.ts'

const STEP_BYTES_MAX = 64 * 1024 * 1024

/** The original producers may be alive, and the log would reject their next sequence numbers. */
function detachProducer(batch: Buffer): void {
  if (!hasProducerId(batch, 0)) return
  batch.writeBigInt64BE(
    importedProducerId(batch.readBigInt64BE(BatchField.PRODUCER_ID)),
    BatchField.PRODUCER_ID,
  )
  refreshCrc(batch, 0)
}

export class ImportStep {
  readonly #services: StoreServices
  readonly #reader: PointReader
  readonly #restore: TopicRestore
  #bytesLeft = STEP_BYTES_MAX

  constructor(services: StoreServices, reader: PointReader, restore: TopicRestore) {
    this.#services = services
    this.#reader = reader
    this.#restore = restore
  }

  async run(copies: readonly WholeCopy[]): Promise<{ partitions: PartitionReport[]; pendingBytes: number }> {
    const { topicId } = this.#restore
    const partitions: PartitionReport[] = []
    let pendingBytes = 0
    for (const copy of copies) {
      const led = readyLeader(this.#services, topicId, copy.partition)
      if (led === null) continue

      const { leaderEpoch } = led
      const isDone =
        (await this.#copyExtents(led, leaderEpoch, copy)) && (await this.#complete(led, leaderEpoch, copy))
      const { logEndOffset } = led.log
      partitions.push({ ...emptyReport(topicId, copy.partition, leaderEpoch, logEndOffset), isDone })
      pendingBytes += sizeOf(copy.extents.filter(({ endOffset }) => endOffset > logEndOffset))
    }
    return { partitions, pendingBytes }
  }

  /** Returns false if some are left for the next request. */
  async #copyExtents(partition: Partition, epoch: number, copy: WholeCopy): Promise<boolean> {
    const missing = copy.extents.filter(({ endOffset }) => endOffset > partition.log.logEndOffset)
    const extents = missing.filter(({ sizeBytes }) => {
      this.#bytesLeft -= sizeBytes
      return this.#bytesLeft + sizeBytes > 0
    })

    const reader = new ExtentReader(extents, (extent) => this.#reader.read(extent))
    const rebuilder = this.#rebuilderOf(partition, copy)
    for (const { endOffset, arrivals } of extents) {
      const pieces = await reader.next()
      for (const block of pieces.filter(Buffer.isBuffer))
        for (const batch of batchesIn(block)) detachProducer(batch)
      const { buffers, lost } = await rebuilder.add(pieces)
      this.#checkLosses(partition, lost)

      // A crash could take a gap for lost records, so empty batches stand in for what retention and compaction removed.
      const batches: Buffer[] = []
      let nextOffset = partition.log.logEndOffset
      for (const batch of buffers.flatMap((block) => [...batchesIn(block)])) {
        setLeaderEpoch(batch, 0, epoch)
        batches.push(...fillerBatches(nextOffset, baseOffset(batch, 0), epoch), batch)
        nextOffset = lastOffset(batch, 0) + 1
      }
      await this.#append(
        partition,
        epoch,
        batches.concat(fillerBatches(nextOffset, endOffset, epoch)),
        arrivals,
      )
    }
    return extents.length === missing.length
  }

  /** The offsets that were given up stay out even if their object is repaired, so every leader derives the same log. */
  #rebuilderOf({ log }: Partition, copy: WholeCopy): LogRebuilder {
    const accepted = (this.#restore.givenUp ?? []).filter(([partition]) => partition === copy.partition)
    const givenUp = mergeRanges([
      ...copy.givenUp,
      ...accepted.map(([, fromOffset, toOffset]) => ({ fromOffset, toOffset })),
    ])
    const open = log
      .openTransactions()
      .map(({ producerId, producerEpoch, currentTransactionStartOffset: firstOffset }) => {
        const spansLoss = givenUp.some(
          ({ toOffset }) => firstOffset < toOffset && toOffset <= log.logEndOffset,
        )
        const ranges = [{ fromOffset: firstOffset, toOffset: firstOffset + 1 }]
        return {
          producerId: String(producerId),
          producerEpoch,
          firstOffset,
          lostObjectKey: spansLoss ? '' : null,
          ranges,
        }
      })

    return new LogRebuilder({
      nextOffset: Math.max(log.logEndOffset, copy.startOffset),
      open,
      givenUp,
      fetchOutcome: (one) => this.#reader.fetchOutcome(copy, BigInt(one.producerId), one.firstOffset),
    })
  }

  /** The operator has seen the list of the accepted losses, with their undecided transactions. Any other loss is final. */
  #checkLosses({ topic, index }: Partition, lost: readonly LostRange[]): void {
    const unlisted = lost.find(({ cause }) => cause !== UNDECIDED || this.#restore.givenUp === undefined)
    if (unlisted !== undefined)
      throw new BackupError(errorCode.CORRUPT_MESSAGE, refusalText(`${topic}-${index}`, unlisted))
  }

  /** Returns false until every live replica has the log start offset. */
  async #complete(partition: Partition, epoch: number, copy: WholeCopy): Promise<boolean> {
    const { world, partitions } = this.#services
    await this.#append(partition, epoch, fillerBatches(partition.log.logEndOffset, copy.endOffset, epoch))
    await this.#append(partition, epoch, abortBatches(partition.log, epoch, world.clock.wallMs()))

    partition.records.deleteRecordsBefore(copy.startOffset)
    return partition.lowWatermark(partitions.brokerEpochs) >= copy.startOffset
  }

  /** Resolves when the whole log is committed. */
  async #append(
    partition: Partition,
    epoch: number,
    batches: readonly Buffer[],
    arrivals?: Extent['arrivals'],
  ): Promise<void> {
    for (const run of appendRuns(batches)) {
      const refusal = partition.leaderError(epoch) || partition.acksAllError
      if (refusal !== 0)
        throw new RetryableBackupError(
          `A partition that is being restored refuses writes: ${errorName(refusal)}`,
        )
      await appendRun(partition.log, run, epoch, this.#services.world.clock.wallMs(), arrivals)
    }

    const code = await new Promise<number>((settle) =>
      partition.whenCommitted({ endOffset: partition.log.logEndOffset, settle }),
    )
    if (code !== 0)
      throw new RetryableBackupError(`A partition that is being restored cannot commit: ${errorName(code)}`)
  }
}
