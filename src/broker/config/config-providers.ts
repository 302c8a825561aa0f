/** Resolves `${provider:[path:]key}` with Kafka's built-in config providers (KIP-297, KIP-632, KIP-887, KIP-993). */

import { decodeProperties, parseProperties } from '../../common/properties.ts'
import { brokerDefinition } from '../../coordination/configs/definition.ts'
import { isSupportedBrokerConfig } from '../../coordination/configs/supported-configs.ts'
import type { ConfigEntries, ConfigEntry, Environment, ReadFile } from './config-entry.ts'
import { configList } from './config-list.ts'

const PLACEHOLDER = /\$\{([^}:]*):(?:([^}:]*):)?([^}]*)\}/g
const PACKAGE = 'org.apache.kafka.common.config.provider'

interface Host {
  readonly environment: Environment
  readonly readFile: ReadFile
}

/** Looks up `config.providers.NAME.<option>`. */
type ProviderOptions = (option: string) => string | undefined

/** An unresolvable placeholder is a problem only in a supported config: other values are never used. */
export function resolvePlaceholders(entries: ConfigEntries, host: Host, problems: string[]): ConfigEntries {
  const declared = configList(entries.get('config.providers')?.value)
  const resolve = ({ name, value }: ConfigEntry): string =>
    value.replace(PLACEHOLDER, (placeholder, provider: string, path: string | undefined, key: string) => {
      try {
        const options: ProviderOptions = (option) =>
          entries.get(`config.providers.${provider}.${option}`)?.value
        if (declared.includes(provider)) return lookUp(options, path ?? '', key, host).trim()
        // A password may look like a placeholder, and must not reach a message.
        if (brokerDefinition(name)?.sensitive) return placeholder
        throw new Error(`config.providers does not list "${provider}"`)
      } catch (error) {
        if (isSupportedBrokerConfig(name))
          problems.push(`${name}: cannot resolve ${placeholder}: ${(error as Error).message}`)
        return placeholder
      }
    })
  return new Map([...entries].map(([name, entry]) => [name, { ...entry, value: resolve(entry) }]))
}

function lookUp(options: ProviderOptions, path: string, key: string, host: Host): string {
  switch (options('class')) {
    case `${PACKAGE}.EnvVarConfigProvider`: {
      if (!new RegExp(`^(?:${options('param.allowlist.pattern') ?? '.*'})$`).test(key))
        throw new Error(`${key} does not match the provider's allowlist.pattern`)
      const value = host.environment[key]
      if (value === undefined) throw new Error(`the environment variable ${key} is not set`)
      return value
    }
    case `${PACKAGE}.FileConfigProvider`: {
      const properties = parseProperties(decodeProperties(readAllowed(options, path, host)))
      const property = properties.findLast((candidate) => candidate.key === key)
      if (property === undefined) throw new Error(`${path} has no key ${key}`)
      return property.value
    }
    case `${PACKAGE}.DirectoryConfigProvider`:
      return readAllowed(options, `${path}/${key}`, host).toString('utf8')
    default:
      throw new Error(
        `the provider's class must be ${PACKAGE}.EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider`,
      )
  }
}

function readAllowed(options: ProviderOptions, path: string, { readFile }: Host): Buffer {
  const roots = configList(options('param.allowed.paths'))
  const isUnderRoot = roots.some((root) => `${path}/`.startsWith(root.replace(/\/*$/, '/')))
  if (roots.length > 0 && (!isUnderRoot || path.split('/').includes('..')))
    throw new Error(`${path} is outside the provider's allowed.paths`)
  const content = readFile(path)
  if (content === null) throw new Error(`${path} does not exist`)
  return content
}
