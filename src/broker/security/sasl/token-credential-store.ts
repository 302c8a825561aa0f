/** The SCRAM credentials of delegation tokens. They are derived at a token's first login, and not stored. */
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { isExpired, type Token } from '../../../coordination/tokens/tokens.ts'
import { SCRAM_ITERATIONS_MIN, type ScramMechanism } from '../../../protocol/scram-mechanisms.ts'
import type { World } from '../../../runtime/world.ts'
import {
  deriveKeys,
  hmac,
  type ScramKeys,
  saltFrom,
  saltPassword,
} from '../../../security/sasl/scram-keys.ts'
import type { TokenSigner } from '../token-signer.ts'

export interface TokenCredential extends ScramKeys {
  /** Without `User:`. */
  readonly owner: string
  readonly lifetimeMs: number
}

export class TokenCredentialStore {
  readonly #mechanism: ScramMechanism
  readonly #signer: TokenSigner | null
  readonly #image: () => MetadataImage
  readonly #clock: World['clock']
  /** Random. Any client can request a salt, so a salt derived from the secret key would allow guessing that key offline. */
  readonly #saltKey: Buffer
  readonly #keys = new WeakMap<Token, Promise<ScramKeys>>()

  constructor(
    mechanism: ScramMechanism,
    signer: TokenSigner | null,
    image: () => MetadataImage,
    { clock, random }: Pick<World, 'clock' | 'random'>,
  ) {
    this.#mechanism = mechanism
    this.#signer = signer
    this.#image = image
    this.#clock = clock
    this.#saltKey = signer === null ? Buffer.alloc(0) : random.bytes(mechanism.keyBytes)
  }

  /** The same for known and unknown tokens. */
  challengeOf(tokenId: string): { readonly salt: Buffer; readonly iterations: number } {
    return { salt: saltFrom(hmac(this.#mechanism, this.#saltKey, tokenId)), iterations: SCRAM_ITERATIONS_MIN }
  }

  /** Returns the reason if the token cannot log in. An expired token fails even before the controller removes it. */
  async get(tokenId: string): Promise<TokenCredential | string> {
    if (this.#signer === null) return 'delegation tokens are disabled: delegation.token.secret.key is not set'
    const token = this.#image().delegationTokens.get(tokenId)
    if (token === undefined) return 'unknown delegation token'
    const nowMs = BigInt(Math.floor(this.#clock.wallMs()))
    if (isExpired(token, nowMs)) return 'the delegation token has expired'
    // Kafka may have written the record, and it accepts any type of owner.
    if (!token.owner.startsWith('User:')) return 'the owner of the delegation token is not a user'
    const keys = this.#keys.get(token) ?? this.#derive(token, this.#signer)
    this.#keys.set(token, keys)
    const owner = token.owner.slice('User:'.length)
    return { ...(await keys), owner, lifetimeMs: Number(token.expirationTimestamp - nowMs) }
  }

  async #derive(token: Token, signer: TokenSigner): Promise<ScramKeys> {
    const { salt, iterations } = this.challengeOf(token.tokenId)
    const password = signer.hmacOf(token).toString('base64')
    return deriveKeys(this.#mechanism, await saltPassword(this.#mechanism, password, salt, iterations))
  }
}
