/** Logging in and out. */
import type { SessionView } from '../api/views.ts'
import { sessionIdOf, setSessionCookie } from '../sessions/cookie.ts'
import { type KafkaAccess, MECHANISMS } from '../sessions/kafka-access.ts'
import type { SessionStore, Visitor } from '../sessions/session-store.ts'
import type { Router } from './router.ts'

const USERNAME_BYTES_MAX = 1_024

export function addLoginRoutes(router: Router, sessions: SessionStore, access: KafkaAccess): void {
  const viewOf = ({ session, csrfToken }: Visitor): SessionView => ({
    state: !access.needsLogin ? 'open' : session === null ? 'logged-out' : 'logged-in',
    user: session?.user ?? null,
    csrfToken,
    isReadOnly: router.isReadOnly,
    defaultMechanism: access.defaultMechanism,
  })

  router.withoutLogin('GET', 'session', 'Describe the session', async (visitor) => viewOf(visitor))

  router.withoutLogin('POST', 'login', 'Log in with Kafka credentials', async (_visitor, input, reply) => {
    const mechanism = input.choice('mechanism', MECHANISMS)
    const username = mechanism === 'oauthbearer' ? '' : input.name('username', USERNAME_BYTES_MAX)
    const id = await sessions.logIn(
      { mechanism, username, password: input.name('password') },
      reply.request.ip,
    )
    await sessions.logOut(sessionIdOf(reply.request))
    setSessionCookie(reply, id)
    return viewOf(sessions.visitorOf(id))
  })

  router.withoutLogin('POST', 'logout', 'End the session', async (_visitor, _input, reply) => {
    await sessions.logOut(sessionIdOf(reply.request))
    setSessionCookie(reply, null)
    return viewOf(sessions.visitorOf(undefined))
  })
}
