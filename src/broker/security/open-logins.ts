/**
 * The connections that have logged in with a credential of the cluster's metadata. Each one closes when its credential is
 * deleted or its delegation token expires. A new password closes none, so that passwords can be rotated.
 */
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { credentialOf, hasUser } from '../../coordination/scram/credentials.ts'
import { expiryOf } from '../../coordination/tokens/tokens.ts'
import type { LoginUse } from '../../protocol/extensions/describe-logins.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import type { StoredCredential } from './listener-security.ts'
import type { SaslSession } from './sasl-session.ts'

export interface LoggedInConnection {
  readonly principal: string
  readonly sasl: Pick<SaslSession, 'credential'> | null
  readonly socket: { readonly remoteAddress: string }
  readonly lastActiveMs: number
  close(reason: string): void
  onClosed(callback: () => void): void
}

/** The wall clock decides a token's expiry, and it can jump past a timer. */
const EXPIRY_CHECK_MS = 1_000
const ADDRESSES_LISTED_MAX = 100

function userOf({ principal }: LoggedInConnection): string {
  return principal.slice('User:'.length)
}

function isValid(credential: StoredCredential, image: MetadataImage, nowMs: number): boolean {
  if (credential.kind === 'password')
    return credentialOf(image, credential.user, credential.mechanism) !== undefined
  const token = image.delegationTokens.get(credential.tokenId)
  return token !== undefined && nowMs <= expiryOf(token)
}

export class OpenLogins {
  /** The SCRAM user with which this broker logs in to the others, if it does. */
  readonly brokerUser: string | null
  readonly #clock: Clock
  readonly #image: () => MetadataImage
  readonly #startMs: number
  readonly #connections = new Set<LoggedInConnection>()
  /** The last request of each user's closed connections. An entry goes with its user. */
  readonly #lastActiveMs = new Map<string, number>()
  #checked: Pick<MetadataImage, 'scramUsers' | 'delegationTokens'> | null = null
  #expiryCheck: Timer | null = null

  constructor(clock: Clock, image: () => MetadataImage, brokerUser: string | null) {
    this.brokerUser = brokerUser
    this.#clock = clock
    this.#image = image
    this.#startMs = clock.monotonicMs()
  }

  /** For how long the use of logins has been recorded. */
  get recordedMs(): number {
    return this.#clock.monotonicMs() - this.#startMs
  }

  /** Call it after each login of a connection. */
  onLogin(connection: LoggedInConnection): void {
    if (!connection.sasl?.credential) return
    if (!this.#connections.has(connection)) {
      this.#connections.add(connection)
      connection.onClosed(() => this.#onClosed(connection))
    }
    // The credential may have been deleted while the login was being verified.
    this.#closeRevoked([connection])
  }

  onMetadataChanged(): void {
    const image = this.#image()
    const { scramUsers, delegationTokens } = image
    if (scramUsers === this.#checked?.scramUsers && delegationTokens === this.#checked.delegationTokens)
      return
    this.#checked = { scramUsers, delegationTokens }

    this.#closeRevoked(this.#connections)
    for (const user of this.#lastActiveMs.keys()) if (!hasUser(image, user)) this.#lastActiveMs.delete(user)
  }

  /** A connection with a delegation token counts for the token's owner. */
  describe(): LoginUse[] {
    const nowMs = this.#clock.monotonicMs()
    const open = Map.groupBy(this.#connections, userOf)
    return [...new Set([...open.keys(), ...this.#lastActiveMs.keys()])].map((user) => {
      const connections = open.get(user) ?? []
      const addresses = new Set(connections.map(({ socket }) => socket.remoteAddress))
      const lastActiveMs = connections.reduce(
        (latestMs, connection) => Math.max(latestMs, connection.lastActiveMs),
        this.#lastActiveMs.get(user) ?? Number.NEGATIVE_INFINITY,
      )
      return {
        user,
        connectionCount: connections.length,
        addresses: [...addresses].slice(0, ADDRESSES_LISTED_MAX),
        idleMs: nowMs - lastActiveMs,
      }
    })
  }

  close(): void {
    this.#expiryCheck?.cancel()
  }

  #onClosed(connection: LoggedInConnection): void {
    this.#connections.delete(connection)
    const user = userOf(connection)
    if (hasUser(this.#image(), user))
      this.#lastActiveMs.set(user, Math.max(connection.lastActiveMs, this.#lastActiveMs.get(user) ?? 0))
  }

  #closeRevoked(connections: Iterable<LoggedInConnection>): void {
    const image = this.#image()
    const nowMs = this.#clock.wallMs()
    for (const connection of connections) {
      const credential = connection.sasl?.credential
      if (credential && !isValid(credential, image, nowMs)) connection.close('its login was revoked')
      else if (credential?.kind === 'token') this.#scheduleExpiryCheck()
    }
  }

  #scheduleExpiryCheck(): void {
    this.#expiryCheck ??= this.#clock.schedule(EXPIRY_CHECK_MS, () => {
      this.#expiryCheck = null
      this.#closeRevoked(this.#connections)
    })
  }
}
