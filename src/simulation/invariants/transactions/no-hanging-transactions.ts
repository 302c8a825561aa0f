/**
 * Once the cluster has healed, every transaction ends within its timeout and one abort cycle. The leader's last
 * stable offset then reaches the high watermark, and every replica has a marker after every record.
 */
import type { History } from '../../history.ts'
import { markedRecords, replicaName } from './outcomes.ts'

export function noHangingTransactions({ transactional }: History): string[] {
  const blocked = transactional.stillOpen.map(
    ({ topic, partition, lastStableOffset, highWatermark }) =>
      `the last stable offset of ${topic}-${partition} stays at ${lastStableOffset}, below the high watermark ${highWatermark}`,
  )
  const unmarked = transactional.logs.flatMap((log) =>
    markedRecords(log)
      .filter(({ marker }) => marker === null)
      .map(
        ({ records: [first] }) =>
          `${replicaName(log)} has no marker after ${first?.label} at ${first?.offset}`,
      ),
  )
  return [...blocked, ...unmarked]
}
