/**
 * A listener's `ssl.*` configs, by the rules of Kafka's PEM stores (KIP-651). `listener.name.NAME.ssl.*` takes precedence.
 * The files are read by `tls-material.ts`.
 */
import { brokerDefinition } from '../../coordination/configs/definition.ts'
import type { Parsed } from './endpoints.ts'

export type PemSource = { readonly file: string } | { readonly text: string }

export interface TlsSettings {
  /** The key and the chain may be in the same file. */
  readonly key: PemSource
  readonly certificateChain: PemSource
  /** For an encrypted key. */
  readonly keyPassword: string | null
  /** The trust store, if configured. */
  readonly authorities: PemSource | null
  readonly clientAuth: 'required' | 'requested' | 'none'
  /** Whether the server's certificate must match its host name (`ssl.endpoint.identification.algorithm`). */
  readonly verifiesHostName: boolean
}

type Lookup = (name: string) => string | null

export function tlsSettings(statics: ReadonlyMap<string, string>, listenerName: string): Parsed<TlsSettings> {
  const prefix = `listener.name.${listenerName.toLowerCase()}.`
  const written = (name: string): string | undefined => statics.get(prefix + name) ?? statics.get(name)
  const of: Lookup = (name) => written(name) ?? brokerDefinition(name)?.default ?? null
  const problem = storeProblem(of, 'key') ?? storeProblem(of, 'trust') ?? keyProblem(of)
  if (problem !== null) return { ok: false, message: problem }
  const location = of('ssl.keystore.location')
  const clientAuth = of('ssl.client.auth')
  return {
    ok: true,
    value: {
      key: sourceOf(location, of('ssl.keystore.key')),
      certificateChain: sourceOf(location, of('ssl.keystore.certificate.chain')),
      keyPassword: of('ssl.key.password'),
      authorities: authoritiesOf(of),
      clientAuth: clientAuth === 'required' || clientAuth === 'requested' ? clientAuth : 'none',
      verifiesHostName: of('ssl.endpoint.identification.algorithm') !== '',
    },
  }
}

function sourceOf(location: string | null, text: string | null): PemSource {
  return location === null ? { text: text ?? '' } : { file: location }
}

function authoritiesOf(of: Lookup): PemSource | null {
  const location = of('ssl.truststore.location')
  const text = of('ssl.truststore.certificates')
  return location === null && text === null ? null : sourceOf(location, text)
}

/** A store must be PEM, either in a file or inline, and has no password. */
function storeProblem(of: Lookup, store: 'key' | 'trust'): string | null {
  const name = `ssl.${store}store`
  const inline = store === 'key' ? [`${name}.key`, `${name}.certificate.chain`] : [`${name}.certificates`]
  const location = of(`${name}.location`)
  const isInline = inline.some((config) => of(config) !== null)
  if (location === null && !isInline) return null
  const type = of(`${name}.type`)
  if (type !== 'PEM')
    return `${name}.type: ${type} stores are not supported; convert the store to PEM and set ${name}.type=PEM`
  if (location !== null && isInline)
    return `${name}.location: cannot be combined with ${inline.join(' and ')}; remove one of them`
  if (of(`${name}.password`) !== null)
    return `${name}.password: a PEM store has no password; use ssl.key.password for an encrypted key`
  return null
}

function keyProblem(of: Lookup): string | null {
  if (of('ssl.keystore.location') !== null) return null
  const [key, chain] = [of('ssl.keystore.key'), of('ssl.keystore.certificate.chain')]
  if (key === null && chain === null)
    return 'ssl.keystore.location: SSL needs a key and a certificate, as PEM (ssl.keystore.type=PEM)'
  if (key === null) return 'ssl.keystore.key: required when ssl.keystore.certificate.chain is set'
  if (chain === null) return 'ssl.keystore.certificate.chain: required when ssl.keystore.key is set'
  return null
}
