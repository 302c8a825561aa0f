/** Adds endpoints under `/api`. All pass the same checks: the site, the CSRF token, the session and read-only mode. */
import { timingSafeEqual } from 'node:crypto'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Admin } from '../../../client/admin/admin.ts'
import { isLoginRefused } from '../../../client/client-error.ts'
import type { Log } from '../../../runtime/log.ts'
import { HttpError } from '../../common/http/errors.ts'
import { type Commands, CSRF_HEADER, type Queries, STALE_CSRF_TOKEN } from '../api/endpoints.ts'
import { sessionIdOf } from '../sessions/cookie.ts'
import type { Session } from '../sessions/session.ts'
import type { SessionStore, Visitor } from '../sessions/session-store.ts'
import { Input } from './input.ts'

export interface Call {
  readonly input: Input
  readonly session: Session
  readonly admin: Admin
  readonly reply: FastifyReply
}

type Handler<Output> = (call: Call) => Promise<Output extends null ? unknown : Output>
type Method = 'GET' | 'POST'

/** The fields that name a command's object in the log. No other field is logged. */
const OBJECT_FIELDS = ['topic', 'group', 'subject', 'name', 'config', 'user', 'principal', 'transactionalId']

function isEqual(secret: string, given: unknown): boolean {
  const [expected, actual] = [Buffer.from(secret), Buffer.from(String(given))]
  return expected.length === actual.length && timingSafeEqual(expected, actual)
}

export class Router {
  readonly isReadOnly: boolean
  readonly #app: FastifyInstance
  readonly #sessions: SessionStore
  readonly #log: Log

  constructor(app: FastifyInstance, sessions: SessionStore, log: Log, isReadOnly: boolean) {
    this.#app = app
    this.#sessions = sessions
    this.#log = log
    this.isReadOnly = isReadOnly
  }

  query<Name extends keyof Queries>(name: Name, summary: string, handler: Handler<Queries[Name][1]>): void {
    this.read('GET', name, summary, handler)
  }

  command<Name extends keyof Commands>(
    name: Name,
    summary: string,
    handler: Handler<Commands[Name][1]>,
  ): void {
    this.read('POST', name, summary, async (call) => {
      if (this.isReadOnly) throw new HttpError(403, 'The console is in read-only mode.')
      const { session, input } = call
      const result = await handler(call).finally(() => session.monitor.invalidate())
      const named = OBJECT_FIELDS.filter((field) => typeof input.fields[field] === 'string')
      const object = JSON.stringify(Object.fromEntries(named.map((field) => [field, input.fields[field]])))
      this.#log.info(`Executed ${name}`, { user: session.user, object })
      return result ?? null
    })
  }

  /** An endpoint that changes nothing. */
  read(method: Method, name: string, summary: string, handler: (call: Call) => Promise<unknown>): void {
    this.withoutLogin(method, name, summary, async ({ session }, input, reply) => {
      if (session === null) throw new HttpError(401, 'Log in first.')
      try {
        return await handler({ input, session, admin: session.client.admin, reply })
      } catch (error) {
        // The password has changed, or the token has expired.
        if (isLoginRefused(error)) await this.#sessions.logOut(sessionIdOf(reply.request))
        throw error
      }
    })
  }

  withoutLogin(
    method: Method,
    name: string,
    summary: string,
    handler: (visitor: Visitor, input: Input, reply: FastifyReply) => Promise<unknown>,
  ): void {
    this.#app.route({
      method,
      url: `/api/${name}`,
      schema: { summary },
      exposeHeadRoute: false,
      // Before the body is read.
      onRequest: async (request) => this.#checkSender(request),
      handler: (request, reply) => {
        const input = new Input(method === 'GET' ? request.query : (request.body ?? {}))
        return handler(this.#sessions.visitorOf(sessionIdOf(request)), input, reply)
      },
    })
  }

  #checkSender(request: FastifyRequest): void {
    // A GET from another site has no Origin header. That site could not read the response, but could start exports.
    if (['cross-site', 'same-site'].includes(String(request.headers['sec-fetch-site'])))
      throw new HttpError(403, "Only the console's own pages may call its API.")
    const { csrfToken } = this.#sessions.visitorOf(sessionIdOf(request))
    if (request.method !== 'GET' && !isEqual(csrfToken, request.headers[CSRF_HEADER]))
      throw new HttpError(
        STALE_CSRF_TOKEN,
        `The ${CSRF_HEADER} header must have the token from /api/session.`,
      )
  }
}
