/** The server's side of PLAIN (RFC 4616), for the users in a JAAS login module. */
import type { Login } from '../../../security/sasl/login-modules.ts'
import { parsePlainMessage, plainFieldCount } from '../../../security/sasl/plain-messages.ts'
import { secretsEqual } from '../../../security/sasl/scram-keys.ts'
import type { SaslServer, SaslStep } from '../listener-security.ts'
import { failure, foreignAuthorizationId, success } from './steps.ts'

const USER_OPTION = 'user_'

/** Returns the passwords by user name. */
export function plainUsers({ origin, options }: Login): Map<string, string> {
  const users = new Map<string, string>()
  for (const [option, password] of options)
    if (option.startsWith(USER_OPTION)) users.set(option.slice(USER_OPTION.length), password)
  if (users.size === 0) throw new Error(`${origin}: PLAIN has no users; add user_NAME="PASSWORD" for each`)
  return users
}

export class PlainServer implements SaslServer {
  readonly #passwords: ReadonlyMap<string, string>

  constructor(passwords: ReadonlyMap<string, string>) {
    this.#passwords = passwords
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
    const expected = this.#passwords.get(user)
    // An unknown user costs the same comparison.
    if (!secretsEqual(password, expected ?? '')) {
      const reason = expected === undefined ? 'unknown user' : 'wrong password'
      return failure('Authentication failed: Invalid username or password', reason, user)
    }
    return authorizationId && authorizationId !== user ? foreignAuthorizationId(user) : success(user)
  }
}
