/**
 * Reads the little of ASN.1 DER (X.690) that a subject needs. Java prints an unknown attribute as its encoded bytes, so
 * this keeps them, where a library would return the parsed value.
 */

export const tag = {
  utf8String: 0x0c,
  printableString: 0x13,
  teletexString: 0x14,
  ia5String: 0x16,
  generalString: 0x1b,
  bmpString: 0x1e,
  /** Plus the number of a context-specific field. */
  explicit: 0xa0,
} as const

export interface DerValue {
  readonly tag: number
  readonly content: Buffer
  /** With the tag and the length. */
  readonly encoded: Buffer
}

/** Splits `bytes` into consecutive values. Throws a `RangeError` if they are malformed. */
export function decode(bytes: Buffer): DerValue[] {
  const values: DerValue[] = []
  for (let start = 0; start < bytes.length;) {
    const first = bytes.readUInt8(start + 1)
    const lengthBytes = first < 0x80 ? 0 : first & 0x7f
    const contentStart = start + 2 + lengthBytes
    const end = contentStart + (first < 0x80 ? first : bytes.readUIntBE(start + 2, lengthBytes))
    if (end > bytes.length) throw new RangeError('a DER value is truncated')
    values.push({
      tag: bytes.readUInt8(start),
      content: bytes.subarray(contentStart, end),
      encoded: bytes.subarray(start, end),
    })
    start = end
  }
  return values
}

export function decodeObjectId(content: Buffer): string {
  const arcs: bigint[] = []
  let arc = 0n
  for (const byte of content) {
    arc = (arc << 7n) | BigInt(byte & 0x7f)
    if (byte >= 0x80) continue
    arcs.push(arc)
    arc = 0n
  }
  const [head = 0n, ...rest] = arcs
  const first = head < 80n ? head / 40n : 2n
  return [first, head - first * 40n, ...rest].join('.')
}
