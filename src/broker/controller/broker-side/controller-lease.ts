/**
 * A lease during which the controller cannot have fenced this broker and moved its partitions without its
 * knowledge.
 *
 * A paused or partitioned broker keeps acting on old metadata. A heartbeat response proves that the
 * controller will not fence the broker for a session timeout after the heartbeat was sent (KIP-631). It also
 * gives the end offset of the metadata log, and the lease is renewed once the broker has applied that much.
 *
 * A response from a controller on the same node proves nothing, because that controller may be deposed too.
 * That broker's lease depends on responses from the other voters.
 */
interface Renewal {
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
  #renewedMs = Number.NEGATIVE_INFINITY
  /** Takes effect once the metadata is applied up to its end offset. */
  #pending: Renewal | null = null

  /** `isController` must be confirmed by a majority of voters, and not only by this node's own state. */
  constructor(
    appliedOffset: () => number,
    isController: (nowMs: number, sessionMs: number) => boolean = () => false,
  ) {
    this.#appliedOffset = appliedOffset
    this.#isController = isController
  }

  /** The heartbeat sent at `sentMs` found this broker unfenced and the metadata log at `endOffset`. */
  renew(sentMs: number, endOffset: number): void {
    this.#applyPending()
    // Keep the older renewal. Under constant metadata changes the broker might never catch up with the
    // newest.
    this.#pending ??= { sentMs, endOffset }
  }

  holds(nowMs: number, sessionMs: number): boolean {
    this.#applyPending()
    return nowMs - this.#renewedMs < sessionMs || this.#isController(nowMs, sessionMs)
  }

  /** Stricter than `holds`, which does not rule out a recent reassignment. The controller's own node needs no heartbeat to see one. */
  isRenewedSince(sinceMs: number, nowMs: number, sessionMs: number): boolean {
    this.#applyPending()
    return this.#renewedMs >= sinceMs || this.#isController(nowMs, sessionMs)
  }

  #applyPending(): void {
    if (this.#pending === null || this.#appliedOffset() < this.#pending.endOffset) return
    this.#renewedMs = this.#pending.sentMs
    this.#pending = null
  }
}
