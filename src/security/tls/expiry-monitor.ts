/** Judges the dates of a certificate, and warns daily towards its end. */
import type { Log } from '../../runtime/log.ts'
import type { CertificateFacts, Identity, Trust } from './key-stores.ts'

interface Stores {
  readonly identity: Identity
  readonly trust: Trust | null
}

const DAY_MS = 86_400_000
const WARNING_PERIOD_MS = 30 * DAY_MS
/** Short-lived certificates are usually renewed with a third of their lifetime left, and need no warning before. */
const WARNING_SHARE_OF_LIFETIME = 0.25

/** A refusal that time will resolve. */
export class NotYetValidError extends Error {
  readonly validFromMs: number

  constructor(validFromMs: number) {
    super(`the certificate is not valid before ${new Date(validFromMs).toISOString()}`)
    this.validFromMs = validFromMs
  }
}

/** Why the key's own certificate is not valid at this time, or null if it is. */
export function validityError({ identity }: Pick<Stores, 'identity'>, nowMs: number): Error | null {
  const [{ notBeforeMs, notAfterMs }] = identity.chain
  if (nowMs < notBeforeMs) return new NotYetValidError(notBeforeMs)
  if (nowMs > notAfterMs) return new Error(`the certificate expired at ${new Date(notAfterMs).toISOString()}`)
  return null
}

export class ExpiryMonitor {
  readonly #log: Log
  readonly #fields: Readonly<Record<string, string>>
  #warned: { readonly what: string; readonly atMs: number } | null = null

  /** `fields` name the certificate's user in the log. */
  constructor(log: Log, fields: Readonly<Record<string, string>>) {
    this.#log = log
    this.#fields = fields
  }

  check(stores: Stores, nowMs: number): void {
    const certificate = findExpiring(stores, nowMs)
    if (certificate === null) return
    const { subject, serialNumber, notAfterMs } = certificate
    const hasExpired = nowMs > notAfterMs
    const what = `${serialNumber} ${hasExpired}`
    if (this.#warned?.what === what && nowMs - this.#warned.atMs < DAY_MS) return
    this.#warned = { what, atMs: nowMs }
    const fields = { ...this.#fields, subject, expires: new Date(notAfterMs).toISOString() }
    if (hasExpired)
      this.#log.error('A TLS certificate has expired, so new connections fail; replace it', fields)
    else this.#log.warn('A TLS certificate expires soon; replace it', fields)
  }
}

/** The key's certificate or an authority above it, if that has expired or is due for renewal. */
export function findExpiring(stores: Stores, nowMs: number): CertificateFacts | null {
  const certificate = firstToExpire(stores)
  const { notBeforeMs, notAfterMs } = certificate
  const periodMs = Math.min(WARNING_PERIOD_MS, (notAfterMs - notBeforeMs) * WARNING_SHARE_OF_LIFETIME)
  return nowMs < notAfterMs - periodMs ? null : certificate
}

/** Of the certificates with an issuer's name, in the chain or the trust store, the longest valid one counts. */
export function firstToExpire({ identity, trust }: Stores): CertificateFacts {
  const known = [...identity.chain, ...(trust?.certificates ?? [])]
  const path = new Set([identity.chain[0]])
  for (const { subject, issuer } of path) {
    const [longest] = known
      .filter((certificate) => certificate.subject === issuer && issuer !== subject)
      .sort((a, b) => b.notAfterMs - a.notAfterMs)
    if (longest !== undefined) path.add(longest)
  }
  return [...path].reduce((first, next) => (next.notAfterMs < first.notAfterMs ? next : first))
}
