/**
 * Serves the slices of a long request one after another, and joins their results into one response.
 *
 * Other work runs between two slices. Only one long request is served at a time, because a decoded request takes many
 * times the memory of its frame. The others wait as frames. A request whose slice is parked, for example until a replica
 * catches up, passes its turn on and finishes beside the others.
 */
import { JoinedArray } from '../../protocol/codec/joined-array.ts'
import { protocolLimits } from '../../protocol/limits.ts'
import type { Api } from '../../protocol/schema/message.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import type { ClientConnection } from '../network/client-connection.ts'

type Response = Readonly<Record<string, unknown>>

/** A slice that takes longer is waiting for something other than the event loop. */
const PARKED_MS = 500
/** Bounds the memory of the requests that have passed their turn on. */
const PARKED_REQUESTS_MAX = 3

export interface SlicedRequest {
  readonly api: Api
  readonly apiVersion: number
  readonly connection: ClientConnection
  readonly slices: readonly unknown[]
  /** The response's list that the slices fill. */
  readonly results: string
  /** Calls `done` with the slice's response, or closes the connection. */
  serveSlice(slice: unknown, done: (response: unknown) => void): void
  reply(response: unknown, sent: () => void): void
  refuse(reason: string): void
}

export class SlicedRequests {
  readonly #clock: Clock
  readonly #waiting: (() => void)[] = []
  #isBusy = false
  #parkedCount = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get isBusy(): boolean {
    return this.#isBusy
  }

  /** Calls `resume` when it is the request's turn. */
  wait(resume: () => void): void {
    this.#waiting.push(resume)
  }

  serve(request: SlicedRequest): void {
    const { api, connection, slices, results } = request
    const joined = new JoinedArray(api.response, request.apiVersion, results)
    /** The response's other fields come from the first slice that failed as a whole, or else from the last. */
    let rest: Response = {}
    let hasEnded = false
    let hasTurn = true
    let parkTimer: Timer | null = null
    let unsubscribeClose = (): void => {}
    const park = (): void => {
      if (!hasTurn || this.#parkedCount >= PARKED_REQUESTS_MAX) return
      hasTurn = false
      this.#parkedCount++
      this.#resumeWaiting()
    }
    const end = (): void => {
      if (hasEnded) return
      hasEnded = true
      unsubscribeClose()
      parkTimer?.cancel()
      if (hasTurn) this.#clock.schedule(0, () => this.#resumeWaiting())
      else this.#parkedCount--
    }

    const serveFrom = (index: number): void => {
      if (hasEnded) return
      if (joined.sizeBytes > protocolLimits.writtenMessageSizeBytesMax) {
        request.refuse(
          `the response to ${api.name} exceeds ${protocolLimits.writtenMessageSizeBytesMax} bytes`,
        )
      } else if (index < slices.length) {
        parkTimer = this.#clock.schedule(PARKED_MS, park)
        request.serveSlice(slices[index], (body) => {
          parkTimer?.cancel()
          const response = body as Response
          joined.add((response[results] ?? []) as readonly unknown[])
          if (!rest.errorCode) rest = response
          this.#clock.schedule(0, () => serveFrom(index + 1))
        })
      } else {
        request.reply({ ...rest, [results]: joined.finish() }, end)
        // While memory is exhausted the next response must wait, and a client that does not read is soon closed.
        if (!connection.isMemoryExhausted) end()
      }
    }

    this.#isBusy = true
    unsubscribeClose = connection.onClosed(end)
    this.#clock.schedule(0, () => serveFrom(0))
  }

  #resumeWaiting(): void {
    this.#isBusy = false
    while (!this.#isBusy && this.#waiting.length > 0) this.#waiting.shift()?.()
  }
}
