/**
 * After a leader has acknowledged a write, no leader of an earlier epoch acknowledges a write that was sent
 * later.
 */
import { type History, isDurable } from '../../history.ts'
import { batchAt } from '../lookups.ts'

interface Acknowledged {
  readonly place: string
  readonly epoch: number
  readonly invokedMs: number
  readonly endedMs: number
}

export function noStaleLeaderAcks({ sends, finalLogs }: History): string[] {
  return finalLogs.flatMap(({ topic, partition, batches }) => {
    const acknowledged: Acknowledged[] = sends
      .filter((sent) => sent.topic === topic && sent.partition === partition)
      .filter((sent) => isDurable(sent) && sent.baseOffset >= 0)
      .flatMap(({ baseOffset, invokedMs, endedMs }) => {
        const epoch = batchAt(batches, baseOffset)?.leaderEpoch
        return epoch === undefined
          ? []
          : [{ place: `${topic}-${partition}@${baseOffset}`, epoch, invokedMs, endedMs }]
      })
    const ended = [...acknowledged].sort((one, other) => one.endedMs - other.endedMs)
    let next = 0
    let latest: Acknowledged | undefined
    return [...acknowledged]
      .sort((one, other) => one.invokedMs - other.invokedMs)
      .flatMap(({ place, epoch, invokedMs }) => {
        for (let one = ended[next]; one !== undefined && one.endedMs < invokedMs; one = ended[++next])
          if (latest === undefined || one.epoch > latest.epoch) latest = one
        if (latest === undefined || epoch >= latest.epoch) return []
        return [`${place} was acknowledged in epoch ${epoch} after ${latest.place} in epoch ${latest.epoch}`]
      })
  })
}
