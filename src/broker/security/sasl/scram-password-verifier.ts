/** Checks a cleartext password against the SCRAM credentials. Unlike in SCRAM itself, the broker pays for the hashing. */
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { type ScramMechanism, scramSha256 } from '../../../protocol/scram-mechanisms.ts'
import type { Random } from '../../../runtime/random.ts'
import { deriveKeys, hmac, saltPassword, secretsEqual } from '../../../security/sasl/scram-keys.ts'
import type { PasswordCheckQueue } from './password-check-queue.ts'
import { ScramCredentialStore } from './scram-credential-store.ts'

export type PasswordVerdict = 'valid' | 'wrong password' | 'unknown user' | 'overloaded'

export class ScramPasswordVerifier {
  readonly #stores: readonly ScramCredentialStore[]
  readonly #queue: PasswordCheckQueue
  readonly #fingerprintKey: Buffer
  /**
   * Fingerprints of verified passwords, which skip the queue. The key is the credential's `storedKey` in the metadata
   * image, so an entry becomes unreachable when its user is changed or deleted.
   */
  readonly #verified = new WeakMap<Buffer, Buffer>()

  constructor(
    mechanisms: readonly ScramMechanism[],
    image: () => MetadataImage,
    queue: PasswordCheckQueue,
    random: Random,
  ) {
    this.#stores = mechanisms.map((mechanism) => new ScramCredentialStore(mechanism, image, random))
    this.#queue = queue
    this.#fingerprintKey = random.bytes(scramSha256.keyBytes)
  }

  async verify(user: string, password: string, address: string): Promise<PasswordVerdict> {
    const fingerprint = hmac(scramSha256, this.#fingerprintKey, `${user}\0${password}`)
    if (this.#isVerified(user, fingerprint)) return 'valid'
    return (await this.#queue.run(address, () => this.#check(user, password, fingerprint))) ?? 'overloaded'
  }

  #isVerified(user: string, fingerprint: Buffer): boolean {
    return this.#stores.some((store) =>
      secretsEqual(fingerprint, this.#verified.get(store.get(user).storedKey) ?? ''),
    )
  }

  async #check(user: string, password: string, fingerprint: Buffer): Promise<PasswordVerdict> {
    // After a restart, all connections of an application queue up with the same password.
    if (this.#isVerified(user, fingerprint)) return 'valid'

    let isKnown = false
    for (const store of this.#stores) {
      const { mechanism, iterationsMax } = store
      const { salt, iterations } = store.get(user)
      const derived = deriveKeys(mechanism, await saltPassword(mechanism, password, salt, iterations))

      // Looked up again, because the user may have been changed or deleted during the hashing.
      const { storedKey, isDecoy } = store.get(user)
      if (secretsEqual(derived.storedKey, storedKey) && !isDecoy) {
        this.#verified.set(storedKey, fingerprint)
        return 'valid'
      }
      isKnown ||= !isDecoy

      // Every failure costs the same iterations. Otherwise its duration would reveal users with an unusual count.
      await saltPassword(mechanism, password, salt, iterationsMax - iterations + 1)
    }
    return isKnown ? 'wrong password' : 'unknown user'
  }
}
