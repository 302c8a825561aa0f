/** The settings of a listener together with the content of its store files at one moment. */
import { type Disk, DiskError } from '../../../runtime/disk.ts'
import { limits } from '../../../runtime/limits.ts'
import { readSmallFile } from '../../../storage/atomic-file.ts'
import type { ListenerTlsSettings } from '../../config/tls-settings.ts'

type Content = Buffer | Error | null

/** Compares content, because a swapped symlink or a copy that keeps its time need not change a file's status. */
export class StoreSnapshot {
  readonly settings: ListenerTlsSettings
  readonly #files = new Map<string, Content>()

  constructor(disk: Disk, settings: ListenerTlsSettings) {
    this.settings = settings
    for (const source of [settings.keyStore, settings.trustStore])
      if (source !== null && 'file' in source) this.#files.set(source.file, read(disk, source.file))
  }

  readonly readFile = (path: string): Buffer | null => {
    const content = this.#files.get(path) ?? null
    if (content instanceof Error) throw content
    return content
  }

  equals(other: StoreSnapshot): boolean {
    return (
      this.settings === other.settings &&
      [...this.#files].every(([path, content]) => isSame(content, other.#files.get(path) ?? null))
    )
  }
}

function read(disk: Disk, path: string): Content {
  try {
    const status = disk.status(path)
    // Opening a pipe would block the event loop.
    if (status !== null && status.kind !== 'file') return new Error('it is not a regular file')
    if (status !== null && status.sizeBytes > limits.configFileBytesMax)
      return new Error(`it is larger than ${limits.configFileBytesMax} bytes`)
    return readSmallFile(disk, path)
  } catch (error) {
    if (error instanceof DiskError) return error
    throw error
  }
}

function isSame(a: Content, b: Content): boolean {
  return Buffer.isBuffer(a) || Buffer.isBuffer(b)
    ? Buffer.isBuffer(a) && Buffer.isBuffer(b) && a.equals(b)
    : a?.message === b?.message
}
