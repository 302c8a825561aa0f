/** Logging in and out. */
import { nameOfAtMost } from '../api/fields.ts'
import type { SessionView } from '../api/views.ts'
import { sessionIdOf, setSessionCookie } from '../sessions/cookie.ts'
import type { KafkaAccess } from '../sessions/kafka-access.ts'
import type { SessionStore, Visitor } from '../sessions/session-store.ts'
import type { Router } from './router.ts'

const USERNAME = nameOfAtMost(1_024)

export function addLoginRoutes(router: Router, sessions: SessionStore, access: KafkaAccess): void {
  const viewOf = ({ session, csrfToken }: Visitor): SessionView => ({
    state: !access.needsLogin ? 'open' : session === null ? 'logged-out' : 'logged-in',
    user: session?.user ?? null,
    csrfToken,
    isReadOnly: router.isReadOnly,
    defaultMechanism: access.defaultMechanism,
  })

  router.withoutLogin('session', async ({ request }) => viewOf(sessions.visitorOf(sessionIdOf(request))))

  router.withoutLogin('login', async ({ input, request, reply }) => {
    const username = input.mechanism === 'oauthbearer' ? '' : USERNAME.read(input.username, 'username')
    const id = await sessions.logIn({ ...input, username }, request.ip)
    await sessions.logOut(sessionIdOf(reply.request))
    setSessionCookie(reply, id)
    return viewOf(sessions.visitorOf(id))
  })

  router.withoutLogin('logout', async ({ reply }) => {
    await sessions.logOut(sessionIdOf(reply.request))
    setSessionCookie(reply, null)
    return viewOf(sessions.visitorOf(undefined))
  })
}
