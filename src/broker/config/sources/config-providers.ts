/** Resolves the placeholders in a node's static configs. */
import {
  ConfigProvider,
  type Placeholder,
  type ProviderHost,
  replacePlaceholders,
} from '../../../common/config/config-providers.ts'
import { messageOf } from '../../../common/errors.ts'
import { loadRe2 } from '../../../common/packages.ts'
import { brokerDefinition } from '../../../coordination/configs/definition.ts'
import { isSupportedBrokerConfig } from '../../../coordination/configs/supported-configs.ts'
import { configList } from '../config-list.ts'
import type { ConfigEntries, ConfigEntry, ReadFile } from './config-entry.ts'

type Sources = Pick<ProviderHost, 'environment' | 'realPath'> & { readonly readFile: ReadFile }

function readValue(entries: ConfigEntries, placeholder: Placeholder, sources: Sources): string {
  const option = (name: string) => entries.get(`config.providers.${placeholder.provider}.${name}`)?.value
  const provider = new ConfigProvider(option, {
    ...sources,
    exists: (path) => sources.readFile(path) !== null,
    compileRe2: (pattern) => loadRe2().RE2JS.compile(pattern),
  })
  const lookup = provider.lookUp(placeholder)
  if (typeof lookup === 'string') return lookup

  const content = sources.readFile(lookup.file)
  if (content === null) throw new Error(`${lookup.file} does not exist`)
  return lookup.valueIn(content)
}

/** An unresolvable placeholder is a problem only in a supported config: other values are never used. */
export function resolvePlaceholders(
  entries: ConfigEntries,
  sources: Sources,
  problems: string[],
): ConfigEntries {
  const declared = configList(entries.get('config.providers')?.value)
  const resolve = ({ name, value }: ConfigEntry): string =>
    replacePlaceholders(value, (placeholder) => {
      const { text, provider } = placeholder
      try {
        if (declared.includes(provider)) return readValue(entries, placeholder, sources).trim()
        // A password may look like a placeholder, and must not reach a message.
        if (brokerDefinition(name)?.sensitive) return text
        throw new Error(`config.providers does not list "${provider}"`)
      } catch (error) {
        if (isSupportedBrokerConfig(name))
          problems.push(`${name}: cannot resolve ${text}: ${messageOf(error)}`)
        return text
      }
    })
  return new Map([...entries].map(([name, entry]) => [name, { ...entry, value: resolve(entry) }]))
}
