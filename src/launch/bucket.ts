/** Gives the CLI access to a bucket without a cluster. */
import { checkEndpoint, readBackupKey } from '../broker/config/object-store-config.ts'
import { openBucket } from '../broker/node/offline/bucket.ts'
import type { OpenBucket } from '../cli/backup/bucket.ts'
import { messageOf } from '../common/errors.ts'
import { silentLog } from '../runtime/log.ts'
import { createNodeDisk } from '../runtime/node/files/disk.ts'
import { readHostFile } from '../runtime/node/files/host-files.ts'
import { nodeObjectStores } from '../runtime/node/objects/stores.ts'
import { nodeRandom } from '../runtime/node/random.ts'
import { createNodeClock } from '../runtime/node/timers/clock.ts'
import { parseStoreUrl } from '../runtime/objects/object-store.ts'

function checked<T>(flag: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    throw new Error(`${flag}: ${messageOf(error)}`)
  }
}

export const openHostBucket: OpenBucket = async (options, keyFile) => {
  const { url, endpoint } = options
  checked('--from', () => parseStoreUrl(url))
  if (endpoint !== undefined) checked('--endpoint', () => checkEndpoint(endpoint))
  const key = keyFile === undefined ? null : checked('--key-file', () => readBackupKey(keyFile, readHostFile))

  const clock = createNodeClock({ keepsAlive: true })
  const world = {
    clock,
    disk: createNodeDisk(),
    random: nodeRandom,
    log: silentLog,
    objects: nodeObjectStores(clock),
  }
  return { ...openBucket(world, options, key), objects: world.objects.open(options) }
}
