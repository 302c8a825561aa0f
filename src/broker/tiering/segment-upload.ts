/** Uploads a range of a leader's log as remote segments. It commits nothing. */
import { reportedElsewhere } from '../../common/errors.ts'
import { type RemoteSegment, tierKeys } from '../../protocol/stored/tier.ts'
import { randomUuid } from '../../runtime/random.ts'
import { nextTurn, pause } from '../../runtime/scheduling/waiting.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { ObjectDraft } from '../../storage/object-store/object-draft.ts'
import { SegmentBuilder } from '../../storage/tiering/segment-builder.ts'
import { BLOCK_BYTES } from '../../storage/tiering/tier-reader.ts'
import { RetryableBackupError, unreadableLog } from '../object-store/errors.ts'
import type { Partition } from '../partitions/partition.ts'
import type { TierEnvironment } from './environment.ts'

/** An object is complete at this size, or at the end of a local segment. */
const OBJECT_BYTES = 16 * 1024 * 1024
/** No object is begun after this time, so that the progress is committed and other partitions get their turn. */
const STEP_MS = 5_000
/** A paced upload advances this much faster than its log grows, and at least at the minimum rate. */
const PACE_FACTOR = 1.25
const PACE_BYTES_PER_MS_MIN = 16 * 1024
const PACE_CHECK_MS = 10

export interface UploadRange {
  readonly directory: string
  readonly revision: number
  readonly leaderEpoch: number
  readonly fromOffset: number
  /** A batch's base offset, at or below the last stable offset. */
  readonly boundOffset: number
}

export class SegmentUpload {
  readonly #env: TierEnvironment
  readonly #partition: Partition
  readonly #log: PartitionLog
  readonly #range: UploadRange
  readonly #startMs: number
  #logBytes: number
  #appendedBytes = 0
  #copiedBytes = 0

  constructor(env: TierEnvironment, partition: Partition, range: UploadRange) {
    this.#env = env
    this.#partition = partition
    this.#log = partition.log
    this.#range = range
    this.#startMs = env.services.world.clock.monotonicMs()
    this.#logBytes = partition.log.sizeBytes
  }

  /** Resolves with consecutive segments from `fromOffset` on, all of which are stored. */
  async run(): Promise<RemoteSegment[]> {
    const { services, store, uploadSlots } = this.#env
    const { clock } = services.world
    const puts: Promise<RemoteSegment>[] = []
    let deadlineMs = Number.POSITIVE_INFINITY
    for (let offset = this.#range.fromOffset; offset < this.#range.boundOffset;) {
      await new Promise<void>((resolve) => uploadSlots.acquire(resolve))
      deadlineMs = Math.min(deadlineMs, clock.monotonicMs() + STEP_MS)
      const draft = new ObjectDraft(store)
      const built = this.#build(draft, offset)
      const put = built
        .then((segment) => this.#put(draft, segment))
        .finally(() => {
          draft.release()
          uploadSlots.release()
        })
      void reportedElsewhere(put)
      puts.push(put)

      offset = (await built).endOffset
      if (clock.monotonicMs() >= deadlineMs) break
    }
    return await Promise.all(puts)
  }

  async #build(draft: ObjectDraft, baseOffset: number): Promise<RemoteSegment> {
    const { services, copyPacer } = this.#env
    const { clock, random } = services.world
    const { directory, revision, boundOffset } = this.#range
    const endOffset = Math.min(boundOffset, this.#log.segmentAt(baseOffset).nextOffset)
    const builder = new SegmentBuilder({ directory, revision, id: randomUuid(random), baseOffset }, draft)
    while (builder.endOffset < endOffset && builder.recordBytes < OBJECT_BYTES) {
      await this.#pace(builder.endOffset)
      const batches = await draft.read(this.#log, builder.endOffset, {
        sizeBytesMax: BLOCK_BYTES,
        upperBoundOffset: endOffset,
      })
      this.#checkLog(builder.endOffset)
      if (!batches.ok) throw this.#unreadable(builder.endOffset, batches.message)
      builder.add(batches)

      this.#copiedBytes += batches.content.length
      await copyPacer.wait(batches.content.length)
      await nextTurn(clock)
    }

    this.#checkLog(baseOffset)
    const aborts = this.#log.abortedRanges(baseOffset, builder.endOffset)
    if (aborts === null) throw this.#unreadable(baseOffset, 'its transaction index cannot be read')
    return builder.finish(aborts, this.#log.arrivals.timeOf(builder.endOffset - 1) ?? clock.wallMs())
  }

  /** Whether this or another partition has a backlog, or the disk needs the space. */
  #isUrgent(offset: number): boolean {
    const log = this.#log
    const isNextClosed = log.segmentAt(offset).nextOffset < log.segmentAt(log.logEndOffset).baseOffset
    return isNextClosed || this.#env.uploadSlots.hasWaiters || log.isDiskNearlyFull
  }

  /** Keeps a closed segment from being uploaded in a burst. */
  async #pace(offset: number): Promise<void> {
    const { clock } = this.#env.services.world
    const log = this.#log
    while (!this.#isUrgent(offset)) {
      // Local retention shrinks the log.
      this.#appendedBytes += Math.max(0, log.sizeBytes - this.#logBytes)
      this.#logBytes = log.sizeBytes
      const bytesMin = PACE_BYTES_PER_MS_MIN * (clock.monotonicMs() - this.#startMs)
      if (this.#copiedBytes <= Math.max(bytesMin, PACE_FACTOR * this.#appendedBytes)) return
      await pause(clock, PACE_CHECK_MS)
    }
  }

  async #put(draft: ObjectDraft, segment: RemoteSegment): Promise<RemoteSegment> {
    await this.#env.metrics.copies.count(segment.recordBytes, draft.upload(tierKeys.segment(segment)))
    return segment
  }

  #checkLog(offset: number): void {
    const partition = this.#partition
    const { leaderEpoch } = this.#range
    const isAdopting = partition.records.state?.isUnsure && partition.leaderEpoch === leaderEpoch
    const isSame = (isAdopting || partition.leaderError(leaderEpoch) === 0) && partition.log === this.#log
    if (!isSame || offset < this.#log.logStartOffset)
      throw new RetryableBackupError('The log changed during its upload')
  }

  #unreadable(offset: number, reason: string): Error {
    return unreadableLog(this.#env.services, this.#log, offset, reason)
  }
}
