/** Measures the disk's own sync latency during a test. It is a lower bound for acknowledgement latency. */
import { mkdtemp, open, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pause } from './script.ts'

const RECORD = Buffer.alloc(100)
const PAUSE_MS = 10

export class DiskWatch {
  readonly #syncs: { readonly fromMs: number; readonly toMs: number }[] = []
  #isOver = false
  #running: Promise<void> | null = null

  /** Repeatedly syncs a small file on the file system that holds the test clusters' data. */
  static start(): DiskWatch {
    const watch = new DiskWatch()
    watch.#running = watch.#run()
    return watch
  }

  /** The longest sync that overlaps the interval. */
  longestMs(fromMs: number, toMs: number): number {
    const then = this.#syncs.filter((sync) => sync.toMs > fromMs && sync.fromMs < toMs)
    return Math.max(0, ...then.map((sync) => sync.toMs - sync.fromMs))
  }

  async stop(): Promise<void> {
    this.#isOver = true
    await this.#running
  }

  async #run(): Promise<void> {
    const directory = await mkdtemp(join(tmpdir(), 'sluice-disk-watch-'))
    const file = await open(join(directory, 'synced'), 'w')
    while (!this.#isOver) {
      const fromMs = performance.now()
      await file.write(RECORD)
      await file.datasync()
      this.#syncs.push({ fromMs, toMs: performance.now() })
      await pause(PAUSE_MS)
    }
    await file.close()
    await rm(directory, { recursive: true })
  }
}
