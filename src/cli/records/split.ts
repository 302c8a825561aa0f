/** Splits a byte stream into lines, delimited pieces or JSON objects, without decoding it. */
import { limits } from '../../runtime/limits.ts'

const NEWLINE = Buffer.of(0x0a)
const CARRIAGE_RETURN = 0x0d
const QUOTE = 0x22
const BACKSLASH = 0x5c
const OPEN_BRACE = 0x7b
const CLOSE_BRACE = 0x7d

/** The start of a piece that continues in the next chunk. */
class PartialPiece {
  sizeBytes = 0
  #chunks: Buffer[] = []

  add(chunk: Buffer): void {
    if (chunk.length === 0) return
    this.#chunks.push(chunk)
    this.sizeBytes += chunk.length
    if (this.sizeBytes > limits.frameSizeBytesMax)
      throw new Error(`longer than the limit of ${limits.frameSizeBytesMax} bytes`)
  }

  complete(end: Buffer = Buffer.alloc(0)): Buffer {
    if (this.sizeBytes === 0) return end
    const whole = Buffer.concat([...this.#chunks, end])
    this.#chunks = []
    this.sizeBytes = 0
    return whole
  }
}

/** Without a delimiter, pieces end with LF or CRLF. The last piece needs no terminator. */
export async function* piecesOf(input: AsyncIterable<Buffer>, delimiter?: Buffer): AsyncGenerator<Buffer> {
  const terminator = delimiter ?? NEWLINE
  const partial = new PartialPiece()
  // The end of the previous chunk, which may be the start of a delimiter.
  let tail: Buffer = Buffer.alloc(0)
  for await (const next of input) {
    const chunk = tail.length === 0 ? next : Buffer.concat([tail, next])
    let start = 0
    for (let end = chunk.indexOf(terminator); end >= 0; end = chunk.indexOf(terminator, start)) {
      const piece = partial.complete(chunk.subarray(start, end))
      yield delimiter === undefined && piece.at(-1) === CARRIAGE_RETURN ? piece.subarray(0, -1) : piece
      start = end + terminator.length
    }
    const tailStart = Math.max(start, chunk.length - terminator.length + 1)
    partial.add(chunk.subarray(start, tailStart))
    tail = chunk.subarray(tailStart)
  }
  if (partial.sizeBytes + tail.length > 0) yield partial.complete(tail)
}

/** Yields the input as one piece, even if it is empty. */
export async function* wholeOf(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const partial = new PartialPiece()
  for await (const chunk of input) partial.add(chunk)
  yield partial.complete()
}

/** Returns whether an array is open after `character`, which stands between two objects. */
function afterSeparator(character: string, isInArray: boolean): boolean {
  if (character === (isInArray ? ']' : '[')) return !isInArray
  if (' \t\r\n,'.includes(character)) return isInArray
  throw new Error(`expected a JSON object, but found ${JSON.stringify(character)}`)
}

/** Finds the objects of JSON lines or of an array, however they are indented. The caller parses each. */
export async function* jsonObjectsOf(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const partial = new PartialPiece()
  let depth = 0
  let isInString = false
  let isEscaped = false
  let isInArray = false
  for await (const chunk of input) {
    let start = 0
    for (let at = 0; at < chunk.length; at++) {
      const byte = chunk[at] as number
      if (isEscaped) isEscaped = false
      else if (isInString) {
        if (byte === NEWLINE[0]) throw new Error('a JSON string is not closed at the end of its line')
        isEscaped = byte === BACKSLASH
        isInString = byte !== QUOTE
      } else if (byte === OPEN_BRACE) {
        if (depth++ === 0) start = at
      } else if (depth === 0) isInArray = afterSeparator(String.fromCharCode(byte), isInArray)
      else if (byte === QUOTE) isInString = true
      else if (byte === CLOSE_BRACE && --depth === 0) yield partial.complete(chunk.subarray(start, at + 1))
    }
    if (depth > 0) partial.add(chunk.subarray(start))
  }
  if (depth > 0 || isInArray)
    throw new Error(`the input ends inside a JSON ${depth > 0 ? 'object' : 'array'}`)
}
