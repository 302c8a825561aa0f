/** The interface to outgoing HTTP requests, for the key and token endpoints of an identity provider. */

export interface HttpRequest {
  readonly url: string
  readonly method: 'GET' | 'POST'
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string
  /** For the whole exchange. */
  readonly timeoutMs: number
  readonly responseBytesMax: number
}

export interface HttpClient {
  /** Resolves with any status, and follows no redirect. Rejects with a reason that contains no header or body. */
  request(request: HttpRequest): Promise<{ readonly status: number; readonly body: string }>
}
