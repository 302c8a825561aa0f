/**
 * Decides where recovery starts, and whether an invalid batch is a torn tail or corruption.
 *
 * The policy is stricter than Kafka's. Only a tail that no completed sync covered may be truncated. An
 * invalid batch below the recovery point is reported as corruption, and is neither truncated nor served.
 */
import type { OffsetRange } from '../../common/reports/corruption.ts'

export interface ShutdownState {
  /** The log directory has a clean shutdown marker. */
  readonly wasClean: boolean
  /** Null if the checkpoint file or the entry is missing, which must not be treated as 0. */
  readonly recoveryPoint: number | null
  /** The base offsets of the segments whose swap this startup has completed. They were synced before the swap began. */
  readonly swappedSegments?: readonly number[]
  /** The offset after the last batch that the journal has replayed. Everything before a journal entry was synced. */
  readonly journaledOffset?: number | undefined
  /** What an earlier recovery or check has found corrupt. The evidence of a swap or a journal lasts for only one startup. */
  readonly reportedRanges?: readonly OffsetRange[]
}

/** Everything below this offset is known to have been synced. */
export function syncedOffsetOf({ recoveryPoint, journaledOffset }: ShutdownState): number {
  return Math.max(recoveryPoint ?? -1, journaledOffset ?? -1)
}

/** The offset from which batches are validated and derived data is rebuilt. Null after a clean shutdown. */
export function recoveryStartOffset(shutdown: ShutdownState, firstOffset: number): number | null {
  if (shutdown.wasClean) return null
  return Math.max(firstOffset, shutdown.recoveryPoint ?? firstOffset)
}

export interface BatchFault {
  /** The offset of the first missing record. */
  readonly offset: number
  readonly reason: string
  readonly segmentOffset: number
  readonly isLastSegment: boolean
}

export type FaultClass =
  /** The unsynced tail is torn, and is removed. */
  | { readonly kind: 'torn-tail' }
  /** Durable data is missing or invalid. */
  | { readonly kind: 'corruption' }

export function classifyFault(shutdown: ShutdownState, fault: BatchFault): FaultClass {
  if (shutdown.wasClean) return { kind: 'corruption' }
  // The last segment may have taken appends since its swap.
  if (!fault.isLastSegment && shutdown.swappedSegments?.includes(fault.segmentOffset))
    return { kind: 'corruption' }
  if (fault.offset < syncedOffsetOf(shutdown) || wasReported(shutdown, fault.offset))
    return { kind: 'corruption' }
  // Without a recovery point, only the last segment can have an unsynced tail, because rolling syncs the
  // others.
  return { kind: shutdown.recoveryPoint !== null || fault.isLastSegment ? 'torn-tail' : 'corruption' }
}

/** A range has no offsets if its bytes lie between two adjacent batches. */
function wasReported({ reportedRanges = [] }: ShutdownState, offset: number): boolean {
  return reportedRanges.some(
    ({ fromOffset, toOffset }) => fromOffset <= offset && offset < Math.max(toOffset, fromOffset + 1),
  )
}
