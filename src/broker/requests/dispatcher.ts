/**
 * Decodes a request frame, passes it through the interceptors to its handler, and encodes the response.
 *
 * As in Kafka, a malformed or unsupported request closes the connection, and so does one above its budget. Only
 * ApiVersions gets a response at any version (KIP-511). An exception from a handler is a bug: it is logged and closes
 * only that connection.
 */

import { stackOf } from '../../common/errors.ts'
import type { DecodeBudget } from '../../protocol/codec/budget.ts'
import { compile } from '../../protocol/codec/compile.ts'
import { Reader } from '../../protocol/codec/reader.ts'
import { errorCode } from '../../protocol/errors.ts'
import { ADDRESS_SUFFIX, DIRECT_MARKER } from '../../protocol/extensions/index.ts'
import { replicaPush } from '../../protocol/extensions/replica-push.ts'
import { decodeRequestHeader, encodeResponse, peekApiKey, type RequestHeader } from '../../protocol/header.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { leaveGroup } from '../../protocol/messages/leave-group.ts'
import { produce } from '../../protocol/messages/produce.ts'
import type { Fields } from '../../protocol/schema/field.ts'
import type { Api } from '../../protocol/schema/message.ts'
import type { FileRegion } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import { RateLimitedWarning } from '../../runtime/rate-limited-warning.ts'
import type { World } from '../../runtime/world.ts'
import type { RecordsMemory } from '../../storage/log/append/append-outcome.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { Exchange, ResponsePart } from '../network/exchange.ts'
import type { Call, Handler, SupportedApi } from './call.ts'
import type { RequestContext, RequestInterceptor } from './interceptor.ts'
import { requestBudget } from './request-budgets.ts'
import { requestMetrics } from './request-metrics.ts'
import { type Slicing, slicesOf, slicingOf } from './request-slices.ts'
import { checkSaslGate, replyToSasl } from './sasl-gate.ts'
import { SlicedRequests } from './sliced-requests.ts'

interface DispatcherServices {
  readonly world: Pick<World, 'clock' | 'log'>
  readonly metrics: MetricsRegistry
}

function logInternalError({ world }: DispatcherServices, api: Api, error: unknown): void {
  const text = stackOf(error)
  world.log.error('Request failed with an internal error', { api: api.name, error: text })
}

/** The address ends at the last digit of its port, because frameworks append to a client id. A malformed one takes all the rest. */
const NAMED_ADDRESS = /^(?:\[[^\]]*\]|[^:]*):\d+|.*/s

/** Returns the client id without its options, which are no part of the id in quotas, metrics or logs. */
function takeOptions(clientId: string | null, connection: ClientConnection): string | null {
  if (clientId === null) return null
  connection.isDirect ||= clientId.includes(DIRECT_MARKER)
  const id = clientId.replace(DIRECT_MARKER, '')
  const at = id.indexOf(ADDRESS_SUFFIX)
  if (at < 0) return id

  const rest = id.slice(at + ADDRESS_SUFFIX.length)
  const [address = ''] = NAMED_ADDRESS.exec(rest) ?? []
  connection.namedAddress ??= address
  return id.slice(0, at) + rest.slice(address.length)
}

class DispatchedCall<Services extends DispatcherServices> implements Call<unknown, Services>, RequestContext {
  readonly api: Api
  readonly apiVersion: number
  readonly clientId: string | null
  readonly connection: ClientConnection
  readonly broker: Services
  readonly #correlationId: number
  readonly #exchange: Exchange
  readonly #interceptors: readonly RequestInterceptor[]
  readonly request: unknown
  #frameKept = false
  #receive: ((body: unknown) => void) | null = null

  constructor(
    api: Api,
    header: RequestHeader,
    request: unknown,
    connection: ClientConnection,
    exchange: Exchange,
    broker: Services,
    interceptors: readonly RequestInterceptor[],
  ) {
    this.api = api
    this.apiVersion = header.apiVersion
    this.clientId = takeOptions(header.clientId, connection)
    this.request = request
    this.connection = connection
    this.broker = broker
    this.#correlationId = header.correlationId
    this.#exchange = exchange
    this.#interceptors = interceptors
  }

  get listenerName(): string {
    return this.connection.listenerName
  }

  get clientAddress(): string {
    return this.connection.socket.remoteAddress
  }

  get principal(): string {
    return this.connection.principal
  }

  get requestSizeBytes(): number {
    return this.#exchange.frame.length
  }

  get receivedMs(): number {
    return this.#exchange.receivedMs
  }

  get memory(): RecordsMemory {
    return this.#exchange.memory
  }

  get frameKept(): boolean {
    return this.#frameKept
  }

  /** Passes the response to `receive` instead of sending it. */
  divertResponse(receive: (body: unknown) => void): void {
    this.#receive = receive
  }

  reply(body: unknown, sent?: () => void): void {
    let intercepted = body
    try {
      for (const interceptor of this.#interceptors)
        if (interceptor.onResponse !== undefined) intercepted = interceptor.onResponse(intercepted, this)
      this.#receive?.(intercepted)
    } catch (error) {
      this.#fail(error, sent)
      return
    }
    if (this.#receive === null) this.replyIntercepted(intercepted, sent)
    else sent?.()
  }

  /** Sends a response that the interceptors have already seen. */
  replyIntercepted(body: unknown, sent?: () => void): void {
    let response: ResponsePart[]
    try {
      response = encodeResponse<Fields, Fields, FileRegion>(
        this.api,
        this.apiVersion,
        this.#correlationId,
        body as never,
      )
    } catch (error) {
      this.#fail(error, sent)
      return
    }
    this.#complete(response, sent)
  }

  sendInterim(encode: () => ResponsePart[], sent: () => void): void {
    let frame: ResponsePart[]
    try {
      frame = encode()
    } catch (error) {
      this.#fail(error, sent)
      return
    }
    this.connection.sendInterim(frame, sent)
  }

  /** A delayed response runs outside `dispatch`, where an exception would crash the broker. */
  #fail(error: unknown, sent?: () => void): void {
    logInternalError(this.broker, this.api, error)
    this.connection.close('internal error')
    sent?.()
  }

  completeWithoutResponse(): void {
    this.#complete([])
  }

  disconnect(reason: string): void {
    this.connection.close(reason)
    // A handler that kept the frame may still be writing batches from it.
    if (!this.#frameKept) this.#exchange.releaseFrame()
  }

  keepFrame(): () => void {
    this.#frameKept = true
    return () => this.#exchange.releaseFrame()
  }

  #complete(response: ResponsePart[], sent?: () => void): void {
    for (const interceptor of this.#interceptors) interceptor.onComplete?.(this)
    this.#exchange.complete(response, sent)
  }
}

interface Route<Services> extends Handler<Services> {
  readonly budget: DecodeBudget
  readonly slicing: Slicing | null
}

/** A request whose header is decoded. Its body starts at `position`. */
interface Received<Services> {
  readonly route: Route<Services>
  readonly header: RequestHeader
  readonly position: number
  readonly connection: ClientConnection
  readonly exchange: Exchange
}

/** Builds the response to a request that failed as a whole. Null if the API has none. */
export type ErrorResponseOf = (api: Api, request: unknown, code: number, apiVersion: number) => unknown

export class Dispatcher<Services extends DispatcherServices> {
  readonly #routes: ReadonlyMap<number, Route<Services>>
  readonly #sliced: SlicedRequests
  readonly #errorResponse: ErrorResponseOf
  readonly #interceptors: readonly RequestInterceptor[]
  readonly #broker: Services
  readonly #rejections: RateLimitedWarning

  constructor(
    broker: Services,
    handlers: readonly Handler<Services>[],
    interceptors: readonly RequestInterceptor[] = [],
    errorResponse: ErrorResponseOf = () => null,
  ) {
    const { clock, log } = broker.world
    this.#broker = broker
    this.#routes = new Map(
      handlers.map((handler) => [
        handler.api.key,
        { ...handler, budget: requestBudget(handler.api), slicing: slicingOf(handler.api) },
      ]),
    )
    this.#sliced = new SlicedRequests(clock)
    this.#errorResponse = errorResponse
    // Metrics come first, so that they also count the requests that another interceptor rejects.
    this.#interceptors = [requestMetrics(broker.metrics, clock, handlers), ...interceptors]
    this.#rejections = new RateLimitedWarning(clock, log, 'Closed a connection after an invalid request')
  }

  isProduce(frame: Buffer): boolean {
    return peekApiKey(frame) === produce.key
  }

  isReplicaPush(frame: Buffer): boolean {
    return peekApiKey(frame) === replicaPush.key
  }

  /** A client may send Produce or LeaveGroup and disconnect at once. It may have retried any other request elsewhere. */
  outlivesClient(frame: Buffer): boolean {
    return this.isProduce(frame) || peekApiKey(frame) === leaveGroup.key
  }

  dispatch(connection: ClientConnection, exchange: Exchange): void {
    const verdict = connection.sasl === null ? 'passed' : checkSaslGate(connection.sasl, connection, exchange)
    if (verdict === 'consumed') return
    const header = decodeRequestHeader(exchange.frame)
    if (!header.ok) {
      this.#reject(connection, exchange, `malformed request header: ${header.error.message}`)
      return
    }
    const { apiKey, apiVersion } = header.value
    const route = this.#routes.get(apiKey)
    if (route === undefined) {
      this.#reject(connection, exchange, `API ${apiKey} is not supported`)
      return
    }
    const { api, versions } = route
    if (apiVersion < versions.min || apiVersion > versions.max) {
      if (apiKey === apiVersions.key && verdict === 'passed')
        this.#replyUnsupportedVersion(route, header.value.correlationId, exchange)
      else this.#reject(connection, exchange, `${api.name} version ${apiVersion} is not supported`)
      return
    }
    const received = { route, header: header.value, position: header.position, connection, exchange }
    this.#decodeAndServe(received, verdict === 'refused')
  }

  #decodeAndServe(received: Received<Services>, isRefused: boolean): void {
    const { route, header, position, connection, exchange } = received
    const { api, slicing } = route
    const reader = new Reader(exchange.frame, position, exchange.frame.length, route.budget)
    const request = compile(api.request, header.apiVersion).decodeFrom(reader)
    const isLong = reader.elements > limits.longRequestElements
    if (isLong) connection.onLongRequest()
    if (!request.ok) {
      const { reason, message } = request.error
      const kind = reason === 'limit' ? 'oversized' : 'malformed'
      this.#reject(connection, exchange, `${kind} ${api.name} request: ${message}`)
      return
    }

    if (isRefused) {
      this.#refuseDuringLogin(this.#callFor(received, request.value))
      exchange.releaseFrame()
      return
    }
    if (slicing !== null && reader.elements > slicing.weightMax) {
      const slices = slicesOf(request.value, slicing)
      if (slices.length > 1) {
        this.#serveInSlices(received, slices, slicing)
        return
      }
    }
    // A later Produce could overtake one that waits.
    if (isLong && api.key !== produce.key) this.#serveNextTurn(received, request.value)
    else this.#serve(received, request.value)
  }

  #serve(received: Received<Services>, request: unknown): void {
    const call = this.#callFor(received, request)
    this.#handle(received.route, call)
    if (!call.frameKept) received.exchange.releaseFrame()
  }

  /** Lets other work run between decoding a long request and handling it, which take about as long. */
  #serveNextTurn(received: Received<Services>, request: unknown): void {
    const { connection, exchange } = received
    this.#broker.world.clock.schedule(0, () => {
      if (connection.closed && !this.outlivesClient(exchange.frame)) {
        exchange.releaseFrame()
        return
      }
      connection.onLongRequest()
      this.#serve(received, request)
    })
  }

  #callFor(
    { route, header, connection, exchange }: Received<Services>,
    request: unknown,
  ): DispatchedCall<Services> {
    return new DispatchedCall(
      route.api,
      header,
      request,
      connection,
      exchange,
      this.#broker,
      this.#interceptors,
    )
  }

  #handle({ api, handle }: Route<Services>, call: DispatchedCall<Services>): void {
    try {
      if (this.#admits(call.request, call)) handle(call.request, call)
    } catch (error) {
      logInternalError(this.#broker, api, error)
      call.disconnect('internal error')
    }
    for (const interceptor of this.#interceptors) interceptor.onDispatched?.(call)
  }

  /** The interceptors and the handler see each slice as a request of its own. */
  #serveInSlices(received: Received<Services>, slices: readonly unknown[], { results }: Slicing): void {
    const { route, header, connection, exchange } = received
    if (this.#sliced.isBusy) {
      this.#decodeAgainLater(received)
      return
    }
    // No API that is sliced has records, which would point into the frame.
    exchange.releaseFrame()
    this.#sliced.serve({
      api: route.api,
      apiVersion: header.apiVersion,
      connection,
      slices,
      results,
      serveSlice: (slice, done) => {
        const call = this.#callFor(received, slice)
        call.divertResponse(done)
        this.#handle(route, call)
      },
      reply: (response, sent) => this.#callFor(received, null).replyIntercepted(response, sent),
      refuse: (reason) => this.#reject(connection, exchange, reason),
    })
  }

  /** A method of its own, so that the closure does not retain the decoded request. */
  #decodeAgainLater(received: Received<Services>): void {
    this.#sliced.wait(() => {
      if (received.connection.closed) received.exchange.releaseFrame()
      else this.#decodeAndServe(received, false)
    })
  }

  #refuseDuringLogin(call: DispatchedCall<Services>): void {
    const response = this.#errorResponse(
      call.api,
      call.request,
      errorCode.ILLEGAL_SASL_STATE,
      call.apiVersion,
    )
    if (response === null) call.disconnect('not authenticated')
    else replyToSasl(call, response)
  }

  #admits(request: unknown, call: DispatchedCall<Services>): boolean {
    for (const interceptor of this.#interceptors)
      if (interceptor.onRequest?.(request, call) === false) return false
    return true
  }

  /** Responds at version 0, which every client can read, with the supported range of ApiVersions (KIP-511). */
  #replyUnsupportedVersion({ advertised }: SupportedApi, correlationId: number, exchange: Exchange): void {
    const response = encodeResponse(apiVersions, 0, correlationId, {
      errorCode: errorCode.UNSUPPORTED_VERSION,
      apiKeys: [{ apiKey: apiVersions.key, minVersion: advertised.min, maxVersion: advertised.max }],
    })
    exchange.releaseFrame()
    exchange.complete(response)
  }

  #reject(connection: ClientConnection, exchange: Exchange, reason: string): void {
    this.#rejections.warn({ peer: connection.socket.remoteAddress, reason })
    exchange.releaseFrame()
    connection.close(reason)
  }
}
