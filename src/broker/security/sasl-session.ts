/**
 * The SASL state of one connection: which requests it may send, who its client is, and until when (KIP-43, KIP-152,
 * KIP-368).
 *
 * Unlike Kafka, a session that is still valid also serves other requests while it is being re-authenticated. Some
 * clients do not hold their requests back.
 */
import { errorCode } from '../../protocol/errors.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { apiByKey } from '../../protocol/messages/index.ts'
import {
  type SaslAuthenticateResponseInput,
  saslAuthenticate,
} from '../../protocol/messages/sasl-authenticate.ts'
import { type SaslHandshakeResponseInput, saslHandshake } from '../../protocol/messages/sasl-handshake.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { AuditLog } from './audit-log.ts'
import type { ListenerSasl, SaslServer, SaslStep, StoredCredential } from './listener-security.ts'

/** Shortest time between two re-authentications of a connection, as in Kafka. */
const REAUTHENTICATION_INTERVAL_MS_MIN = 1_000

export interface SaslEnvironment {
  readonly clock: Clock
  readonly audit: Pick<AuditLog, 'loginFailed'>
  readonly sasl: ListenerSasl
  /** `connection.failed.authentication.delay.ms` */
  readonly failureDelayMs: number
  /** `sasl.server.max.receive.size` */
  readonly frameSizeBytesMax: number
  /** `connections.max.reauth.ms`. 0 means no limit. */
  lifetimeMsMax(listenerName: string, mechanism: string): number
}

interface Login {
  readonly principal: string
  readonly mechanism: string
  /** Infinite if the session does not expire. */
  readonly expiresMs: number
  readonly credential: StoredCredential | null
}

/** An exchange of tokens that a handshake has started. */
interface Attempt {
  readonly mechanism: string
  readonly server: SaslServer
  /** After SaslHandshake version 0, tokens are sent as bare frames. */
  readonly usesBareTokens: boolean
}

const NO_TOKEN = Buffer.alloc(0)

export const unexpectedHandshake: SaslHandshakeResponseInput = {
  errorCode: errorCode.ILLEGAL_SASL_STATE,
  mechanisms: [],
}

export const unexpectedToken: SaslAuthenticateResponseInput = {
  errorCode: errorCode.ILLEGAL_SASL_STATE,
  errorMessage: 'SaslAuthenticate request received after successful authentication',
  authBytes: NO_TOKEN,
}

export class SaslSession {
  readonly #environment: SaslEnvironment
  readonly #listenerName: string
  readonly #address: string
  readonly #onAuthenticated: () => void
  #login: Login | null = null
  #attempt: Attempt | null = null
  #lastReauthenticationMs = Number.NEGATIVE_INFINITY
  #hasFailed = false
  #isFailureRetriable = false
  #isAudited = false

  constructor(
    environment: SaslEnvironment,
    listenerName: string,
    address: string,
    onAuthenticated: () => void,
  ) {
    this.#environment = environment
    this.#listenerName = listenerName
    this.#address = address
    this.#onAuthenticated = onAuthenticated
  }

  /** Null until the client has authenticated. */
  get principal(): string | null {
    return this.#login?.principal ?? null
  }

  get credential(): StoredCredential | null {
    return this.#login?.credential ?? null
  }

  /** The connection must close after the response that reports the failure. */
  get hasFailed(): boolean {
    return this.#hasFailed
  }

  get isFailureRetriable(): boolean {
    return this.#isFailureRetriable
  }

  /** True between a handshake and the end of its exchange. */
  get isAuthenticating(): boolean {
    return this.#attempt !== null
  }

  get expectsBareToken(): boolean {
    return this.#attempt?.usesBareTokens === true
  }

  get frameSizeBytesMax(): number {
    return this.#login === null ? this.#environment.frameSizeBytesMax : Number.POSITIVE_INFINITY
  }

  /** Whether a request that arrived at `receivedMs` may be served. If not, the connection must close. */
  admits(apiKey: number, receivedMs: number): boolean {
    if (this.#hasFailed) return false
    const login = this.#login
    if (login !== null && receivedMs < login.expiresMs) return true
    const expected = this.#attempt === null ? saslHandshake : saslAuthenticate
    if (apiKey === expected.key) return true
    if (apiKey === apiVersions.key && login === null && this.#attempt === null) return true
    const request = apiByKey(apiKey)?.name ?? 'an unknown request'
    const when =
      login === null ? 'before it authenticated; is it configured for SASL?' : 'after its session expired'
    this.#recordFailure(
      login?.mechanism ?? 'none',
      login?.principal ?? null,
      `the client sent ${request} ${when}`,
    )
    return false
  }

  async handshake(mechanism: string, version: number): Promise<SaslHandshakeResponseInput> {
    const { clock, sasl } = this.#environment
    if (this.#attempt !== null) return unexpectedHandshake
    if (this.#login !== null) {
      const nowMs = clock.monotonicMs()
      const isTooSoon = nowMs - this.#lastReauthenticationMs < REAUTHENTICATION_INTERVAL_MS_MIN
      if (isTooSoon || version === 0 || !Number.isFinite(this.#login.expiresMs)) return unexpectedHandshake
      this.#lastReauthenticationMs = nowMs
    }
    const mechanisms = sasl.mechanismsOf(this.#listenerName)
    if (!mechanisms.includes(mechanism)) {
      await this.#fail(mechanism, null, `the listener offers only ${mechanisms.join(', ')}`)
      return { errorCode: errorCode.UNSUPPORTED_SASL_MECHANISM, mechanisms }
    }
    const server = sasl.createServer(this.#listenerName, mechanism, this.#address)
    this.#attempt = { mechanism, server, usesBareTokens: version === 0 }
    return { errorCode: errorCode.NONE, mechanisms }
  }

  /** `token` is not used after the synchronous part of the call. */
  async authenticate(token: Buffer): Promise<SaslAuthenticateResponseInput> {
    if (this.#attempt === null) return unexpectedToken
    const { mechanism, server } = this.#attempt
    const step = this.#keepingIdentity(mechanism, await server.evaluate(token))
    if (step.kind === 'failure') {
      this.#isFailureRetriable = step.isRetriable === true
      await this.#fail(mechanism, step.user, step.reason)
      return {
        errorCode: errorCode.SASL_AUTHENTICATION_FAILED,
        errorMessage: step.message,
        authBytes: NO_TOKEN,
      }
    }

    const response = { errorCode: errorCode.NONE, errorMessage: null, authBytes: step.token }
    if (step.kind === 'challenge') {
      if (step.refusal !== undefined) this.#audit(mechanism, null, step.refusal)
      return response
    }

    const lifetimeMs = Math.min(
      // To a client, 0 means that the session does not expire.
      Math.max(1, Math.floor(step.lifetimeMs ?? Number.POSITIVE_INFINITY)),
      this.#environment.lifetimeMsMax(this.#listenerName, mechanism) || Number.POSITIVE_INFINITY,
    )
    const expiresMs = this.#environment.clock.monotonicMs() + lifetimeMs
    this.#login = { principal: step.principal, mechanism, expiresMs, credential: step.credential ?? null }
    this.#attempt = null
    this.#onAuthenticated()
    return { ...response, sessionLifetimeMs: lifetimeMs <= Number.MAX_SAFE_INTEGER ? BigInt(lifetimeMs) : 0n }
  }

  /** Turns a re-authentication with another mechanism or as another principal into a failure. */
  #keepingIdentity(mechanism: string, step: SaslStep): SaslStep {
    const login = this.#login
    if (login === null) return step
    const failure = (message: string): SaslStep => ({
      kind: 'failure',
      message,
      reason: message,
      user: login.principal,
    })
    if (mechanism !== login.mechanism)
      return failure(
        `SASL mechanism '${mechanism}' requested by client is not supported for re-authentication of mechanism '${login.mechanism}'`,
      )
    if (step.kind !== 'success' || step.principal === login.principal) return step
    const [before, after] = [login, step].map(({ principal }) => principal.replace(':', '.'))
    return failure(`Cannot change principals during re-authentication from ${before}: ${after}`)
  }

  /** The delay slows down password guessing and clients that reconnect in a loop (KIP-306). */
  #fail(mechanism: string, user: string | null, reason: string): Promise<void> {
    this.#recordFailure(mechanism, user, reason)
    const { clock, failureDelayMs } = this.#environment
    return new Promise((resolve) => clock.schedule(failureDelayMs, resolve))
  }

  #recordFailure(mechanism: string, user: string | null, reason: string): void {
    this.#hasFailed = true
    this.#attempt = null
    this.#audit(mechanism, user, reason)
  }

  /** Records only a connection's first failure, from which the others follow. */
  #audit(mechanism: string, user: string | null, reason: string): void {
    if (this.#isAudited) return
    this.#isAudited = true
    const listener = this.#listenerName
    const address = this.#address
    this.#environment.audit.loginFailed({ listener, address, mechanism, user, reason })
  }
}
