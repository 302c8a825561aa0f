/**
 * The server's side of SCRAM (RFC 5802). It computes a few HMACs and never hashes a password.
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

interface Challenge {
  readonly clientFirst: ClientFirst
  readonly serverFirst: string
  readonly nonce: string
}

export class ScramServer implements SaslServer {
  readonly #mechanism: ScramMechanism
  readonly #credentials: ScramCredentialStore
  readonly #random: Random
  #challenge: Challenge | null = null

  constructor(mechanism: ScramMechanism, credentials: ScramCredentialStore, random: Random) {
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
    if (extensions.includes('tokenauth=true'))
      return this.#fail('delegation tokens are not supported', username)
    if (authorizationId !== null && authorizationId !== username) return foreignAuthorizationId(username)
    const { salt, iterations } = this.#credentials.get(username)
    const nonce = clientFirst.nonce + randomNonce(this.#random)
    const serverFirst = `r=${nonce},s=${salt.toString('base64')},i=${iterations}`
    this.#challenge = { clientFirst, serverFirst, nonce }
    return { kind: 'challenge', token: Buffer.from(serverFirst) }
  }

  #onClientFinal(token: Buffer, { clientFirst, serverFirst, nonce }: Challenge): SaslStep {
    const { username } = clientFirst
    const clientFinal = parseClientFinal(token)
    if (clientFinal === null) return this.#fail('malformed SCRAM client-final message', username)
    // librdkafka before 2.6.1 repeats its own nonce in front of the combined one.
    if (clientFinal.nonce !== nonce && clientFinal.nonce !== clientFirst.nonce + nonce)
      return this.#fail('wrong SCRAM nonce', username)
    // Some clients leave their authorization id out here.
    if (clientFinal.channelBinding !== clientFirst.gs2Header && clientFinal.channelBinding !== GS2_HEADER)
      return this.#fail('wrong SCRAM channel binding', username)
    // Looked up again, because the user may have been deleted since the challenge.
    const { storedKey, serverKey, isDecoy } = this.#credentials.get(username)
    const authMessage = `${clientFirst.bare},${serverFirst},${clientFinal.withoutProof}`
    if (!isValidProof(this.#mechanism, storedKey, authMessage, clientFinal.proof) || isDecoy)
      return this.#fail(
        isDecoy ? `unknown user, or no ${this.#mechanism.name} credential` : 'wrong password',
        username,
      )
    const signature = hmac(this.#mechanism, serverKey, authMessage)
    return success(username, Buffer.from(`v=${signature.toString('base64')}`))
  }

  #fail(reason: string, user: string | null): SaslStep {
    return invalidCredentials(this.#mechanism.name, reason, user)
  }
}
