/** UUIDs in Kafka's text form: 22 characters of base64url. */

/** The id that means "none". */
export const ZERO_UUID = 'AAAAAAAAAAAAAAAAAAAAAA'

const UUID_BYTES = 16
const CACHE_SLOTS = 256

interface CachedUuid {
  readonly text: string
  readonly bytes: Uint8Array
}

/**
 * Every request of a follower repeats a few topic ids. A cached id needs no native conversion, and a Map need not hash its text
 * again. The slot is the id's first byte.
 */
const lastRead = new Array<CachedUuid | undefined>(CACHE_SLOTS)
const written = new Map<string, Uint8Array>()

/** The caller must have checked that 16 bytes are available at `position`. */
export function readUuid(buffer: Buffer, position: number): string {
  const slot = buffer[position] as number
  const cached = lastRead[slot]
  if (cached !== undefined && hasBytesAt(buffer, position, cached.bytes)) return cached.text

  const bytes = buffer.subarray(position, position + UUID_BYTES)
  const text = bytes.toString('base64url')
  lastRead[slot] = { text, bytes: new Uint8Array(bytes) }
  return text
}

function hasBytesAt(buffer: Buffer, position: number, bytes: Uint8Array): boolean {
  for (let i = 0; i < UUID_BYTES; i++) if (buffer[position + i] !== bytes[i]) return false
  return true
}

/** Null unless `text` is a UUID. The result is shared, and must not be changed. */
export function uuidBytes(text: string): Uint8Array | null {
  const cached = written.get(text)
  if (cached !== undefined) return cached
  if (!isUuid(text)) return null

  const bytes = new Uint8Array(Buffer.from(text, 'base64url'))
  if (written.size === CACHE_SLOTS) written.clear()
  written.set(text, bytes)
  return bytes
}

/** Accepts only the canonical form, in which the unused bits of the last character are zero. */
export function isUuid(text: string): boolean {
  return /^[A-Za-z0-9_-]{21}[AQgw]$/.test(text)
}
