/** The name and password of a JAAS login module, as a client's credentials. */
import type { Login } from './login-modules.ts'
import type { PasswordOptions, SaslMechanism } from './sasl-options.ts'

export function passwordOptions(
  mechanism: Exclude<SaslMechanism, 'OAUTHBEARER'>,
  { origin, options }: Login,
): PasswordOptions {
  const username = options.get('username')
  const password = options.get('password')
  if (!username || !password)
    throw new Error(`${origin}: a ${mechanism} login needs the options username and password`)
  const tokenAuth = options.get('tokenauth')?.toLowerCase() === 'true'
  if (tokenAuth && mechanism === 'PLAIN')
    throw new Error(`${origin}: a delegation token (tokenauth) needs a SCRAM mechanism`)
  return {
    mechanism: mechanism.toLowerCase() as PasswordOptions['mechanism'],
    username,
    password,
    ...(tokenAuth && { tokenAuth }),
  }
}
