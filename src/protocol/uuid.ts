/** UUIDs in Kafka's text form: 22 characters of base64url. */

/** The id that means "none". */
export const ZERO_UUID = 'AAAAAAAAAAAAAAAAAAAAAA'

const UUID_BYTES = 16
const CACHE_SLOTS = 256

/**
 * Every request of a follower repeats a few topic ids. A cached id needs no native conversion, and a Map need not hash its text
 * again. A slot holds the text and the bytes of one id.
 */
const cachedTexts = new Array<string>(CACHE_SLOTS).fill(ZERO_UUID)
const cachedBytes = Buffer.alloc(CACHE_SLOTS * UUID_BYTES)

/** The caller must have checked that 16 bytes are available at `position`. */
export function readUuid(buffer: Buffer, position: number): string {
  const slot = buffer[position] as number
  const cachedAt = slot * UUID_BYTES
  for (let i = 0; i < UUID_BYTES; i++) {
    if (buffer[position + i] === cachedBytes[cachedAt + i]) continue
    cachedTexts[slot] = buffer.toString('base64url', position, position + UUID_BYTES)
    copyUuid(buffer, position, cachedBytes, cachedAt)
    break
  }
  return cachedTexts[slot] as string
}

/** Returns false unless `text` is a UUID. */
export function writeUuid(text: string, buffer: Buffer, position: number): boolean {
  const slot = (text.charCodeAt(0) * 31 + text.charCodeAt(1)) & (CACHE_SLOTS - 1)
  if (cachedTexts[slot] !== text) {
    if (!isUuid(text)) return false
    cachedTexts[slot] = text
    cachedBytes.write(text, slot * UUID_BYTES, UUID_BYTES, 'base64url')
  }
  copyUuid(cachedBytes, slot * UUID_BYTES, buffer, position)
  return true
}

function copyUuid(source: Buffer, from: number, target: Buffer, to: number): void {
  for (let i = 0; i < UUID_BYTES; i++) target[to + i] = source[from + i] as number
}

/** Accepts only the canonical form, in which the unused bits of the last character are zero. */
export function isUuid(text: string): boolean {
  return /^[A-Za-z0-9_-]{21}[AQgw]$/.test(text)
}
