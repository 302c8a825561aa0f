/** Splits a stream of concatenated JSON objects, without parsing them. */
import { restError } from '../errors.ts'

const [OPEN, CLOSE, QUOTE, BACKSLASH] = Buffer.from('{}"\\')
const WHITESPACE = new Set(Buffer.from(' \t\r\n'))

/** Throws where the next object's start cannot be known. */
export async function* splitObjects(chunks: AsyncIterable<Buffer>, bytesMax: number): AsyncGenerator<Buffer> {
  let parts: Buffer[] = []
  let size = 0
  let depth = 0
  let isInString = false
  let isEscaped = false
  const checkSize = (): void => {
    if (size > bytesMax) throw restError('tooLarge', `A record has at most ${bytesMax} bytes.`)
  }

  for await (const chunk of chunks) {
    let start = 0
    for (let index = 0; index < chunk.length; index++) {
      const byte = chunk[index] as number
      if (isEscaped) isEscaped = false
      else if (isInString) {
        isEscaped = byte === BACKSLASH
        isInString = byte !== QUOTE
      } else if (byte === OPEN) start = depth++ === 0 ? index : start
      else if (depth === 0 && !WHITESPACE.has(byte))
        throw restError('badRequest', 'The body must be a sequence of JSON objects.')
      else if (byte === QUOTE) isInString = true
      else if (byte === CLOSE && --depth === 0) {
        size += index + 1 - start
        checkSize()
        yield Buffer.concat([...parts, chunk.subarray(start, index + 1)])
        parts = []
        size = 0
      }
    }
    if (depth === 0) continue
    parts.push(chunk.subarray(start))
    size += chunk.length - start
    checkSize()
  }
  if (depth > 0) throw restError('badRequest', 'The body ends inside a record.')
}
