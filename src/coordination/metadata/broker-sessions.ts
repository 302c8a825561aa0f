/**
 * The state machine with which the active controller tracks broker heartbeats and decides whom to fence
 * (KIP-631).
 *
 * A closed connection is only a hint that the broker is down, so it triggers a probe. If the probe finds no
 * listener, the session ends immediately. Otherwise the session timeout decides, so a false hint costs only
 * the probe.
 */

/** One incarnation of a broker. */
export interface BrokerIncarnation {
  readonly brokerId: number
  readonly brokerEpoch: bigint
}

export type SessionEvent =
  /**
   * The image lists the broker as active. If it has no session yet, it gets one session timeout to send a
   * heartbeat.
   */
  | { readonly type: 'assumed'; readonly incarnation: BrokerIncarnation; readonly nowMs: number }
  /** The controller received a registration or a heartbeat. */
  | { readonly type: 'heartbeat'; readonly incarnation: BrokerIncarnation; readonly nowMs: number }
  /** The broker was fenced, shut down or unregistered, and needs no session. */
  | { readonly type: 'left'; readonly brokerId: number }
  /** The broker's connection closed. */
  | { readonly type: 'disconnected'; readonly brokerId: number }
  /** The probe found no listener at the broker's address. */
  | { readonly type: 'probe-refused'; readonly incarnation: BrokerIncarnation }
  | { readonly type: 'tick'; readonly nowMs: number }

export type SessionEffect =
  | { readonly type: 'probe'; readonly incarnation: BrokerIncarnation }
  | { readonly type: 'fence'; readonly incarnation: BrokerIncarnation }

interface Session {
  readonly brokerEpoch: bigint
  readonly lastContactMs: number
  /** False until this controller receives a registration or heartbeat from the broker. */
  readonly isConfirmed: boolean
}

const NO_EFFECTS: readonly SessionEffect[] = []

export class BrokerSessions {
  readonly #timeoutMs: number
  readonly #sessions = new Map<number, Session>()

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  /**
   * Whether this controller has received a heartbeat from the broker and its session has not ended. An
   * assumed session does not count, because the broker may have restarted.
   *
   * This does not check the clock: after a pause of this process, heartbeats may still be unread.
   */
  isLive(brokerId: number): boolean {
    return this.#sessions.get(brokerId)?.isConfirmed === true
  }

  /** When the next session expires, or null if there are no sessions. */
  get nextExpiryMs(): number | null {
    let next: number | null = null
    for (const { lastContactMs } of this.#sessions.values()) {
      const expiryMs = lastContactMs + this.#timeoutMs
      if (next === null || expiryMs < next) next = expiryMs
    }
    return next
  }

  receive(event: SessionEvent): readonly SessionEffect[] {
    switch (event.type) {
      case 'assumed':
        if (this.#sessions.get(event.incarnation.brokerId)?.brokerEpoch === event.incarnation.brokerEpoch)
          return NO_EFFECTS
        this.#touch(event.incarnation, event.nowMs, false)
        return NO_EFFECTS
      case 'heartbeat':
        this.#touch(event.incarnation, event.nowMs, true)
        return NO_EFFECTS
      case 'left':
        this.#sessions.delete(event.brokerId)
        return NO_EFFECTS
      case 'disconnected': {
        const session = this.#sessions.get(event.brokerId)
        if (session === undefined) return NO_EFFECTS
        return [
          { type: 'probe', incarnation: { brokerId: event.brokerId, brokerEpoch: session.brokerEpoch } },
        ]
      }
      case 'probe-refused':
        // The broker may have registered again since the probe was sent.
        if (this.#sessions.get(event.incarnation.brokerId)?.brokerEpoch !== event.incarnation.brokerEpoch)
          return NO_EFFECTS
        return this.#fence([event.incarnation])
      case 'tick':
        return this.#fence(this.#expired(event.nowMs))
    }
  }

  #touch({ brokerId, brokerEpoch }: BrokerIncarnation, nowMs: number, isConfirmed: boolean): void {
    const session = this.#sessions.get(brokerId)
    // Ignore a delayed heartbeat from an earlier incarnation.
    if (session !== undefined && session.brokerEpoch > brokerEpoch) return
    this.#sessions.set(brokerId, {
      brokerEpoch,
      lastContactMs: Math.max(nowMs, session?.lastContactMs ?? nowMs),
      isConfirmed,
    })
  }

  #expired(nowMs: number): BrokerIncarnation[] {
    return [...this.#sessions]
      .filter(([, { lastContactMs }]) => nowMs - lastContactMs > this.#timeoutMs)
      .map(([brokerId, { brokerEpoch }]) => ({ brokerId, brokerEpoch }))
  }

  #fence(incarnations: readonly BrokerIncarnation[]): readonly SessionEffect[] {
    for (const { brokerId } of incarnations) this.#sessions.delete(brokerId)
    return incarnations.map((incarnation) => ({ type: 'fence', incarnation }))
  }
}
