/**
 * Temporary file systems that a test can fill or power off: ext4 on a loop device, or a tmpfs.
 *
 * They need root, and touch nothing outside their own directory.
 */
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { executeSync, tryExecuteSync } from '../../support/processes.ts'

/** Whether a power cut drops the journal or flushes it first, which persists metadata without its data. */
export type JournalFate = 'drop' | 'keep'

const UNMOUNT_ATTEMPTS = 50

/** Returns why this machine cannot create disks, or null if it can. */
export function whyNoDisks(): string | null {
  if (process.getuid?.() !== 0) return 'only root can mount file systems'
  try {
    new LoopDisk(16).remove()
    return null
  } catch (error) {
    return error instanceof Error ? error.message : String(error)
  }
}

/** Writes `bytes` repeatedly until the disk is full. */
function fillWith(file: number, bytes: Buffer): void {
  try {
    for (;;) if (writeSync(file, bytes) < bytes.length) return
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'ENOSPC')) throw error
  }
}

/** Creates a file that takes all the free space of its file system. */
export function fillDisk(path: string): void {
  const file = openSync(path, 'w')
  try {
    for (const size of [1024 * 1024, 4_096]) fillWith(file, Buffer.alloc(size))
  } finally {
    closeSync(file)
  }
}

/** An ext4 file system whose power can be cut. */
export class LoopDisk {
  readonly mountPoint: string
  readonly #directory: string
  readonly #image: string
  #cutter: string | null = null
  #isMounted = false

  constructor(sizeMiB: number) {
    this.#directory = mkdtempSync(join(tmpdir(), 'sluice-disk-'))
    this.#image = join(this.#directory, 'image')
    this.mountPoint = join(this.#directory, 'mount')
    mkdirSync(this.mountPoint)
    executeSync(['truncate', '-s', `${sizeMiB}M`, this.#image])
    executeSync(['mkfs.ext4', '-q', this.#image])
    this.mount()
  }

  mount(): void {
    executeSync(['mount', '-o', 'loop', this.#image, this.mountPoint])
    this.#isMounted = true
  }

  /** Waits for a killed process's last file handle to close. */
  unmount(): void {
    for (let attempt = 1; ; attempt++) {
      const { code, stderr } = tryExecuteSync(['umount', this.mountPoint])
      if (code === 0) break
      if (attempt === UNMOUNT_ATTEMPTS) throw new Error(`Cannot unmount ${this.mountPoint}: ${stderr}`)
      tryExecuteSync(['sleep', '0.1'])
    }
    this.#isMounted = false
  }

  /** Fails all further I/O and discards unsynced data. `others` lose power at the same moment. */
  cutPower(journal: JournalFate, others: readonly LoopDisk[] = []): void {
    this.#cutter ??= this.#compileCutter()
    executeSync([this.#cutter, journal, this.mountPoint, ...others.map((disk) => disk.mountPoint)])
  }

  remove(): void {
    if (this.#isMounted) this.unmount()
    rmSync(this.#directory, { recursive: true, force: true })
  }

  #compileCutter(): string {
    const program = join(this.#directory, 'power-cut')
    executeSync(['cc', '-std=gnu23', '-O1', '-o', program, join(import.meta.dirname, 'power-cut.c')])
    return program
  }
}

/** A small in-memory file system. */
export class SmallDisk {
  readonly mountPoint: string

  constructor(sizeMiB: number) {
    this.mountPoint = mkdtempSync(join(tmpdir(), 'sluice-small-'))
    executeSync(['mount', '-t', 'tmpfs', '-o', `size=${sizeMiB}m`, 'tmpfs', this.mountPoint])
  }

  remove(): void {
    executeSync(['umount', this.mountPoint])
    rmSync(this.mountPoint, { recursive: true, force: true })
  }
}
