/** Opens the socket of a broker connection, with TLS if configured. */
import { messageOf } from '../../common/errors.ts'
import type { Connection, Network } from '../../runtime/network.ts'
import type { Tls, TlsClientOptions } from '../../runtime/tls.ts'
import { ClientError } from '../client-error.ts'
import { propertyRemedies, type Remedies } from './remedies.ts'

export interface DialOptions {
  readonly remedies?: Remedies | undefined
  readonly connectTimeoutMs: number
  readonly tls?: { readonly provider: Tls; readonly options: TlsClientOptions } | undefined
}

/** Rejects with a `ClientError` that names the address. */
export async function dial(
  network: Network,
  host: string,
  port: number,
  options: DialOptions,
): Promise<Connection> {
  const { connectTimeoutMs, tls, remedies = propertyRemedies } = options
  let socket: Connection
  try {
    socket = await network.connect(host, port, connectTimeoutMs)
  } catch (error) {
    const why = codeOf(error) ?? String(error)
    throw new ClientError(
      'CONNECTION_FAILED',
      `cannot connect to ${host}:${port} (${why}); is the broker running there?`,
      true,
      { cause: error, origin: { host, port } },
    )
  }
  if (tls === undefined) return socket
  try {
    return await tls.provider.connect(socket, host, tls.options, connectTimeoutMs)
  } catch (error) {
    throw handshakeError(`${host}:${port}`, error, remedies)
  }
}

function codeOf(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error ? String(error.code) : undefined
}

function handshakeError(address: string, error: unknown, remedies: Remedies): ClientError {
  const options = { cause: error }
  const failed = `the TLS handshake with ${address} failed (${messageOf(error)})`
  const code = codeOf(error) ?? ''
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return new ClientError(
      'TLS_FAILED',
      `${failed}; connect to a name in the broker's certificate`,
      false,
      options,
    )
  if (/CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/.test(code))
    return new ClientError(
      'TLS_FAILED',
      `${failed}; renew the broker's certificate, or correct this machine's clock`,
      false,
      options,
    )
  if (/SELF_SIGNED|UNABLE_TO_(VERIFY|GET_ISSUER)|CERT_SIGNATURE/.test(code))
    return new ClientError('TLS_FAILED', `${failed}; ${remedies.trustCa}`, false, options)
  // A restarting broker looks the same as a listener without TLS.
  return new ClientError(
    'CONNECTION_FAILED',
    `${failed}; if the listener does not use TLS, ${remedies.disableTls}`,
    true,
    options,
  )
}
