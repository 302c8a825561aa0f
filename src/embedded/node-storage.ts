/**
 * The storage of an embedded node across its restarts: in memory or in a directory.
 *
 * Both keep the written data when an incarnation ends, and block further access by the dead broker.
 */
import type { Clock } from '../runtime/clock.ts'
import { type Disk, joinPath } from '../runtime/disk.ts'
import { MemoryDisk } from '../runtime/memory-disk.ts'
import { LifeDisk } from './life-disk.ts'

/** The disk of one incarnation. */
export interface StorageLife {
  readonly disk: Disk
  /** Resolves when no operation is in flight. */
  end(): Promise<void>
}

export interface NodeStorage {
  /** The value of `log.dirs`. */
  readonly directory: string
  /** True if no operation is in flight. */
  readonly isIdle: boolean
  begin(): StorageLife
}

/** Does not track durability, because these clusters never lose power. */
export function memoryStorage(clock: Clock): NodeStorage {
  const directory = '/data'
  let underWay = 0
  const disk = new MemoryDisk({
    later(callback) {
      underWay++
      clock.endOfTurn(() => {
        underWay--
        callback()
      })
    },
    tracksDurability: false,
    wallMs: () => clock.wallMs(),
  })
  disk.makeDirectory(directory)
  return {
    directory,
    get isIdle() {
      return underWay === 0
    },
    begin: () => ({ disk, end: async () => disk.killed() }),
  }
}

/** Stores the data as a real broker would, under `parent`, which must exist. */
export function folderStorage(realDisk: Disk, folder: string, host: string): NodeStorage {
  let disk: LifeDisk | null = null
  return {
    directory: joinPath(folder, host),
    get isIdle() {
      return disk?.isIdle ?? true
    },
    begin() {
      const begun = new LifeDisk(realDisk)
      disk = begun
      return { disk: begun, end: () => begun.end() }
    },
  }
}
