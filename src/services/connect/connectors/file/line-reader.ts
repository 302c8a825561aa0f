/** Reads the lines of one open file, and identifies the file across renames and restarts. */
import { createHash } from 'node:crypto'
import type { BigIntStats } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { messageOf } from '../../../../common/errors.ts'
import { DataError, type SourceOffset } from '../../api/index.ts'
import { type LineBounds, LineSyntax, SAMPLE_BYTES } from './line-syntax.ts'

const CHUNK_BYTES = 256 * 1024
const LINE_BYTES_MAX = 16 * 1024 * 1024
/** File systems reuse inodes, and `copytruncate` keeps them, so the content identifies a file. Stored offsets depend on both sizes. */
const HEAD_BYTES = 256
/** Files that begin with the same header or banner differ before the position. */
const TAIL_BYTES = 1024
const EMPTY: Buffer = Buffer.alloc(0)

export interface Line {
  /** The position of its first byte. */
  readonly start: number
  /** For a bad line, its bytes if they are at hand. */
  readonly value: string | Buffer | null
  readonly error?: DataError
}

const digest = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex').slice(0, 16)

const tailOf = (first: Buffer, second: Buffer): Buffer =>
  Buffer.concat([first, second.subarray(-TAIL_BYTES)]).subarray(-TAIL_BYTES)

export class LineReader {
  readonly path: string
  readonly inode: string
  readonly #file: FileHandle
  readonly #encoding: string
  #syntax: LineSyntax | null = null
  /** From the last time that the file had the content that was read. */
  #stats: BigIntStats
  #buffer = Buffer.allocUnsafe(CHUNK_BYTES)
  /** The bytes from `#position` on that were read but not returned. */
  #unread = this.#buffer.subarray(0, 0)
  #position = 0
  /** The first and the last bytes before `#position`. */
  #head = EMPTY
  #tail = EMPTY
  /** Set while the rest of a line that is too long is passed over. */
  #longLineStart: number | null = null

  private constructor(path: string, file: FileHandle, stats: BigIntStats, encoding: string) {
    this.path = path
    this.inode = String(stats.ino)
    this.#file = file
    this.#stats = stats
    this.#encoding = encoding
  }

  /** Null if there is no such file. */
  static async open(path: string, encoding: string): Promise<LineReader | null> {
    const file = await open(path, 'r').catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error
      return null
    })
    return file && new LineReader(path, file, await file.stat({ bigint: true }), encoding)
  }

  get offset(): SourceOffset {
    const { inode, modifiedMs } = this
    return { position: this.#position, head: digest(this.#head), tail: digest(this.#tail), inode, modifiedMs }
  }

  get modifiedMs(): number {
    return Number(this.#stats.mtimeMs)
  }

  /** How much the file is known to have had after the position. */
  get pendingBytes(): number {
    return Number(this.#stats.size) - this.#position
  }

  /** Continues at `offset` if that fits this file. An offset from Java or from a user has only a position, and an older one no tail. */
  async resume(offset: SourceOffset): Promise<boolean> {
    const position = Number(offset.position)
    if ((await this.#file.stat()).size < position) return false

    const head = await this.#readRange(0, Math.min(position, HEAD_BYTES))
    const tail = await this.#readRange(Math.max(0, position - TAIL_BYTES), position)
    if ((offset.head ?? digest(head)) !== digest(head)) return false
    if ((offset.tail ?? digest(tail)) !== digest(tail)) return false

    this.#position = position
    this.#head = head
    this.#tail = tail
    return true
  }

  /** True if the file no longer has the content that was read, because it was truncated or rewritten. */
  async hasChanged(): Promise<boolean> {
    const stats = await this.#file.stat({ bigint: true })
    const end = this.#position + this.#unread.length
    const tail = tailOf(this.#tail, this.#unread)
    const isSame =
      tail.equals(await this.#readRange(end - tail.length, end)) &&
      this.#head.equals(await this.#readRange(0, this.#head.length))
    if (isSame) this.#stats = stats
    return !isSame
  }

  /** Returns up to `countMax` complete lines, or one bad line. With `isFinal`, the end of the file completes a line too. */
  async read(countMax: number, isFinal: boolean): Promise<Line[]> {
    for (;;) {
      const syntax = await this.#detectSyntax()
      if (this.#position === 0 && this.#unread.length >= syntax.bomLength) this.#consume(syntax.bomLength)
      const first = this.#findLine(syntax, 0)
      if (first !== null) return this.#takeLines(syntax, first, countMax)

      if (this.#unread.length >= LINE_BYTES_MAX) {
        this.#longLineStart ??= this.#position
        // Half of a line end in UTF-16 stays.
        this.#consume(this.#unread.length - ((this.#position + this.#unread.length) % 2))
      }
      if (await this.#fill()) continue
      const { length } = this.#unread
      if (!isFinal || (length === 0 && this.#longLineStart === null)) return []
      return this.#takeLines(syntax, { start: 0, end: length, next: length }, 1)
    }
  }

  close(): Promise<void> {
    return this.#file.close()
  }

  async #detectSyntax(): Promise<LineSyntax> {
    if (this.#syntax?.isCertain) return this.#syntax
    const sample = await this.#readRange(0, SAMPLE_BYTES)
    try {
      this.#syntax = new LineSyntax(sample, this.#encoding)
    } catch (cause) {
      throw new Error(`Cannot read ${this.path}: ${messageOf(cause)}`, { cause })
    }
    return this.#syntax
  }

  #findLine(syntax: LineSyntax, start: number): LineBounds | null {
    return syntax.find(this.#unread, start, this.#position, this.#tail)
  }

  #takeLines(syntax: LineSyntax, first: LineBounds, countMax: number): Line[] {
    if (this.#longLineStart !== null) return [this.#takeLongLine(this.#longLineStart, first)]
    const lines: Line[] = []
    let taken = 0
    for (let line: LineBounds | null = first; line !== null; line = this.#findLine(syntax, taken)) {
      const value = syntax.decode(this.#unread, line.start, line.end)
      if (value === null && lines.length === 0) return [this.#takeInvalidLine(syntax, line)]
      if (value === null) break
      lines.push({ start: this.#position + line.start, value })
      taken = line.next
      if (lines.length === countMax) break
    }
    this.#consume(taken)
    return lines
  }

  #takeInvalidLine({ encoding }: LineSyntax, { start, end, next }: LineBounds): Line {
    const error = new DataError(
      `It is not valid ${encoding.toUpperCase()}. For Latin-1, set file.encoding=ISO-8859-1`,
    )
    const line = {
      start: this.#position + start,
      value: Buffer.from(this.#unread.subarray(start, end)),
      error,
    }
    this.#consume(next)
    return line
  }

  #takeLongLine(start: number, rest: LineBounds): Line {
    this.#consume(rest.next)
    this.#longLineStart = null
    return { start, value: null, error: new DataError(`It is longer than ${LINE_BYTES_MAX} bytes`) }
  }

  #consume(length: number): void {
    const bytes = this.#unread.subarray(0, length)
    if (this.#head.length < HEAD_BYTES)
      this.#head = Buffer.concat([this.#head, bytes.subarray(0, HEAD_BYTES - this.#head.length)])
    this.#tail = tailOf(this.#tail, bytes)
    this.#unread = this.#unread.subarray(length)
    this.#position += length
  }

  /** False at the end of the file, and if the file has changed. */
  async #fill(): Promise<boolean> {
    const kept = this.#unread.length
    if (kept === this.#buffer.length) this.#buffer = Buffer.allocUnsafe(kept * 2)
    const buffer = this.#buffer
    this.#unread.copy(buffer)
    this.#unread = buffer.subarray(0, kept)

    const { bytesRead } = await this.#file.read(buffer, kept, buffer.length - kept, this.#position + kept)
    if (bytesRead === 0 || (await this.hasChanged())) return false
    this.#unread = buffer.subarray(0, kept + bytesRead)
    return true
  }

  async #readRange(start: number, end: number): Promise<Buffer> {
    const { buffer, bytesRead } = await this.#file.read(Buffer.alloc(end - start), 0, end - start, start)
    return buffer.subarray(0, bytesRead)
  }
}
