/**
 * Compares the two batches around a corrupt range of a compacted log with the other replicas.
 *
 * These batches define the range's offsets, but no checksum covers a base offset. Take batches at 4, 8, 12 and 20, of which 8 is
 * corrupt:
 * - If 12 now reads as 6, the range ends at 6, and a repair drops 8.
 * - If 12 reads as 14, the range includes 12, and a repair stores that batch twice.
 */

import type { OffsetRange } from '../../common/reports/corruption.ts'
import { baseOffset, lastOffset, recordCount } from '../../protocol/records/batch.ts'
import { TimeSlicer } from '../../runtime/scheduling/slices.ts'
import type { Log } from '../../storage/log/log.ts'
import { isSameBatch } from '../../storage/scrub/batch-identity.ts'
import { type IntactCopy, readIntactCopy } from '../../storage/scrub/intact-copy.ts'
import type { RangeReplacement } from '../../storage/scrub/range-replacement.ts'
import { offsetsOf, parseCopy } from '../../storage/scrub/repair-plan.ts'
import type { ReplicaSources } from './replica-sources.ts'

/** `unknown`: a read or a request failed during the comparison. */
export type NeighbourVerdict = 'in-place' | 'misplaced' | 'unknown'

function batchesOf(copies: readonly IntactCopy[]): Buffer[] {
  return copies.flatMap(parseCopy).flatMap(({ batches }) => batches)
}

function hasRecords(batch: Buffer): boolean {
  return recordCount(batch, 0) > 0
}

export class RangeNeighbours {
  readonly #log: Log
  readonly #sources: ReplicaSources
  readonly #replacement: RangeReplacement
  #hasReadFailed = false

  constructor(log: Log, sources: ReplicaSources, replacement: RangeReplacement) {
    this.#log = log
    this.#sources = sources
    this.#replacement = replacement
  }

  /** `planned` are the batches that would replace the range. */
  async compare(planned: readonly Buffer[]): Promise<NeighbourVerdict> {
    const { fromOffset, toOffset, startPosition } = this.#replacement.range
    const unreachableCount = this.#sources.unreachable.size
    // At the start or end of a segment, the bound does not come from a batch.
    const neighbours = [
      startPosition === 0 ? null : await this.#readBatch(fromOffset - 1),
      this.#replacement.isAtSegmentEnd ? null : await this.#readBatch(toOffset),
    ]

    for (const batch of neighbours)
      if (batch !== null && (await this.#isMisplaced(batch, planned))) return 'misplaced'
    return this.#hasReadFailed || this.#sources.unreachable.size > unreachableCount ? 'unknown' : 'in-place'
  }

  /** Whether at least one replica contradicts the batch's offsets and no replica confirms them. */
  async #isMisplaced(batch: Buffer, planned: readonly Buffer[]): Promise<boolean> {
    const offsets = offsetsOf(batch)
    const isConfirmation = (other: Buffer): boolean =>
      baseOffset(other, 0) === offsets.fromOffset && isSameBatch(batch, other)
    let isContradicted = false
    for (const brokerId of this.#sources.brokerIds) {
      const copies = await this.#fetchCopies(brokerId, offsets)
      if (batchesOf(copies).some(isConfirmation)) return false
      isContradicted ||= batchesOf(copies).some(hasRecords)

      // A replica that has removed these records has compacted further than this log. It must then also have no records in the
      // gap that this log has next to them.
      const mayHaveCompacted = hasRecords(batch) && copies[0]?.fromOffset === offsets.fromOffset
      if (mayHaveCompacted && !isContradicted)
        isContradicted = batchesOf(await this.#fetchCopies(brokerId, await this.#withOuterGap(batch))).some(
          hasRecords,
        )
    }
    return isContradicted || (hasRecords(batch) && (await this.#isAmong(batch, planned)))
  }

  async #isAmong(batch: Buffer, others: readonly Buffer[]): Promise<boolean> {
    const slicer = new TimeSlicer(this.#log.state.environment.clock)
    for (const other of others) {
      if (hasRecords(other) && isSameBatch(batch, other)) return true
      await slicer.maybeYield()
    }
    return false
  }

  /** The batch's offsets, extended away from the range up to this log's next valid batch. */
  async #withOuterGap(batch: Buffer): Promise<OffsetRange> {
    const { fromOffset, toOffset } = offsetsOf(batch)
    if (fromOffset >= this.#replacement.range.toOffset) {
      const next = await this.#readBatch(toOffset)
      return { fromOffset, toOffset: next === null ? toOffset : baseOffset(next, 0) }
    }

    // A log cannot be read backwards, so bisect for the end of the previous batch.
    let low = this.#log.segmentAt(fromOffset).baseOffset
    for (let high = fromOffset; low < high;) {
      const middle = Math.floor((low + high) / 2)
      const found = await this.#readBatch(middle)
      if (found !== null && lastOffset(found, 0) >= fromOffset) high = middle
      else low = middle + 1
    }
    return { fromOffset: low, toOffset }
  }

  /** Leaves out the copies of a log that has diverged. */
  async #fetchCopies(brokerId: number, wanted: OffsetRange): Promise<IntactCopy[]> {
    const { copies } = await this.#sources.fetchCopies(brokerId, wanted)
    return copies.filter((copy) => copy.leaderEpoch === this.#log.leaderEpochOf(copy.toOffset - 1))
  }

  /** The first valid batch that ends above `fromOffset`. */
  async #readBatch(fromOffset: number): Promise<Buffer | null> {
    const log = this.#log
    const copy = log.isClosing
      ? null
      : await readIntactCopy(log, { fromOffset, toOffset: log.writtenOffset }, 1)
    this.#hasReadFailed ||= copy === null
    return copy === null || copy.records.length === 0 ? null : copy.records
  }
}
