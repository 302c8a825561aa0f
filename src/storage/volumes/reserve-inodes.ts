/**
 * Empty files that only occupy inodes, so that the node can still create its lock, its vote and its checkpoints after
 * another program has used up the rest.
 *
 * They lie in the log directory itself, because Kafka refuses to start with a subdirectory that is not a partition.
 */
import { type Disk, joinPath } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import { catchDiskError } from '../disk-errors.ts'

export class ReserveInodes {
  readonly #disk: Disk
  readonly #directoryPath: string
  /** The files with a lower index were created or found by this process. */
  #knownCount = 0

  constructor(disk: Disk, directoryPath: string) {
    this.#disk = disk
    this.#directoryPath = directoryPath
  }

  /** Creates the missing files. After a failure, the next call continues. */
  fill(): void {
    catchDiskError(() => {
      for (; this.#knownCount < limits.reserveInodes; this.#knownCount++)
        this.#disk.open(this.#pathOf(this.#knownCount), 'create').close()
    })
  }

  /** Frees one inode, but none of the first `keptCount`. At startup, it finds the files of the previous process. */
  freeOne(keptCount: number): boolean {
    let hasFreed = false
    catchDiskError(() => {
      for (let index = limits.reserveInodes - 1; index >= keptCount && !hasFreed; index--) {
        if (this.#disk.status(this.#pathOf(index)) === null) continue
        this.#disk.remove(this.#pathOf(index))
        this.#knownCount = Math.min(this.#knownCount, index)
        hasFreed = true
      }
    })
    return hasFreed
  }

  #pathOf(index: number): string {
    return joinPath(this.#directoryPath, `.reserved-inode.${index}`)
  }
}
