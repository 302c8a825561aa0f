/** Checks a cleartext password against the SCRAM credentials. Unlike in SCRAM itself, the broker pays for the hashing. */
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { type ScramMechanism, scramSha256 } from '../../../protocol/scram-mechanisms.ts'
import type { Random } from '../../../runtime/random.ts'
import { deriveKeys, hmac, saltPassword, secretsEqual } from '../../../security/sasl/scram-keys.ts'
import type { PasswordCheckQueue } from './password-check-queue.ts'
import { ScramCredentialStore } from './scram-credential-store.ts'

/** The mechanism whose credential has the password, or why there is none. */
export type PasswordVerdict = ScramMechanism | 'wrong password' | 'unknown user' | 'overloaded'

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
    const check = (): Promise<PasswordVerdict> => this.#check(user, password, fingerprint)
    return this.#findVerified(user, fingerprint) ?? (await this.#queue.run(address, check)) ?? 'overloaded'
  }

  #findVerified(user: string, fingerprint: Buffer): ScramMechanism | undefined {
    return this.#stores.find((store) =>
      secretsEqual(fingerprint, this.#verified.get(store.get(user).storedKey) ?? ''),
    )?.mechanism
  }

  async #check(user: string, password: string, fingerprint: Buffer): Promise<PasswordVerdict> {
    // After a restart, all connections of an application queue up with the same password.
    const verified = this.#findVerified(user, fingerprint)
    if (verified !== undefined) return verified

    let isKnown = false
    for (const store of this.#stores) {
      const { mechanism, iterationsMax } = store
      const { salt, iterations } = store.get(user)
      const derived = deriveKeys(mechanism, await saltPassword(mechanism, password, salt, iterations))

      // Looked up again, because the user may have been changed or deleted during the hashing.
      const { storedKey, isDecoy } = store.get(user)
      if (secretsEqual(derived.storedKey, storedKey) && !isDecoy) {
        this.#verified.set(storedKey, fingerprint)
        return mechanism
      }
      isKnown ||= !isDecoy

      // Every failure costs the same iterations. Otherwise its duration would reveal users with an unusual count.
      await saltPassword(mechanism, password, salt, iterationsMax - iterations + 1)
    }
    return isKnown ? 'wrong password' : 'unknown user'
  }
}
