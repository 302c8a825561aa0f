/** Sends a request on to another instance of the same service, which authenticates the client again. */
import { Agent, request as httpRequest, type IncomingMessage } from 'node:http'
import { Agent as TlsAgent } from 'node:https'
import type { Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import type { FastifyRequest } from 'fastify'
import type { HttpListener } from './listener.ts'

/** Marks a forwarded request, so that two instances that disagree about the leader do not pass it back and forth. */
export const FORWARDED_HEADER = 'x-sluice-forwarded'

export interface ForwardedResponse {
  readonly status: number
  readonly body: Buffer
}

export class Forwarder {
  readonly #agent: Agent

  /** Connections are not reused, so that a dead peer shows as a refused connection, which is safe to retry. */
  constructor({ tls }: HttpListener) {
    this.#agent =
      tls === null
        ? new Agent()
        : new TlsAgent({
            ...tls.client,
            ...(tls.client.verifyHostName === false && { checkServerIdentity: () => undefined }),
          })
  }

  /** Resolves to null if the request was not sent: the peer is unreachable, or a signal aborted first. Rejects if the outcome is unknown. */
  async send(
    url: string,
    original: FastifyRequest,
    signals: readonly AbortSignal[],
    print: (body: unknown) => string = JSON.stringify,
  ): Promise<ForwardedResponse | null> {
    const { authorization } = original.headers
    const body = Buffer.from(original.body === undefined ? '' : print(original.body))
    const headers = {
      [FORWARDED_HEADER]: 'true',
      'content-type': 'application/json',
      'content-length': body.length,
      ...(authorization && { authorization }),
    }
    // `AbortSignal.any` would keep each request alive for as long as the leader's term.
    const controller = new AbortController()
    const abort = (): void => controller.abort()
    for (const signal of signals) signal.addEventListener('abort', abort)
    const options = {
      method: original.method,
      path: original.url,
      headers,
      agent: this.#agent,
      signal: controller.signal,
    }
    // Every request has a new connection, so nothing is written before this event.
    let hasConnected = false
    const watch = (socket: Socket): void => {
      socket.once('connect', () => {
        hasConnected = true
      })
    }
    try {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        httpRequest(url, options, resolve).on('socket', watch).on('error', reject).end(body)
      })
      return { status: response.statusCode ?? 502, body: await buffer(response) }
    } catch (error) {
      if (!hasConnected) return null
      throw error
    } finally {
      for (const signal of signals) signal.removeEventListener('abort', abort)
    }
  }

  close(): void {
    this.#agent.destroy()
  }
}
