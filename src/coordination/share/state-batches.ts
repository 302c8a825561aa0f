/** The durable delivery state of a share partition: ranges of offsets with one state and one delivery count. */

/** The protocol's delivery states. `acquired` is never stored. */
export const deliveryState = {
  available: 0,
  acquired: 1,
  acknowledged: 2,
  archiving: 3,
  archived: 4,
} as const

export interface StateBatch {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly deliveryState: number
  readonly deliveryCount: number
}

export interface WireStateBatch extends Omit<StateBatch, 'firstOffset' | 'lastOffset'> {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
}

/** Clamps to the range in which numbers are exact. No log reaches its ends. */
export function toOffset(offset: bigint): number {
  return Math.max(-Number.MAX_SAFE_INTEGER, Math.min(Number(offset), Number.MAX_SAFE_INTEGER - 1))
}

export function fromWireBatch(batch: WireStateBatch): StateBatch {
  return { ...batch, firstOffset: toOffset(batch.firstOffset), lastOffset: toOffset(batch.lastOffset) }
}

export function toWireBatch(batch: StateBatch): WireStateBatch {
  return { ...batch, firstOffset: BigInt(batch.firstOffset), lastOffset: BigInt(batch.lastOffset) }
}

/**
 * Merges `updates` into sorted, disjoint batches, and drops everything below `startOffset`.
 *
 * Where batches overlap, the state that is later in a record's life wins, whichever was written last. So a write
 * that is retried or delayed cannot undo a later one.
 */
export function mergeBatches(
  current: readonly StateBatch[],
  updates: readonly StateBatch[],
  startOffset: number,
): StateBatch[] {
  const waiting = [...current, ...updates]
    .filter(({ firstOffset, lastOffset }) => lastOffset >= Math.max(firstOffset, startOffset))
    .sort((a, b) => b.firstOffset - a.firstOffset)
  const merged: StateBatch[] = []
  let covering: StateBatch[] = []
  let offset = startOffset
  while (waiting.length > 0 || covering.length > 0) {
    if (covering.length === 0) offset = Math.max(offset, waiting.at(-1)?.firstOffset ?? offset)
    while ((waiting.at(-1)?.firstOffset ?? Number.POSITIVE_INFINITY) <= offset)
      covering.push(waiting.pop() as StateBatch)
    const winner = covering.reduce((best, batch) => (supersedes(batch, best) ? batch : best))
    const nextStart = waiting.at(-1)?.firstOffset ?? Number.POSITIVE_INFINITY
    const lastOffset = Math.min(winner.lastOffset, nextStart - 1)
    appendBatch(merged, { ...winner, firstOffset: offset, lastOffset })
    offset = lastOffset + 1
    covering = covering.filter((batch) => batch.lastOffset > lastOffset)
  }
  return merged
}

/** Extends the last batch if `batch` continues it. */
export function appendBatch(batches: StateBatch[], batch: StateBatch): void {
  const last = batches.at(-1)
  if (
    last?.lastOffset === batch.firstOffset - 1 &&
    last.deliveryState === batch.deliveryState &&
    last.deliveryCount === batch.deliveryCount
  )
    batches[batches.length - 1] = { ...last, lastOffset: batch.lastOffset }
  else batches.push(batch)
}

function supersedes(batch: StateBatch, other: StateBatch): boolean {
  const isFinal = Math.max(batch.deliveryState, other.deliveryState) >= deliveryState.acknowledged
  const byState = batch.deliveryState - other.deliveryState
  const byCount = batch.deliveryCount - other.deliveryCount
  return (isFinal ? byState || byCount : byCount || byState) > 0
}
