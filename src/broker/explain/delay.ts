/** Which records of a delayed topic consumers cannot read yet. */
import { durationText } from '../../protocol/durations.ts'
import type { DelayCause } from '../../protocol/extensions/explain.ts'
import type { Partition } from '../partitions/partition.ts'

/** When the first of them is due. Null if there is none. */
export function nextDueMsOf({ log, dueOffset }: Partition, nowMs: number): number | null {
  if (dueOffset >= log.highWatermark) return null
  return Math.max(nowMs, (log.arrivals.timeOf(dueOffset) ?? nowMs) + log.config.deliveryDelayMs)
}

export function explainDelay(partition: Partition, nowMs: number): { cause: DelayCause; message: string }[] {
  const { log, dueOffset } = partition
  const dueMs = nextDueMsOf(partition, nowMs)
  if (dueMs === null) return []
  const message = `delivery.delay.ms holds back offsets ${dueOffset} to ${log.highWatermark - 1}. The first is due in ${durationText(dueMs - nowMs)}`
  return [{ cause: 'delivery-delayed', message }]
}
