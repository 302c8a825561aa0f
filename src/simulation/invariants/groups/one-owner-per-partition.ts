/**
 * Two consumers never own a partition at the same time, whatever their protocols.
 *
 * A consumer that is frozen or cut off believes in its assignment after the coordinator has fenced it. So an
 * ownership counts only up to its last acknowledged commit, which proves that the consumer was still a member.
 */
import type { History } from '../../history.ts'

export function oneOwnerPerPartition({ ownerships }: History): string[] {
  const confirmed = ownerships.filter(({ assignedMs, confirmedMs }) => confirmedMs > assignedMs)
  return [...Map.groupBy(confirmed, ({ partition }) => partition).values()].flatMap((ofPartition) =>
    ofPartition.flatMap((earlier, index) =>
      ofPartition
        .slice(index + 1)
        .filter((later) => later.assignedMs < earlier.confirmedMs)
        .map(
          (later) =>
            `${later.partition} was assigned to ${later.reader} at ${later.assignedMs} ms, but ${earlier.reader} owned it from ${earlier.assignedMs} to ${earlier.confirmedMs} ms`,
        ),
    ),
  )
}
