/** Resolves each listener's security protocol. A mistake in the configs never downgrades a listener to PLAINTEXT. */
import { withoutListenerPrefix } from '../../coordination/configs/definition.ts'
import { type SecurityProtocol, securityProtocols, usesTls } from '../../security/security-protocol.ts'
import { configList } from './config-list.ts'
import type { Diagnostics } from './sources/config-entry.ts'

const MAP = 'listener.security.protocol.map'
const TLS_MATERIAL =
  /^ssl\.(keystore\.(location|key|certificate\.chain)|truststore\.(location|certificates))$/
const JAVA_PLUGINS = /^(ssl\.(engine\.factory\.class|provider)|security\.providers)$/

export class SecurityProtocols {
  readonly #byListener = new Map<string, SecurityProtocol>()
  readonly #diagnostics: Diagnostics

  constructor(statics: ReadonlyMap<string, string>, diagnostics: Diagnostics) {
    this.#diagnostics = diagnostics
    const { problems } = diagnostics
    for (const pair of configList(statics.get(MAP))) {
      const [, name, written] = /^([\w.-]+)\s*:\s*(\w+)$/.exec(pair.toUpperCase()) ?? []
      const protocol = securityProtocols.find((known) => known === written)
      if (name === undefined) problems.push(`${MAP}: "${pair}" is not LISTENER:PROTOCOL`)
      else if (protocol === undefined)
        problems.push(`${MAP}: ${written} is not one of ${securityProtocols.join(', ')}`)
      else if ((this.#byListener.get(name) ?? protocol) !== protocol)
        problems.push(`${MAP}: ${name} is mapped to two protocols`)
      else this.#byListener.set(name, protocol)
    }
  }

  /** An unmapped listener is a problem if the map secures any listener, because that entry may be a misspelling of it. */
  resolve(listenerName: string): SecurityProtocol {
    const name = listenerName.toUpperCase()
    const protocol = this.#lookUp(name)
    if (protocol !== undefined) return protocol
    // Entries such as SSL:SSL only repeat Kafka's default.
    if ([...this.#byListener].some(([key, value]) => value !== 'PLAINTEXT' && key !== value))
      this.#diagnostics.problems.push(`${MAP}: no security protocol is defined for listener ${name}`)
    return 'PLAINTEXT'
  }

  resolveForClients(name: string): SecurityProtocol {
    if (this.#byListener.size > 0 && this.#lookUp(name) === undefined)
      this.#diagnostics.warnings.push(`${MAP} has no entry for listener ${name}, which uses PLAINTEXT`)
    return this.resolve(name)
  }

  /** Refuses TLS configs that would not be applied. `listenerNames` are those of this node. */
  checkTlsConfigs(statics: ReadonlyMap<string, string>, listenerNames: readonly string[]): void {
    const { problems } = this.#diagnostics
    const isSecure = (name: string): boolean => usesTls(this.#lookUp(name.toUpperCase()) ?? 'PLAINTEXT')
    for (const [name, value] of statics) {
      if (value === '') continue
      const base = withoutListenerPrefix(name) ?? name
      // A prefix may name a listener of other nodes, which share the file.
      const isUsed = name === base ? listenerNames.some(isSecure) : isSecure(name.split('.')[2] ?? '')
      if (isUsed && JAVA_PLUGINS.test(base))
        problems.push(
          `${name} is not supported: Sluice uses the OpenSSL of Node.js; remove it to accept that`,
        )
      if (!isUsed && (TLS_MATERIAL.test(base) || (base === 'ssl.client.auth' && value === 'required')))
        problems.push(
          `${name} is set, but no SSL listener uses it; correct ${MAP}, or remove it to run without TLS`,
        )
    }
  }

  #lookUp(name: string): SecurityProtocol | undefined {
    return this.#byListener.get(name) ?? securityProtocols.find((protocol) => protocol === name)
  }
}
