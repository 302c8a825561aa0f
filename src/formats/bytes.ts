/** Converts between bytes and text, without silent loss. */

export type BinaryEncoding = 'hex' | 'base64'

/** Null if the bytes are not valid UTF-8. */
export function utf8Of(bytes: Buffer): string | null {
  const text = bytes.toString()
  return !text.includes('\ufffd') || Buffer.from(text).equals(bytes) ? text : null
}

/** Buffer.from skips or stops at what it cannot decode, so compare with the text that the result encodes to. */
export function decodeBinary(text: string, encoding: BinaryEncoding): Buffer {
  const bytes = Buffer.from(text, encoding)
  const isValid =
    encoding === 'hex'
      ? bytes.toString('hex') === text.toLowerCase()
      : bytes.toString('base64url') === text.replace(/==?$/, '').replaceAll('+', '-').replaceAll('/', '_')
  if (!isValid) throw new Error(`not valid ${encoding}: ${text.slice(0, 60)}`)
  return bytes
}
