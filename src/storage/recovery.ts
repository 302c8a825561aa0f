/**
 * Decides where recovery starts, and whether an invalid batch is a torn tail or corruption.
 *
 * The policy is stricter than Kafka's. Only a tail that no completed sync covered may be truncated. An
 * invalid batch below the recovery point is reported as corruption, and is neither truncated nor served.
 */

export interface StopFacts {
  /** The log directory has a clean shutdown marker. */
  readonly wasClean: boolean
  /** Null if the checkpoint file or the entry is missing, which must not be treated as 0. */
  readonly recoveryPoint: number | null
}

/** The offset from which batches are validated and derived data is rebuilt. Null after a clean shutdown. */
export function checkFrom(facts: StopFacts, firstOffset: number): number | null {
  if (facts.wasClean) return null
  return Math.max(firstOffset, facts.recoveryPoint ?? firstOffset)
}

export interface FaultFacts {
  /** The offset of the first missing record. */
  readonly offset: number
  readonly reason: string
  readonly isLastSegment: boolean
}

export type FaultVerdict =
  /** The unsynced tail is torn, and is removed. */
  | { readonly kind: 'cut' }
  /** Durable data is missing or invalid. */
  | { readonly kind: 'damage' }

export function judgeFault(stop: StopFacts, fault: FaultFacts): FaultVerdict {
  if (stop.wasClean) return { kind: 'damage' }
  // Without a recovery point, only the last segment can have an unsynced tail, because rolling syncs the
  // others.
  if (stop.recoveryPoint === null) return { kind: fault.isLastSegment ? 'cut' : 'damage' }
  return { kind: fault.offset >= stop.recoveryPoint ? 'cut' : 'damage' }
}
