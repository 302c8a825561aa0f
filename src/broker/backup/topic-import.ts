/**
 * Fills the led partitions of a topic that is being restored, a bounded amount per request.
 *
 * The log itself is the progress, so a new leader continues at its log end offset.
 */
import type { TopicRestore } from '../../coordination/backup/backup-state.ts'
import { sizeOf } from '../../coordination/backup/upload-plan.ts'
import { errorName } from '../../protocol/errors.ts'
import type { PartitionReport } from '../../protocol/extensions/backup.ts'
import {
  BatchField,
  baseOffset,
  hasProducerId,
  lastOffset,
  refreshCrc,
  setLeaderEpoch,
} from '../../protocol/records/batch.ts'
import type { BackupStore } from '../../storage/backup/backup-store.ts'
import { batchesIn, ExtentReader } from '../../storage/backup/extent-reader.ts'
import { abortBatches, appendRun, appendRuns, fillerBatches } from '../../storage/backup/log-filling.ts'
import { retryable } from '../object-store/errors.ts'
import { readyLeader, type StoreServices } from '../object-store/services.ts'
import type { Partition } from '../partitions/partition.ts'
import { emptyReport } from './local-cut.ts'
import type { WholeCopy } from './restore/tiered-copies.ts'

const STEP_BYTES_MAX = 64 * 1024 * 1024
/** Set in the first byte of a producer id. No producer is given such an id. */
const IMPORTED_PRODUCER_BIT = 0x40

/** The original producers may be alive, and the log would reject their next sequence numbers. */
function detachProducer(batch: Buffer): void {
  if (!hasProducerId(batch, 0)) return
  batch.writeUInt8(batch.readUInt8(BatchField.PRODUCER_ID) | IMPORTED_PRODUCER_BIT, BatchField.PRODUCER_ID)
  refreshCrc(batch, 0)
}

export class ImportStep {
  readonly #services: StoreServices
  readonly #store: BackupStore
  readonly #restore: TopicRestore
  #bytesLeft = STEP_BYTES_MAX

  constructor(services: StoreServices, store: BackupStore, restore: TopicRestore) {
    this.#services = services
    this.#store = store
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

    const reader = new ExtentReader(this.#store, this.#restore.backupId, extents)
    for (const { endOffset } of extents) {
      const blocks = await reader.next()
      // A crash could take a gap for lost records, so empty batches stand in for what retention and compaction removed.
      const batches: Buffer[] = []
      let nextOffset = partition.log.logEndOffset
      for (const batch of blocks.flatMap((block) => [...batchesIn(block)])) {
        if (lastOffset(batch, 0) < Math.max(nextOffset, copy.startOffset)) continue
        detachProducer(batch)
        setLeaderEpoch(batch, 0, epoch)
        batches.push(...fillerBatches(nextOffset, baseOffset(batch, 0), epoch), batch)
        nextOffset = lastOffset(batch, 0) + 1
      }
      await this.#append(partition, epoch, batches.concat(fillerBatches(nextOffset, endOffset, epoch)))
    }
    return extents.length === missing.length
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
  async #append(partition: Partition, epoch: number, batches: readonly Buffer[]): Promise<void> {
    for (const run of appendRuns(batches)) {
      const refusal = partition.leaderError(epoch) || partition.acksAllError
      if (refusal !== 0)
        throw retryable(`A partition that is being restored refuses writes: ${errorName(refusal)}`)
      await appendRun(partition.log, run, epoch, this.#services.world.clock.wallMs())
    }

    const code = await new Promise<number>((settle) =>
      partition.whenCommitted({ endOffset: partition.log.logEndOffset, settle }),
    )
    if (code !== 0) throw retryable(`A partition that is being restored cannot commit: ${errorName(code)}`)
  }
}
