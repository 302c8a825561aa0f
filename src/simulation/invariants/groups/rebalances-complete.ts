/** Once the cluster has recovered, every member receives its assignment within the group's timeouts. */
import type { History } from '../../history.ts'

/** Time to elect a coordinator after the last fault. */
const RECOVERY_MS = 10_000
const JOIN_MS_MAX = 15_000

export function rebalancesComplete({ joins, healedMs }: History): string[] {
  return joins
    .filter(({ invokedMs, endedMs }) => endedMs - Math.max(invokedMs, healedMs + RECOVERY_MS) > JOIN_MS_MAX)
    .map(
      ({ group, member, invokedMs, endedMs }) =>
        `${member} began joining ${group} at ${invokedMs} ms and got its assignment at ${endedMs} ms`,
    )
}
