/** Turns Kafka's client `ssl.*` properties into the options of a TLS connection. */
import type { TlsClientOptions } from '../../runtime/tls.ts'
import { type Identity, loadIdentity, loadTrust, type ReadFile, type Trust } from './key-stores.ts'
import { parseTlsSettings, type TlsSettings } from './tls-settings.ts'

/** Rejects with a message that names the property. */
export async function clientTlsOptions(
  properties: ReadonlyMap<string, string>,
  readFile: ReadFile,
): Promise<TlsClientOptions> {
  const settings = parseTlsSettings((name) => properties.get(name))
  return clientOptionsOf(
    settings,
    await loadIdentity(settings, readFile),
    await loadTrust(settings, readFile),
  )
}

export function clientOptionsOf(
  settings: TlsSettings,
  identity: Identity | null,
  trust: Trust | null,
): TlsClientOptions {
  return {
    ...settings.protocols,
    ...(identity !== null && { cert: identity.cert, key: identity.key }),
    ...(trust !== null && { ca: trust.ca }),
    verifyHostName: settings.verifiesHostName,
  }
}
