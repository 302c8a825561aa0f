/** Loads the material for mutual TLS between nodes. */
import type { Disk } from '../../runtime/disk.ts'
import type { PeerTls } from '../../runtime/peers.ts'
import { loadIdentity, loadTrust } from '../../security/tls/key-stores.ts'
import type { TlsSettings } from '../../security/tls/tls-settings.ts'
import { readSmallFile } from '../../storage/atomic-file.ts'

export async function readPeerTls(disk: Disk, settings: TlsSettings): Promise<PeerTls> {
  const identity = await loadIdentity(settings, (path) => readSmallFile(disk, path))
  const trust = await loadTrust(settings, (path) => readSmallFile(disk, path))
  if (identity === null || trust === null)
    throw new Error('mutual TLS requires a key store and a trust store')
  return {
    privateKey: Buffer.from(identity.key),
    certificate: Buffer.from(identity.cert),
    authorities: Buffer.from(trust.ca),
    passphrase: null,
    verifiesHostName: settings.verifiesHostName,
  }
}
