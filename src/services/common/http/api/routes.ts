/**
 * Declares routes. One declaration gives the validation of a request, the types of its handler and its OpenAPI operation.
 *
 * The schema of a response only documents and types it, so it never drops or converts a field.
 */

import type { FastifyInstance, FastifyReply, FastifyRequest, RouteShorthandOptions } from 'fastify'
import { callerOf } from '../caller.ts'
import { describeOperation } from './openapi.ts'
import * as s from './schema.ts'

export type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'

/**
 * What a caller needs, if the service logs its callers in to Kafka.
 *
 * - `none`: not even a login.
 * - `login`: any user.
 * - `kafka`: the handler acts on the caller's own connection, so the brokers decide.
 * - `request`: it depends on what the request names, and the handler checks it.
 * - `cluster:`: the operation, or ALTER, on the cluster. It is checked before the body is read.
 * - `subject:`: the right to read or change the subject in the path, which `ApiOptions.authorize` checks.
 */
export type Right =
  | 'none'
  | 'login'
  | 'kafka'
  | 'request'
  | 'cluster:DESCRIBE_CONFIGS'
  | 'cluster:ALTER'
  | 'subject:read'
  | 'subject:write'

export interface RouteSpec {
  /** The name of its method in a generated client. */
  readonly id: string
  readonly summary: string
  /** The path's other parameters are strings. */
  readonly params?: s.Fields
  readonly query?: s.Fields
  /** They are only documented. */
  readonly headers?: s.Fields
  readonly body?: s.Schema
  /** Omit it if the response has no body. For a stream, it describes one item. */
  readonly response?: s.Schema
  /** The first applies unless the handler sets another. The default is 200, or 204 without `response`. */
  readonly statuses?: readonly number[]
  /** These three replace those of `ApiOptions`. */
  readonly consumes?: readonly string[]
  readonly produces?: readonly string[]
  readonly error?: s.Schema
  /** The handler reads the body by itself, for as long as it takes, and `body` only documents it. */
  readonly readsOwnBody?: boolean
}

export interface ApiOptions {
  /** The service's error for an invalid request. */
  refuse(problem: s.InvalidField, request: FastifyRequest): Error
  /** Media types for the document. The default is JSON. A response has the first, unless its handler sets another. */
  readonly consumes?: readonly string[]
  readonly produces?: readonly string[]
  /** The body of an error, if it is not `{ error_code, message }`. */
  readonly error?: s.Schema
  /** Replaces `JSON.stringify`. */
  readonly print?: (result: unknown) => string
  /** Runs before the body is read, for a service that logs its callers in by itself. */
  admit?(exchange: Exchange, right: Right): Promise<void>
  /** Runs just before the handler. */
  authorize?(exchange: Exchange, right: Right, params: unknown): Promise<void>
  readonly fastify?: Pick<RouteShorthandOptions, 'exposeHeadRoute'>
}

/** A response whose body is already printed. */
export class Verbatim {
  readonly body: string | Buffer
  readonly status: number | undefined

  constructor(body: string | Buffer, status?: number) {
    this.body = body
    this.status = status
  }
}

/** The result of a handler that has responded through `reply`, for example with a stream. */
export const RESPONDED = { hasResponded: true } as const

export interface Exchange {
  readonly request: FastifyRequest
  readonly reply: FastifyReply
}

type PathNames<Route> = Route extends `${string}/:${infer Rest}`
  ? Rest extends `${infer Name}/${infer Tail}`
    ? Name | PathNames<`/${Tail}`>
    : Rest
  : never
type FieldsAt<Spec, Part extends string> = Spec extends Record<Part, infer Of> ? s.InferFields<Of> : unknown

export interface Input<Route, Spec> {
  readonly params: FieldsAt<Spec, 'params'> &
    Readonly<Record<Exclude<PathNames<Route>, keyof FieldsAt<Spec, 'params'>>, string>>
  readonly query: FieldsAt<Spec, 'query'>
  readonly body: Spec extends { body: infer Body } ? s.Infer<Body> : undefined
}

export type Result<Spec> =
  // biome-ignore lint/suspicious/noConfusingVoidType: the handler may end with the call of a function without a result.
  (Spec extends { response: infer Of } ? s.Infer<Of> : void) | Verbatim | typeof RESPONDED

export type Handler<Route, Spec, Context> = (
  call: Exchange & Context & Input<Route, Spec>,
) => Result<Spec> | Promise<Result<Spec>>

/** It returns what `next` resolves to, or a `Verbatim`. The request is validated inside the innermost `next`. */
export type Wrapper<Context, Added> = (
  call: Exchange & Context,
  next: (added: Added) => Promise<unknown>,
) => Promise<unknown>

/** A repeated parameter counts with its first value, unless it is a list. */
function queryValues(fields: s.Fields, { query }: FastifyRequest): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(fields).map(([name, { json }]) => {
      const values = [(query as Record<string, unknown>)[name] ?? []].flat()
      return [name, json.type === 'array' && values.length > 0 ? values : values[0]]
    }),
  )
}

function inputReader({ params = {}, query = {}, body, readsOwnBody }: RouteSpec) {
  const paramsSchema = s.object(params)
  const querySchema = s.object(query)
  return (request: FastifyRequest) => ({
    params: { ...(request.params as object), ...paramsSchema.read(request.params, '') },
    query: querySchema.read(queryValues(query, request), ''),
    body: readsOwnBody ? undefined : body?.read(request.body, ''),
  })
}

/** Routes can be added only once their right is declared. */
export interface UndeclaredRoutes<Context = unknown> {
  requiring(right: Right): Routes<Context>
  around<Added = unknown>(wrap: Wrapper<Context, Added>): UndeclaredRoutes<Context & Added>
}

export class Routes<Context = unknown, Prefix extends string = ''> {
  readonly #app: FastifyInstance
  readonly #options: ApiOptions
  readonly #right: Right
  #prefix = ''
  #wrap: Wrapper<unknown, Context> = (_call, next) => next({} as Context)

  private constructor(app: FastifyInstance, options: ApiOptions, right: Right) {
    this.#app = app
    this.#options = options
    this.#right = right
  }

  static of(app: FastifyInstance, options: ApiOptions): UndeclaredRoutes {
    return new Routes(app, options, 'cluster:ALTER')
  }

  requiring(right: Right): Routes<Context, Prefix> {
    const routes = new Routes<Context, Prefix>(this.#app, this.#options, right)
    routes.#prefix = this.#prefix
    routes.#wrap = this.#wrap
    return routes
  }

  /** Routes that run inside `wrap`, and whose handlers also receive what it passes to `next`. */
  around<Added = unknown>(wrap: Wrapper<Context, Added>): Routes<Context & Added, Prefix> {
    const routes = new Routes<Context & Added, Prefix>(this.#app, this.#options, this.#right)
    routes.#prefix = this.#prefix
    routes.#wrap = (exchange, next) =>
      this.#wrap(exchange, (context) =>
        wrap({ ...exchange, ...context }, (added) => next({ ...context, ...added })),
      )
    return routes
  }

  /** Routes whose paths start with `prefix`. */
  under<More extends string>(prefix: More): Routes<Context, `${Prefix}${More}`> {
    const routes = new Routes<Context, `${Prefix}${More}`>(this.#app, this.#options, this.#right)
    routes.#prefix = this.#prefix + prefix
    routes.#wrap = this.#wrap
    return routes
  }

  /** `route` is a method and a path, such as `GET /subjects/:subject`. Two colons stand for one. */
  add<Route extends `${Method} ${string}`, Spec extends RouteSpec>(
    route: Route,
    spec: Spec,
    handle: NoInfer<Handler<Route | Prefix, Spec, Context>>,
  ): void {
    const [method = '', path = ''] = route.split(' ')
    const url = this.#prefix + path
    const readInput = inputReader(spec)

    const respond = async (request: FastifyRequest, reply: FastifyReply): Promise<unknown> => {
      try {
        return await this.#wrap({ request, reply }, async (context) => {
          const input = readInput(request) as Input<Route | Prefix, Spec>
          await this.#options.authorize?.({ request, reply }, this.#right, input.params)
          return await handle({ request, reply, ...context, ...input })
        })
      } catch (error) {
        throw error instanceof s.InvalidField ? this.#options.refuse(error, request) : error
      }
    }

    const status = spec.statuses?.[0] ?? (spec.response === undefined ? 204 : 200)
    this.#app.route({
      ...this.#options.fastify,
      method,
      url,
      config: {
        operation: () =>
          describeOperation(url, { ...this.#options, right: this.#right, statuses: [status], ...spec }),
        isStreamed: spec.readsOwnBody === true,
      },
      onRequest: (request, reply) => this.#admit({ request, reply }),
      handler: async (request, reply) => {
        const result = await respond(request, reply.code(status))
        return result === RESPONDED ? reply : this.#send(reply, spec, result)
      },
    })
  }

  async #admit(exchange: Exchange): Promise<void> {
    const right = this.#right
    await this.#options.admit?.(exchange, right)
    if (right !== 'cluster:ALTER' && right !== 'cluster:DESCRIBE_CONFIGS') return
    const operation = right === 'cluster:ALTER' ? 'ALTER' : 'DESCRIBE_CONFIGS'
    await callerOf(exchange.request).rights.requireOnCluster(
      operation,
      operation === 'ALTER' ? 'do this' : 'see this',
    )
  }

  #send(reply: FastifyReply, spec: RouteSpec, result: unknown): FastifyReply {
    const { print = JSON.stringify, produces = ['application/json'] } = { ...this.#options, ...spec }
    if (result instanceof Verbatim) reply.code(result.status ?? reply.statusCode)

    const hasBody = spec.response !== undefined && reply.statusCode !== 204
    const body = result instanceof Verbatim ? result.body : hasBody && print(result)
    if (!body || body.length === 0) return reply.send()
    return (reply.hasHeader('content-type') ? reply : reply.type(produces[0] ?? '')).send(body)
  }
}
