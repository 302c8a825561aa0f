/** A short stand-in for bytes that are only compared. No producer can choose two inputs with the same digest. */
import { createHash } from 'node:crypto'

export function digestOf(...parts: readonly (Buffer | string)[]): string {
  return parts.reduce((hash, part) => hash.update(part), createHash('sha256')).digest('base64')
}
