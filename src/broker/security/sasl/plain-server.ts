/** The server's side of PLAIN (RFC 4616), for the users in a JAAS login module and, optionally, the SCRAM users. */
import { messageOf } from '../../../common/errors.ts'
import { limits } from '../../../runtime/limits.ts'
import { parsePlainMessage, plainFieldCount } from '../../../security/sasl/plain-messages.ts'
import { secretsEqual } from '../../../security/sasl/scram-keys.ts'
import type { SaslServer, SaslStep } from '../listener-security.ts'
import type { ScramPasswordVerifier } from './scram-password-verifier.ts'
import { failure, foreignAuthorizationId, retriableFailure, success } from './steps.ts'

const INVALID = 'Authentication failed: Invalid username or password'

export class PlainServer implements SaslServer {
  readonly #passwords: ReadonlyMap<string, string>
  readonly #scramUsers: ScramPasswordVerifier | null
  readonly #address: string

  constructor(
    passwords: ReadonlyMap<string, string>,
    scramUsers: ScramPasswordVerifier | null,
    address: string,
  ) {
    this.#passwords = passwords
    this.#scramUsers = scramUsers
    this.#address = address
  }

  async evaluate(token: Buffer): Promise<SaslStep> {
    const fields = parsePlainMessage(token)
    if (fields === null) {
      const message = `Invalid SASL/PLAIN response: expected 3 tokens, got ${plainFieldCount(token)}`
      return failure(message, 'malformed PLAIN message', null)
    }
    const { authorizationId, username: user, password } = fields
    if (!user) return failure('Authentication failed: username not specified', 'no user name', null)
    if (!password) return failure('Authentication failed: password not specified', 'no password', user)

    const step = await this.#checkPassword(user, password, token.length)
    const isForeign = step.kind === 'success' && authorizationId && authorizationId !== user
    return isForeign ? foreignAuthorizationId(user) : step
  }

  /** Every wrong password takes the same path, whether or not the user exists. */
  async #checkPassword(user: string, password: string, messageBytes: number): Promise<SaslStep> {
    const expected = this.#passwords.get(user)
    if (secretsEqual(password, expected ?? '')) return success(user)
    if (this.#scramUsers !== null && messageBytes > limits.passwordCheckBytesMax)
      return failure(INVALID, `the PLAIN message exceeds ${limits.passwordCheckBytesMax} bytes`, user)

    try {
      const verdict = (await this.#scramUsers?.verify(user, password, this.#address)) ?? 'unknown user'
      if (typeof verdict !== 'string')
        return { ...success(user), credential: { kind: 'password', user, mechanism: verdict } }
      if (verdict === 'overloaded')
        return retriableFailure('too many passwords are waiting for a check', user)
      return failure(INVALID, expected === undefined ? verdict : 'wrong password', user)
    } catch (error) {
      return failure(INVALID, `the password cannot be checked: ${messageOf(error)}`, user)
    }
  }
}
