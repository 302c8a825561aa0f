/** The interface to outgoing HTTP requests. No request follows a redirect, which could lead credentials to another host. */
import type { TlsClientOptions } from './tls.ts'

/** Where a service is, and how to log in to it. */
export interface ServerAddress {
  /** Without a login. */
  readonly url: string
  readonly authorization?: string | undefined
  readonly tls?: TlsClientOptions | undefined
}

interface HttpMessage {
  readonly url: string
  readonly method: 'GET' | 'HEAD' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string | Uint8Array | undefined
  /** For an https URL. Requests with the same object share connections. */
  readonly tls?: TlsClientOptions | undefined
  /** Ends an exchange in which no byte has moved for this long, however long it may take in all. */
  readonly silenceMs?: number | undefined
}

export interface HttpRequest extends HttpMessage {
  /** For the whole exchange. */
  readonly timeoutMs: number
  readonly responseBytesMax: number
  /** Receives the response's body if it fits. */
  readonly scratch?: Buffer | undefined
}

export interface StreamRequest extends HttpMessage {
  /** Ends the exchange, also while the response's body arrives. */
  readonly signal: AbortSignal
  /** Replaces the URL's path and query, and is sent without normalization. */
  readonly target?: string
  /** Uses a connection of its own, so that a dead server always shows as `NotSentError`. */
  readonly isIsolated?: boolean
}

export interface HttpResponse<Body> {
  readonly status: number
  /** By their names in lower case. */
  readonly headers: Readonly<Record<string, string | string[] | undefined>>
  readonly body: Body
}

/** No connection was established, so the server has not executed the request. */
export class NotSentError extends Error {
  override readonly name = 'NotSentError'
}

export interface HttpClient {
  /** Resolves with any status. Rejects with a reason that contains no header or body. */
  request(request: HttpRequest): Promise<HttpResponse<string>>
}

export interface StreamingHttpClient extends HttpClient {
  /** Like `request`, for a body that is not text. */
  requestBytes(request: HttpRequest): Promise<HttpResponse<Buffer>>
  /** Resolves when the headers have arrived. The caller reads the body to its end, leaves the loop, or aborts the signal. */
  open(request: StreamRequest): Promise<HttpResponse<AsyncIterable<Buffer>>>
}
