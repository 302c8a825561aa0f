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

interface IterationCounts {
  readonly users: MetadataImage['scramUsers']
  /** The most common count of the real users. */
  readonly usual: number
  readonly max: number
}

export class ScramCredentialStore {
  readonly mechanism: ScramMechanism
  readonly #image: () => MetadataImage
  /** The keys of every decoy, and the secret for their salts while the cluster has no users. */
  readonly #randomKey: Buffer
  #counts: IterationCounts | null = null

  constructor(mechanism: ScramMechanism, image: () => MetadataImage, random: Random) {
    this.mechanism = mechanism
    this.#image = image
    this.#randomKey = random.bytes(mechanism.keyBytes)
  }

  get(user: string): ScramCredential {
    const image = this.#image()
    // Computed for every user, so that known and unknown ones take the same time.
    const decoy: ScramCredential = {
      salt: saltFrom(hmac(this.mechanism, decoySecretOf(image) ?? this.#randomKey, user)),
      iterations: this.#iterationCounts(image).usual,
      storedKey: this.#randomKey,
      serverKey: this.#randomKey,
      isDecoy: true,
    }
    const stored = credentialOf(image, user, this.mechanism)
    return stored === undefined ? decoy : { ...stored, isDecoy: false }
  }

  /** No credential, real or decoy, has more iterations. */
  get iterationsMax(): number {
    return this.#iterationCounts(this.#image()).max
  }

  #iterationCounts(image: MetadataImage): IterationCounts {
    if (this.#counts?.users !== image.scramUsers) {
      const credentials = allCredentials(image).filter(({ mechanism }) => mechanism === this.mechanism.id)
      const groups = Map.groupBy(credentials, ({ iterations }) => iterations)
      const [largest] = [...groups].sort(([, first], [, second]) => second.length - first.length)
      const usual = largest?.[0] ?? SCRAM_ITERATIONS_MIN
      this.#counts = { users: image.scramUsers, usual, max: Math.max(usual, ...groups.keys()) }
    }
    return this.#counts
  }
}
