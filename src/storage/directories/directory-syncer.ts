/**
 * Coalesces syncs of one directory, so that creating a thousand partitions does not sync their parent a
 * thousand times.
 *
 * A request that arrives during a sync waits for the next one, because the sync in flight may not cover it.
 */
import type { Disk, DiskError } from '../../runtime/disk.ts'

type Done = (error: DiskError | null) => void

export class DirectorySyncer {
  readonly #disk: Disk
  readonly #path: string
  #waiting: Done[] = []
  #isSyncing = false

  constructor(disk: Disk, path: string) {
    this.#disk = disk
    this.#path = path
  }

  /** `done` runs after a sync that started after this call. */
  request(done: Done): void {
    this.#waiting.push(done)
    if (!this.#isSyncing) this.#start()
  }

  #start(): void {
    const callbacks = this.#waiting
    this.#waiting = []
    this.#isSyncing = true
    this.#disk.syncDirectory(this.#path, (error) => {
      this.#isSyncing = false
      if (this.#waiting.length > 0) this.#start()
      for (const done of callbacks) done(error)
    })
  }
}
