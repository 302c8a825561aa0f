/**
 * The server's side of OAUTHBEARER (RFC 7628).
 *
 * An invalid token gets a challenge with the error. The login fails when the client acknowledges it.
 */
import { messageOf } from '../../../common/errors.ts'
import { parseBearerMessage } from '../../../security/sasl/oauthbearer-messages.ts'
import type { TokenValidator, ValidToken } from '../../../security/sasl/token-validator.ts'
import type { SaslServer, SaslStep } from '../listener-security.ts'
import { failure, invalidCredentials, success } from './steps.ts'

const INVALID_TOKEN = '{"status":"invalid_token"}'

export class OAuthBearerServer implements SaslServer {
  readonly #validator: TokenValidator
  #refusal: SaslStep | null = null

  constructor(validator: TokenValidator) {
    this.#validator = validator
  }

  async evaluate(bytes: Buffer): Promise<SaslStep> {
    if (this.#refusal !== null) return this.#refusal
    const message = parseBearerMessage(bytes)
    if (message === null) return invalidCredentials('OAUTHBEARER', 'malformed OAUTHBEARER message', null)
    let token: ValidToken
    try {
      token = await this.#validator.validate(message.token)
    } catch (error) {
      const refusal = `invalid token: ${messageOf(error)}`
      this.#refusal = failure(INVALID_TOKEN, refusal, null)
      return { kind: 'challenge', token: Buffer.from(INVALID_TOKEN), refusal }
    }
    const { subject, lifetimeMs } = token
    const { authorizationId } = message
    if (authorizationId === null || authorizationId === subject)
      return success(subject, Buffer.alloc(0), lifetimeMs)
    return failure(
      `Authentication failed: Client requested an authorization id (${authorizationId}) that is different from the token's principal name (${subject})`,
      "the authorization id differs from the token's subject",
      subject,
    )
  }
}
