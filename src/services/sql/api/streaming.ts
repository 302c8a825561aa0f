/** Sends a response piece by piece, no faster than its client reads. */

import { once } from 'node:events'
import type { FastifyReply } from 'fastify'
import { reportedElsewhere } from '../../../common/errors.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { repeat } from '../../../runtime/scheduling/waiting.ts'

/** Keeps proxies from closing a quiet push query, and finds a client that has gone. */
const KEEP_ALIVE_MS = 20_000

/** Aborts when the response has ended, or its client has left. */
export function lifetimeOf(reply: FastifyReply): AbortController {
  const stop = new AbortController()
  reply.raw.once('close', () => stop.abort())
  return stop
}

/** One JSON text per line, either bare or as the items of an array. */
export class JsonStream {
  readonly #response: FastifyReply['raw']
  readonly #isArray: boolean
  readonly #signal: AbortSignal
  #isEmpty = true

  constructor(
    reply: FastifyReply,
    { type, isArray }: { readonly type: string; readonly isArray: boolean },
    clock: Clock,
    signal: AbortSignal,
  ) {
    this.#response = reply.hijack().raw
    this.#isArray = isArray
    this.#signal = signal
    this.#response.writeHead(200, { ...(reply.getHeaders() as Record<string, string>), 'content-type': type })

    // Clients of the format with lines would take an empty one for a row.
    if (!isArray) return
    const timer = repeat(clock, KEEP_ALIVE_MS, () => this.#response.write('\n'))
    this.#response.once('close', () => timer.cancel())
    signal.addEventListener('abort', () => timer.cancel())
  }

  async write(items: readonly string[]): Promise<void> {
    if (items.length === 0 || this.#response.write(this.#textOf(items))) return
    // If the client leaves instead, the caller learns it from the signal.
    await reportedElsewhere(once(this.#response, 'drain', { signal: this.#signal }))
  }

  /** For small items, which need not wait for the client. */
  writeNow(items: readonly string[]): void {
    if (items.length > 0) this.#response.write(this.#textOf(items))
  }

  end(items: readonly string[] = []): void {
    const text = items.length > 0 ? this.#textOf(items) : ''
    this.#response.end(this.#isArray ? `${text}${this.#isEmpty ? '[' : ''}]` : text)
  }

  #textOf(items: readonly string[]): string {
    if (!this.#isArray) return `${items.join('\n')}\n`
    const opening = this.#isEmpty ? '[' : ',\n'
    this.#isEmpty = false
    return opening + items.join(',\n')
  }
}
