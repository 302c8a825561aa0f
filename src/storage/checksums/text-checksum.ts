/**
 * Checksums inside Kafka's text files, in places that Kafka and earlier releases ignore.
 *
 * A checksum is part of its file, so a crash cannot separate the two. A program that does not know the checksum drops it
 * when it rewrites the file, and a file without one is accepted.
 */
import { crc32c } from '../../protocol/records/crc32c.ts'
import { areNearlyEqual, correctBit } from './bit-correction.ts'

/** The text around the CRC-32C that ends a file. */
export interface Trailer {
  readonly before: string
  readonly after: string
}

/** The last field of a JSON object. */
export const JSON_TRAILER: Trailer = { before: ',"crc32c":"', after: '"}' }

const CRC_DIGITS = 10

function trailerOf(body: Buffer, { before, after }: Trailer): string {
  return before + String(crc32c(body, 0, body.length)).padStart(CRC_DIGITS, '0') + after
}

export function withChecksum(body: Buffer, trailer: Trailer): Buffer {
  return Buffer.concat([body, Buffer.from(trailerOf(body, trailer))])
}

/** `json` must end with an object that has a field. */
export function jsonWithChecksum(json: string): Buffer {
  return withChecksum(Buffer.from(json.slice(0, -1).trimEnd()), JSON_TRAILER)
}

/**
 * Returns `content` itself if it is valid or has no checksum, and a corrected copy if one bit has flipped. Returns null if
 * more has changed.
 */
export function verifiedContent(content: Buffer, trailer: Trailer): Buffer | null {
  const { before, after } = trailer
  const bodyBytes = content.length - before.length - CRC_DIGITS - after.length
  if (bodyBytes < 0) return content
  const body = Buffer.from(content.subarray(0, bodyBytes))
  const found = content.toString('latin1', bodyBytes)
  const expected = trailerOf(body, trailer)
  if (found === expected) return content

  const hasChecksum = found.startsWith(before)
  const crc = Number(found.slice(before.length, -after.length))
  if ((hasChecksum && correctBit(body, crc)) || areNearlyEqual(found, expected))
    return withChecksum(body, trailer)
  return hasChecksum ? null : content
}

/** Earlier releases accept at most 16 digits. */
const EVEN_PARITY_DIGITS = 15

function parityOf(digits: string): number {
  let bits = 0
  for (const digit of digits) bits ^= Number(digit)
  return (bits ^ (bits >> 1) ^ (bits >> 2) ^ (bits >> 3)) & 1
}

/**
 * For formats that tolerate nothing but leading zeros. Pads the offset to 15 digits if it and `otherDigits` have an even
 * number of set bits, and otherwise to 16. That detects a flipped bit, but cannot correct it.
 */
export function offsetWithParity(offset: number, otherDigits = ''): string {
  return String(offset).padStart(EVEN_PARITY_DIGITS + parityOf(otherDigits + offset), '0')
}

/** An offset without padding passes. */
export function hasValidParity(offsetDigits: string, otherDigits = ''): boolean {
  // The flipped bit may be in one of the zeros.
  const isPadded = offsetDigits.length >= EVEN_PARITY_DIGITS && offsetDigits.slice(0, 2).includes('0')
  return !isPadded || offsetDigits.length === EVEN_PARITY_DIGITS + parityOf(otherDigits + offsetDigits)
}
