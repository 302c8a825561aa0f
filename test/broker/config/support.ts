/** Runs the config loader over files in memory. */

import { loadConfig } from '../../../src/broker/config/load-config.ts'
import type { ConfigSources } from '../../../src/broker/config/sources/config-sources.ts'
import { normalizePath } from '../../../src/common/config/allowed-paths.ts'
import { encodeMetaProperties } from '../../../src/storage/directories/meta-properties.ts'

export interface Setup {
  readonly properties?: string | Buffer
  readonly environment?: Record<string, string>
  readonly overrides?: Record<string, string>
  readonly files?: Record<string, string | Buffer>
}

export function sourcesOf({
  properties,
  environment = {},
  overrides = {},
  files = {},
}: Setup): Required<ConfigSources> {
  return {
    files: properties === undefined ? [] : ['server.properties'],
    environment,
    overrides: Object.entries(overrides),
    realPath: normalizePath,
    readFile(path) {
      const content = path === 'server.properties' ? properties : files[path]
      return content === undefined ? null : Buffer.from(content)
    },
  }
}

export function accepted(setup: Setup) {
  const loaded = loadConfig(sourcesOf(setup))
  if (!loaded.ok) throw new Error(loaded.problems.join('\n'))
  return loaded
}

export function refusal(setup: Setup): string {
  const loaded = loadConfig(sourcesOf(setup))
  if (loaded.ok) throw new Error('the configuration was accepted')
  return loaded.problems.join('\n')
}

/** The files of a formatted log directory. */
export function formatted(directory: string, clusterId = 'stored-id'): Record<string, Buffer> {
  const directoryId = Buffer.alloc(16, 7).toString('base64url')
  return { [`${directory}/meta.properties`]: encodeMetaProperties({ nodeId: 1, clusterId, directoryId }) }
}
