/** Reads the small files that configure a node. Unlike `Disk`, it handles pipes and /proc, whose size is unknown. */
import { accessSync, closeSync, constants, lstatSync, openSync, readSync, realpathSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { limits } from '../../limits.ts'

/** Returns null if the file does not exist. */
export function readHostFile(path: string): Buffer | null {
  let descriptor: number
  try {
    descriptor = openSync(path, 'r')
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ENOTDIR') return null
    throw error
  }
  try {
    const buffer = Buffer.allocUnsafe(limits.configFileBytesMax + 1)
    for (let size = 0; size < buffer.length;) {
      const count = readSync(descriptor, buffer, size, buffer.length - size, null)
      if (count === 0) return Buffer.from(buffer.subarray(0, size))
      size += count
    }
    throw new Error(`it is larger than ${limits.configFileBytesMax} bytes`)
  } finally {
    closeSync(descriptor)
  }
}

/** Resolves the links of a path whose last parts need not exist. */
export function realHostPath(path: string): string {
  const absolute = resolve(path)
  try {
    return realpathSync.native(absolute)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    // Creating the file would follow the link.
    if (lstatSync(absolute, { throwIfNoEntry: false })?.isSymbolicLink())
      throw new Error(`${absolute} is a link to a missing file`)
    return join(realHostPath(dirname(absolute)), basename(absolute))
  }
}

export function isWritableDirectory(path: string): boolean {
  try {
    accessSync(`${path}/.`, constants.W_OK | constants.X_OK)
    return true
  } catch {
    return false
  }
}
