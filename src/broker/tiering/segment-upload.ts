/** Uploads a range of a leader's log as remote segments. It commits nothing. */
import { reportedElsewhere } from '../../common/errors.ts'
import { type RemoteSegment, tierKeys } from '../../protocol/stored/tier.ts'
import { randomUuid } from '../../runtime/random.ts'
import { runInSlices } from '../../runtime/slices.ts'
import { nextTurn } from '../../runtime/waiting.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { ReadOutcome } from '../../storage/log/read-outcome.ts'
import { SegmentBuilder } from '../../storage/tiering/segment-builder.ts'
import { BLOCK_BYTES } from '../../storage/tiering/tier-reader.ts'
import { retryable, unreadableLog } from '../object-store/errors.ts'
import type { Partition } from '../partitions/partition.ts'
import type { TierEnvironment } from './environment.ts'

/** An object is complete at this size, or at the end of a local segment. */
const OBJECT_BYTES = 16 * 1024 * 1024
/** No object is begun after this time, so that the progress is committed and other partitions get their turn. */
const STEP_MS = 5_000

export interface UploadRange {
  readonly directory: string
  readonly revision: number
  readonly leaderEpoch: number
  readonly fromOffset: number
  /** A segment's base offset, at or below the last stable offset. */
  readonly boundOffset: number
}

export class SegmentUpload {
  readonly #env: TierEnvironment
  readonly #partition: Partition
  readonly #log: PartitionLog
  readonly #range: UploadRange

  constructor(env: TierEnvironment, partition: Partition, range: UploadRange) {
    this.#env = env
    this.#partition = partition
    this.#log = partition.log
    this.#range = range
  }

  /** Resolves with consecutive segments from `fromOffset` on, all of which are stored. */
  async run(): Promise<RemoteSegment[]> {
    const { services, uploadSlots } = this.#env
    const { clock } = services.world
    const puts: Promise<RemoteSegment>[] = []
    let deadlineMs = Number.POSITIVE_INFINITY
    for (let offset = this.#range.fromOffset; offset < this.#range.boundOffset; ) {
      await new Promise<void>((resolve) => uploadSlots.acquire(resolve))
      deadlineMs = Math.min(deadlineMs, clock.monotonicMs() + STEP_MS)
      const built = this.#build(offset)
      const put = built.then((object) => this.#put(object)).finally(() => uploadSlots.release())
      void reportedElsewhere(put)
      puts.push(put)

      offset = (await built).segment.endOffset
      if (clock.monotonicMs() >= deadlineMs) break
    }
    return await Promise.all(puts)
  }

  async #build(baseOffset: number): Promise<{ readonly segment: RemoteSegment; readonly body: Buffer }> {
    const { services, store, copyPacer } = this.#env
    const { clock, calendar, random } = services.world
    const { directory, revision, boundOffset } = this.#range
    const endOffset = Math.min(boundOffset, this.#log.segmentAt(baseOffset).nextOffset)
    const builder = new SegmentBuilder({ directory, revision, id: randomUuid(random), baseOffset })
    while (builder.endOffset < endOffset && builder.recordBytes < OBJECT_BYTES) {
      await copyPacer.wait(await this.#addBlock(builder, endOffset))
      await nextTurn(clock)
    }

    this.#checkLog(baseOffset)
    const aborts = this.#log.abortedRanges(baseOffset, builder.endOffset)
    if (aborts === null) throw this.#unreadable(baseOffset, 'its transaction index cannot be read')
    return await runInSlices(clock, builder.build(store.cipher, aborts, calendar.wallMs()))
  }

  /** Returns the size of the block. */
  async #addBlock(builder: SegmentBuilder, endOffset: number): Promise<number> {
    const offset = builder.endOffset
    const options = {
      sizeBytesMax: BLOCK_BYTES,
      upperBoundOffset: endOffset,
      atLeastOneBatch: true,
      skipsEmptyBatches: false,
    }
    const outcome = await new Promise<ReadOutcome>((done) => this.#log.read(offset, options, done))
    try {
      this.#checkLog(offset)
      if (!outcome.ok) throw this.#unreadable(offset, outcome.message)
      // Without batches, compaction has once removed the rest of the range.
      if (!builder.add(outcome.buffers, outcome.sizeBytes === 0 ? endOffset : outcome.nextOffset))
        throw this.#unreadable(offset, 'the checksum of a batch differs')
      return outcome.sizeBytes
    } finally {
      if (outcome.ok) outcome.release()
    }
  }

  async #put({ segment, body }: { segment: RemoteSegment; body: Buffer }): Promise<RemoteSegment> {
    const { store, metrics } = this.#env
    await metrics.copies.count(segment.recordBytes, store.objects.put(tierKeys.segment(segment), body))
    return segment
  }

  #checkLog(offset: number): void {
    const partition = this.#partition
    const isSame = partition.leaderError(this.#range.leaderEpoch) === 0 && partition.log === this.#log
    if (!isSame || offset < this.#log.logStartOffset) throw retryable('The log changed during its upload')
  }

  #unreadable(offset: number, reason: string): Error {
    return unreadableLog(this.#env.services, this.#log, offset, reason)
  }
}
