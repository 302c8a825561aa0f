/** An append-only temporary file. It has no name, so that a crash leaves nothing behind. */
import { randomUUID } from 'node:crypto'
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export interface Extent {
  readonly position: number
  readonly length: number
}

export class Spool {
  #file: FileHandle | null = null
  #size = 0

  /** After a failure, the same bytes can be appended again. */
  async append(bytes: Buffer): Promise<Extent> {
    if (this.#file === null) {
      const path = join(tmpdir(), `sluice-spool-${randomUUID()}`)
      this.#file = await open(path, 'wx+', 0o600)
      await unlink(path)
    }
    const position = this.#size
    for (let done = 0; done < bytes.length;)
      done += (await this.#file.write(bytes, done, bytes.length - done, position + done)).bytesWritten
    this.#size += bytes.length
    return { position, length: bytes.length }
  }

  async read({ position, length }: Extent): Promise<Buffer> {
    const buffer = Buffer.allocUnsafe(length)
    const result = await this.#file?.read(buffer, 0, length, position)
    if (result?.bytesRead !== length) throw new Error('A temporary file was truncated')
    return buffer
  }

  async close(): Promise<void> {
    await this.#file?.close()
  }
}
