/**
 * Builds the gRPC credentials for mutual TLS or plaintext.
 *
 * Each side must present a certificate from a trusted authority. The server's must also match its host name,
 * unless that check is disabled.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { checkServerIdentity } from 'node:tls'
import { type ChannelCredentials, type ChannelOptions, credentials, ServerCredentials } from '@grpc/grpc-js'
import type { PeerTls } from '../peers.ts'

/** Decrypted keys, cached because a node may reconnect every few milliseconds. */
const plainKeys = new WeakMap<PeerTls, Buffer>()

export function clientCredentials(
  host: string,
  tls: PeerTls | null,
): { readonly secure: ChannelCredentials; readonly options: ChannelOptions } {
  if (tls === null) return { secure: credentials.createInsecure(), options: {} }
  const { authorities, certificate, verifiesHostName } = tls
  const secure = credentials.createSsl(authorities, plainKey(tls), certificate, {
    checkServerIdentity: (_name, presented) =>
      verifiesHostName ? checkServerIdentity(host, presented) : undefined,
  })
  // SNI does not allow an IP address (RFC 6066). The certificate is still checked against the address.
  return { secure, options: isIP(host) === 0 ? {} : { 'grpc.ssl_target_name_override': 'node.invalid' } }
}

export function serverCredentials(tls: PeerTls | null): ServerCredentials {
  if (tls === null) return ServerCredentials.createInsecure()
  const pair = { private_key: plainKey(tls), cert_chain: tls.certificate }
  return ServerCredentials.createSsl(tls.authorities, [pair], true)
}

function plainKey(tls: PeerTls): Buffer {
  const known = plainKeys.get(tls)
  if (known !== undefined) return known
  try {
    const key = createPrivateKey({ key: tls.privateKey, passphrase: tls.passphrase ?? '' })
    if (!new X509Certificate(tls.certificate).checkPrivateKey(key))
      throw new Error('it does not match the first certificate of the chain')
    const plain = Buffer.from(key.export({ type: 'pkcs8', format: 'pem' }))
    plainKeys.set(tls, plain)
    return plain
  } catch (error) {
    throw new Error(
      `the key of ssl.keystore cannot be used: ${error instanceof Error ? error.message : error}`,
    )
  }
}
