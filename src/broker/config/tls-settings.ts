/** A listener's `ssl.*` configs. `listener.name.NAME.ssl.*` takes precedence over the config without a prefix. */

import { messageOf } from '../../common/errors.ts'
import { staticDefault } from '../../coordination/configs/supported-configs.ts'
import type { ClientAuth } from '../../runtime/tls.ts'
import type { SecurityProtocol } from '../../security/security-protocol.ts'
import { parseTlsSettings, type TlsSettings } from '../../security/tls/tls-settings.ts'
import type { Parsed } from './endpoints.ts'

export interface ListenerTlsSettings extends TlsSettings {
  readonly clientAuth: ClientAuth
  readonly principalMappingRules: string
  readonly allowsDnChanges: boolean
  readonly allowsSanChanges: boolean
}

type Configs = Pick<ReadonlyMap<string, string>, 'get'>

export function listenerPrefix(listenerName: string): string {
  return `listener.name.${listenerName.toLowerCase()}.`
}

/** `use` is the protocol of a client listener. TLS in the quorum is always mutual. */
export function tlsSettings(
  configs: Configs,
  listenerName: string,
  use: SecurityProtocol | 'quorum',
): Parsed<ListenerTlsSettings> {
  const own = (name: string): string | undefined => configs.get(listenerPrefix(listenerName) + name)
  const lookUp = (name: string): string | undefined => own(name) ?? configs.get(name)
  const isTrue = (name: string): boolean => lookUp(name)?.trim().toLowerCase() === 'true'
  try {
    const settings = parseTlsSettings(lookUp)
    // A SASL_SSL listener asks for certificates only if its own config says so (KIP-684).
    const written = (use === 'SASL_SSL' ? own : lookUp)('ssl.client.auth')
    const clientAuth = use === 'quorum' ? 'required' : clientAuthOf(written)
    if (settings.keyStore === null)
      throw new Error('ssl.keystore.location: SSL needs a key and a certificate')
    // Java would trust every public authority, so that anyone could buy a client certificate.
    if (clientAuth !== 'none' && settings.trustStore === null)
      throw new Error('ssl.truststore.location: mutual TLS requires a trust store')
    const value = {
      ...settings,
      clientAuth,
      principalMappingRules:
        lookUp('ssl.principal.mapping.rules') ?? staticDefault('ssl.principal.mapping.rules'),
      allowsDnChanges: isTrue('ssl.allow.dn.changes'),
      allowsSanChanges: isTrue('ssl.allow.san.changes'),
    }
    return { ok: true, value }
  } catch (error) {
    return { ok: false, message: `${messageOf(error)} (listener ${listenerName})` }
  }
}

function clientAuthOf(text: string | undefined): ClientAuth {
  const value = text?.trim().toLowerCase() ?? staticDefault('ssl.client.auth')
  if (value === 'required' || value === 'requested' || value === 'none') return value
  throw new Error(`ssl.client.auth: "${text}" is not one of required, requested, none`)
}
