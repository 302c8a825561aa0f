/** Returns a cursor over the latest metadata observed on any disk. Call it with ascending times. */
import type { MetadataState } from '../history.ts'

export function metadataAt(states: readonly MetadataState[]): (atMs: number) => MetadataState | undefined {
  let next = 0
  let state: MetadataState | undefined
  return (atMs) => {
    while ((states[next]?.seenMs ?? Number.POSITIVE_INFINITY) <= atMs) state = states[next++]
    return state
  }
}
