/**
 * An idempotent producer that retries never gets a fatal error, whatever happened to its earlier attempts. It
 * gets no error at all once the cluster has recovered.
 */
import type { History } from '../../history.ts'

/** Every retry must have succeeded this long after the last fault. */
const RECOVERY_MS = 30_000

export function retryingProducersSucceed({ sends, healedMs }: History): string[] {
  return sends
    .filter(({ isRetrying, error }) => isRetrying && error !== null)
    .filter(({ error, endedMs }) => error?.isRetriable === false || endedMs > healedMs + RECOVERY_MS)
    .map(({ writer, labels, error }) => `${writer} failed to send ${labels[0]}: ${error?.code}`)
}
