/**
 * Leaders to which this broker's connection has just broken, and the answers that would name one.
 *
 * When a broker dies, its clients ask another one at once who leads now. For a moment nobody knows, and whoever is sent
 * back to the dead one tries again only after its own back-off: kafkajs lost 0.9 s where the cluster was silent for 0.1.
 * So such an answer waits until the metadata names another leader, or the moment is over. All this
 * is a hint: it ends by itself and makes way for whatever waits behind it.
 */
import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import { SlotSet } from '../../runtime/slot-set.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { Call } from '../requests/call.ts'

/** As much of a request as waits here. */
type WaitingCall<Response> = Pick<Call<Response>, 'reply'> & {
  readonly connection: Pick<ClientConnection, 'onClosed' | 'onRequestWaiting'>
}

interface DoubtfulAnswer {
  /** Something may be known now. */
  lookAgain(): void
}

export class LeaderDoubts {
  readonly #clock: Clock
  readonly #untilMs = new Map<number, number>()
  readonly #waiting = new SlotSet<DoubtfulAnswer>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The connection to that leader broke. */
  begin(leader: number): void {
    this.#doubtFor(leader, limits.suspectedLeaderMs)
  }

  /** A connection that it had to us is gone: it may be dying, which closes one after the other, or need it no more. */
  beginBriefly(leader: number): void {
    this.#doubtFor(leader, limits.suspectedLeaderBriefMs)
  }

  /** That leader answers. */
  end(leader: number): void {
    if (this.#untilMs.delete(leader)) this.#lookAgain()
  }

  onMetadataChanged(): void {
    this.#lookAgain()
  }

  /** Replies with `body` as soon as it names no leader in doubt, which it nearly always does at once. */
  reply<Response>(
    call: WaitingCall<Response>,
    body: () => Response,
    leadersIn: (body: Response) => Iterable<number>,
  ): void {
    const first = body()
    const leftMs = this.#leftMs(leadersIn(first))
    if (leftMs <= 0) call.reply(first)
    else this.#wait(call, body, leadersIn, leftMs)
  }

  #lookAgain(): void {
    for (const answer of this.#waiting) answer.lookAgain()
  }

  #doubtFor(leader: number, forMs: number): void {
    const untilMs = this.#clock.monotonicMs() + forMs
    this.#untilMs.set(leader, Math.max(untilMs, this.#untilMs.get(leader) ?? untilMs))
  }

  /** How long it is worth waiting for others than these. */
  #leftMs(leaders: Iterable<number>): number {
    if (this.#untilMs.size === 0) return 0
    const nowMs = this.#clock.monotonicMs()
    let leftMs = 0
    for (const leader of leaders) leftMs = Math.max(leftMs, (this.#untilMs.get(leader) ?? nowMs) - nowMs)
    return leftMs
  }

  #wait<Response>(
    call: WaitingCall<Response>,
    body: () => Response,
    leadersIn: (body: Response) => Iterable<number>,
    leftMs: number,
  ): void {
    const forget: (() => void)[] = []
    let isDone = false
    const finish = (answer: Response): void => {
      if (isDone) return
      isDone = true
      for (const one of forget) one()
      call.reply(answer)
    }
    let timer: Timer | null = null
    const lookAgain = (): void => {
      const now = body()
      const stillMs = this.#leftMs(leadersIn(now))
      timer?.cancel()
      if (stillMs <= 0) finish(now)
      else timer = this.#clock.schedule(stillMs, lookAgain)
    }
    timer = this.#clock.schedule(leftMs, lookAgain)
    const seat = this.#waiting.add({ lookAgain })
    const { connection } = call
    forget.push(
      () => this.#waiting.delete(seat),
      () => timer?.cancel(),
      connection.onClosed(() => this.#clock.endOfTurn(() => finish(body()))),
      connection.onRequestWaiting(() => this.#clock.endOfTurn(() => finish(body()))),
    )
  }
}
