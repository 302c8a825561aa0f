/** Where a service listens, from `listeners` and the `ssl.*` configs. */

import { splitAddress } from '../../../common/address.ts'
import { readHostFile } from '../../../runtime/node/files/host-files.ts'
import type { TlsClientOptions, TlsServerOptions } from '../../../runtime/tls.ts'
import { clientTlsOptions } from '../../../security/tls/client-options.ts'
import type { ServiceConfig } from '../config.ts'
import { LISTENER_TLS_CONFIG, SERVER_CONFIG } from './server-config.ts'

export interface HttpListener {
  /** Without brackets. */
  readonly host: string
  readonly port: number
  /** `server` has the stores of the start. `client` connects to other instances of the service, and follows the files. */
  readonly tls: { readonly server: TlsServerOptions; readonly client: TlsClientOptions } | null
}

const LISTENER = /^(?:(https?):\/\/)?(.*?)\/?$/i

async function loadTls(config: ServiceConfig, prefix: string): Promise<HttpListener['tls']> {
  const client = await clientTlsOptions({ get: (name) => config.text(prefix + name) }, readHostFile)
  const { verifyHostName: _, cert, key, ...shared } = client
  if (cert === undefined || key === undefined)
    throw new Error(`${prefix}ssl.keystore.location: an https listener needs a certificate`)
  const { 'ssl.client.authentication': mode, 'ssl.client.auth': older } = config.getAll(
    LISTENER_TLS_CONFIG,
    prefix,
  )
  const clientAuth = mode ?? (older === 'true' ? 'required' : older === 'false' ? 'none' : older)
  // Otherwise any certificate from a public authority would be accepted.
  if (clientAuth !== 'none' && client.ca === undefined)
    throw new Error(`${prefix}ssl.truststore.location: required to verify the certificates of clients`)
  return { server: { ...shared, cert, key, clientAuth }, client }
}

export async function listenerOf(
  config: ServiceConfig,
  defaultPort: number,
  tlsPrefix = '',
): Promise<HttpListener> {
  const [text = `127.0.0.1:${defaultPort}`, ...others] = config.get(SERVER_CONFIG, 'listeners')
  if (others.length > 0)
    throw new Error('listeners: a service has one listener; start another instance for a second')
  const [, scheme, rest = ''] = LISTENER.exec(text) ?? []
  const address = splitAddress(rest)
  if (address === null) throw new Error('listeners: expected http://HOST:PORT or https://HOST:PORT')
  // `--listen` has no scheme, so a certificate selects https.
  const hasCertificate = (): boolean =>
    Boolean(config.text(`${tlsPrefix}ssl.keystore.location`, `${tlsPrefix}ssl.keystore.key`))
  const isTls = scheme === undefined ? hasCertificate() : scheme.toLowerCase() === 'https'
  return {
    host: address.host || '0.0.0.0',
    port: address.port,
    tls: isTls ? await loadTls(config, tlsPrefix) : null,
  }
}
