/** Turns Kafka's client `ssl.*` properties into the options of a TLS connection. */
import type { TlsClientOptions } from '../../runtime/tls.ts'
import { type Identity, loadIdentity, loadTrust, type ReadFile, type Trust } from './key-stores.ts'
import { StoreSnapshot } from './store-snapshot.ts'
import { parseTlsSettings, type TlsSettings } from './tls-settings.ts'

export interface LoadedStores {
  readonly snapshot: StoreSnapshot
  readonly identity: Identity | null
  readonly trust: Trust | null
}

const origins = new WeakMap<TlsClientOptions, LoadedStores>()

/** Rejects with a message that names the property. */
export async function clientTlsOptions(
  properties: Pick<ReadonlyMap<string, string>, 'get'>,
  readFile: ReadFile,
): Promise<TlsClientOptions> {
  const settings = parseTlsSettings((name) => properties.get(name))
  const stores = await loadStores(new StoreSnapshot(readFile, settings))
  const options = clientOptionsOf(settings, stores.identity, stores.trust)
  origins.set(options, stores)
  return options
}

/** What `clientTlsOptions` has made these options from. A process that runs for long needs that to reload them. */
export function storesOf(options: TlsClientOptions): LoadedStores | undefined {
  return origins.get(options)
}

export async function loadStores(snapshot: StoreSnapshot): Promise<LoadedStores> {
  const { settings, readFile } = snapshot
  return {
    snapshot,
    identity: await loadIdentity(settings, readFile),
    trust: await loadTrust(settings, readFile),
  }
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
