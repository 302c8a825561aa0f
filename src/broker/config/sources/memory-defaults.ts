/** Lowers the defaults of the configs that size a buffer, in a container with little memory. */
import { type ContainerLimits, limits, memoryBudget } from '../../../runtime/limits.ts'
import type { ConfigEntries } from './config-entry.ts'

const REMOTE_CACHE_BYTES = 128 * 1024 * 1024

export function withMemoryDefaults(entries: ConfigEntries, container: ContainerLimits): ConfigEntries {
  const result = new Map(entries)
  const lower = (name: string, defaultBytes: number): void => {
    const bytes = memoryBudget(container, limits.memoryForCacheShare, defaultBytes)
    if (bytes < defaultBytes && !entries.has(name))
      result.set(name, { name, value: String(bytes), origin: "the container's memory limit" })
  }

  lower('log.cleaner.dedupe.buffer.size', limits.compactionMapBytes)
  if (entries.get('remote.log.storage.system.enable')?.value.toLowerCase() === 'true')
    lower('remote.log.cache.bytes', REMOTE_CACHE_BYTES)
  return result
}
