/**
 * A voter syncs its vote, or a later epoch, before sending it. Otherwise it could vote twice after a power
 * loss.
 */
import type { History } from '../../history.ts'

export function votesSyncedBeforeSent({ votes }: History): string[] {
  return votes
    .filter(({ epoch, candidate, onDisk }) => {
      if (onDisk === null || onDisk.epoch < epoch) return true
      return onDisk.epoch === epoch && onDisk.candidate !== candidate
    })
    .map(({ epoch, voter, candidate, onDisk }) => {
      const recorded = onDisk === null ? 'nothing' : `${onDisk.candidate} in epoch ${onDisk.epoch}`
      return `${voter} voted for ${candidate} in epoch ${epoch} but had synced ${recorded}`
    })
}
