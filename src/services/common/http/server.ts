/** The HTTP server of every service: TLS, authentication, limits, the browser guard and the operators' routes. */

import type { Server } from 'node:http'
import type { Server as HttpsServer } from 'node:https'
import { hostname } from 'node:os'
import type { Registry } from '@prometheus-io/client'
import { type FastifyInstance, type FastifyReply, type FastifyRequest, fastify } from 'fastify'
import { formatAddress, isLoopback } from '../../../common/address.ts'
import { toError } from '../../../common/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import { contextOptionsOf } from '../../../runtime/node/tls/secure-context.ts'
import { repeat } from '../../../runtime/scheduling/waiting.ts'
import { hasCredentials, type KafkaConnection, type ServiceContext } from '../service.ts'
import { TlsReloader } from '../tls-reloader.ts'
import {
  type Authenticator,
  authenticationMethodOf,
  credentialsOf,
  openAuthenticator,
} from './authentication.ts'
import { guardBodies } from './bodies.ts'
import { BrowserGuard } from './browser-guard.ts'
import { holdLease, setCaller } from './caller.ts'
import { HttpError, toHttpError } from './errors.ts'
import { serveHttp2 } from './http2.ts'
import { type HttpListener, listenerOf } from './listener.ts'
import { addOperationsRoutes, HEALTH_PATHS } from './operations.ts'
import { SERVER_CONFIG } from './server-config.ts'

export interface HttpServerOptions {
  readonly title: string
  readonly defaultPort: number
  /** The default of `max.request.body.size`. */
  readonly bodyBytesMax: number
  /** The service authenticates in its own routes. */
  readonly hasOwnLogin?: boolean
  /** The login with which the service acts for its callers. `authentication.method=KAFKA` needs it, unless it has its own login. */
  readonly connection?: KafkaConnection
  /** A route that reads its own body may last as long as it receives something. */
  readonly hasStreamedRequests?: boolean
  /** Precedes the listener's `ssl.*` configs, for a service whose Kafka client has the plain names. */
  readonly tlsPrefix?: string
  /** The port also speaks HTTP/2, without TLS too. */
  readonly servesHttp2?: boolean
  /** The path of a route that checks its own credentials. */
  readonly internalPath?: string
  readonly rewriteUrl?: (url: string) => string
  /** Translates the service's own errors. */
  readonly mapError?: (error: unknown) => HttpError | null
}

export interface BoundServer {
  /** How other instances reach this one: `host.name`, or else the listener's host. */
  readonly url: string
  readonly addresses: readonly string[]
}

export interface HttpServer {
  /** Add the routes before `listen`. It has no body parsers. */
  readonly app: FastifyInstance
  readonly listener: HttpListener
  readonly metrics: Registry
  /** From `listen` on, it watches the stores of the listener, of `connection` and of the configs. */
  readonly reloader: TlsReloader
  /** Call after the service has read all its configs, and before it changes anything. */
  checkConfigs(): void
  listen(): Promise<BoundServer>
  close(): Promise<void>
}

const PATH_PARAMETER_LENGTH_MAX = 4_096
/** For receiving a whole request, so that slow senders cannot hold connections. */
const REQUEST_TIMEOUT_MS = 60_000
const SILENCE_TIMEOUT_MS = 300_000
const CONNECTIONS_MAX = 10_000
/** After this time, a shutdown closes the connections that are still busy. */
const DRAIN_TIMEOUT_MS = 5_000

function sendError(reply: FastifyReply, { status, errorCode, message }: HttpError): void {
  const type = String(reply.getHeader('content-type'))
  void reply
    .code(status)
    .type(type.includes('json') ? type : 'application/json')
    .send({ error_code: errorCode, message })
}

function createApp(
  { config }: ServiceContext,
  { tls }: HttpListener,
  options: HttpServerOptions,
): FastifyInstance {
  const { rewriteUrl } = options
  const clientAuth = tls?.server.clientAuth
  const https = tls && {
    ...contextOptionsOf(tls.server),
    requestCert: clientAuth !== 'none',
    rejectUnauthorized: clientAuth === 'required',
    ...(options.servesHttp2 && { ALPNProtocols: ['h2', 'http/1.1'] }),
  }
  const app = fastify<Server>({
    ...(https && { https }),
    ...(rewriteUrl && { rewriteUrl: (request) => rewriteUrl(request.url ?? '/') }),
    bodyLimit: config.get(SERVER_CONFIG, 'max.request.body.size') ?? options.bodyBytesMax,
    ...(options.hasStreamedRequests
      ? { connectionTimeout: SILENCE_TIMEOUT_MS }
      : { requestTimeout: REQUEST_TIMEOUT_MS }),
    routerOptions: {
      ignoreTrailingSlash: true,
      ignoreDuplicateSlashes: true,
      maxParamLength: PATH_PARAMETER_LENGTH_MAX,
    },
    frameworkErrors: (_error, _request, reply) =>
      sendError(reply, new HttpError(400, 'The URL is malformed or too long.')),
  })
  app.server.maxConnections = CONNECTIONS_MAX
  app.removeAllContentTypeParsers()
  return app
}

/** For `localhost`, Fastify binds a second server to the other IP version, and has no public way to reach it. */
function serversOf(app: FastifyInstance): HttpsServer[] {
  const key = Object.getOwnPropertySymbols(app).find(
    ({ description }) => description === 'fastify.serverBindings',
  )
  return [app.server, ...((key && Reflect.get(app, key)) ?? [])]
}

function watchListener(reloader: TlsReloader, app: FastifyInstance, { tls }: HttpListener): void {
  if (tls === null) return
  reloader.watch(tls.client, () => {
    const { verifyHostName: _, ...current } = tls.client
    for (const server of serversOf(app)) server.setSecureContext(contextOptionsOf(current))
  })
}

function handleErrors(app: FastifyInstance, log: Log, { mapError }: HttpServerOptions): void {
  app.setNotFoundHandler((_request, reply) => sendError(reply, new HttpError(404, 'HTTP 404 Not Found')))
  app.setErrorHandler((error, request, reply) => {
    const known = mapError?.(error) ?? toHttpError(error)
    if (known === null)
      log.error('Failed to handle a request', {
        route: request.routeOptions.url,
        error: toError(error).stack,
      })
    sendError(reply, known ?? new HttpError(500, "Internal Server Error. The service's log has the details."))
  })
}

function guardRequests(
  app: FastifyInstance,
  guard: BrowserGuard,
  authenticator: Authenticator | null,
  openPaths: readonly string[],
): void {
  app.addHook('onRequest', (request: FastifyRequest, reply, done) => {
    reply.header('x-content-type-options', 'nosniff')
    if (guard.check(request, reply)) void reply.code(204).send()
    else if (authenticator === null || openPaths.includes(request.url)) done()
    else
      authenticator.authenticate(credentialsOf(request.headers.authorization)).then(
        (lease) => {
          setCaller(request, lease.login)
          holdLease(reply, lease)
          done()
        },
        (error: Error) => {
          reply.header('www-authenticate', authenticator.challenge)
          done(error)
        },
      )
  })
}

async function authenticatorFor(
  context: ServiceContext,
  { connection, hasOwnLogin }: HttpServerOptions,
  { tls }: HttpListener,
): Promise<Authenticator | null> {
  const lendsLogin = hasCredentials(connection) && tls?.server.clientAuth !== 'required'
  const method = authenticationMethodOf(
    context.config,
    context.usesKafkaLogins && lendsLogin ? 'KAFKA' : undefined,
  )
  if (method === 'NONE' || (method === 'KAFKA' && hasOwnLogin)) return null
  return await openAuthenticator(context, method, connection)
}

export async function createHttpServer(
  context: ServiceContext,
  options: HttpServerOptions,
): Promise<HttpServer> {
  const { config, log, world } = context
  const listener = await listenerOf(config, options.defaultPort, options.tlsPrefix)
  const app = createApp(context, listener, options)
  const guard = new BrowserGuard(config, listener)
  const authenticator = await authenticatorFor(context, options, listener)

  handleErrors(app, log, options)
  guardRequests(app, guard, authenticator, [
    ...HEALTH_PATHS,
    ...(options.internalPath ? [options.internalPath] : []),
  ])
  guardBodies(app, world, app.initialConfig.bodyLimit ?? options.bodyBytesMax)
  const http2 = options.servesHttp2 ? serveHttp2(app, listener.tls !== null) : null
  const guardsMetrics = config.get(SERVER_CONFIG, 'metrics.authorization.enable')
  if (guardsMetrics && authenticator === null)
    throw new Error("metrics.authorization.enable needs the callers' logins; set authentication.method=KAFKA")
  const metrics = addOperationsRoutes(app, options.title, guardsMetrics)

  const reloader = new TlsReloader(world.clock, log)

  const { host, tls } = listener
  const advertisedHost =
    config.get(SERVER_CONFIG, 'host.name') ?? (['0.0.0.0', '::'].includes(host) ? hostname() : host)
  const isAuthenticated =
    authenticator !== null || options.hasOwnLogin || tls?.server.clientAuth === 'required'
  return {
    app,
    listener,
    metrics,
    reloader,
    checkConfigs() {
      const unused = config.checkUnused()
      if (unused.length > 0) log.warn(`Ignoring unknown configs: ${unused.join(', ')}`)
      if (!isLoopback(host) && !isAuthenticated)
        log.warn(`Listening on ${host} without authentication: anyone who reaches the port has full access`)
      else if (!isAuthenticated && hasCredentials(options.connection))
        log.warn(
          "Every local user can act with this service's Kafka login. Set authentication.method=KAFKA, or another method",
        )
      else if (!isLoopback(host) && tls === null)
        log.warn('The listener has no TLS, so passwords travel in plain text')
    },
    async listen() {
      const port = await world.listen(app, host, listener.port)
      watchListener(reloader, app, listener)
      for (const ssl of [options.connection?.ssl, ...config.tlsOptions]) reloader.watch(ssl)
      const url = `${tls === null ? 'http' : 'https'}://${formatAddress({ host: advertisedHost, port })}`
      return { url, addresses: [formatAddress({ host, port })] }
    },
    async close() {
      reloader.close()
      // A connection that was busy when the server closed would otherwise stay until its keep-alive timeout.
      const idle = repeat(world.clock, 50, () => app.server.closeIdleConnections())
      http2?.drain()
      const late = world.clock.schedule(DRAIN_TIMEOUT_MS, () => {
        app.server.closeAllConnections()
        http2?.destroy()
      })
      await app.close().finally(() => {
        idle.cancel()
        late.cancel()
        return authenticator?.close()
      })
    },
  }
}
