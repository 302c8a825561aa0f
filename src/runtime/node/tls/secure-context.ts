/** Builds every TLS context. As in Java, any authority in a trust store is a trust anchor, not only a self-signed one. */
import { constants, X509Certificate } from 'node:crypto'
import { createSecureContext, type SecureContext } from 'node:tls'
import type { TlsClientOptions, TlsServerOptions } from '../../tls.ts'

type Options = TlsClientOptions | TlsServerOptions

const contexts = new WeakMap<Options, SecureContext>()

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g
/** OpenSSL's X509_CERT_AUX in DER, which trusts a certificate for serverAuth and clientAuth. */
const TRUST_SETTINGS = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex')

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
  const context =
    contexts.get(options) ?? createSecureContext({ ...sharedOptions(options), allowPartialTrustChain: true })
  contexts.set(options, context)
  return context
}

/** Rewrites an intermediate authority as a TRUSTED CERTIFICATE, which OpenSSL takes as an anchor. */
function asAnchor(pem: string): string {
  const certificate = new X509Certificate(pem)
  if (!certificate.ca || certificate.checkIssued(certificate)) return pem

  const base64 = Buffer.concat([certificate.raw, TRUST_SETTINGS]).toString('base64')
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${base64.replace(/.{1,64}/g, '$&\n')}-----END TRUSTED CERTIFICATE-----`
}

/** For `https.Server` and mysql2, which take no context and drop `allowPartialTrustChain` when they build their own. */
export function contextOptionsOf<Given extends Options>(options: Given): Given {
  return { ...sharedOptions(options), ...(options.ca && { ca: options.ca.replace(CERTIFICATE, asAnchor) }) }
}
