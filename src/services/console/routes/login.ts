/** Logging in and out. */
import { nameOfAtMost } from '../api/fields.ts'
import type { SessionView } from '../api/views.ts'
import type { ServedCluster } from '../clusters.ts'
import type { SessionStore, Visitor } from '../sessions/session-store.ts'
import type { Router } from './router.ts'

const USERNAME = nameOfAtMost(1_024)

export function addLoginRoutes(
  router: Router,
  sessions: SessionStore,
  clusters: readonly ServedCluster[],
): void {
  const { cookie } = router
  const { access, isReadOnly } = router.cluster
  const viewOf = ({ session, csrfToken }: Visitor): SessionView => ({
    state: !access.needsLogin ? 'open' : session === null ? 'logged-out' : 'logged-in',
    user: session?.user ?? null,
    csrfToken,
    isReadOnly,
    defaultMechanism: access.defaultMechanism,
    clusters: clusters.map(({ name, path }) => ({ name, path })),
  })

  router.withoutLogin('session', async ({ request }) => {
    const id = cookie.read(request)
    const view = viewOf(sessions.visitorOf(id))
    return id && view.state === 'logged-out' ? { ...view, endReason: sessions.endReasonOf(id) } : view
  })

  router.withoutLogin('login', async ({ input, request, reply }) => {
    const username = input.mechanism === 'oauthbearer' ? '' : USERNAME.read(input.username, 'username')
    const id = await sessions.logIn({ ...input, username }, request.ip)
    await sessions.logOut(cookie.read(reply.request))
    cookie.write(reply, id)
    return viewOf(sessions.visitorOf(id))
  })

  router.withoutLogin('logout', async ({ reply }) => {
    await sessions.logOut(cookie.read(reply.request))
    cookie.write(reply, null)
    return viewOf(sessions.visitorOf(undefined))
  })
}
