/** Adds one cluster's endpoints under `/api`. All pass the same checks: the site, the CSRF token, the session and read-only mode. */

import { timingSafeEqual } from 'node:crypto'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Admin } from '../../../client/index.ts'
import { isLoginRefused } from '../../../client/internal.ts'
import type { Log } from '../../../runtime/log.ts'
import {
  type Exchange,
  type RESPONDED,
  type Right,
  Routes,
  type UndeclaredRoutes,
  type Verbatim,
} from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { callerOf, setCaller } from '../../common/http/caller.ts'
import { HttpError } from '../../common/http/errors.ts'
import { CSRF_HEADER, STALE_CSRF_TOKEN, SUBMISSION_HEADER } from '../api/constants.ts'
import { ENDPOINTS, type Endpoint, type InputOf, type OutputOf } from '../api/endpoints.ts'
import type { ServedCluster } from '../clusters.ts'
import { SessionCookie } from '../sessions/cookie.ts'
import type { Session } from '../sessions/session.ts'
import type { SessionStore } from '../sessions/session-store.ts'
import { Submissions } from './submissions.ts'

export interface Call<Input = unknown> extends Exchange {
  readonly input: Input
  readonly session: Session
  readonly admin: Admin
}

type Context = Pick<Call, 'session' | 'admin'>
type Handler<Name extends Endpoint, Of> = (
  call: Of,
) => Promise<(OutputOf<Name> extends null ? unknown : OutputOf<Name>) | Verbatim | typeof RESPONDED>

/** The fields that name a command's object in the log. No other field is logged. */
const OBJECT_FIELDS = [
  'topic',
  'group',
  'subject',
  'name',
  'config',
  'user',
  'principal',
  'transactionalId',
  'id',
  'action',
]

function isEqual(secret: string, given: unknown): boolean {
  const expected = Buffer.from(secret)
  const actual = Buffer.from(String(given))
  return expected.length === actual.length && timingSafeEqual(expected, actual)
}

function declare<Added>(
  routes: Routes<Added>,
  path: string,
  name: Endpoint,
  handler: (call: never) => Promise<unknown>,
): void {
  const { method, summary, input, output, ...rest } = ENDPOINTS[name]
  const words = `${method === 'GET' ? 'get/' : ''}${name}${path}`
  const id = words.replace(/[/-](.)/g, (_match, letter: string) => letter.toUpperCase())
  const spec = { ...rest, id, summary, response: output as s.Schema }
  const respond = async (call: object, given: unknown) =>
    (await handler({ ...call, input: given } as never)) ?? null

  if (method === 'GET')
    routes.add(`GET ${path}/api/${name}`, { ...spec, query: input }, (call) => respond(call, call.query))
  else {
    const request = { headers: { [CSRF_HEADER]: s.string }, body: s.omissible(s.object(input)) }
    routes.add(`POST ${path}/api/${name}`, { ...spec, ...request }, (call) => respond(call, call.body))
  }
}

export type AddEndpoint = <Name extends Endpoint>(
  name: Name,
  handler: Handler<Name, Call<InputOf<Name>>>,
) => void

export class Router {
  readonly cluster: ServedCluster
  readonly cookie: SessionCookie
  readonly #open: Routes
  readonly #loggedIn: UndeclaredRoutes<Context>
  readonly #sessions: SessionStore
  readonly #log: Log
  readonly #submissions = new WeakMap<Session, Submissions>()

  constructor(app: FastifyInstance, sessions: SessionStore, log: Log, cluster: ServedCluster) {
    this.#sessions = sessions
    this.#log = log
    this.cluster = cluster
    this.cookie = new SessionCookie(cluster.path)
    const routes = Routes.of(app, {
      refuse: ({ path, expected }) =>
        new HttpError(400, path ? `${path}: expected ${expected}.` : `Expected ${expected}.`),
      admit: async ({ request }, right) => this.#admit(request, right),
      fastify: { exposeHeadRoute: false },
    })

    this.#open = routes.requiring('none')
    this.#loggedIn = routes.around<Context>(async ({ request }, next) => {
      const session = this.#sessionOf(request)
      try {
        return await next({ session, admin: session.client.admin })
      } catch (error) {
        // The password has changed, or the token has expired.
        if (isLoginRefused(error)) await sessions.logOut(this.cookie.read(request), 'refused')
        throw error
      }
    })
  }

  requiring(right: Exclude<Right, 'none' | `subject:${string}`>): AddEndpoint {
    return (name, handler) =>
      declare(this.#routesFor(name).requiring(right), this.cluster.path, name, handler)
  }

  withoutLogin<Name extends Endpoint>(
    name: Name,
    handler: Handler<Name, Exchange & { input: InputOf<Name> }>,
  ): void {
    declare(this.#open, this.cluster.path, name, handler)
  }

  /** Whether the user may see the traces and problems of SQL and Connect, which can quote any record. */
  async maySeeRecords({ rights }: Session): Promise<boolean> {
    return !this.cluster.guardsServices && (await rights.hasOnCluster('ALTER'))
  }

  /** For what would let SQL or Connect show or copy the fields that the console masks. */
  refuseIfMasked(what: string): void {
    if (this.cluster.guardsServices)
      throw new HttpError(
        403,
        `${what} could expose masked fields. The console's config mask.exempt.services allows it.`,
      )
  }

  /** Returns false if the session has already sent this request. One without a submission id is always new. */
  claimSubmission(name: Endpoint, { session, request }: Call): boolean {
    const id = request.headers[SUBMISSION_HEADER]
    return id === undefined || this.#submissionsOf(session).claim(`${name} ${id}`)
  }

  #submissionsOf(session: Session): Submissions {
    return this.#submissions.getOrInsertComputed(session, () => new Submissions())
  }

  #routesFor(name: Endpoint): UndeclaredRoutes<Context> {
    const { isChange } = ENDPOINTS[name]
    return this.#loggedIn.around(async ({ session, request }, next) => {
      if (isChange && this.cluster.isReadOnly) throw new HttpError(403, 'The console is in read-only mode.')
      if (!isChange) return await next({})

      const id = request.headers[SUBMISSION_HEADER]
      return await this.#submissionsOf(session).execute(id && `${name} ${id}`, async () => {
        const result = await next({}).finally(() => session.monitor.invalidate())
        const named = Object.entries(request.body ?? {}).filter(
          ([field, value]) => OBJECT_FIELDS.includes(field) && typeof value === 'string',
        )
        this.#log.info(`Executed ${name}`, {
          user: session.user,
          object: JSON.stringify(Object.fromEntries(named)),
        })
        return result
      })
    })
  }

  #admit(request: FastifyRequest, right: Right): void {
    this.#checkSender(request)
    if (right === 'none') setCaller(request, { ...callerOf(request), identity: `address ${request.ip}` })
    else setCaller(request, this.#sessionOf(request))
  }

  #sessionOf(request: FastifyRequest): Session {
    const { session } = this.#sessions.visitorOf(this.cookie.read(request))
    if (session === null) throw new HttpError(401, 'Log in first.')
    return session
  }

  #checkSender(request: FastifyRequest): void {
    // A GET from another site has no Origin header. That site could not read the response, but could start exports.
    if (['cross-site', 'same-site'].includes(String(request.headers['sec-fetch-site'])))
      throw new HttpError(403, "Only the console's own pages may call its API.")

    const { csrfToken } = this.#sessions.visitorOf(this.cookie.read(request))
    if (request.method !== 'GET' && !isEqual(csrfToken, request.headers[CSRF_HEADER]))
      throw new HttpError(
        STALE_CSRF_TOKEN,
        `The ${CSRF_HEADER} header must have the token from /api/session.`,
      )
  }
}
