/**
 * The time of a test cluster: the base clock plus whatever the test has advanced.
 *
 * Each node incarnation has two clocks. `clock` drives failure detection: elections, broker sessions and
 * replica lag. `calendar` drives expiry: retention, group sessions and committed offsets. Both show the same
 * wall time.
 *
 * `pass` advances both, timer by timer, and lets each timer's effects finish, so every heartbeat is
 * delivered. That is too slow for days, so `leap` advances only the calendar. A jump of `clock` would look as
 * if every node had gone silent.
 */
import type { Clock } from '../runtime/clock.ts'
import { IncarnationClock } from './real-time/incarnation-clock.ts'
import { RunningMembers } from './running-members.ts'

export interface IncarnationClocks {
  readonly clock: IncarnationClock
  readonly calendar: Clock
  end(): void
}

type MovedClocks = Readonly<Record<'clock' | 'calendar', IncarnationClock>>

export class Calendar {
  readonly members: RunningMembers
  readonly #machine: Pick<Clock, 'monotonicMs'>
  readonly #settle: () => Promise<void>
  readonly #incarnations = new Set<MovedClocks>()
  #passedMs = 0
  #leaptMs = 0

  /**
   * `settle` resolves when the work that just became due has finished. The time that it takes on `machine`
   * counts as elapsed.
   */
  constructor(machine: Pick<Clock, 'monotonicMs'>, settle: () => Promise<void>) {
    this.members = new RunningMembers(() => machine.monotonicMs() + this.aheadMs)
    this.#machine = machine
    this.#settle = settle
  }

  /** How far the cluster is ahead of the base clock. */
  get aheadMs(): number {
    return this.#passedMs + this.#leaptMs
  }

  /** The time used for failure detection and network delays. */
  get nowMs(): number {
    return this.#machine.monotonicMs() + this.#passedMs
  }

  /** Creates the clocks of a new incarnation on top of `machine`. */
  clocksOver(machine: Clock): IncarnationClocks {
    const clock = new IncarnationClock(machine, () => ({ wallMs: this.aheadMs, monotonicMs: this.#passedMs }))
    const calendar = new IncarnationClock(machine, () => ({
      wallMs: this.aheadMs,
      monotonicMs: this.aheadMs,
    }))
    const clocks = { clock, calendar }
    this.#incarnations.add(clocks)
    return {
      clock,
      calendar: this.members.sparing(calendar),
      end: () => {
        this.#incarnations.delete(clocks)
        calendar.end()
        clock.end()
      },
    }
  }

  /** Advances both clocks. */
  async pass(ms: number): Promise<void> {
    await this.#move(
      ms,
      (stepMs) => {
        this.#passedMs += stepMs
      },
      ({ clock, calendar }) => [clock, calendar],
    )
  }

  /** Advances only the calendar. */
  async leap(ms: number): Promise<void> {
    await this.#move(
      ms,
      (stepMs) => {
        this.#leaptMs += stepMs
      },
      ({ calendar }) => [calendar],
    )
  }

  async #move(
    ms: number,
    step: (ms: number) => void,
    moved: (incarnation: MovedClocks) => readonly IncarnationClock[],
  ): Promise<void> {
    const untilMs = this.#machine.monotonicMs() + this.aheadMs + ms
    let leftMs = ms
    do {
      const clocks = [...this.#incarnations].flatMap(moved)
      step(Math.min(leftMs, ...clocks.map(({ nextInMs }) => nextInMs)))
      let hasRun = false
      for (const clock of clocks) hasRun = clock.runDue() || hasRun
      if (hasRun) await this.#settle()
      leftMs = untilMs - this.#machine.monotonicMs() - this.aheadMs
    } while (leftMs > 0)
    await this.#settle()
  }
}
