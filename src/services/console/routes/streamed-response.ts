/** A response that is written piece by piece, no faster than the browser reads it. */

import { once } from 'node:events'
import type { OutgoingHttpHeaders } from 'node:http'
import type { FastifyReply } from 'fastify'
import type { Clock } from '../../../runtime/clock.ts'
import { HttpError } from '../../common/http/errors.ts'
import { consoleLimits } from '../limits.ts'
import type { Session } from '../sessions/session.ts'

export class StreamedResponse {
  readonly #reply: FastifyReply
  readonly #headers: OutgoingHttpHeaders
  readonly #clock: Clock
  readonly #abort = new AbortController()

  constructor(reply: FastifyReply, headers: OutgoingHttpHeaders, { ended: sessionEnded, clock }: Session) {
    this.#clock = clock
    this.#reply = reply
    this.#headers = headers
    const onSessionEnded = (): void => this.#abort.abort(sessionEnded.reason)
    const onClose = (): void => {
      sessionEnded.removeEventListener('abort', onSessionEnded)
      this.#abort.abort(new HttpError(400, 'The browser has left.'))
    }
    sessionEnded.addEventListener('abort', onSessionEnded)
    if (reply.raw.destroyed) onClose()
    else reply.raw.once('close', onClose)
  }

  /** Aborts when the browser leaves or the session ends. */
  get signal(): AbortSignal {
    return this.#abort.signal
  }

  /** Until the first write, an error can still become the response. */
  get hasStarted(): boolean {
    return this.#reply.raw.headersSent
  }

  async write(text: string): Promise<void> {
    this.signal.throwIfAborted()
    const { raw } = this.#start()
    if (raw.write(text)) return
    const stalled = this.#clock.schedule(consoleLimits.stalledResponseMs, () => raw.destroy())
    await once(raw, 'drain', { signal: this.signal }).finally(() => stalled.cancel())
  }

  end(text = ''): void {
    this.#start().raw.end(text)
  }

  /** Makes a download fail, so that a partial file does not pass as complete. */
  destroy(): void {
    this.#reply.raw.destroy()
  }

  #start(): FastifyReply {
    const reply = this.#reply
    // The last header keeps nginx from buffering.
    const headers = {
      ...(reply.getHeaders() as OutgoingHttpHeaders),
      ...this.#headers,
      'x-accel-buffering': 'no',
    }
    if (!this.hasStarted) reply.hijack().raw.writeHead(200, headers)
    return reply
  }
}
