/** The production `ObjectStores`. An implementation is loaded with its first call. */
import type { Clock } from '../../clock.ts'
import {
  type ObjectStore,
  type ObjectStoreOptions,
  type ObjectStores,
  parseStoreUrl,
} from '../../objects/object-store.ts'
import { WorkerThread } from './thread.ts'

const threads = new Map<string, WorkerThread>()

function threadOf(program: URL): WorkerThread {
  const thread = threads.get(program.href) ?? new WorkerThread(program)
  threads.set(program.href, thread)
  return thread
}

async function load(clock: Clock, options: ObjectStoreOptions): Promise<ObjectStore> {
  const location = parseStoreUrl(options.url)
  if (location.kind === 's3')
    return await (await import('./s3-store.ts')).openS3Store(clock, location, options)
  return new (await import('./directory-store.ts')).DirectoryStore(clock, location.path)
}

export function nodeObjectStores(clock: Clock): ObjectStores {
  return {
    threadOf,
    open(options) {
      let loaded: ObjectStore | null = null
      const store = async (): Promise<ObjectStore> => {
        loaded ??= await load(clock, options)
        return loaded
      }
      return {
        url: options.url,
        put: async (key, body) => (await store()).put(key, body),
        get: async (key, range, scratch) => (await store()).get(key, range, scratch),
        list: async (prefix) => (await store()).list(prefix),
        delete: async (key) => (await store()).delete(key),
      }
    },
  }
}
