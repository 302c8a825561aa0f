/**
 * Unlinks files and directories at once, and frees their space off the event loop.
 *
 * The kernel frees the space when the last descriptor closes. That takes up to a second per GiB, and with
 * discard enabled even a small file waits behind the others. So the file is held open during the unlink and
 * then closed in the thread pool, one file at a time because syncs share that pool. If no descriptor is
 * available, the unlink blocks the event loop instead.
 */
import fs from 'node:fs'
import { limits } from '../../limits.ts'
import { descriptorsMax } from '../process/descriptors.ts'

export class FileRemoval {
  /** Descriptors of unlinked files that wait to be closed. */
  readonly #held: number[] = []
  #isFreeing = false

  /** A missing path is not an error. */
  remove(path: string, { recursive }: { readonly recursive: boolean }): void {
    this.#whileHeld(path, () => fs.rmSync(path, { force: true, recursive }))
  }

  /** A file that the rename replaces is freed in the same way. */
  rename(from: string, to: string): void {
    this.#whileHeld(to, () => fs.renameSync(from, to))
  }

  #whileHeld(path: string, unlink: () => void): void {
    try {
      this.#hold(path)
      unlink()
    } finally {
      this.#freeNext()
    }
  }

  #hold(path: string): void {
    // Do not follow symbolic links.
    const status = fs.lstatSync(path, { throwIfNoEntry: false })
    const isDirectory = status?.isDirectory() === true
    if (isDirectory) for (const name of fs.readdirSync(path)) this.#hold(`${path}/${name}`)
    if ((!isDirectory && !status?.isFile()) || status.blocks === 0) return
    if (this.#held.length >= descriptorsMax() * limits.descriptorsForRemovedFilesShare) return
    try {
      this.#held.push(fs.openSync(path, 'r'))
    } catch {
      // The unlink still works, but blocks.
    }
  }

  #freeNext(): void {
    if (this.#isFreeing) return
    const descriptor = this.#held.shift()
    if (descriptor === undefined) return
    this.#isFreeing = true
    fs.close(descriptor, () => {
      this.#isFreeing = false
      this.#freeNext()
    })
  }
}
