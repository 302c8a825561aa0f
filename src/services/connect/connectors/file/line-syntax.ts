/** Finds and decodes the lines among a file's bytes. An offset counts bytes, so the file cannot be decoded first. */

import { isUtf8 } from 'node:buffer'
import { encodingByMark } from '../../../../common/text-file.ts'
import { bomLength, detectLineEnd } from '../../../../formats/text-layout.ts'

/** The encoding and the line ends are told from this many bytes. */
export const SAMPLE_BYTES = 64 * 1024
/** TextDecoder takes this name for Windows-1252. */
const LATIN1 = /^iso-8859-1$/i

export interface LineBounds {
  readonly start: number
  readonly end: number
  /** The start of the next line. */
  readonly next: number
}

/** UTF-16 without a mark, or UTF-32. A log that was truncated under its writer starts with a long run of NUL bytes, and is neither. */
const WIDE_TEXT = /^(?!\0{4})(?:[^\0]?\0|.{0,1024}(?:[ -~]\0){4})/s

const strictDecoder = (name: string) => new TextDecoder(name, { fatal: true, ignoreBOM: true })

function encodingOf(sample: Buffer, configured: string): string {
  if (configured === 'auto') return encodingByMark(sample)
  // TextDecoder takes this name for little-endian, but Java writes big-endian under it.
  return /^utf-16$/i.test(configured) && bomLength(sample, 'utf-16be') > 0 ? 'utf-16be' : configured
}

export class LineSyntax {
  readonly encoding: string
  readonly bomLength: number
  /** False if the file is too short to show its line ends. */
  readonly isCertain: boolean
  /** Null for Latin-1. */
  readonly #decoder: InstanceType<typeof TextDecoder> | null
  readonly #lineFeed: Buffer
  readonly #return: Buffer
  readonly #endsAtReturn: boolean

  /** `configured` is the value of `file.encoding`. Throws if the encoding would be a guess. */
  constructor(sample: Buffer, configured: string) {
    const name = encodingOf(sample, configured)
    this.#decoder = LATIN1.test(name) ? null : strictDecoder(name)
    this.encoding = this.#decoder?.encoding ?? name
    this.bomLength = bomLength(sample, this.encoding)
    this.#lineFeed = this.#encode(0x0a)
    this.#return = this.#encode(0x0d)

    const head = new TextDecoder(name).decode(sample, { stream: true })
    if (configured === 'auto' && WIDE_TEXT.test(head))
      throw new Error('the file has NUL bytes; save it as UTF-8, or set file.encoding, as in utf-16le')

    const lineEnd = detectLineEnd(head)
    this.isCertain = lineEnd !== null || sample.length >= SAMPLE_BYTES
    this.#endsAtReturn = lineEnd === '\r'
  }

  /** The first complete line from `start` on. `before` are the bytes that precede `bytes`, and `position` is that of `bytes[0]`. */
  find(bytes: Buffer, start: number, position: number, before: Buffer): LineBounds | null {
    const width = this.#lineFeed.length
    if (!this.#endsAtReturn) {
      const at = this.#indexOf(bytes, this.#lineFeed, start, position)
      if (at < 0) return null
      return { start, end: at > start && this.#isReturnBefore(bytes, at) ? at - width : at, next: at + width }
    }

    // A file that grows may go on with other line ends. A line is complete at its CR, so an LF after that belongs to no line.
    const followsReturn =
      start === 0 ? this.#isReturnBefore(before, before.length) : this.#isReturnBefore(bytes, start)
    const first =
      followsReturn && bytes.subarray(start, start + width).equals(this.#lineFeed) ? start + width : start
    const returnAt = this.#indexOf(bytes, this.#return, first, position)
    const feedAt = this.#indexOf(
      returnAt < 0 ? bytes : bytes.subarray(0, returnAt),
      this.#lineFeed,
      first,
      position,
    )
    const end = feedAt < 0 ? returnAt : feedAt
    return end < 0 ? null : { start: first, end, next: end + width }
  }

  /** Null if the bytes are not valid in the encoding. */
  decode(bytes: Buffer, start: number, end: number): string | null {
    if (this.#decoder === null) return bytes.toString('latin1', start, end)
    if (this.encoding === 'utf-8') {
      const text = bytes.toString('utf8', start, end)
      return text.includes('\uFFFD') && !isUtf8(bytes.subarray(start, end)) ? null : text
    }
    try {
      return this.#decoder.decode(bytes.subarray(start, end))
    } catch {
      return null
    }
  }

  #encode(code: number): Buffer {
    if (this.encoding === 'utf-16le') return Buffer.of(code, 0)
    return this.encoding === 'utf-16be' ? Buffer.of(0, code) : Buffer.of(code)
  }

  #isReturnBefore(bytes: Buffer, end: number): boolean {
    const unit = this.#return
    return bytes[end - 1] === unit.at(-1) && bytes[end - unit.length] === unit[0]
  }

  /** In UTF-16, the halves of two other characters can look like the wanted one. */
  #indexOf(bytes: Buffer, unit: Buffer, start: number, position: number): number {
    if (unit.length === 1) return bytes.indexOf(unit[0] as number, start)
    let at = bytes.indexOf(unit, start)
    while (at >= 0 && (position + at) % unit.length !== 0) at = bytes.indexOf(unit, at + 1)
    return at
  }
}
