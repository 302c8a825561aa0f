/** Resolves placeholders such as `${file:/etc/db.properties:password}`, so that secrets stay out of the config topic. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeProperties, parseProperties } from '../../../common/properties.ts'
import type { ServiceConfig } from '../../common/config.ts'
import { ConfigError, type Properties } from '../api/index.ts'
import { AllowedDirectories } from './allowed-directories.ts'
import { compilePattern } from './patterns.ts'

type Provider = (path: string, key: string) => Promise<string | undefined>

const PLACEHOLDER = /\$\{([^{}:]*):(?:([^{}]*?):)?([^{}:]*)\}/g
const CLASSES = ['FileConfigProvider', 'DirectoryConfigProvider', 'EnvVarConfigProvider']

export function isPlaceholder(text: string): boolean {
  return text !== '' && text.replace(PLACEHOLDER, '') === ''
}

function providerOf(config: ServiceConfig, name: string, fallback: AllowedDirectories): Provider {
  const prefix = `config.providers.${name}.`
  const type = config.text(`${prefix}class`)?.replace('org.apache.kafka.common.config.provider.', '') ?? ''
  if (!CLASSES.includes(type)) throw new Error(`${prefix}class: expected one of ${CLASSES.join(', ')}`)
  if (type === 'EnvVarConfigProvider') {
    const patternName = `${prefix}param.allowlist.pattern`
    const pattern = config.text(patternName)
    if (!pattern)
      throw new Error(`${patternName}: required, because connectors could read every variable otherwise`)
    const allowed = compilePattern(pattern)
    return async (_path, key) =>
      allowed.matches(key) && Object.hasOwn(process.env, key) ? process.env[key] : undefined
  }
  const paths = config.list(`${prefix}param.allowed.paths`)
  const allowed =
    paths.length === 0 ? fallback : new AllowedDirectories(paths, `${prefix}param.allowed.paths`)
  if (type === 'DirectoryConfigProvider')
    return async (path, key) => readFile(await allowed.resolve(join(path, key)), 'utf8')
  return async (path, key) =>
    parseProperties(decodeProperties(await readFile(await allowed.resolve(path)))).findLast(
      (one) => one.key === key,
    )?.value
}

export class ConfigProviders {
  readonly #providers: ReadonlyMap<string, Provider>

  constructor(config: ServiceConfig, fallback: AllowedDirectories) {
    this.#providers = new Map(
      config.list('config.providers').map((name) => [name, providerOf(config, name, fallback)]),
    )
  }

  /** `secrets` are the values that were inserted. A placeholder of an unknown provider stays, as in Kafka. */
  async resolve(stored: Properties): Promise<{ properties: Properties; secrets: string[] }> {
    const secrets: string[] = []
    const entries: [string, string][] = []
    for (const [name, text] of Object.entries(stored)) {
      const values = new Map<string, string>()
      for (const [placeholder, providerName = '', path = '', key = ''] of text.matchAll(PLACEHOLDER)) {
        const provider = this.#providers.get(providerName)
        if (provider === undefined) continue
        const value = await provider(path, key).catch((error: Error) => {
          throw new ConfigError(name, `cannot resolve ${placeholder}: ${error.message}`)
        })
        if (value === undefined)
          throw new ConfigError(name, `cannot resolve ${placeholder}: it is missing or not allowed`)
        values.set(placeholder, value)
        secrets.push(value)
      }
      entries.push([name, text.replace(PLACEHOLDER, (placeholder) => values.get(placeholder) ?? placeholder)])
    }
    return { properties: Object.fromEntries(entries), secrets }
  }
}
