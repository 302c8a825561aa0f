/**
 * A quorum leader advances the high watermark only to an entry of its own epoch (Raft, §5.4.2). An entry of
 * an earlier epoch can still be overwritten even if a majority has it.
 *
 * A node that led before is exempt: it may have committed more than it announced.
 */
import type { History } from '../../history.ts'
import { longestLog } from './longest-log.ts'

export function commitInOwnEpoch(history: History): string[] {
  const longest = longestLog(history)
  const firstLed = new Map<number, number>()
  let committed = 0
  return history.leaders.flatMap(({ epoch, leader, highWatermark }) => {
    const ledFrom = firstLed.get(leader) ?? epoch
    firstLed.set(leader, ledFrom)
    if (highWatermark <= committed) return []
    committed = highWatermark
    // Undefined for entries written during the final shutdown, after the logs were recorded.
    const last = longest.findLast(
      ({ baseOffset, lastOffset }) => baseOffset < highWatermark && highWatermark <= lastOffset + 1,
    )
    if (ledFrom < epoch || last === undefined || last.leaderEpoch === epoch) return []
    return [
      `leader ${leader} of epoch ${epoch} advanced the high watermark to ${highWatermark}, an entry of epoch ${last.leaderEpoch}`,
    ]
  })
}
