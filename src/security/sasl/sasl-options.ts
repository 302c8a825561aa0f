/** A client's SASL credentials, in the shape that kafkajs uses. */

export interface PasswordOptions {
  readonly mechanism: 'plain' | 'scram-sha-256' | 'scram-sha-512'
  readonly username: string
  readonly password: string
  /** Logs in with a delegation token: `username` is its id, and `password` its HMAC in base64. SCRAM only. */
  readonly tokenAuth?: boolean | undefined
}

export interface OAuthBearerToken {
  readonly value: string
  /** Sent along with the token (KIP-342). */
  readonly extensions?: Readonly<Record<string, string>>
}

export interface OAuthBearerOptions {
  readonly mechanism: 'oauthbearer'
  /** Called for every login, so it should cache its token. */
  readonly oauthBearerProvider: () => Promise<OAuthBearerToken>
}

export type SaslOptions = PasswordOptions | OAuthBearerOptions

/** One login with a custom mechanism. */
export interface SaslLogin {
  readonly host: string
  readonly port: number
  /** Sends one message to the broker, and resolves with its response. Rejects if the broker refuses the login. */
  exchange(message: Buffer): Promise<Buffer>
}

/** A mechanism that the application implements. */
export interface CustomSaslOptions {
  /** Its name on the wire, such as `AWS_MSK_IAM`. */
  readonly mechanism: string
  /** Called for every login. */
  readonly authenticate: (login: SaslLogin) => Promise<void>
}

/** The supported mechanisms, as they are named in configs and on the wire. */
export const saslMechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const

export type SaslMechanism = (typeof saslMechanisms)[number]

/** Throws a message for the user that starts with `config`. */
export function parseSaslMechanism(config: string, text: string): SaslMechanism {
  const name = text.trim().toUpperCase()
  const mechanism = saslMechanisms.find((known) => known === name)
  if (mechanism !== undefined) return mechanism
  const subject = name === 'GSSAPI' ? 'GSSAPI (Kerberos)' : JSON.stringify(text)
  throw new Error(`${config}: ${subject} is not supported; use one of ${saslMechanisms.join(', ')}`)
}
