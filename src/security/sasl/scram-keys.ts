/** SCRAM's key derivation and signatures (RFC 5802, section 3). As in Kafka, passwords are not normalized with SASLprep. */
import { createHash, createHmac, pbkdf2, timingSafeEqual } from 'node:crypto'
import type { ScramMechanism } from '../../protocol/scram-mechanisms.ts'
import type { Random } from '../../runtime/random.ts'

/** What a server stores. Neither key is enough to log in. */
export interface ScramKeys {
  readonly storedKey: Buffer
  readonly serverKey: Buffer
}

const SALT_BITS = 130
const SALT_SEED_BYTES = Math.ceil(SALT_BITS / 8)
const NONCE_BYTES = 18

export function hmac({ hash }: ScramMechanism, key: Buffer, data: string): Buffer {
  return createHmac(hash, key).update(data).digest()
}

/** Runs in the thread pool. */
export function saltPassword(
  { hash, keyBytes }: ScramMechanism,
  password: string,
  salt: Buffer,
  iterations: number,
): Promise<Buffer> {
  return new Promise((resolve, reject) =>
    pbkdf2(password, salt, iterations, keyBytes, hash, (error, key) =>
      error ? reject(error) : resolve(key),
    ),
  )
}

export function deriveKeys(mechanism: ScramMechanism, saltedPassword: Buffer): ScramKeys {
  return {
    storedKey: digest(mechanism, hmac(mechanism, saltedPassword, 'Client Key')),
    serverKey: hmac(mechanism, saltedPassword, 'Server Key'),
  }
}

export function clientProof(mechanism: ScramMechanism, saltedPassword: Buffer, authMessage: string): Buffer {
  const clientKey = hmac(mechanism, saltedPassword, 'Client Key')
  return xor(clientKey, hmac(mechanism, digest(mechanism, clientKey), authMessage))
}

export function isValidProof(
  mechanism: ScramMechanism,
  storedKey: Buffer,
  authMessage: string,
  proof: Buffer,
): boolean {
  if (proof.length !== mechanism.keyBytes) return false
  const clientKey = xor(proof, hmac(mechanism, storedKey, authMessage))
  return secretsEqual(digest(mechanism, clientKey), storedKey)
}

/** Compares digests, so that the time reveals neither a common prefix nor whether the lengths are equal. */
export function secretsEqual(first: Buffer | string, second: Buffer | string): boolean {
  const sha256 = (secret: Buffer | string): Buffer => createHash('sha256').update(secret).digest()
  return timingSafeEqual(sha256(first), sha256(second))
}

/**
 * Formats a salt as Kafka's tools do: a 130-bit number in base 36. Salts from `sluice user`, from `kafka-configs`
 * and for unknown users must look alike.
 */
export function saltFrom(seed: Buffer): Buffer {
  const number = BigInt.asUintN(SALT_BITS, BigInt(`0x${seed.toString('hex', 0, SALT_SEED_BYTES)}`))
  return Buffer.from(number.toString(36))
}

export function randomSalt(random: Random): Buffer {
  return saltFrom(random.bytes(SALT_SEED_BYTES))
}

export function randomNonce(random: Random): string {
  return random.bytes(NONCE_BYTES).toString('base64url')
}

function digest({ hash }: ScramMechanism, data: Buffer): Buffer {
  return createHash(hash).update(data).digest()
}

function xor(first: Buffer, second: Buffer): Buffer {
  return Buffer.from(first.map((byte, index) => byte ^ (second[index] ?? 0)))
}
