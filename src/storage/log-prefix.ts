import { assertOffset, type LogState } from './log-state.ts'

/**
 * Raises the log start offset and truncates the epochs to match. Retention deletes the segments below it
 * later. `offset` must not exceed the high watermark. Returns whether the offset changed.
 */
export function moveLogStart(state: LogState, offset: number): boolean {
  assertOffset(offset)
  if (offset <= state.logStartOffset) return false
  state.logStartOffset = offset
  state.highWatermark = Math.max(state.highWatermark, offset)
  state.epochs.truncateFromStart(offset)
  state.environment.checkpointsChanged()
  return true
}
