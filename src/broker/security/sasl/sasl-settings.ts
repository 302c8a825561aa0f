/** The SASL configs of a listener. `listener.name.LISTENER.MECHANISM.*` overrides `listener.name.LISTENER.*`, which overrides the rest. */
import { brokerDefinition } from '../../../coordination/configs/definition.ts'
import {
  JAAS_FILE_CONFIG,
  type JaasFile,
  type Login,
  loginFromConfig,
  loginModuleOf,
} from '../../../security/sasl/login-modules.ts'
import type { Setting } from '../../../security/sasl/plugin-classes.ts'
import {
  parseSaslMechanism,
  type SaslMechanism,
  saslMechanisms,
} from '../../../security/sasl/sasl-options.ts'
import { configList } from '../../config/config-list.ts'

type Statics = ReadonlyMap<string, string>

function firstSetting(statics: Statics, prefixes: readonly string[], config: string): Setting | undefined {
  return prefixes
    .map((prefix) => ({ name: prefix + config, value: statics.get(prefix + config)?.trim() ?? '' }))
    .find(({ value }) => value !== '')
}

function listenerPrefix(listener: string): string {
  return `listener.name.${listener.toLowerCase()}.`
}

export function enabledMechanisms(statics: Statics, listener: string): SaslMechanism[] {
  const setting = firstSetting(statics, [listenerPrefix(listener), ''], 'sasl.enabled.mechanisms')
  const names = configList(setting?.value)
  if (setting === undefined || names.length === 0)
    throw new Error(
      `sasl.enabled.mechanisms: listener ${listener} uses SASL, and Kafka's default, GSSAPI (Kerberos), is not supported; set it to one or more of ${saslMechanisms.join(', ')}`,
    )
  return [...new Set(names.map((name) => parseSaslMechanism(setting.name, name)))]
}

/** The configs of one mechanism on one listener. */
export class MechanismSettings {
  readonly listener: string
  readonly mechanism: SaslMechanism
  /** The most specific prefix. */
  readonly prefix: string
  readonly #statics: Statics
  readonly #jaasFile: JaasFile | null

  constructor(statics: Statics, jaasFile: JaasFile | null, listener: string, mechanism: SaslMechanism) {
    this.listener = listener
    this.mechanism = mechanism
    this.prefix = `${listenerPrefix(listener)}${mechanism.toLowerCase()}.`
    this.#statics = statics
    this.#jaasFile = jaasFile
  }

  readonly get = (config: string): Setting | undefined =>
    firstSetting(this.#statics, [this.prefix, listenerPrefix(this.listener), ''], config)

  /** All mechanisms that the listener enables. */
  get listenerMechanisms(): readonly string[] {
    return enabledMechanisms(this.#statics, this.listener)
  }

  /** Falls back to Kafka's default. */
  integer(config: string, min: number): number {
    const { name, value } = this.get(config) ?? {
      name: config,
      value: brokerDefinition(config)?.default ?? '',
    }
    if (/^\d{1,9}$/.test(value) && Number(value) >= min) return Number(value)
    throw new Error(`${name}: ${JSON.stringify(value)} is not an integer from ${min} to 999999999`)
  }

  /** Kafka ignores a `sasl.jaas.config` without the mechanism's prefix, so that one never overrides the file. */
  login(): Login | null {
    const setting = this.get('sasl.jaas.config')
    if (!setting?.name.startsWith(this.prefix)) {
      const sections = [`${this.listener.toLowerCase()}.KafkaServer`, 'KafkaServer']
      const login = this.#jaasFile?.login(sections, this.mechanism) ?? null
      if (login !== null || !setting?.value.includes(loginModuleOf(this.mechanism))) return login
    }
    return loginFromConfig(setting.name, setting.value, this.mechanism)
  }

  /** `purpose` completes "needs a login module …". */
  requireLogin(purpose: string): Login {
    const login = this.login()
    if (login !== null) return login
    throw new Error(
      `Listener ${this.listener} needs a ${loginModuleOf(this.mechanism)} ${purpose}; set ${this.prefix}sasl.jaas.config, or add it to the KafkaServer section of the file in ${JAAS_FILE_CONFIG}`,
    )
  }
}
