/** One generation of a listener's key, certificates and trust, and the checks before it replaces another. */
import type { Tls, TlsClientOptions, TlsServerOptions } from '../../../runtime/tls.ts'
import { clientOptionsOf } from '../../../security/tls/client-options.ts'
import { validityError } from '../../../security/tls/expiry-monitor.ts'
import {
  type Identity,
  loadIdentity,
  loadTrust,
  type ReadFile,
  type Trust,
} from '../../../security/tls/key-stores.ts'
import { pemBlocks } from '../../../security/tls/pem.ts'
import type { ListenerTlsSettings } from '../../config/tls-settings.ts'

export interface TlsMaterial {
  readonly settings: ListenerTlsSettings
  readonly identity: Identity
  readonly trust: Trust | null
  readonly server: TlsServerOptions
  /** For connections to the same listener of other nodes. */
  readonly client: TlsClientOptions
}

export async function loadMaterial(settings: ListenerTlsSettings, readFile: ReadFile): Promise<TlsMaterial> {
  const identity = await loadIdentity(settings, readFile)
  if (identity === null) throw new Error('ssl.keystore.location: SSL needs a key and a certificate')
  return materialOf(settings, identity, await loadTrust(settings, readFile))
}

function materialOf(settings: ListenerTlsSettings, identity: Identity, trust: Trust | null): TlsMaterial {
  const { protocols, clientAuth } = settings
  const { cert, key } = identity
  const server = { ...protocols, cert, key, clientAuth, ...(trust !== null && { ca: trust.ca }) }
  return { settings, identity, trust, server, client: clientOptionsOf(settings, identity, trust) }
}

/** Rejects unless a client that trusts the certificate can complete a handshake, given the key and the ciphers. */
export async function checkHandshake(tls: Tls, { server, settings, identity }: TlsMaterial): Promise<void> {
  const [own = ''] = pemBlocks(identity.cert, /^CERTIFICATE$/)
  await tls.verify({ ...server, clientAuth: 'none' }, { ...settings.protocols, ca: own })
}

/** Rejects unless a node with the trust store of `peer` accepts the certificate of `own`, in both roles. */
export async function checkTrustedBy(tls: Tls, own: TlsMaterial, peer: TlsMaterial): Promise<void> {
  const { server, client } = materialOf(own.settings, own.identity, peer.trust)
  await tls.verify(server, client)
}

/** Kafka's rule: a rotation changes neither the node's principal nor the hosts that it can serve. */
export function checkSameNames(current: TlsMaterial, next: TlsMaterial): void {
  const [before] = current.identity.chain
  const [after] = next.identity.chain
  if (!next.settings.allowsDnChanges && before.subject.toLowerCase() !== after.subject.toLowerCase())
    throw new Error(
      `the certificate is for ${after.subject} instead of ${before.subject}; restart the node, or set ssl.allow.dn.changes`,
    )
  const lost = before.alternativeNames.filter((name) => !after.alternativeNames.includes(name))
  if (!next.settings.allowsSanChanges && lost.length > 0)
    throw new Error(
      `the certificate no longer covers ${lost.join(', ')}; restart the node, or set ssl.allow.san.changes`,
    )
}

/**
 * During a rotation some nodes have the current stores and some the next, and all must accept each other. This
 * node's current stores stand in for those of its peers.
 */
export async function checkPeersAgree(
  tls: Tls,
  current: TlsMaterial,
  next: TlsMaterial,
  nowMs: number,
): Promise<void> {
  const check = (own: TlsMaterial, peer: TlsMaterial, problem: string): Promise<void> =>
    checkTrustedBy(tls, own, peer).catch((error: Error) => {
      throw new Error(
        `${problem} (${error.message}); to change the authority, first add it to every trust store, then replace the certificates, then remove the old one`,
      )
    })
  if (next.identity.cert !== current.identity.cert)
    await check(next, current, 'other nodes would refuse the new certificate')
  if (next.trust?.ca === current.trust?.ca) return
  for (const own of [current, next])
    if (validityError(own, nowMs) === null)
      await check(own, next, 'the new trust store would refuse the certificates of other nodes')
}
