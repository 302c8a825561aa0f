/**
 * Reads text as editors and shells save it: in UTF-8 or UTF-16 with a byte order mark, or in a named encoding.
 *
 * Anything else passes through unchanged. The caller checks that it is UTF-8, because only the caller can name the line.
 */

import { InvalidArgumentError } from 'commander'
import { encodingByMark } from '../../common/text-file.ts'
import { BOM_BYTES_MAX, bomLength, standardEncodingName } from '../../formats/text-layout.ts'

const BOM_FIRST_BYTES: readonly unknown[] = [0xef, 0xfe, 0xff]

export function parseInputEncoding(name: string): string {
  if (name === 'auto' || name === 'binary') return name
  const encoding = standardEncodingName(name)
  if (encoding !== null) return encoding
  throw new InvalidArgumentError('expected auto, binary, or an encoding such as utf-16le or windows-1252.')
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
export async function* decodedInput(source: AsyncIterable<Buffer>, encoding: string): AsyncGenerator<Buffer> {
  if (encoding !== 'auto') return yield* encoding === 'binary' ? source : transcoded(source, encoding)
  const [head, input] = await peek(source)
  const marked = encodingByMark(head)
  if (marked !== 'utf-8') return yield* transcoded(input, marked)
  let skipBytes = bomLength(head, 'utf-8')
  for await (const chunk of input) {
    yield chunk.subarray(skipBytes)
    skipBytes = 0
  }
}
