/** Encrypts the blocks of stored objects with AES-256-GCM. Each object has a key of its own, derived from its name. */
import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto'
import type { Random } from '../runtime/random.ts'

const NONCE_BYTES = 12
const TAG_BYTES = 16
const KEY_ID_BYTES = 4

export class ObjectCipher {
  /** Tells a wrong key from an altered object. It reveals nothing of the key. */
  readonly keyId: Buffer
  readonly overheadBytes = NONCE_BYTES + TAG_BYTES
  readonly #key: Buffer
  readonly #random: Random

  constructor(key: Buffer, random: Random) {
    this.#key = key
    this.#random = random
    this.keyId = this.#derive('key id').subarray(0, KEY_ID_BYTES)
  }

  /** `context` is authenticated, and not stored. */
  encrypt(objectKey: string, context: Buffer, parts: readonly Buffer[]): Buffer[] {
    const nonce = this.#random.bytes(NONCE_BYTES)
    const cipher = createCipheriv('aes-256-gcm', this.#derive(`object ${objectKey}`), nonce).setAAD(context)
    return [nonce, ...parts.map((part) => cipher.update(part)), cipher.final(), cipher.getAuthTag()]
  }

  /** Returns null unless `sealed` is what `encrypt` returned for the same object and context. */
  decrypt(objectKey: string, context: Buffer, sealed: Buffer): Buffer | null {
    if (sealed.length < NONCE_BYTES + TAG_BYTES) return null
    const nonce = sealed.subarray(0, NONCE_BYTES)
    const decipher = createDecipheriv('aes-256-gcm', this.#derive(`object ${objectKey}`), nonce)
    decipher.setAAD(context).setAuthTag(sealed.subarray(-TAG_BYTES))

    const content = decipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES))
    try {
      decipher.final()
      return content
    } catch {
      return null
    }
  }

  #derive(purpose: string): Buffer {
    return createHmac('sha256', this.#key).update(purpose).digest()
  }
}
