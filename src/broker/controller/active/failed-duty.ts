/** Logs the failure of work that the active controller does on its own initiative. */
import type { Log, LogFields } from '../../../runtime/log.ts'
import { NotController } from '../../quorum/errors.ts'

/** A shutdown or an election interrupts such work routinely, and the next controller repeats it, so that is no warning. */
export function logFailedDuty(log: Log, message: string, error: unknown, fields: LogFields = {}): void {
  log[error instanceof NotController ? 'debug' : 'warn'](message, { ...fields, reason: String(error) })
}
