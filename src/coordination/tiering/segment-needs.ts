/** Relates the states of a tiered partition, in the metadata and in restore points, to the segments that they need. */
import type { RemoteSegment } from '../../protocol/stored/tier.ts'
import type { OffsetRange, TierState } from './tier-state.ts'

/** For a segment of the state's own history. */
export function needsSegment(
  state: TierState,
  segment: Pick<RemoteSegment, 'baseOffset' | 'endOffset'>,
): boolean {
  const fromOffset = Math.max(segment.baseOffset, state.startOffset)
  const toOffset = Math.min(segment.endOffset, state.endOffset)
  return (
    fromOffset < toOffset && !state.lostRanges?.some(([from, to]) => from <= fromOffset && to >= toOffset)
  )
}

/** The fewest of the states that have the offsets of all, so that few manifests must be read. */
export function coveringStates(states: readonly TierState[]): TierState[] {
  const chosen: TierState[] = []
  for (const state of states.toSorted((a, b) => a.startOffset - b.startOffset || b.endOffset - a.endOffset)) {
    if (state.endOffset <= (chosen.at(-1)?.endOffset ?? -1)) continue
    if (state.startOffset <= (chosen.at(-2)?.endOffset ?? -1)) chosen.pop()
    chosen.push(state)
  }
  return chosen
}

/** The state's lost ranges with `added`, merged and in order. */
export function withLostRanges(
  { lostRanges = [], startOffset }: TierState,
  added: readonly OffsetRange[],
): OffsetRange[] {
  const merged: [number, number][] = []
  for (const [from, to] of [...lostRanges, ...added].sort((a, b) => a[0] - b[0])) {
    const last = merged.at(-1)
    if (last !== undefined && from <= last[1]) last[1] = Math.max(last[1], to)
    else if (to > startOffset) merged.push([from, to])
  }
  return merged
}

export function withoutLostRange(
  { lostRanges = [] }: TierState,
  [fromOffset, toOffset]: OffsetRange,
): OffsetRange[] {
  return lostRanges
    .flatMap(([from, to]): OffsetRange[] => [
      [from, Math.min(to, fromOffset)],
      [Math.max(from, toOffset), to],
    ])
    .filter(([from, to]) => from < to)
}
