/** Shows bytes without a schema: as what they seem to be, or with the decoder that the user has chosen. */
import { utf8Of } from '../../formats/bytes.ts'
import { DOUBLE, FLOAT } from '../../serde/readable/scalars.ts'

/** A key, a value or a header's value, as text. */
export interface Payload {
  readonly format: 'text' | 'json' | 'binary' | 'number' | 'avro' | 'protobuf' | 'json-schema'
  readonly text: string
  readonly schemaId?: number | undefined
  readonly message?: string | undefined
  /** Why the bytes are shown as binary, although they seem to name a schema or a decoder was chosen. */
  readonly problem?: string | undefined
}

/** Control characters other than tabs, line breaks and the start of a terminal's colour code, which log lines have. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: it looks for them
const NOT_TEXT = /(?!\x1b\[[\d;]*[A-Za-z])[^\t\n\r -\uffff]/

/** As Java's serializers write them. */
const NUMBERS = {
  int32: { sizeBytes: 4, read: (bytes: Buffer) => String(bytes.readInt32BE()) },
  int64: { sizeBytes: 8, read: (bytes: Buffer) => String(bytes.readBigInt64BE()) },
  float: { sizeBytes: 4, read: (bytes: Buffer) => FLOAT.print(bytes.readFloatBE()) },
  double: { sizeBytes: 8, read: (bytes: Buffer) => DOUBLE.print(bytes.readDoubleBE()) },
}

function textOrNull(bytes: Buffer): string | null {
  const text = utf8Of(bytes)
  return text === null || NOT_TEXT.test(text) ? null : text
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    // It only starts like JSON.
    return false
  }
}

const binaryPayload = (bytes: Buffer): Payload => ({ format: 'binary', text: bytes.toString('hex') })

/** The text of `plainPayload`, without the cost of recognizing JSON. */
export function plainText(bytes: Buffer): string {
  return textOrNull(bytes) ?? bytes.toString('hex')
}

export function plainPayload(bytes: Buffer): Payload {
  const text = textOrNull(bytes)
  if (text === null) return binaryPayload(bytes)
  return { format: /^\s*[[{]/.test(text) && isJson(text) ? 'json' : 'text', text }
}

export function decodeAs(decoder: keyof typeof NUMBERS | 'binary' | 'text', bytes: Buffer): Payload {
  if (decoder === 'binary') return binaryPayload(bytes)
  if (decoder === 'text') return { format: 'text', text: bytes.toString() }

  const { sizeBytes, read } = NUMBERS[decoder]
  if (bytes.length === sizeBytes) return { format: 'number', text: read(bytes) }
  return {
    ...binaryPayload(bytes),
    problem: `It has ${bytes.length} bytes, but ${decoder} has ${sizeBytes}.`,
  }
}
