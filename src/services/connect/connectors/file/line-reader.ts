/** Reads the lines of one open file, and identifies the file across renames and restarts. */
import { createHash } from 'node:crypto'
import { type FileHandle, open } from 'node:fs/promises'
import { DataError, type SourceOffset } from '../../api/index.ts'

const CHUNK_BYTES = 256 * 1024
const LINE_BYTES_MAX = 16 * 1024 * 1024
/** File systems reuse inodes, and `copytruncate` keeps them, so the first bytes identify a file too. */
const HEAD_BYTES = 256
const NEWLINE = 0x0a
const RETURN = 0x0d

const digest = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex').slice(0, 16)

export class LineReader {
  readonly inode: string
  readonly #file: FileHandle
  #buffer = Buffer.allocUnsafe(CHUNK_BYTES)
  /** The bytes from `#position` on that were read but not returned. */
  #unread = this.#buffer.subarray(0, 0)
  #position = 0
  /** The first `HEAD_BYTES` of what was returned. */
  #head: Buffer = Buffer.alloc(0)

  private constructor(file: FileHandle, inode: string) {
    this.#file = file
    this.inode = inode
  }

  /** Null if there is no such file. */
  static async open(path: string): Promise<LineReader | null> {
    const file = await open(path, 'r').catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error
      return null
    })
    return file && new LineReader(file, String((await file.stat({ bigint: true })).ino))
  }

  get offset(): SourceOffset {
    return { position: this.#position, head: digest(this.#head) }
  }

  /** Continues at `offset` if that belongs to this file. An offset from Java or from a user has only a position. */
  async resume(offset: SourceOffset): Promise<boolean> {
    const position = Number(offset.position)
    const head = await this.#readHead(Math.min(position, HEAD_BYTES))
    if ((await this.#file.stat()).size < position || (offset.head ?? digest(head)) !== digest(head))
      return false
    this.#position = position
    this.#head = head
    return true
  }

  async wasTruncated(): Promise<boolean> {
    if ((await this.#file.stat()).size < this.#position + this.#unread.length) return true
    return !this.#head.equals(await this.#readHead(this.#head.length))
  }

  /** Returns up to `countMax` complete lines. With `isFinal`, the end of the file completes a line too. */
  async read(countMax: number, isFinal: boolean): Promise<string[]> {
    while (!this.#unread.includes(NEWLINE))
      if (!(await this.#fill())) {
        if (!isFinal || this.#unread.length === 0) return []
        return [this.#consume(this.#unread.length).toString()]
      }
    const unread = this.#unread
    const lines: string[] = []
    let start = 0
    while (lines.length < countMax) {
      const end = unread.indexOf(NEWLINE, start)
      if (end < 0) break
      lines.push(unread.toString('utf8', start, end > start && unread[end - 1] === RETURN ? end - 1 : end))
      start = end + 1
    }
    this.#consume(start)
    return lines
  }

  close(): Promise<void> {
    return this.#file.close()
  }

  #consume(length: number): Buffer {
    const bytes = this.#unread.subarray(0, length)
    if (this.#head.length < HEAD_BYTES)
      this.#head = Buffer.concat([this.#head, bytes.subarray(0, HEAD_BYTES - this.#head.length)])
    this.#unread = this.#unread.subarray(length)
    this.#position += length
    return bytes
  }

  /** False at the end of the file, and if the file no longer has the content that was read so far. */
  async #fill(): Promise<boolean> {
    const kept = this.#unread.length
    if (kept >= LINE_BYTES_MAX)
      throw new DataError(`The line at byte ${this.#position} is longer than ${LINE_BYTES_MAX} bytes`)
    if (kept === this.#buffer.length) this.#buffer = Buffer.allocUnsafe(kept * 2)
    const buffer = this.#buffer
    this.#unread.copy(buffer)
    this.#unread = buffer.subarray(0, kept)
    const { bytesRead } = await this.#file.read(buffer, kept, buffer.length - kept, this.#position + kept)
    if (bytesRead === 0 || (await this.wasTruncated())) return false
    this.#unread = buffer.subarray(0, kept + bytesRead)
    return true
  }

  async #readHead(length: number): Promise<Buffer> {
    const { buffer, bytesRead } = await this.#file.read(Buffer.alloc(length), 0, length, 0)
    return buffer.subarray(0, bytesRead)
  }
}
