/**
 * An `ObjectStore` in a directory, such as a network mount that all nodes share.
 *
 * The directory must exist. Otherwise a missing mount would put the objects on the disk that they are meant to outlive.
 */

import { randomUUID } from 'node:crypto'
import { chmod, link, mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import { withBlame } from '../../../common/failures.ts'
import type { Clock } from '../../clock.ts'
import type { ByteRange, ObjectStore } from '../../objects/object-store.ts'
import { isSharedWithGroup } from '../files/restrict-access.ts'

const TIMEOUT_MS = 60_000
/** Calls that may hang in the thread pool at once. The logs need its other threads. */
const CALLS_MAX = 2
/** A crash may leave such a file. Listings show it, so that it is swept like any unreferenced object. */
const PARTIAL_SUFFIX = '.partial'

const GROUP_SHARED = 0o2020
const GROUP_SHARED_MODE = 0o2775

const isMissing = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'ENOENT'

async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, 'r')
  await directory.sync().finally(() => directory.close())
}

const renameIfAbsent: typeof rename = (from, to) => link(from, to).finally(() => rm(from))

/** A setgid directory that its group may write is meant for that group, whose members must be able to delete what is below it. */
async function inheritGroupAccess(outermost: string, innermost: string): Promise<void> {
  const { mode } = await stat(dirname(outermost))
  if ((mode & GROUP_SHARED) !== GROUP_SHARED) return
  for (let path = innermost; path.length >= outermost.length; path = dirname(path))
    await chmod(path, GROUP_SHARED_MODE)
}

/** The objects are for their owner, and for the group if `root` is shared with it. */
async function writeDurably(
  root: string,
  key: string,
  suffix: string,
  chunks: readonly Uint8Array[],
  publish: typeof rename,
): Promise<void> {
  const path = join(root, key)
  const isShared = isSharedWithGroup((await stat(root)).mode)
  const created = await mkdir(dirname(path), { recursive: true, mode: isShared ? 0o777 : 0o700 })
  // Some file systems have no modes, and the object matters more.
  if (created !== undefined) await inheritGroupAccess(created, dirname(path)).catch(() => {})
  const file = await open(path + suffix, 'w', isShared ? 0o640 : 0o600)
  try {
    for (const chunk of chunks) await file.writeFile(chunk)
    await file.datasync()
  } catch (error) {
    await rm(path + suffix, { force: true })
    throw error
  } finally {
    await file.close()
  }

  await publish(path + suffix, path)
  const outermost = dirname(created ?? path)
  for (let parent = dirname(path); parent.length > outermost.length; parent = dirname(parent))
    await syncDirectory(parent)
  await syncDirectory(outermost)
}

export class DirectoryStore implements ObjectStore {
  readonly url: string
  readonly #clock: Clock
  readonly #root: string
  readonly #waiting = new Set<() => void>()
  #callCount = 0
  #wasFound = false

  constructor(clock: Clock, root: string) {
    this.url = `file://${root}`
    this.#clock = clock
    this.#root = root
  }

  put(key: string, body: Buffer): Promise<void> {
    return this.#call(() => writeDurably(this.#root, key, PARTIAL_SUFFIX, [body], rename))
  }

  /** Like `put`, for a key that several writers may use at once. With `ifAbsent`, only the first succeeds, and the others get false. */
  putShared(key: string, chunks: readonly Uint8Array[], ifAbsent: boolean): Promise<boolean> {
    const suffix = `.${randomUUID()}${PARTIAL_SUFFIX}`
    return this.#call(() =>
      writeDurably(this.#root, key, suffix, chunks, ifAbsent ? renameIfAbsent : rename),
    ).then(
      () => true,
      (error: NodeJS.ErrnoException) =>
        error.code === 'EEXIST' && error.syscall === 'link' ? false : Promise.reject(error),
    )
  }

  get(key: string, range?: ByteRange, scratch?: Buffer): Promise<Buffer | null> {
    return this.#call(async () => {
      const file = await open(join(this.#root, key), 'r').catch((error) =>
        isMissing(error) ? null : Promise.reject(error),
      )
      if (file === null) return null
      try {
        if (range === undefined) return await file.readFile()
        const { buffer, bytesRead } = await file.read(scratch ?? Buffer.allocUnsafe(range.sizeBytes), {
          position: range.position,
        })
        return buffer.subarray(0, bytesRead)
      } finally {
        await file.close()
      }
    })
  }

  list(prefix: string): Promise<string[]> {
    return this.#call(async () => {
      const entries = await readdir(join(this.#root, prefix), { recursive: true, withFileTypes: true }).catch(
        (error) => (isMissing(error) ? [] : Promise.reject(error)),
      )
      return entries
        .filter((entry) => entry.isFile())
        .map((entry) => relative(this.#root, join(entry.parentPath, entry.name)))
    })
  }

  delete(key: string): Promise<void> {
    return this.#call(() => rm(join(this.#root, key), { force: true }))
  }

  #call<T>(work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = this.#clock.schedule(TIMEOUT_MS, () => {
        this.#waiting.delete(start)
        reject(withBlame(new Error(`${this.url} did not respond within ${TIMEOUT_MS} ms`), 'transient'))
      })
      const start = (): void => {
        this.#waiting.delete(start)
        this.#callCount++
        void this.#checkRoot()
          .then(work)
          .then(resolve, reject)
          .finally(() => {
            timer.cancel()
            this.#callCount--
            this.#waiting.values().next().value?.()
          })
      }

      if (this.#callCount < CALLS_MAX) start()
      else this.#waiting.add(start)
    })
  }

  async #checkRoot(): Promise<void> {
    await stat(this.#root).catch((error) => {
      if (!isMissing(error)) throw error
      // A directory that was there may be mounted again. One that never was is more likely misspelt.
      const absent = new Error(`The directory ${this.#root} does not exist. Create or mount it.`)
      throw withBlame(absent, this.#wasFound ? 'transient' : 'setup')
    })
    this.#wasFound = true
  }
}
