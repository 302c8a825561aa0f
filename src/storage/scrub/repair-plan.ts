/**
 * Chooses the batches that replace a corrupt range, from the copies of other replicas. Does no I/O.
 *
 * A batch with the same offset and leader epoch is the same batch, so any replica can be the source. But compaction may have kept
 * different records of that batch on the source, and logs that were compacted differently cannot always be mixed:
 * - The copy may have a value whose tombstone this log has purged, or lack a tombstone that this log still needs.
 * - The copy may have records of an aborted transaction that this log no longer lists.
 */

import { totalBytes } from '../../common/collections/total-bytes.ts'
import type { OffsetRange } from '../../common/reports/corruption.ts'
import {
  BATCH_HEADER_BYTES,
  BatchField,
  baseOffset,
  batchSizeBytes,
  isControl,
  isCrcValid,
  isTransactional,
  lastOffset,
  lastOffsetDelta,
  leaderEpoch,
  recordCount,
  storedCrc,
} from '../../protocol/records/batch.ts'
import type { EpochLookup } from '../log/leader-epoch-cache.ts'
import { isBatchAt } from '../log/read/batch-selection.ts'
import { restoreHeader } from './changed-byte.ts'
import type { IntactCopy } from './intact-copy.ts'

export interface RepairInput extends OffsetRange {
  readonly corruptBytes: Buffer
  readonly copies: readonly IntactCopy[]
  readonly epochOf: EpochLookup
  readonly isCompacted: boolean
  readonly purgedOffset: number
  readonly logStartOffset: number
}

export interface RepairPlan {
  /** In offset order. */
  readonly batches: readonly Buffer[]
  /** Retained offsets of which there is no copy. */
  readonly lost: readonly OffsetRange[]
  /**
   * How the batches relate to those that the range held.
   * - `original`: they are the same.
   * - `restored`: the same, but no copy confirms a header that was derived from its neighbours.
   * - `equivalent`: they are compacted differently.
   * - `conflicting`: deleted or aborted records could return with them.
   */
  readonly kind: 'original' | 'restored' | 'equivalent' | 'conflicting'
  /** The corrupt bytes identify each batch. Any other plan is correct only if the range's offsets are correct. */
  readonly isIdentified?: true
}

interface ParsedCopy extends IntactCopy {
  readonly batches: readonly Buffer[]
}

/** Leaves out a copy with an invalid batch. */
export function parseCopy(copy: IntactCopy): ParsedCopy[] {
  const batches: Buffer[] = []
  for (let rest = copy.records; rest.length > 0; rest = rest.subarray(batchSizeBytes(rest, 0))) {
    const isWhole =
      rest.length >= BATCH_HEADER_BYTES && isBatchAt(rest, 0) && batchSizeBytes(rest, 0) <= rest.length
    if (!isWhole || !isCrcValid(rest, 0)) return []
    batches.push(rest.subarray(0, batchSizeBytes(rest, 0)))
  }
  return [{ ...copy, batches }]
}

export function offsetsOf(batch: Buffer): OffsetRange {
  return { fromOffset: baseOffset(batch, 0), toOffset: lastOffset(batch, 0) + 1 }
}

function isWithin(batch: Buffer, { fromOffset, toOffset }: OffsetRange): boolean {
  return baseOffset(batch, 0) >= fromOffset && lastOffset(batch, 0) < toOffset
}

/** Of two versions of a batch, the one with more records comes first. */
function inOrder(batches: readonly Buffer[]): Buffer[] {
  return batches.toSorted(
    (a, b) => baseOffset(a, 0) - baseOffset(b, 0) || recordCount(b, 0) - recordCount(a, 0),
  )
}

/** The parts of `whole` that none of the `parts` covers. */
function uncovered(whole: OffsetRange, parts: readonly OffsetRange[]): OffsetRange[] {
  const end = { fromOffset: whole.toOffset, toOffset: whole.toOffset }
  const gaps: OffsetRange[] = []
  let { fromOffset } = whole
  for (const part of [...parts, end].sort((a, b) => a.fromOffset - b.fromOffset)) {
    const toOffset = Math.min(part.fromOffset, whole.toOffset)
    if (fromOffset < toOffset) gaps.push({ fromOffset, toOffset })
    fromOffset = Math.max(fromOffset, part.toOffset)
  }
  return gaps
}

/** The offsets of `range` that none of the batches has. */
export function gapsBetween(range: OffsetRange, batches: readonly Buffer[]): OffsetRange[] {
  return uncovered(range, batches.map(offsetsOf))
}

/** Whether `bytes` begin with a corrupt form of `batch`. A producer's retry to another leader has the same checksum. */
function isOriginalOf(batch: Buffer, bytes: Buffer, epochOf: EpochLookup): boolean {
  if (batch.length > bytes.length) return false
  const { ATTRIBUTES } = BatchField
  const hasSameContent =
    storedCrc(batch, 0) === storedCrc(bytes, 0) ||
    batch.subarray(ATTRIBUTES).equals(bytes.subarray(ATTRIBUTES, batch.length))
  const knownEpoch = epochOf(baseOffset(batch, 0))
  const hasSamePlace =
    leaderEpoch(batch, 0) === leaderEpoch(bytes, 0) &&
    (knownEpoch < 0 || baseOffset(batch, 0) === baseOffset(bytes, 0))
  return hasSameContent && (hasSamePlace || leaderEpoch(batch, 0) === knownEpoch)
}

/** The range's own first batch, if its records are intact and its offset is certain. */
function restoreOwn(
  bytes: Buffer,
  rest: OffsetRange,
  { epochOf, isCompacted }: RepairInput,
): Buffer | undefined {
  const isUnchanged = (batch: Buffer): boolean => batch.equals(bytes.subarray(0, batch.length))
  const continuing = restoreHeader(bytes, rest.fromOffset, epochOf)
  if (continuing !== null && isUnchanged(continuing) && epochOf(rest.fromOffset) < 0) return undefined
  if (continuing !== null && (!isCompacted || offsetsOf(continuing).toOffset === rest.toOffset))
    return continuing
  if (bytes.length < BATCH_HEADER_BYTES || !isWithin(bytes, rest)) return undefined
  // After a gap, the stored offset is right if another field was wrong.
  const restored = restoreHeader(bytes, baseOffset(bytes, 0), epochOf)
  return restored === null || isUnchanged(restored) ? undefined : restored
}

/**
 * Finds a copy that differs from `bytes` only in its leader epoch. Applies only if this log does not know the epoch of that
 * offset. A producer's retry to another leader can differ in the same way, so the copies of that offset must agree.
 */
function withOtherEpoch(
  bytes: Buffer,
  candidates: readonly Buffer[],
  { epochOf }: RepairInput,
): Buffer | undefined {
  if (bytes.length < BATCH_HEADER_BYTES || epochOf(baseOffset(bytes, 0)) >= 0) return undefined
  const [copy, ...others] = candidates.filter((batch) => baseOffset(batch, 0) === baseOffset(bytes, 0))
  if (copy === undefined || others.some((other) => !other.equals(copy))) return undefined
  return restoreHeader(bytes, baseOffset(copy, 0), () => leaderEpoch(copy, 0))?.equals(copy)
    ? copy
    : undefined
}

/**
 * The leading batches of the range, for as long as the corrupt bytes identify them. Stops at the second local batch whose base
 * offset needs correcting: several wrong offsets mean that the batches belong to another log.
 */
function findOriginals(input: RepairInput, candidates: readonly Buffer[], usesOwn: boolean): Buffer[] {
  const originals: Buffer[] = []
  let rest: OffsetRange = input
  let index = 0
  let movedCount = 0
  for (let bytes = input.corruptBytes; bytes.length > 0;) {
    const matches = (batch: Buffer): boolean =>
      isWithin(batch, rest) && isOriginalOf(batch, bytes, input.epochOf)
    let found = index
    while (found < candidates.length && !matches(candidates[found] as Buffer)) found++
    const batch =
      candidates[found] ??
      (usesOwn ? restoreOwn(bytes, rest, input) : undefined) ??
      withOtherEpoch(bytes, candidates, input)
    if (batch === undefined || !isWithin(batch, rest)) break

    if (found < candidates.length) index = found + 1
    else if (baseOffset(batch, 0) !== baseOffset(bytes, 0) && ++movedCount > 1) break
    originals.push(batch)
    rest = { fromOffset: offsetsOf(batch).toOffset, toOffset: input.toOffset }
    bytes = bytes.subarray(batch.length)
  }
  return originals
}

/** Whether `corruptBytes` look like `records` with a lost page inside. Another compaction would hardly give the same size. */
function isSameAround(records: Buffer, corruptBytes: Buffer): boolean {
  if (records.length === 0 || records.length !== corruptBytes.length) return false
  const { ATTRIBUTES } = BatchField
  const hasSameEnd =
    records.subarray(0, ATTRIBUTES).equals(corruptBytes.subarray(0, ATTRIBUTES)) ||
    records.subarray(-ATTRIBUTES).equals(corruptBytes.subarray(-ATTRIBUTES))
  return hasSameEnd || corruptBytes.every((byte, at) => byte === 0 || byte === records[at])
}

export function planRepair(input: RepairInput): RepairPlan {
  const { corruptBytes, isCompacted, epochOf, fromOffset, toOffset } = input
  const copies = input.copies.flatMap(parseCopy)
  const candidates = inOrder(copies.flatMap(({ batches }) => batches))
  const originals = findOriginals(input, candidates, false)
  const fillsBytes = (batches: readonly Buffer[]): boolean =>
    batches.length > 0 && totalBytes(batches) === corruptBytes.length
  const isComplete = (batches: readonly Buffer[]): boolean =>
    fillsBytes(batches) && (isCompacted || gapsBetween(input, batches).length === 0)
  if (isComplete(originals)) return { batches: originals, lost: [], kind: 'original', isIdentified: true }

  // Without compaction, an empty batch stands for records that an operator has given up on that replica.
  const isUsable = (batch: Buffer): boolean =>
    isWithin(batch, input) &&
    leaderEpoch(batch, 0) === epochOf(baseOffset(batch, 0)) &&
    (isCompacted || recordCount(batch, 0) > 0)
  const batches = [...originals]
  for (const batch of candidates.filter(isUsable)) {
    const previous = batches.at(-1)
    if (previous === undefined || baseOffset(batch, 0) > lastOffset(previous, 0)) batches.push(batch)
  }

  // Only a replica with the same history can confirm that an offset has no record.
  const matching = copies.filter(
    (copy) =>
      copy.leaderEpoch >= 0 &&
      copy.leaderEpoch === epochOf(copy.toOffset - 1) &&
      copy.batches.every(isUsable),
  )
  const retained = { fromOffset: Math.max(fromOffset, input.logStartOffset), toOffset }
  const lost = uncovered(retained, [...matching, ...batches.map(offsetsOf)])

  const isUncompacted = batches.every((batch) => recordCount(batch, 0) === lastOffsetDelta(batch, 0) + 1)
  if (fillsBytes(batches) && isUncompacted && gapsBetween(input, batches).length === 0)
    return { batches, lost, kind: 'original' }
  const twin = matching.find(
    (copy) =>
      copy.fromOffset === fromOffset &&
      copy.toOffset === toOffset &&
      isSameAround(copy.records, corruptBytes),
  )
  if (twin !== undefined) return { batches: twin.batches, lost: [], kind: 'original' }

  const restored = findOriginals(input, candidates, true)
  if (isComplete(restored)) return { batches: restored, lost: [], kind: 'restored', isIdentified: true }

  const hasPurged = [input, ...copies].some(({ purgedOffset }) => purgedOffset > fromOffset)
  const mayBeAborted = (batch: Buffer): boolean =>
    isTransactional(batch, 0) && !isControl(batch, 0) && recordCount(batch, 0) > 0
  const isConflicting =
    retained.fromOffset < toOffset && (hasPurged || (isCompacted && batches.some(mayBeAborted)))
  return { batches, lost, kind: isConflicting ? 'conflicting' : 'equivalent' }
}
