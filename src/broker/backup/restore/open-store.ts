/** Opens the backups in an object store, with their key if they are encrypted. */
import type { ObjectStoreOptions } from '../../../runtime/objects/object-store.ts'
import type { World } from '../../../runtime/world.ts'
import { ObjectCipher } from '../../../security/object-cipher.ts'
import { BackupStore } from '../../../storage/backup/backup-store.ts'
import { openThreadStore } from '../../object-store/thread-store.ts'

export function openBackupStore(
  { objects, random }: Pick<World, 'objects' | 'random'>,
  options: ObjectStoreOptions,
  key: Buffer | null,
): BackupStore {
  if (objects === undefined) throw new Error('object.store.url is set, but this process has no object stores')
  const cipher = key === null ? null : new ObjectCipher(key, random)
  if (objects.threadOf === undefined) return new BackupStore(objects.open(options), cipher)

  const threaded = openThreadStore(objects.threadOf, { options, key: key?.toString('base64') })
  return new BackupStore(threaded.objects, cipher, threaded.transfers)
}
