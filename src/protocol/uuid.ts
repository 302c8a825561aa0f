/** UUIDs in Kafka's text form: 22 characters of base64url. */

/** The id that means "none". */
export const ZERO_UUID = 'AAAAAAAAAAAAAAAAAAAAAA'

/** The caller must have checked that 16 bytes are available at `position`. */
export function readUuid(buffer: Buffer, position: number): string {
  for (let i = position; i < position + 16; i++) {
    if (buffer[i] !== 0) return buffer.toString('base64url', position, position + 16)
  }
  return ZERO_UUID
}

/** Accepts only the canonical form, in which the unused bits of the last character are zero. */
export function isUuid(text: string): boolean {
  return /^[A-Za-z0-9_-]{21}[AQgw]$/.test(text)
}
