/** Both sides of a TLS handshake on a stream, with errors that name the likely cause. */

import { isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import { checkServerIdentity, connect, TLSSocket } from 'node:tls'
import type { TlsClientOptions, TlsServerOptions } from '../../tls.ts'
import { realTimers } from '../timers/real-timers.ts'
import { secureContextOf } from './secure-context.ts'

export async function connectHandshake(
  socket: Duplex,
  host: string,
  options: TlsClientOptions,
  timeoutMs: number,
): Promise<TLSSocket> {
  if (socket.destroyed) throw closedError('server')
  const secure = connect({
    socket,
    secureContext: secureContextOf(options),
    // SNI does not allow an IP address (RFC 6066).
    ...(isIP(host) === 0 && { servername: host }),
    // Explicit, so that NODE_TLS_REJECT_UNAUTHORIZED cannot disable it.
    rejectUnauthorized: true,
    checkServerIdentity: (_name, certificate) =>
      options.verifyHostName === false ? undefined : checkServerIdentity(host, certificate),
  })
  await completion(secure, 'server', timeoutMs)
  return secure
}

export async function acceptHandshake(
  socket: Duplex,
  options: TlsServerOptions,
  timeoutMs: number,
  applicationProtocol?: string,
): Promise<{ readonly secure: TLSSocket; readonly certificate: Buffer | null }> {
  if (socket.destroyed) throw closedError('client')
  const secure = new TLSSocket(socket, {
    isServer: true,
    secureContext: secureContextOf(options),
    requestCert: options.clientAuth !== 'none',
    rejectUnauthorized: options.clientAuth === 'required',
    ...(applicationProtocol !== undefined && { ALPNProtocols: [applicationProtocol] }),
  })
  await completion(secure, 'client', timeoutMs)
  try {
    return { secure, certificate: verifiedCertificate(secure, options) }
  } catch (error) {
    secure.destroy()
    throw error
  }
}

/** Undocumented parts of a `TLSSocket` that `tls.Server` uses on the sockets it creates. */
interface ServerSocket {
  readonly ssl: { verifyError(): Error | null }
  _releaseControl(): void
}

/** Node.js completes a handshake with any certificate, and leaves the verdict to the caller. */
function verifiedCertificate(secure: TLSSocket, { clientAuth }: TlsServerOptions): Buffer | null {
  if (clientAuth === 'none') return null
  if (secure.destroyed) throw closedError('client')
  const certificate: Buffer | undefined = secure.getPeerCertificate().raw
  if (certificate === undefined) {
    if (clientAuth === 'required') throw new Error('the client presented no certificate')
    return null
  }
  const error = (secure as unknown as ServerSocket).ssl.verifyError()
  if (error !== null) throw explained(error, 'client')
  return certificate
}

type Peer = 'client' | 'server'

function completion(secure: TLSSocket, peer: Peer, timeoutMs: number): Promise<void> {
  // Until this call, a server's socket swallows TLS errors instead of emitting them.
  if (peer === 'client') (secure as unknown as ServerSocket)._releaseControl()
  return new Promise((resolve, reject) => {
    const fail = (error: Error): void => {
      realTimers().clearTimeout(timer)
      reject(error)
      secure.destroy()
    }
    const timer = realTimers().setTimeout(() => {
      const message = `the TLS handshake timed out after ${timeoutMs} ms`
      fail(Object.assign(new Error(message), { code: 'ETIMEDOUT' }))
    }, timeoutMs)
    const onClosed = (): void => fail(closedError(peer))
    // This listener stays: after the handshake, OpenSSL reports a fatal alert without closing the socket.
    secure.on('error', (error: Error) => fail(explained(error, peer)))
    secure.on('close', onClosed).on('end', onClosed)
    secure.once(peer === 'client' ? 'secure' : 'secureConnect', () => {
      // This event fires inside SSL_read. A caller that closed both sockets now would free OpenSSL's state under it.
      realTimers().setImmediate(() => {
        realTimers().clearTimeout(timer)
        secure.off('close', onClosed).off('end', onClosed)
        resolve()
      })
    })
  })
}

function closedError(peer: Peer): Error {
  const hint = peer === 'server' ? '; check that the listener uses TLS' : ''
  const message = `the ${peer} closed the connection during the TLS handshake${hint}`
  return Object.assign(new Error(message), { code: 'ECONNRESET' })
}

/** Keeps the error's `code`. OpenSSL's own message is mostly a source location. */
export function explained(error: Error & { code?: string; reason?: string }, peer: Peer): Error {
  const { code = '' } = error
  if (code === 'ECONNRESET' || code === 'EPIPE') return closedError(peer)
  const reason = error.reason ?? /SSL routines:[^:]*:([^:]+)/.exec(error.message)?.[1] ?? error.message
  return Object.assign(new Error(explanation(code, reason, peer), { cause: error }), { code })
}

function explanation(code: string, reason: string, peer: Peer): string {
  if (/wrong version number|packet length too long|http request/.test(reason))
    return `the ${peer} does not use TLS`
  if (/did not return a certificate/.test(reason)) return 'the client presented no certificate'
  if (/certificate required/.test(reason)) return 'the server requires a client certificate (ssl.keystore)'
  if (/alert/.test(reason)) return `the ${peer} refused the TLS handshake: ${reason}`
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return `the server's certificate is for another host: ${reason}`
  if (code === 'CERT_HAS_EXPIRED') return `the ${peer}'s certificate has expired`
  if (code === 'CERT_NOT_YET_VALID') return `the ${peer}'s certificate is not valid yet`
  if (/SELF_SIGNED|UNABLE_TO_(GET|VERIFY)|CERT_SIGNATURE/.test(code))
    return `the ${peer}'s certificate is not trusted (check ssl.truststore): ${reason.split(';')[0]}`
  return `the TLS handshake failed: ${reason}`
}
