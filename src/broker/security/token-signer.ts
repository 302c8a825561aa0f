/** Derives the HMACs of delegation tokens from `delegation.token.secret.key`. */
import type { ConfigLookup } from '../../coordination/configs/resolve.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { Token } from '../../coordination/tokens/tokens.ts'
import { hmacsEqual, tokenHmac } from '../../security/sasl/token-hmac.ts'

export class TokenSigner {
  readonly #secretKey: string
  /** Requests name a token only by its HMAC, so `find` needs those of all tokens. */
  readonly #hmacs = new WeakMap<Token, Buffer>()

  private constructor(secretKey: string) {
    this.#secretKey = secretKey
  }

  /** Null if the key is unset or blank, which disables tokens. */
  static of(statics: ConfigLookup): TokenSigner | null {
    const secretKey = statics.get('delegation.token.secret.key')?.trim()
    return secretKey ? new TokenSigner(secretKey) : null
  }

  hmacOf(token: Token): Buffer {
    const hmac = this.#hmacs.get(token) ?? tokenHmac(this.#secretKey, token.tokenId)
    this.#hmacs.set(token, hmac)
    return hmac
  }

  find(image: MetadataImage, hmac: Buffer): Token | undefined {
    for (const token of image.delegationTokens.values())
      if (hmacsEqual(this.hmacOf(token), hmac)) return token
    return undefined
  }
}
