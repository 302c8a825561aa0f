/** Keeps the other users of a machine out of a directory that holds records or secrets. */
import { chmodSync, lstatSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'

const OTHERS = 0o007
const GROUP = 0o070
const STICKY = 0o1000
const SETGID_OR_GROUP_WRITE = 0o2020

/** The usual umask sets neither bit. Kubernetes' `fsGroup`, the image's volumes and `sluice init` do, to share with a group. */
export function isSharedWithGroup(mode: number): boolean {
  return (mode & SETGID_OR_GROUP_WRITE) !== 0
}

function removePermissions(path: string, mode: number, permissions: number): void {
  if ((mode & permissions) !== 0) chmodSync(path, mode & 0o7777 & ~permissions)
}

/**
 * Only the owner can change a mode, and the root of a mounted volume often belongs to root. The entries of such a directory are
 * closed instead. A directory like /tmp stays as it is, because others use it too. Throws if the file system refuses.
 */
export function restrictAccess(directory: string): void {
  const { mode, uid } = statSync(directory)
  if ((mode & STICKY) !== 0) return
  if (uid === process.geteuid?.())
    removePermissions(directory, mode, isSharedWithGroup(mode) ? OTHERS : GROUP | OTHERS)
  else restrictOwnEntries(directory)
}

function restrictOwnEntries(directory: string): void {
  const ownId = process.geteuid?.()
  for (const name of readdirSync(directory)) {
    const path = join(directory, name)
    const entry = lstatSync(path, { throwIfNoEntry: false })
    if (entry !== undefined && entry.uid === ownId && !entry.isSymbolicLink())
      removePermissions(path, entry.mode, OTHERS)
  }
}
