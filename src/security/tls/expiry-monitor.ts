/** Reports when a listener's certificates expire: as a metric, and as a daily warning towards the end. */
import type { Log } from '../../../runtime/log.ts'
import type { MetricsRegistry } from '../../../runtime/metrics/metrics.ts'
import type { CertificateFacts } from '../../../security/tls/key-stores.ts'
import type { TlsMaterial } from './tls-material.ts'

const DAY_MS = 86_400_000
const WARNING_PERIOD_MS = 30 * DAY_MS
/** Short-lived certificates are usually renewed with a third of their lifetime left, and need no warning before. */
const WARNING_SHARE_OF_LIFETIME = 0.25

export class ExpiryMonitor {
  readonly #listener: string
  readonly #log: Log
  readonly #material: () => TlsMaterial
  #warned: { readonly what: string; readonly atMs: number } | null = null

  constructor(listener: string, log: Log, metrics: MetricsRegistry, material: () => TlsMaterial) {
    this.#listener = listener
    this.#log = log
    this.#material = material
    metrics.gauge(
      'kafka_server_tls_certificate_expiry_timestamp_seconds',
      "When the listener's certificate, or an authority above it, expires.",
      () => firstToExpire(material()).notAfterMs / 1_000,
      { listener },
    )
  }

  check(nowMs: number): void {
    const certificate = findExpiring(this.#material(), nowMs)
    if (certificate === null) return
    const { subject, serialNumber, notAfterMs } = certificate
    const hasExpired = nowMs > notAfterMs
    const what = `${serialNumber} ${hasExpired}`
    if (this.#warned?.what === what && nowMs - this.#warned.atMs < DAY_MS) return
    this.#warned = { what, atMs: nowMs }
    const fields = { listener: this.#listener, subject, expires: new Date(notAfterMs).toISOString() }
    if (hasExpired)
      this.#log.error('A TLS certificate has expired, so new connections fail; replace it', fields)
    else this.#log.warn('A TLS certificate expires soon; replace it', fields)
  }
}

/** The listener's certificate or an authority above it, if that has expired or is due for renewal. */
export function findExpiring(material: TlsMaterial, nowMs: number): CertificateFacts | null {
  const certificate = firstToExpire(material)
  const { notBeforeMs, notAfterMs } = certificate
  const periodMs = Math.min(WARNING_PERIOD_MS, (notAfterMs - notBeforeMs) * WARNING_SHARE_OF_LIFETIME)
  return nowMs < notAfterMs - periodMs ? null : certificate
}

/** Of the certificates with an issuer's name, in the chain or the trust store, the longest valid one counts. */
function firstToExpire({ identity, trust }: TlsMaterial): CertificateFacts {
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
