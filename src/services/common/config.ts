/** The configs of a service, under the original's names: from properties files, then the environment, then `--set`. */

import type { ConfigDefinition } from '../../common/config/keys.ts'
import { parseProperties } from '../../common/config/properties.ts'
import { resolveUnit } from '../../common/config/units.ts'
import { configNameOf } from '../../common/config/variable-names.ts'
import { messageOf } from '../../common/errors.ts'
import { decodeText } from '../../common/text-file.ts'
import { readHostFile } from '../../runtime/node/files/host-files.ts'
import type { TlsClientOptions } from '../../runtime/tls.ts'
import { clientTlsOptions } from '../../security/tls/client-options.ts'

export interface ConfigSources {
  readonly files: readonly string[]
  readonly environment: Readonly<Record<string, string | undefined>>
  readonly overrides: readonly (readonly [string, string])[]
  readonly defaults?: readonly (readonly [string, string])[]
}

/** Ignoring one of these, or a misspelling of one, would run the service with less protection than its operator wants. */
const PROTECTIVE =
  /auth|ssl|sasl|tls|secur|\.acl|allowed\.hosts|read\.?only|(extension|initializor)\.class|^(cluster\.[^.]+\.)?mask/i
/** Variables of Confluent's images that configure the JVM. */
const JVM_VARIABLES = /^((HEAP_|JMX_|LOG4J_|JVM_PERFORMANCE_)?OPTS|JMX_.*|LOG4J_.*|CUB_.*)$/

export function readConfigFile(path: string): Buffer {
  const bytes = readHostFile(path)
  if (bytes === null) throw new Error('no such file')
  return bytes
}

function fileEntries(path: string): [string, string][] {
  try {
    return parseProperties(decodeText(readConfigFile(path))).map(({ key, value }) => [key, value])
  } catch (error) {
    throw new Error(`${path}: ${messageOf(error)}`)
  }
}

function environmentEntries(environment: ConfigSources['environment'], prefix: string): [string, string][] {
  return Object.entries(environment).flatMap(([variable, value]): [string, string][] => {
    const name = variable.slice(prefix.length)
    // Kubernetes sets PREFIX_PORT and PREFIX_SERVICE_* for a service of the same name.
    const isForeign = JVM_VARIABLES.test(name) || /^(PORT(_\d+_TCP.*)?|SERVICE_(HOST|PORT.*))$/.test(name)
    return variable.startsWith(prefix) && value !== undefined && !isForeign
      ? [[configNameOf(name), value]]
      : []
  })
}

/** Remembers which configs were read, so that the others can be reported. Errors never contain a value. */
export class ServiceConfig {
  readonly #values: ReadonlyMap<string, string>
  readonly #defaults: ReadonlyMap<string, string>
  #read = new Set<string>()
  #tlsOptions: TlsClientOptions[] = []
  /** What precedes this view's names in `#read`. */
  #prefix = ''

  /** Unlike the entries, `defaults` need not be read. */
  constructor(
    entries: Iterable<readonly [string, string]>,
    defaults: Iterable<readonly [string, string]> = [],
  ) {
    this.#values = new Map(entries)
    this.#defaults = new Map(defaults)
  }

  static load(
    { files, environment, overrides, defaults }: ConfigSources,
    environmentPrefix: string,
  ): ServiceConfig {
    return new ServiceConfig(
      [
        ...files.flatMap(fileEntries),
        ...environmentEntries(environment, environmentPrefix),
        ...overrides,
      ].map(([name, value]) => [name, resolveUnit(name, value)]),
      defaults,
    )
  }

  /** A view in which the configs that start with `prefix` also go by the rest of their name. */
  alsoWithout(prefix: string, pattern: RegExp): ServiceConfig {
    const view = new ServiceConfig([...this.#values, ...this.section(prefix, pattern)], this.#defaults)
    view.#read = this.#read
    view.#tlsOptions = this.#tlsOptions
    return view
  }

  /** A view of only the configs that start with `prefix`, by the rest of their names. */
  under(prefix: string): ServiceConfig {
    const own = [...this.#values].filter(([name]) => name.startsWith(prefix))
    const view = new ServiceConfig(own.map(([name, value]) => [name.slice(prefix.length), value]))
    view.#read = this.#read
    view.#tlsOptions = this.#tlsOptions
    view.#prefix = this.#prefix + prefix
    return view
  }

  /** The TLS options that were loaded from these configs or a view of them. The service's HTTP server reloads them. */
  get tlsOptions(): readonly TlsClientOptions[] {
    return this.#tlsOptions
  }

  /** Loads the stores that a section's `ssl.*` configs name. */
  async loadTls(section: ReadonlyMap<string, string>): Promise<TlsClientOptions> {
    const options = await clientTlsOptions(section, readHostFile)
    this.addTls(options)
    return options
  }

  addTls(options: TlsClientOptions): void {
    this.#tlsOptions.push(options)
  }

  /** The value of the first name that is set. An empty value is returned as it is. */
  text(...names: readonly string[]): string | undefined {
    for (const name of names) this.#read.add(this.#prefix + name)
    const candidates = [this.#values, this.#defaults].flatMap((values) =>
      names.map((name) => values.get(name)),
    )
    return candidates.find((value) => value !== undefined)?.trim()
  }

  /**
   * Reads one config. Only a config that was read counts as used, so read one that concerns security only where it takes effect.
   * An empty value means the default, except for a boolean or a choice.
   */
  get<Config, Name extends keyof Config & string>(
    { keys }: ConfigDefinition<Config>,
    name: Name,
    prefix = '',
  ): Config[Name] {
    const { type, choices, aliases = [], min = 0, default: preset, parse } = keys[name]
    const text = this.text(...[name, ...aliases].map((one) => prefix + one))
    const isChoice = type === 'BOOLEAN' || choices !== undefined
    if (text === undefined || (text === '' && !isChoice)) return preset as Config[Name]

    // Unlike a plugin, a service does not take Long.MAX_VALUE for "never".
    if (type === 'LONG' && (!/^-?\d{1,15}$/.test(text) || Number(text) < min))
      throw new Error(`${prefix}${name}: expected an integer of at least ${min}`)
    try {
      return parse(text)
    } catch (error) {
      throw new Error(`${prefix}${name}: ${messageOf(error)}`)
    }
  }

  getAll<Config>(definition: ConfigDefinition<Config>, prefix = ''): Config {
    const names = Object.keys(definition.keys) as (keyof Config & string)[]
    return Object.fromEntries(names.map((name) => [name, this.get(definition, name, prefix)])) as Config
  }

  /** The configs under `prefix` whose remaining name matches `pattern`, without the prefix. */
  section(prefix: string, pattern: RegExp): Map<string, string> {
    const isIn = (name: string): boolean => name.startsWith(prefix) && pattern.test(name.slice(prefix.length))
    const given = [...this.#values.keys()].filter(isIn)
    // The operator's trust store replaces the default one, whichever configs describe it.
    const hasTrustStore = given.some((name) => name.includes('ssl.truststore.'))
    const defaults = [...this.#defaults.keys()].filter(
      (name) => isIn(name) && !(hasTrustStore && name.includes('ssl.truststore.')),
    )
    const names = [...defaults, ...given]
    return new Map(names.map((name) => [name.slice(prefix.length), this.text(name) ?? '']))
  }

  /** Call after the service has read its configs. Returns the unused names, and throws if one concerns security. */
  checkUnused(): string[] {
    const unused = [...this.#values].filter(([name, value]) => value !== '' && !this.#read.has(name))
    const names = unused.map(([name]) => name)
    const protective = names.find((name) => PROTECTIVE.test(name))
    if (protective !== undefined)
      throw new Error(
        `${JSON.stringify(protective)} seems to concern security, but is unknown or has no effect with the other configs; correct or remove it`,
      )
    return names
  }
}
