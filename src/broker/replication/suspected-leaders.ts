/**
 * Briefly delays responses that would name a leader whose connection has just broken.
 *
 * When a broker dies, its clients at once request metadata from another one, before a new leader is elected.
 * A client that is sent back to the dead broker retries only after its own back-off: kafkajs lost 0.9 s on a
 * 0.1 s failover. Such a response therefore waits until the metadata names another leader, the suspicion
 * expires or another request is queued behind it.
 */

import { SlotSet } from '../../common/collections/slot-set.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { Call } from '../requests/call.ts'

/** Longest delay of a response that names a leader to which this broker's connection has just broken. */
export const SUSPECTED_LEADER_MS = 500
/** The same if only a connection from that leader has closed. */
export const SUSPECTED_LEADER_BRIEF_MS = 50

type WaitingCall<Response> = Pick<Call<Response>, 'reply'> & {
  readonly connection: Pick<ClientConnection, 'onClosed' | 'onRequestWaiting'>
}

interface DelayedResponse {
  recheck(): void
}

export class SuspectedLeaders {
  readonly #clock: Clock
  readonly #untilMs = new Map<number, number>()
  readonly #waiting = new SlotSet<DelayedResponse>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The fetcher's connection to the leader broke. */
  suspect(leader: number): void {
    this.#suspectFor(leader, SUSPECTED_LEADER_MS)
  }

  /** A connection from the leader closed. The leader may be dying, or may no longer need the connection. */
  suspectBriefly(leader: number): void {
    this.#suspectFor(leader, SUSPECTED_LEADER_BRIEF_MS)
  }

  /** A fetcher has connected to the leader. */
  clear(leader: number): void {
    if (this.#untilMs.delete(leader)) this.#recheckAll()
  }

  onMetadataChanged(): void {
    this.#recheckAll()
  }

  /** Responds with `body` as soon as it names no suspected leader, which is nearly always at once. */
  reply<Response>(
    call: WaitingCall<Response>,
    body: () => Response,
    leadersIn: (body: Response) => Iterable<number>,
  ): void {
    const first = body()
    const remainingMs = this.#remainingMs(leadersIn(first))
    if (remainingMs <= 0) call.reply(first)
    else this.#wait(call, body, leadersIn, remainingMs)
  }

  #recheckAll(): void {
    for (const response of this.#waiting) response.recheck()
  }

  #suspectFor(leader: number, forMs: number): void {
    const untilMs = this.#clock.monotonicMs() + forMs
    this.#untilMs.set(leader, Math.max(untilMs, this.#untilMs.get(leader) ?? untilMs))
  }

  /** The longest remaining suspicion among `leaders`. */
  #remainingMs(leaders: Iterable<number>): number {
    if (this.#untilMs.size === 0) return 0
    const nowMs = this.#clock.monotonicMs()
    let remainingMs = 0
    for (const leader of leaders)
      remainingMs = Math.max(remainingMs, (this.#untilMs.get(leader) ?? nowMs) - nowMs)
    return remainingMs
  }

  #wait<Response>(
    call: WaitingCall<Response>,
    body: () => Response,
    leadersIn: (body: Response) => Iterable<number>,
    remainingMs: number,
  ): void {
    const cleanups: (() => void)[] = []
    let isDone = false
    const finish = (response: Response): void => {
      if (isDone) return
      isDone = true
      for (const cleanup of cleanups) cleanup()
      call.reply(response)
    }

    let timer: Timer | null = null
    const recheck = (): void => {
      const now = body()
      const stillMs = this.#remainingMs(leadersIn(now))
      timer?.cancel()
      if (stillMs <= 0) finish(now)
      else timer = this.#clock.schedule(stillMs, recheck)
    }
    timer = this.#clock.schedule(remainingMs, recheck)

    const slot = this.#waiting.add({ recheck })
    const { connection } = call
    cleanups.push(
      () => this.#waiting.delete(slot),
      () => timer?.cancel(),
      connection.onClosed(() => this.#clock.endOfTurn(() => finish(body()))),
      connection.onRequestWaiting(() => this.#clock.endOfTurn(() => finish(body()))),
    )
  }
}
