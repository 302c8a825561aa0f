/**
 * The interface to time and timers.
 *
 * Production uses the system clocks and the simulator virtual time. Code outside `runtime/node` must not read
 * a clock or set a timer in any other way, so that a seed always replays the same history.
 */

/** `cancel` is idempotent, and does nothing after the timer has fired. */
export interface Timer {
  cancel(): void
}

export interface Clock {
  /** Milliseconds since the Unix epoch. It may jump in either direction, so use it only for timestamps. */
  wallMs(): number
  /** Fractional milliseconds since an arbitrary start. It never decreases, so use it for all timeouts. */
  monotonicMs(): number
  /**
   * Runs the callback after `delayMs` (≥ 0) of monotonic time, never earlier. A timer does not keep the
   * process alive.
   */
  schedule(delayMs: number, callback: () => void): Timer
  /**
   * Runs the callback after this event loop turn's I/O events and before the next wait for I/O. Callbacks
   * that it registers run in the same turn, in order.
   */
  endOfTurn(callback: () => void): void
}

/** The clock of expiry. Any `Clock` will do, because only a test cluster looks at `subject`, which says what times out. */
export interface CalendarClock extends Clock {
  schedule(delayMs: number, callback: () => void, subject?: unknown): Timer
}
