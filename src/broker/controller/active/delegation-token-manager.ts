/** Creates, renews and expires delegation tokens on the active controller, and removes the expired ones. */
import { brokerConfig, type NodeFacts } from '../../../coordination/metadata/config-layers.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import {
  decideCreateToken,
  decideRemoveExpiredTokens,
  type NewToken,
  supportsTokens,
  type Token,
  type TokenContext,
  type TokenDecision,
  tokenLimits,
} from '../../../coordination/tokens/tokens.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { Clock, Timer } from '../../../runtime/clock.ts'
import { randomUuid } from '../../../runtime/random.ts'
import type { World } from '../../../runtime/world.ts'
import type { ClusterQuorum } from '../../quorum/metadata-quorum.ts'
import { TokenSigner } from '../../security/token-signer.ts'
import { logFailedDuty } from './failed-duty.ts'

/** The longest delay of a timer. */
const CHECK_INTERVAL_MS_MAX = 2 ** 31 - 1

type TokenWorld = Pick<World, 'clock' | 'calendar' | 'random' | 'log'>

export class DelegationTokenManager {
  readonly signer: TokenSigner | null
  readonly #quorum: ClusterQuorum
  readonly #node: NodeFacts
  readonly #world: TokenWorld
  #checkTimer: Timer | null = null

  constructor(quorum: ClusterQuorum, node: NodeFacts, world: TokenWorld) {
    this.signer = TokenSigner.of(node.statics)
    this.#quorum = quorum
    this.#node = node
    this.#world = world
    if (this.signer !== null)
      quorum.onLeadership({ lead: () => this.#checkExpiry(), resign: () => this.#checkTimer?.cancel() })
  }

  decideCreate(image: MetadataImage, principal: string, token: Omit<NewToken, 'tokenId'>): TokenDecision {
    const tokenId = randomUuid(this.#world.random)
    return this.#decide(image, principal, (context) =>
      decideCreateToken(image, { ...token, tokenId }, context),
    )
  }

  /** Applies `decide` to the token with this HMAC. */
  decideChange(
    image: MetadataImage,
    principal: string,
    hmac: Buffer,
    decide: (token: Token, context: TokenContext) => TokenDecision,
  ): TokenDecision {
    return this.#decide(image, principal, (context) => {
      const token = this.signer?.find(image, hmac)
      if (token === undefined) return { records: [], reply: errorCode.DELEGATION_TOKEN_NOT_FOUND }
      return decide(token, context)
    })
  }

  #decide(
    image: MetadataImage,
    principal: string,
    decide: (context: TokenContext) => TokenDecision,
  ): TokenDecision {
    if (this.signer === null) return { records: [], reply: errorCode.DELEGATION_TOKEN_AUTH_DISABLED }
    if (!supportsTokens(image)) return { records: [], reply: errorCode.UNSUPPORTED_VERSION }
    return decide({
      principal,
      nowMs: wallMsOf(this.#world.clock),
      maxLifetimeMs: this.#config('delegation.token.max.lifetime.ms'),
      expiryTimeMs: this.#config('delegation.token.expiry.time.ms'),
    })
  }

  /** Also runs after each election, or frequent elections could postpone it for ever. */
  #checkExpiry(): void {
    const intervalMs = Number(this.#config('delegation.token.expiry.check.interval.ms'))
    this.#checkTimer?.cancel()
    this.#checkTimer = this.#world.calendar.schedule(Math.min(intervalMs, CHECK_INTERVAL_MS_MAX), () =>
      this.#checkExpiry(),
    )
    if (this.#quorum.image.delegationTokens.size > 0) void this.#removeExpired()
  }

  async #removeExpired(): Promise<void> {
    const { log, calendar } = this.#world
    try {
      for (let count: number = tokenLimits.removalsMax; count === tokenLimits.removalsMax;) {
        count = await this.#quorum.submit((image) => decideRemoveExpiredTokens(image, wallMsOf(calendar)))
        if (count > 0) log.info(`Removed ${count} expired delegation tokens`, { count })
      }
    } catch (error) {
      logFailedDuty(log, 'Failed to remove expired delegation tokens; retrying at the next check', error)
    }
  }

  #config(name: string): bigint {
    return BigInt(brokerConfig(this.#quorum.image, this.#node, name).value ?? 0)
  }
}

function wallMsOf(clock: Clock): bigint {
  return BigInt(Math.floor(clock.wallMs()))
}
