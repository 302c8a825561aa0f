/** Resolves the placeholders in connector configs, so that secrets stay out of the config topic. */

import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import {
  ConfigProvider,
  type Placeholder,
  type ProviderHost,
  placeholdersIn,
  replacePlaceholders,
} from '../../../common/config/config-providers.ts'
import { defineConfig, key, type Properties } from '../../../common/config/keys.ts'
import { messageOf } from '../../../common/errors.ts'
import { realHostPath } from '../../../runtime/node/files/host-files.ts'
import type { ServiceConfig } from '../../common/config.ts'
import { ConfigError } from '../api/errors.ts'
import { type FileRules, type FileUse, refuseProtected } from './allowed-directories.ts'
import { compilePattern } from './patterns.ts'

export const PROVIDERS_CONFIG = defineConfig(
  {
    'config.providers': key.list({
      doc: 'Names of the providers that resolve placeholders in configs.',
      default: [],
    }),
  },
  {
    families: {
      'config.providers.NAME.class':
        '`EnvVarConfigProvider`, `FileConfigProvider` or `DirectoryConfigProvider`.',
      'config.providers.NAME.param.allowlist.pattern':
        'The variables that may be read. `EnvVarConfigProvider` requires it.',
      'config.providers.NAME.param.allowed.paths':
        'The paths that may be read. On a worker, the default is `allowed.directories`.',
    },
  },
)

const HOST: ProviderHost = {
  environment: process.env,
  realPath: realHostPath,
  exists: existsSync,
  compileRe2: compilePattern,
}

function createProvider(config: ServiceConfig, name: string, directories: readonly string[]): Provider {
  const prefix = `config.providers.${name}`
  const option = (own: string): string | undefined => config.text(`${prefix}.${own}`) ?? undefined
  let provider: ConfigProvider
  try {
    provider = new ConfigProvider(option, HOST, directories)
  } catch (error) {
    throw new ConfigError(prefix, messageOf(error))
  }
  if (provider.type === 'EnvVarConfigProvider' && !option('param.allowlist.pattern'))
    throw new ConfigError(
      `${prefix}.param.allowlist.pattern`,
      'required, because connectors could read every variable otherwise',
    )
  return { provider, use: option('param.allowed.paths') ? 'key-store' : 'data' }
}

interface Provider {
  readonly provider: ConfigProvider
  /** It may read a key only from paths that the operator has chosen for it. */
  readonly use: FileUse
}

async function readValue(
  { provider, use }: Provider,
  name: string,
  placeholder: Placeholder,
  files: FileRules | null,
): Promise<string> {
  try {
    const lookup = provider.lookUp(placeholder)
    if (typeof lookup === 'string') return lookup
    if (files !== null) refuseProtected(lookup.file, use, files)
    return lookup.valueIn(await readFile(lookup.file))
  } catch (error) {
    throw new ConfigError(name, `cannot resolve ${placeholder.text}: ${messageOf(error)}`)
  }
}

export class ConfigProviders {
  readonly #providers: ReadonlyMap<string, Provider>
  readonly #files: FileRules | null

  /** A provider without `allowed.paths` may read the files in the allowed directories. Null allows every file. */
  constructor(config: ServiceConfig, files: FileRules | null) {
    this.#files = files
    this.#providers = new Map(
      config
        .get(PROVIDERS_CONFIG, 'config.providers')
        .map((name) => [name, createProvider(config, name, files?.directories ?? ['/'])]),
    )
  }

  /** `secrets` are the values that were inserted. A placeholder of an unknown provider stays, as in Kafka. */
  async resolve(stored: Properties): Promise<{ properties: Properties; secrets: string[] }> {
    const values = new Map<string, string>()
    for (const [name, text] of Object.entries(stored))
      for (const placeholder of placeholdersIn(text)) {
        const provider = this.#providers.get(placeholder.provider)
        if (provider !== undefined)
          values.set(placeholder.text, await readValue(provider, name, placeholder, this.#files))
      }

    const insert = ({ text }: Placeholder): string => values.get(text) ?? text
    const entries = Object.entries(stored).map(([name, text]) => [name, replacePlaceholders(text, insert)])
    return { properties: Object.fromEntries(entries), secrets: [...values.values()] }
  }
}
