/** An instance's state on disk: `STATE_DIR/APPLICATION/SLOT/STORE/PARTITION`. Each instance on a machine locks the first free slot. */

import { createHash, randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import { lockByKernel } from '../../runtime/node/files/kernel-lock.ts'
import { restrictAccess } from '../../runtime/node/files/restrict-access.ts'
import { StateError, TopologyError } from '../errors.ts'
import type { StateDirectory, StorePartitionId } from '../state/state-directory.ts'
import { loadRocksDb, RocksBackend } from './rocksdb-backend.ts'

const SLOTS_MAX = 256
const PRIVATE = 0o770

/** On a file system that ignores case, as on macOS, the stores `Counts` and `counts` would share their files. */
function requireOwnDirectory(path: string): string {
  if (!existsSync(path) || readdirSync(dirname(path)).includes(basename(path))) return path
  throw new TopologyError(
    `The file system ignores case, so ${path} holds the state of another store or application. Rename one of them, or remove the directory if it is no longer used.`,
  )
}

function lockSlot(root: string): { readonly path: string; release(): void } {
  mkdirSync(root, { recursive: true, mode: PRIVATE })
  try {
    restrictAccess(root)
  } catch (error) {
    // A mount without modes is as private as its operator has made it.
    if (!['EPERM', 'ENOTSUP'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
  }

  for (let slot = 0; slot < SLOTS_MAX; slot++) {
    const path = join(root, String(slot))
    mkdirSync(path, { recursive: true, mode: PRIVATE })
    const lock = lockByKernel(path)
    if (lock.status === 'locked') return { path, release: lock.release }
    if (lock.status === 'unavailable') throw new StateError(`Cannot lock ${path}: ${lock.reason}`)
  }
  throw new StateError(`${SLOTS_MAX} instances already use ${root}`)
}

/** The host and the path count too, so that instances with copies of one directory do not fence each other. */
function instanceIdOf(path: string): string {
  const file = join(path, 'instance-id')
  if (!readdirSync(path).includes('instance-id')) writeFileSync(file, randomUUID())
  return createHash('sha256')
    .update(`${readFileSync(file)} ${hostname()} ${path}`)
    .digest('hex')
    .slice(0, 24)
}

function directoriesIn(path: string): string[] {
  return readdirSync(path, { withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? [entry.name] : [],
  )
}

export async function openStateDirectory(
  stateDir: string,
  applicationId: string,
  onDiscard: (id: StorePartitionId, reason: string) => void,
): Promise<StateDirectory> {
  const binding = await loadRocksDb()
  const { path, release } = lockSlot(requireOwnDirectory(resolve(stateDir, applicationId)))
  const pathOf = ({ store, partition }: StorePartitionId): string =>
    join(requireOwnDirectory(join(path, store)), String(partition))
  return {
    instanceId: instanceIdOf(path),
    list() {
      // The directory may have been deleted to force a restore.
      mkdirSync(path, { recursive: true, mode: PRIVATE })
      return directoriesIn(path).flatMap((store) =>
        directoriesIn(join(path, store))
          .filter((name) => /^\d+$/.test(name))
          .map((name) => ({ store, partition: Number(name) })),
      )
    },
    open: (id) => new RocksBackend(binding, pathOf(id), (reason) => onDiscard(id, reason)),
    remove: (id) => rmSync(pathOf(id), { recursive: true, force: true }),
    close: release,
  }
}
