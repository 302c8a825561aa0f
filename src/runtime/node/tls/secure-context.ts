/** Builds every TLS context. As in Java, any authority in a trust store is a trust anchor, not only a self-signed one. */
import { constants, X509Certificate } from 'node:crypto'
import { createSecureContext, type SecureContext } from 'node:tls'
import type { TlsClientOptions, TlsServerOptions } from '../../tls.ts'
import { realWallMs } from '../timers/real-timers.ts'

type Options = TlsClientOptions | TlsServerOptions

const contexts = new WeakMap<Options, { readonly parsed: Options; readonly context: SecureContext }>()

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g
/** The extended key usages serverAuth and clientAuth, with their object identifiers in DER. */
const PURPOSES = [
  { oid: '1.3.6.1.5.5.7.3.1', der: Buffer.from('06082b06010505070301', 'hex') },
  { oid: '1.3.6.1.5.5.7.3.2', der: Buffer.from('06082b06010505070302', 'hex') },
]

function sharedOptions<Given extends Options>(options: Given) {
  return {
    minVersion: 'TLSv1.2' as const,
    ...options,
    honorCipherOrder: true,
    // A resumed session would skip the check of a client certificate that has expired since.
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION | constants.SSL_OP_NO_TICKET,
    sessionIdContext: 'sluice',
  }
}

export function secureContextOf(options: Options): SecureContext {
  const { parsed, context: cached } = contexts.get(options) ?? {}
  if (cached && parsed?.ca === options.ca && parsed?.cert === options.cert && parsed?.key === options.key)
    return cached

  const context = createSecureContext({ ...sharedOptions(options), allowPartialTrustChain: true })
  contexts.set(options, { parsed: { ...options }, context })
  return context
}

function derSequence(content: Buffer): Buffer {
  return Buffer.concat([Buffer.of(0x30, content.length), content])
}

/**
 * Rewrites an intermediate authority as a TRUSTED CERTIFICATE, which OpenSSL takes as an anchor. OpenSSL checks neither
 * the dates nor the key usage of such an anchor, so this does. An authority whose issuer is in the store needs no rewriting.
 */
function asAnchor(pem: string, store: readonly X509Certificate[]): string {
  const certificate = new X509Certificate(pem)
  if (!certificate.ca || store.some((issuer) => certificate.checkIssued(issuer))) return pem

  const nowMs = realWallMs()
  const isCurrent = Date.parse(certificate.validFrom) <= nowMs && nowMs <= Date.parse(certificate.validTo)
  const purposes = PURPOSES.filter(({ oid }) => certificate.keyUsage?.includes(oid) ?? true)
  if (!isCurrent || purposes.length === 0) return pem

  // OpenSSL's X509_CERT_AUX follows the certificate, and lists what it is trusted for.
  const trust = derSequence(derSequence(Buffer.concat(purposes.map(({ der }) => der))))
  const base64 = Buffer.concat([certificate.raw, trust]).toString('base64')
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${base64.replace(/.{1,64}/g, '$&\n')}-----END TRUSTED CERTIFICATE-----`
}

/** For `https.Server` and mysql2, which take no context and drop `allowPartialTrustChain` when they build their own. */
export function contextOptionsOf<Given extends Options>(options: Given): Given {
  const store = (options.ca?.match(CERTIFICATE) ?? []).map((pem) => new X509Certificate(pem))
  const ca = options.ca?.replace(CERTIFICATE, (pem) => asAnchor(pem, store))
  return { ...sharedOptions(options), ...(ca && { ca }) }
}
