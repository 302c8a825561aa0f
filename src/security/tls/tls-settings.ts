/** The `ssl.*` configs that brokers and clients share. `key-stores.ts` reads the stores that they name. */
import type { TlsProtocolOptions } from '../../runtime/tls.ts'
import { protocolOptions } from './protocol-options.ts'

/** A file in any supported format, or PEM text from the configs (KIP-651). */
export type StoreSource =
  { readonly file: string; readonly password: string | null } | { readonly text: string }

export interface TlsSettings {
  readonly keyStore: StoreSource | null
  /** For an encrypted key. Defaults to the password of the store. */
  readonly keyPassword: string | null
  readonly trustStore: StoreSource | null
  /** Whether the server's certificate must match its host name (`ssl.endpoint.identification.algorithm`). */
  readonly verifiesHostName: boolean
  readonly protocols: TlsProtocolOptions
}

export type ConfigLookup = (name: string) => string | undefined

const STORE_TYPES: readonly string[] = ['JKS', 'PKCS12', 'PEM']

/** Throws a message that names the config. */
export function parseTlsSettings(lookUp: ConfigLookup): TlsSettings {
  const list = (name: string): string[] => (lookUp(name) ?? '').split(/[\s,]+/).filter((item) => item !== '')
  const key = 'ssl.keystore.key'
  const chain = 'ssl.keystore.certificate.chain'
  const keyStore = storeSource(lookUp, 'ssl.keystore', [key, chain])
  if (lookUp(chain) && !lookUp(key)) throw new Error(`${key}: required when ${chain} is set`)
  if (lookUp(key) && !lookUp(chain)) throw new Error(`${chain}: required when ${key} is set`)
  return {
    keyStore,
    keyPassword: lookUp('ssl.key.password') || null,
    trustStore: storeSource(lookUp, 'ssl.truststore', ['ssl.truststore.certificates']),
    verifiesHostName: lookUp('ssl.endpoint.identification.algorithm')?.trim() !== '',
    protocols: protocolOptions(list('ssl.enabled.protocols'), list('ssl.cipher.suites')),
  }
}

function storeSource(lookUp: ConfigLookup, store: string, inline: readonly string[]): StoreSource | null {
  const file = lookUp(`${store}.location`)?.trim()
  const texts = inline.flatMap((name) => lookUp(name) || [])
  if (!file && texts.length === 0) return null
  const type = lookUp(`${store}.type`)?.trim().toUpperCase() || 'JKS'
  const password = lookUp(`${store}.password`) || null
  if (!STORE_TYPES.includes(type))
    throw new Error(`${store}.type: ${type} stores are not supported; use one of ${STORE_TYPES.join(', ')}`)
  if (file && texts.length > 0)
    throw new Error(`${store}.location: cannot be combined with ${inline.join(' and ')}; remove one of them`)
  if (type === 'PEM' && password !== null)
    throw new Error(
      `${store}.password: a PEM store has no password; use ssl.key.password for an encrypted key`,
    )
  return file ? { file, password } : { text: texts.join('\n') }
}
