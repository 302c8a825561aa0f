/** A partition with a healthy majority becomes writable while a fault on one node or link persists. */
import type { History } from '../../history.ts'

/** Below `replica.lag.time.max.ms` and the clients' request timeout, which would otherwise hide a missing hand-over. */
export const WRITABLE_MS_MAX = 20_000

export function writableDuringFault({ writeProbes }: History): string[] {
  return writeProbes
    .filter(({ startMs, endMs }) => endMs - startMs > WRITABLE_MS_MAX)
    .map(
      ({ topic, partition, fault }) =>
        `${topic}-${partition} was not writable within ${WRITABLE_MS_MAX} ms of ${fault}`,
    )
}
