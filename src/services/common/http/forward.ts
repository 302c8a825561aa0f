/** Sends a request on to another instance of the same service, which authenticates the client again. */
import { buffer } from 'node:stream/consumers'
import type { FastifyRequest } from 'fastify'
import { NotSentError, type StreamingHttpClient, type StreamRequest } from '../../../runtime/http-client.ts'
import type { TlsClientOptions } from '../../../runtime/tls.ts'
import type { HttpListener } from './listener.ts'

/** Marks a forwarded request, so that two instances that disagree about the leader do not pass it back and forth. */
export const FORWARDED_HEADER = 'x-sluice-forwarded'

export interface ForwardedResponse {
  readonly status: number
  readonly body: Buffer
}

export class Forwarder {
  readonly #http: StreamingHttpClient
  readonly #tls: TlsClientOptions | undefined

  constructor(http: StreamingHttpClient, { tls }: HttpListener) {
    this.#http = http
    this.#tls = tls?.client
  }

  /** Resolves to null if the request was not sent: the peer is unreachable, or a signal aborted first. Rejects if the outcome is unknown. */
  async send(
    url: string,
    original: FastifyRequest,
    signals: readonly AbortSignal[],
    print: (body: unknown) => string = JSON.stringify,
  ): Promise<ForwardedResponse | null> {
    const { authorization } = original.headers
    const headers = {
      [FORWARDED_HEADER]: 'true',
      'content-type': 'application/json',
      ...(authorization && { authorization }),
    }

    // `AbortSignal.any` would keep each request alive for as long as the leader's term.
    const controller = new AbortController()
    const abort = (): void => controller.abort()
    for (const signal of signals) signal.addEventListener('abort', abort)

    try {
      const { status, body } = await this.#http.open({
        url,
        target: original.url,
        method: original.method as StreamRequest['method'],
        headers,
        body: original.body === undefined ? '' : print(original.body),
        tls: this.#tls,
        signal: controller.signal,
        isIsolated: true,
      })
      return { status, body: await buffer(body) }
    } catch (error) {
      if (error instanceof NotSentError) return null
      throw error
    } finally {
      for (const signal of signals) signal.removeEventListener('abort', abort)
    }
  }
}
