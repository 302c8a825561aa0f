/**
 * The interface to randomness, for ids, jitter and election timeouts. Production uses the system's generator
 * and the simulator its seed.
 */
export interface Random {
  bytes(sizeBytes: number): Buffer
  /** A uniform integer in `[0, limit)`. `limit` is at most 2^32. */
  below(limit: number): number
}

const ZERO_UUID = 'AAAAAAAAAAAAAAAAAAAAAA'

/** A version 4 UUID (RFC 9562). */
export function randomUuidBytes(random: Random): Buffer {
  const bytes = random.bytes(16)
  bytes[6] = ((bytes[6] ?? 0) & 0x0f) | 0x40
  bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80
  return bytes
}

/** A random UUID in Kafka's format of 22 base64url characters. */
export function randomUuid(random: Random): string {
  for (;;) {
    const text = randomUuidBytes(random).toString('base64url')
    // A command line would parse an id with a leading dash as an option (KIP-516).
    if (!text.startsWith('-') && text !== ZERO_UUID) return text
  }
}
