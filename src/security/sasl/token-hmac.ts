/** The HMAC of a delegation token, computed as Kafka does. Its base64 form is the token's SCRAM password. */
import { createHmac, timingSafeEqual } from 'node:crypto'

export function tokenHmac(secretKey: string, tokenId: string): Buffer {
  return createHmac('sha512', secretKey).update(tokenId).digest()
}

export function hmacsEqual(first: Buffer, second: Buffer): boolean {
  return first.length === second.length && timingSafeEqual(first, second)
}
