/** Which records of a delayed topic consumers cannot read yet. */
import { durationText } from '../../protocol/durations.ts'
import type { DelayCause } from '../../protocol/extensions/explain.ts'
import type { Partition } from '../partitions/partition.ts'

export function explainDelay(
  { log, dueOffset }: Partition,
  nowMs: number,
): { cause: DelayCause; message: string }[] {
  if (dueOffset >= log.highWatermark) return []
  const dueInMs = Math.max(0, (log.arrivals.timeOf(dueOffset) ?? nowMs) + log.config.deliveryDelayMs - nowMs)
  const message = `delivery.delay.ms holds back offsets ${dueOffset} to ${log.highWatermark - 1}. The first is due in ${durationText(dueInMs)}`
  return [{ cause: 'delivery-delayed', message }]
}
