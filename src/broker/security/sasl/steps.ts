/** The results that all SASL mechanisms share. The messages are Kafka's, because clients show and match them. */
import type { SaslStep } from '../listener-security.ts'

export function success(
  user: string,
  token: Buffer = Buffer.alloc(0),
  lifetimeMs: number | null = null,
): SaslStep & { readonly kind: 'success' } {
  return { kind: 'success', token, principal: `User:${user}`, lifetimeMs }
}

export function failure(message: string, reason: string, user: string | null): SaslStep {
  return { kind: 'failure', message, reason, user }
}

export function retriableFailure(reason: string, user: string): SaslStep {
  return { kind: 'failure', message: `Authentication failed: ${reason}`, reason, user, isRetriable: true }
}

/** Tells the client nothing about the reason. */
export function invalidCredentials(mechanism: string, reason: string, user: string | null): SaslStep {
  const message = `Authentication failed during authentication due to invalid credentials with SASL mechanism ${mechanism}`
  return failure(message, reason, user)
}

export function foreignAuthorizationId(user: string): SaslStep {
  return failure(
    'Authentication failed: Client requested an authorization id that is different from username',
    'the authorization id differs from the user name',
    user,
  )
}
