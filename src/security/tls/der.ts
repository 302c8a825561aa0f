/** The little of ASN.1 DER (X.690) that is needed to write a certificate and to read its subject. */

export const tag = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  objectId: 0x06,
  utf8String: 0x0c,
  printableString: 0x13,
  teletexString: 0x14,
  ia5String: 0x16,
  utcTime: 0x17,
  generalizedTime: 0x18,
  generalString: 0x1b,
  bmpString: 0x1e,
  sequence: 0x30,
  set: 0x31,
  /** Plus the number of a context-specific field. */
  implicit: 0x80,
  explicit: 0xa0,
} as const

export interface DerValue {
  readonly tag: number
  readonly content: Buffer
  /** With the tag and the length. */
  readonly encoded: Buffer
}

export function encode(valueTag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts)
  const length: number[] = []
  for (let rest = content.length; rest > 0; rest >>>= 8) length.unshift(rest & 0xff)
  const header = content.length < 0x80 ? [content.length] : [0x80 | length.length, ...length]
  return Buffer.concat([Buffer.from([valueTag, ...header]), content])
}

/** Splits `bytes` into consecutive values. Throws a `RangeError` if they are malformed. */
export function decode(bytes: Buffer): DerValue[] {
  const values: DerValue[] = []
  for (let start = 0; start < bytes.length; ) {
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

export function encodeObjectId(dotted: string): Buffer {
  const [first = 0, second = 0, ...rest] = dotted.split('.').map(Number)
  const bytes = [first * 40 + second, ...rest].flatMap((arc) => {
    const digits = [arc & 0x7f]
    for (let high = arc >>> 7; high > 0; high >>>= 7) digits.unshift(0x80 | (high & 0x7f))
    return digits
  })
  return encode(tag.objectId, Buffer.from(bytes))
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
