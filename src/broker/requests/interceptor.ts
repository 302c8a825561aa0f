/**
 * The one place for logic that applies to every request, such as metrics, quotas and auditing.
 *
 * The dispatcher calls the interceptors in order, synchronously, for every request that it could decode. The context is
 * the call object itself, so interception allocates nothing.
 */
import type { Api } from '../../protocol/schema/message.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { Call } from './call.ts'

export interface RequestContext {
  readonly api: Api
  readonly apiVersion: number
  readonly clientId: string | null
  /** Its buffers may be reused after the handler has returned. */
  readonly request: unknown
  readonly connection: ClientConnection
  readonly listenerName: string
  readonly clientAddress: string
  /** In Kafka's `type:name` form. */
  readonly principal: string
  readonly requestSizeBytes: number
  /** Monotonic time at which the last byte of the request arrived. */
  readonly receivedMs: number
}

export interface RequestInterceptor {
  /**
   * Runs between decoding and the handler. To reject the request, complete `call` and return false: the remaining
   * `onRequest` hooks and the handler are then skipped.
   */
  onRequest?(request: unknown, call: RequestContext & Call<unknown>): boolean
  /** Runs when the handler has returned, whether or not it has responded. */
  onDispatched?(context: RequestContext): void
  /** Runs before a response is encoded, and returns the body to send, for example with `throttleTimeMs` set. */
  onResponse?(body: unknown, context: RequestContext): unknown
  /** Runs when the response is encoded, or when a request completes without one. Does not run after a disconnect by the handler. */
  onComplete?(context: RequestContext): void
}
