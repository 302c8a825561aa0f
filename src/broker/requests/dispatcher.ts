/**
 * Decodes a request frame, passes it through the interceptors to its handler, and encodes the response.
 *
 * As in Kafka, a malformed or unsupported request closes the connection. Only ApiVersions gets a response at any
 * version (KIP-511). An exception from a handler is a bug: it is logged and closes only that connection.
 */
import { compile } from '../../protocol/codec/compile.ts'
import { errorCode } from '../../protocol/errors.ts'
import { decodeRequestHeader, encodeResponse, type RequestHeader } from '../../protocol/header.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { leaveGroup } from '../../protocol/messages/leave-group.ts'
import { produce } from '../../protocol/messages/produce.ts'
import type { Api } from '../../protocol/schema/message.ts'
import type { MetricsRegistry } from '../../runtime/metrics.ts'
import { RateLimitedWarning } from '../../runtime/rate-limited-warning.ts'
import type { World } from '../../runtime/world.ts'
import type { RecordsMemory } from '../../storage/log/append-outcome.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { Exchange } from '../network/exchange.ts'
import type { Call, Handler, SupportedApi } from './call.ts'
import type { RequestContext, RequestInterceptor } from './interceptor.ts'
import { requestMetrics } from './request-metrics.ts'
import { passesSaslGate } from './sasl-gate.ts'

interface DispatcherServices {
  readonly world: Pick<World, 'clock' | 'log'>
  readonly metrics: MetricsRegistry
}

function logInternalError({ world }: DispatcherServices, api: Api, error: unknown): void {
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
  world.log.error('Request failed with an internal error', { api: api.name, error: text })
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
    this.clientId = header.clientId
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

  reply(body: unknown, sent?: () => void): void {
    let response: Buffer[]
    try {
      let intercepted = body
      for (const interceptor of this.#interceptors)
        if (interceptor.onResponse !== undefined) intercepted = interceptor.onResponse(intercepted, this)
      response = encodeResponse(this.api, this.apiVersion, this.#correlationId, intercepted as never)
    } catch (error) {
      // A delayed response runs outside `dispatch`, where an exception would crash the broker.
      logInternalError(this.broker, this.api, error)
      this.connection.close('internal error')
      sent?.()
      return
    }
    this.#complete(response, sent)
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

  #complete(response: Buffer[], sent?: () => void): void {
    for (const interceptor of this.#interceptors) interceptor.onComplete?.(this)
    this.#exchange.complete(response, sent)
  }
}

export class Dispatcher<Services extends DispatcherServices> {
  readonly #handlers: ReadonlyMap<number, Handler<Services>>
  readonly #interceptors: readonly RequestInterceptor[]
  readonly #broker: Services
  readonly #rejections: RateLimitedWarning

  constructor(
    broker: Services,
    handlers: readonly Handler<Services>[],
    interceptors: readonly RequestInterceptor[] = [],
  ) {
    const { clock, log } = broker.world
    this.#broker = broker
    this.#handlers = new Map(handlers.map((handler) => [handler.api.key, handler]))
    // Metrics come first, so that they also count the requests that another interceptor rejects.
    this.#interceptors = [requestMetrics(broker.metrics, clock, handlers), ...interceptors]
    this.#rejections = new RateLimitedWarning(clock, log, 'Closed a connection after an invalid request')
  }

  isProduce(frame: Buffer): boolean {
    return frame.length >= 2 && frame.readInt16BE(0) === produce.key
  }

  /** A client may send Produce or LeaveGroup and disconnect at once. It may have retried any other request elsewhere. */
  outlivesClient(frame: Buffer): boolean {
    return this.isProduce(frame) || (frame.length >= 2 && frame.readInt16BE(0) === leaveGroup.key)
  }

  dispatch(connection: ClientConnection, exchange: Exchange): void {
    const { sasl } = connection
    if (sasl !== null && !passesSaslGate(sasl, connection, exchange)) return
    const header = decodeRequestHeader(exchange.frame)
    if (!header.ok) {
      this.#reject(connection, exchange, `malformed request header: ${header.error.message}`)
      return
    }
    const { apiKey, apiVersion } = header.value
    const handler = this.#handlers.get(apiKey)
    if (handler === undefined) {
      this.#reject(connection, exchange, `API ${apiKey} is not supported`)
      return
    }
    const { api, versions } = handler
    if (apiVersion < versions.min || apiVersion > versions.max) {
      if (apiKey === apiVersions.key)
        this.#replyUnsupportedVersion(handler, header.value.correlationId, exchange)
      else this.#reject(connection, exchange, `${api.name} version ${apiVersion} is not supported`)
      return
    }
    const request = compile(api.request, apiVersion).decode(exchange.frame, header.position)
    if (!request.ok) {
      this.#reject(connection, exchange, `malformed ${api.name} request: ${request.error.message}`)
      return
    }
    const call = new DispatchedCall(
      api,
      header.value,
      request.value,
      connection,
      exchange,
      this.#broker,
      this.#interceptors,
    )
    try {
      if (this.#admits(request.value, call)) handler.handle(request.value, call)
    } catch (error) {
      logInternalError(this.#broker, api, error)
      call.disconnect('internal error')
    }
    for (const interceptor of this.#interceptors) interceptor.onDispatched?.(call)
    if (!call.frameKept) exchange.releaseFrame()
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
