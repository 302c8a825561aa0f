/** The interface to outgoing HTTP requests, for identity providers and schema registries. */
import type { TlsClientOptions } from './tls.ts'

export interface HttpRequest {
  readonly url: string
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string
  /** For an https URL. Requests with the same object share connections. */
  readonly tls?: TlsClientOptions
  /** For the whole exchange. */
  readonly timeoutMs: number
  readonly responseBytesMax: number
}

export interface HttpClient {
  /** Resolves with any status, and follows no redirect. Rejects with a reason that contains no header or body. */
  request(request: HttpRequest): Promise<{ readonly status: number; readonly body: string }>
}
