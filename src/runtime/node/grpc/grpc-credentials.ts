/** Builds the gRPC credentials of a connection to a peer, for mutual TLS or plaintext. */
import { isIP } from 'node:net'
import { checkServerIdentity } from 'node:tls'
import { type ChannelCredentials, type ChannelOptions, credentials } from '@grpc/grpc-js'
import type { PeerTls } from '../../peers.ts'
import { secureContextOf } from '../tls/secure-context.ts'

export function clientCredentials(
  host: string,
  tls: PeerTls | null,
): { readonly secure: ChannelCredentials; readonly options: ChannelOptions } {
  if (tls === null || tls.client === null) return { secure: credentials.createInsecure(), options: {} }
  const { verifyHostName = true } = tls.client
  const secure = credentials.createFromSecureContext(secureContextOf(tls.client), {
    rejectUnauthorized: true,
    checkServerIdentity(_name, presented) {
      if (verifyHostName) return checkServerIdentity(host, presented)
      // Without the host name, only the principal tells a node from a client of the same authority.
      return tls.admits(presented.raw, host)
        ? undefined
        : new Error("the peer's principal may not act as a node")
    },
  })
  // SNI does not allow an IP address (RFC 6066). The certificate is still checked against the address.
  return { secure, options: isIP(host) === 0 ? {} : { 'grpc.ssl_target_name_override': 'node.invalid' } }
}
