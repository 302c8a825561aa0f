/** The SCRAM credentials of the latest metadata image, and plausible ones for users that do not exist. */
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { allCredentials, credentialOf, decoySecretOf } from '../../../coordination/scram/credentials.ts'
import { SCRAM_ITERATIONS_MIN, type ScramMechanism } from '../../../protocol/scram-mechanisms.ts'
import type { Random } from '../../../runtime/random.ts'
import { hmac, type ScramKeys, saltFrom } from '../../../security/sasl/scram-keys.ts'

export interface ScramCredential extends ScramKeys {
  readonly salt: Buffer
  readonly iterations: number
  /** No proof matches a decoy. */
  readonly isDecoy: boolean
}

export class ScramCredentialStore {
  readonly #mechanism: ScramMechanism
  readonly #image: () => MetadataImage
  /** The keys of every decoy, and the secret for their salts while the cluster has no users. */
  readonly #randomKey: Buffer
  #usual: { readonly users: MetadataImage['scramUsers']; readonly iterations: number } | null = null

  constructor(mechanism: ScramMechanism, image: () => MetadataImage, random: Random) {
    this.#mechanism = mechanism
    this.#image = image
    this.#randomKey = random.bytes(mechanism.keyBytes)
  }

  get(user: string): ScramCredential {
    const image = this.#image()
    // Computed for every user, so that known and unknown ones take the same time.
    const decoy: ScramCredential = {
      salt: saltFrom(hmac(this.#mechanism, decoySecretOf(image) ?? this.#randomKey, user)),
      iterations: this.#usualIterations(image),
      storedKey: this.#randomKey,
      serverKey: this.#randomKey,
      isDecoy: true,
    }
    const stored = credentialOf(image, user, this.#mechanism)
    return stored === undefined ? decoy : { ...stored, isDecoy: false }
  }

  /** The most common iteration count of the real users. */
  #usualIterations(image: MetadataImage): number {
    if (this.#usual?.users !== image.scramUsers) {
      const credentials = allCredentials(image).filter(({ mechanism }) => mechanism === this.#mechanism.id)
      const groups = [...Map.groupBy(credentials, ({ iterations }) => iterations)]
      const [largest] = groups.sort(([, first], [, second]) => second.length - first.length)
      this.#usual = { users: image.scramUsers, iterations: largest?.[0] ?? SCRAM_ITERATIONS_MIN }
    }
    return this.#usual.iterations
  }
}
