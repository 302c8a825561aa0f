/**
 * The server's side of SCRAM (RFC 5802). It computes a few HMACs and never hashes a user's password.
 *
 * An unknown user gets a challenge like any other, and fails at the proof like a wrong password.
 */
import type { ScramMechanism } from '../../../protocol/scram-mechanisms.ts'
import type { Random } from '../../../runtime/random.ts'
import { hmac, isValidProof, randomNonce } from '../../../security/sasl/scram-keys.ts'
import {
  type ClientFirst,
  GS2_HEADER,
  parseClientFinal,
  parseClientFirst,
} from '../../../security/sasl/scram-messages.ts'
import type { SaslServer, SaslStep } from '../listener-security.ts'
import type { ScramCredentialStore } from './scram-credential-store.ts'
import { foreignAuthorizationId, invalidCredentials, success } from './steps.ts'
import type { TokenCredentialStore } from './token-credential-store.ts'

interface Challenge {
  readonly clientFirst: ClientFirst
  readonly serverFirst: string
  readonly nonce: string
  /** The user name is the id of a delegation token. */
  readonly usesToken: boolean
}

const TOKEN_ID_LENGTH = 22

export class ScramServer implements SaslServer {
  readonly #mechanism: ScramMechanism
  readonly #credentials: ScramCredentialStore
  readonly #tokens: TokenCredentialStore
  readonly #random: Random
  #challenge: Challenge | null = null

  constructor(
    mechanism: ScramMechanism,
    credentials: ScramCredentialStore,
    tokens: TokenCredentialStore,
    random: Random,
  ) {
    this.#tokens = tokens
    this.#mechanism = mechanism
    this.#credentials = credentials
    this.#random = random
  }

  async evaluate(token: Buffer): Promise<SaslStep> {
    const challenge = this.#challenge
    // A challenge allows one proof.
    this.#challenge = null
    return challenge === null ? this.#onClientFirst(token) : this.#onClientFinal(token, challenge)
  }

  #onClientFirst(token: Buffer): SaslStep {
    const clientFirst = parseClientFirst(token)
    if (clientFirst === null) return this.#fail('malformed SCRAM client-first message', null)
    const { username, authorizationId, extensions } = clientFirst
    const usesToken = extensions.some((extension) => /^tokenauth=true$/i.test(extension))
    if (authorizationId !== null && authorizationId !== username) return foreignAuthorizationId(username)
    const { salt, iterations } = usesToken
      ? this.#tokens.challengeOf(username)
      : this.#credentials.get(username)
    const nonce = clientFirst.nonce + randomNonce(this.#random)
    const serverFirst = `r=${nonce},s=${salt.toString('base64')},i=${iterations}`
    this.#challenge = { clientFirst, serverFirst, nonce, usesToken }
    return { kind: 'challenge', token: Buffer.from(serverFirst) }
  }

  #onClientFinal(
    token: Buffer,
    { clientFirst, serverFirst, nonce, usesToken }: Challenge,
  ): SaslStep | Promise<SaslStep> {
    const { username } = clientFirst
    const clientFinal = parseClientFinal(token)
    if (clientFinal === null) return this.#fail('malformed SCRAM client-final message', username)
    // librdkafka before 2.6.1 repeats its own nonce in front of the combined one.
    if (clientFinal.nonce !== nonce && clientFinal.nonce !== clientFirst.nonce + nonce)
      return this.#fail('wrong SCRAM nonce', username)
    // Some clients leave their authorization id out here.
    if (clientFinal.channelBinding !== clientFirst.gs2Header && clientFinal.channelBinding !== GS2_HEADER)
      return this.#fail('wrong SCRAM channel binding', username)
    const authMessage = `${clientFirst.bare},${serverFirst},${clientFinal.withoutProof}`
    if (usesToken) return this.#verifyToken(username, authMessage, clientFinal.proof)
    // Looked up again, because the user may have been deleted since the challenge.
    const { storedKey, serverKey, isDecoy } = this.#credentials.get(username)
    if (!isValidProof(this.#mechanism, storedKey, authMessage, clientFinal.proof) || isDecoy)
      return this.#fail(
        isDecoy ? `unknown user, or no ${this.#mechanism.name} credential` : 'wrong password',
        username,
      )
    return {
      ...success(username, this.#serverFinal(serverKey, authMessage)),
      credential: { kind: 'password', user: username, mechanism: this.#mechanism },
    }
  }

  async #verifyToken(tokenId: string, authMessage: string, proof: Buffer): Promise<SaslStep> {
    const credential = await this.#tokens.get(tokenId)
    // A client that swaps the id and the HMAC must not put the HMAC in the audit log.
    const user = tokenId.slice(0, TOKEN_ID_LENGTH)
    if (typeof credential === 'string') return this.#fail(credential, user)
    const { storedKey, serverKey, owner, lifetimeMs } = credential
    if (!isValidProof(this.#mechanism, storedKey, authMessage, proof))
      return this.#fail('wrong HMAC of the delegation token', user)
    return {
      ...success(owner, this.#serverFinal(serverKey, authMessage), lifetimeMs),
      credential: { kind: 'token', tokenId },
    }
  }

  #serverFinal(serverKey: Buffer, authMessage: string): Buffer {
    return Buffer.from(`v=${hmac(this.#mechanism, serverKey, authMessage).toString('base64')}`)
  }

  #fail(reason: string, user: string | null): SaslStep {
    return invalidCredentials(this.#mechanism.name, reason, user)
  }
}
