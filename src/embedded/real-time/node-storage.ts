/**
 * The storage of an embedded node across its restarts: in memory or in a directory.
 *
 * Both keep the written data when an incarnation ends, and block further access by the dead broker.
 */
import type { Clock } from '../../runtime/clock.ts'
import { type Disk, joinPath } from '../../runtime/disk.ts'
import { MemoryDisk } from '../../runtime/memory/memory-disk.ts'
import { IncarnationDisk } from './incarnation-disk.ts'

/** The disk of one incarnation. */
export interface IncarnationStorage {
  readonly disk: Disk
  /** Resolves when no operation is in flight. */
  end(): Promise<void>
}

export interface NodeStorage {
  /** The value of `log.dirs`. */
  readonly directory: string
  /** True if no operation is in flight. */
  readonly isIdle: boolean
  begin(): IncarnationStorage
}

/** Does not track durability, because these clusters never lose power. */
export function memoryStorage(clock: Clock): NodeStorage {
  const directory = '/data'
  let inFlight = 0
  const disk = new MemoryDisk({
    later(callback) {
      inFlight++
      clock.endOfTurn(() => {
        inFlight--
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
      return inFlight === 0
    },
    begin: () => ({ disk, end: async () => disk.killed() }),
  }
}

/** Stores the data as a real broker would, under `parent`, which must exist. */
export function directoryStorage(realDisk: Disk, parent: string, host: string): NodeStorage {
  let disk: IncarnationDisk | null = null
  return {
    directory: joinPath(parent, host),
    get isIdle() {
      return disk?.isIdle ?? true
    },
    begin() {
      const current = new IncarnationDisk(realDisk)
      disk = current
      return { disk: current, end: () => current.end() }
    },
  }
}
