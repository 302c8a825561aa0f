/** A consumer delivers only what it owns, and runs no rebalance callback while the application works on records. */
import type { History } from '../../history.ts'

export function orderlyHandovers({ handoverFaults }: History): string[] {
  return [...handoverFaults]
}
