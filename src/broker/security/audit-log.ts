/**
 * Records failed logins, denied operations and administrative changes in the node's log, with the field `audit`.
 *
 * Each kind of event has its own rate limit, so a flood of failed logins cannot hide a change. Names come from
 * clients: they appear only in fields, truncated, and never in the message.
 */
import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Log, LogFields } from '../../runtime/log.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'

export interface FailedLogin {
  readonly listener: string
  readonly address: string
  /** A SASL mechanism, or `SSL` for a failed TLS handshake. */
  readonly mechanism: string
  /** The name that the client claimed, if it got that far. */
  readonly user: string | null
  /** For the operator. It may say more than the client is told, but never contains a secret. */
  readonly reason: string
}

export interface Denial {
  readonly principal: string
  readonly address: string
  readonly api: string
  readonly operation: string
  /** As `Type:name`. */
  readonly resource: string
  /** The ACL that is missing, or the one that denies. */
  readonly reason: string
}

export interface Change {
  readonly principal: string
  readonly address: string
  readonly api: string
  /** The affected objects, without config values or credentials. */
  readonly resources: string
  /** `NONE`, or the names of the errors in the response. */
  readonly result: string
}

/** The events of one kind. */
class AuditStream {
  readonly #clock: Clock
  readonly #total: Counter
  readonly #write: (fields: LogFields) => void
  #windowStartMs = Number.NEGATIVE_INFINITY
  #written = 0
  #suppressed = 0

  constructor(clock: Clock, total: Counter, write: (fields: LogFields) => void) {
    this.#clock = clock
    this.#total = total
    this.#write = write
  }

  add(event: FailedLogin | Denial | Change): void {
    this.#total.add(1)
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - this.#windowStartMs >= limits.auditWindowMs) {
      this.#windowStartMs = nowMs
      this.#written = 0
    }
    if (this.#written >= limits.auditEventsPerWindowMax) {
      this.#suppressed++
      return
    }
    this.#written++
    const fields = Object.entries(event).map(([name, text]) => [name, text === null ? null : printable(text)])
    this.#write({ ...Object.fromEntries(fields), suppressed: this.#suppressed || undefined })
    this.#suppressed = 0
  }
}

/** Escapes control characters, which could forge lines or drive a terminal. */
function printable(text: string): string {
  const { auditFieldCharactersMax: lengthMax } = limits
  const shortened = text.length > lengthMax ? `${text.slice(0, lengthMax)}…` : text
  return shortened.replace(
    /[\p{Cc}\p{Cf}]/gu,
    (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`,
  )
}

export class AuditLog {
  readonly #failedLogins: AuditStream
  readonly #denials: AuditStream
  readonly #changes: AuditStream

  constructor(clock: Clock, log: Log, metrics: MetricsRegistry) {
    this.#failedLogins = new AuditStream(
      clock,
      metrics.counter('kafka_server_failed_authentication_total', 'Failed TLS handshakes and SASL logins.'),
      (fields) => log.warn('Authentication failed', { audit: 'authentication', ...fields }),
    )
    this.#denials = new AuditStream(
      clock,
      metrics.counter('kafka_server_denied_operations_total', 'Operations that the authorizer denied.'),
      (fields) => log.warn('Operation denied', { audit: 'authorization', ...fields }),
    )
    this.#changes = new AuditStream(
      clock,
      metrics.counter('kafka_server_administrative_requests_total', 'Requests that change the cluster.'),
      (fields) => log.info('Administrative request', { audit: 'change', ...fields }),
    )
  }

  loginFailed(event: FailedLogin): void {
    this.#failedLogins.add(event)
  }

  denied(event: Denial): void {
    this.#denials.add(event)
  }

  changed(event: Change): void {
    this.#changes.add(event)
  }
}
