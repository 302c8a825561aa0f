/**
 * Reads text as editors and shells save it: with a byte order mark, in UTF-16, or in a named encoding.
 *
 * Anything else passes through unchanged, because records may be binary.
 */
import { InvalidArgumentError } from 'commander'

const UTF8_BOM = Buffer.of(0xef, 0xbb, 0xbf)
const BOM_FIRST_BYTES: readonly unknown[] = [0xef, 0xfe, 0xff, 0x00]
const BOM_BYTES_MAX = 4
const SAMPLE_BYTES = 1_024

export function parseInputEncoding(name: string): string {
  if (name === 'auto' || name === 'binary') return name
  try {
    return new TextDecoder(name).encoding
  } catch {
    throw new InvalidArgumentError('expected auto, binary, or an encoding such as utf-16le or windows-1252.')
  }
}

/** Reads the first chunk, and returns it with the complete input. */
export async function peek(
  input: AsyncIterable<Buffer>,
): Promise<[head: Buffer, input: AsyncIterable<Buffer>]> {
  const iterator = input[Symbol.asyncIterator]()
  let head: Buffer = Buffer.alloc(0)
  // Wait for more only inside a possible byte order mark. A short line that was typed must be sent at once.
  while (head.length === 0 || (head.length < BOM_BYTES_MAX && BOM_FIRST_BYTES.includes(head[0]))) {
    const next = await iterator.next()
    if (next.done) break
    head = Buffer.concat([head, next.value])
  }
  async function* all(): AsyncGenerator<Buffer> {
    try {
      yield head
      yield* { [Symbol.asyncIterator]: () => iterator }
    } finally {
      await iterator.return?.()
    }
  }
  return [head, all()]
}

/** The share of the 16-bit units that are ASCII text, which binary data and UTF-8 rarely have. */
function asciiShare(head: Buffer, encoding: string): number {
  const text = new TextDecoder(encoding).decode(head.subarray(0, SAMPLE_BYTES))
  return text.replace(/[^ -~\t\r\n]/g, '').length / Math.max(1, text.length)
}

/** Returns null for input that needs no decoding. Throws where decoding would be a guess. */
function detectEncoding(head: Buffer, isFile: boolean): string | null {
  const mark = head.toString('hex', 0, BOM_BYTES_MAX)
  if (mark === 'fffe0000' || mark === '0000feff')
    throw new Error('the input looks like UTF-32; save it as UTF-8, or use --input-encoding binary')
  for (const [bom, encoding] of [
    ['fffe', 'utf-16le'],
    ['feff', 'utf-16be'],
  ] as const) {
    // Binary data in a pipe may start with the same two bytes.
    if (mark.startsWith(bom)) return isFile || asciiShare(head, encoding) > 0 ? encoding : null
  }
  const unmarked = ['utf-16le', 'utf-16be']
    .map((encoding) => ({ encoding, share: asciiShare(head, encoding) }))
    .sort((a, b) => b.share - a.share)[0]
  if (unmarked === undefined || unmarked.share < 0.7 || head.length < 2 * BOM_BYTES_MAX) return null
  throw new Error(
    `the input looks like UTF-16 without a byte order mark; use --input-encoding ${unmarked.encoding}, or binary`,
  )
}

async function* transcoded(input: AsyncIterable<Buffer>, encoding: string): AsyncGenerator<Buffer> {
  const decoder = new TextDecoder(encoding, { fatal: true })
  const decode = (chunk?: Buffer): Buffer => {
    try {
      return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }))
    } catch {
      throw new Error(
        `the input is not valid ${encoding} here or further on; name its encoding with --input-encoding`,
      )
    }
  }
  for await (const chunk of input) yield decode(chunk)
  yield decode()
}

/** `encoding` is a result of `parseInputEncoding`. Decoded text is yielded as UTF-8, without a byte order mark. */
export async function* decodedInput(
  source: AsyncIterable<Buffer>,
  encoding: string,
  isFile: boolean,
): AsyncGenerator<Buffer> {
  if (encoding !== 'auto') return yield* encoding === 'binary' ? source : transcoded(source, encoding)
  const [head, input] = await peek(source)
  const detected = detectEncoding(head, isFile)
  if (detected !== null) return yield* transcoded(input, detected)
  let skipBytes = head.subarray(0, UTF8_BOM.length).equals(UTF8_BOM) ? UTF8_BOM.length : 0
  for await (const chunk of input) {
    yield chunk.subarray(skipBytes)
    skipBytes = 0
  }
}
