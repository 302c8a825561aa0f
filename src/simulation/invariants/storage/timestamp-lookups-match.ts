/** ListOffsets by timestamp returns the same offset as a scan of the log. */
import type { History } from '../../history.ts'

export function timestampLookupsMatch({ timeLookups, finalLogs }: History): string[] {
  return timeLookups.flatMap(({ topic, partition, timestampMs, offset }) => {
    const log = finalLogs.find((one) => one.topic === topic && one.partition === partition)
    const first = log?.records.find((record) => record.timestampMs >= timestampMs)?.offset ?? -1
    return first === offset
      ? []
      : [`${topic}-${partition} returned offset ${offset} for timestamp ${timestampMs}, expected ${first}`]
  })
}
