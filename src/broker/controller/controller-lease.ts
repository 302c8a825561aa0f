/**
 * Whether the controller can have put another broker in this one's place without this one knowing.
 *
 * A broker that was frozen or cut off goes on with what it knew. An answered heartbeat proves two things as of when it was sent:
 * the controller had heard of this broker, which it will not fence before a session time-out has passed (KIP-631), and all that
 * it had decided ends where the answer says, so an image that reaches there lacks nothing. What a controller on this very node
 * says proves neither, for it may have a successor too: there the other voters have to answer. It decides nothing else.
 */
interface Proof {
  readonly sentMs: number
  readonly endOffset: number
}

/**
 * How long the broker on the controller's own node holds its lease after a majority of voters last responded.
 *
 * The next controller waits at least this long after its election before it fences that broker for silence. Its own last
 * contact is no safe bound, because the other voters may have followed the old controller for longer.
 */
export function ownControllerLeaseMs(sessionMs: number): number {
  return Math.max(1_000, sessionMs * 0.4)
}

export class ControllerLease {
  readonly #appliedOffset: () => number
  readonly #isController: (nowMs: number, sessionMs: number) => boolean
  #sinceMs = Number.NEGATIVE_INFINITY
  /** It counts once the image has everything before its offset. */
  #next: Proof | null = null

  /**
   * `appliedOffset`: one past the last metadata record that the image has. `isController`: this node is the controller, and not
   * only by what it believes.
   */
  constructor(
    appliedOffset: () => number,
    isController: (nowMs: number, sessionMs: number) => boolean = () => false,
  ) {
    this.#appliedOffset = appliedOffset
    this.#isController = isController
  }

  /** A heartbeat that was sent then found this broker unfenced, and metadata up to `endOffset`. */
  renew(sentMs: number, endOffset: number): void {
    this.#look()
    // The older one is proven first: a later one may ever lie ahead.
    this.#next ??= { sentMs, endOffset }
  }

  /** Where brokers are fenced that were silent for `sessionMs`. */
  holds(nowMs: number, sessionMs: number): boolean {
    this.#look()
    return nowMs - this.#sinceMs < sessionMs || this.#isController(nowMs, sessionMs)
  }

  #look(): void {
    if (this.#next === null || this.#appliedOffset() < this.#next.endOffset) return
    this.#sinceMs = this.#next.sentMs
    this.#next = null
  }
}
