/** Resolves each listener's security protocol. A mistake in the configs never downgrades a listener to PLAINTEXT. */
import { withoutListenerPrefix } from '../../coordination/configs/definition.ts'
import type { Diagnostics } from './config-entry.ts'
import { configList } from './config-list.ts'

const MAP = 'listener.security.protocol.map'
const PROTOCOLS: readonly string[] = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']
const TLS_MATERIAL =
  /^ssl\.(keystore\.(location|key|certificate\.chain)|truststore\.(location|certificates))$/
const TLS_RESTRICTIONS = /^(ssl\.(cipher\.suites|engine\.factory\.class|provider)|security\.providers)$/

export class SecurityProtocols {
  readonly #byListener = new Map<string, string>()
  readonly #diagnostics: Diagnostics

  constructor(statics: ReadonlyMap<string, string>, diagnostics: Diagnostics) {
    this.#diagnostics = diagnostics
    const { problems } = diagnostics
    for (const pair of configList(statics.get(MAP))) {
      const [, name, protocol = ''] = /^([\w.-]+)\s*:\s*(\w+)$/.exec(pair.toUpperCase()) ?? []
      if (name === undefined) problems.push(`${MAP}: "${pair}" is not LISTENER:PROTOCOL`)
      else if (!PROTOCOLS.includes(protocol))
        problems.push(`${MAP}: ${protocol} is not one of ${PROTOCOLS.join(', ')}`)
      else if ((this.#byListener.get(name) ?? protocol) !== protocol)
        problems.push(`${MAP}: ${name} is mapped to two protocols`)
      else this.#byListener.set(name, protocol)
    }
  }

  /** An unmapped listener is a problem if the map secures any listener, because that entry may be a misspelling of it. */
  resolve(listenerName: string): string {
    const name = listenerName.toUpperCase()
    const protocol = this.#lookUp(name)
    if (protocol !== undefined) return protocol
    // Entries such as SSL:SSL only repeat Kafka's default.
    if ([...this.#byListener].some(([key, value]) => value !== 'PLAINTEXT' && key !== value))
      this.#diagnostics.problems.push(`${MAP}: no security protocol is defined for listener ${name}`)
    return 'PLAINTEXT'
  }

  /** Client listeners support only PLAINTEXT. */
  requirePlaintext(name: string): void {
    const protocol = this.resolve(name)
    if (protocol !== 'PLAINTEXT')
      this.#diagnostics.problems.push(
        `listeners: ${name} uses ${protocol}, but client listeners support only PLAINTEXT`,
      )
    if (this.#byListener.size > 0 && this.#lookUp(name) === undefined)
      this.#diagnostics.warnings.push(`${MAP} has no entry for listener ${name}, which uses PLAINTEXT`)
  }

  /** Refuses TLS configs that would not be applied. Only the controller listener can use TLS. */
  checkTlsConfigs(statics: ReadonlyMap<string, string>, controllerListener: string): void {
    const { problems } = this.#diagnostics
    const usesTls = this.#lookUp(controllerListener.toUpperCase()) === 'SSL'
    const prefix = `listener.name.${controllerListener.toLowerCase()}.`
    for (const [name, value] of statics) {
      if (value === '') continue
      const base = withoutListenerPrefix(name) ?? name
      if (usesTls && (name === base || name === prefix + base)) {
        if (restrictsTls(base, value))
          problems.push(
            `${name} is not supported: the quorum accepts TLS 1.2 and 1.3 with Node.js's ciphers; remove it to accept that`,
          )
      } else if (TLS_MATERIAL.test(base) || (base === 'ssl.client.auth' && value === 'required')) {
        problems.push(
          `${name} is set, but no SSL listener uses it; correct ${MAP}, or remove it to run without TLS`,
        )
      }
    }
  }

  #lookUp(name: string): string | undefined {
    return this.#byListener.get(name) ?? PROTOCOLS.find((protocol) => protocol === name)
  }
}

function restrictsTls(name: string, value: string): boolean {
  return name === 'ssl.enabled.protocols'
    ? !configList(value).includes('TLSv1.2')
    : TLS_RESTRICTIONS.test(name)
}
