/**
 * The clocks of every process in the year.
 *
 * `cluster.advance` runs each timer at its own time, which is too slow for a year, and it expires the group members. `skip`
 * jumps instead, and each calendar timer that is due runs once. Timers of up to a minute do not take part: those of sessions,
 * locks and transactions wait for a live client, which would have responded in time.
 */
import { PASSING_MS_MAX } from '../../src/embedded/controlled-cluster.ts'
import { IncarnationClock } from '../../src/embedded/real-time/incarnation-clock.ts'

export class SkippingCalendar {
  readonly #processes = new Set()
  #skippedMs = 0

  clocksOver = (machine) => {
    const calendar = new IncarnationClock(machine, () => ({
      wallMs: this.#skippedMs,
      monotonicMs: this.#skippedMs,
    }))
    const process = { calendar, timers: new Set() }
    this.#processes.add(process)

    const schedule = (clock, delayMs, callback) => {
      const timer = clock.schedule(delayMs, () => {
        process.timers.delete(timer)
        callback()
      })
      process.timers.add(timer)
      return {
        cancel() {
          process.timers.delete(timer)
          timer.cancel()
        },
      }
    }
    const shared = { wallMs: () => calendar.wallMs(), endOfTurn: (callback) => machine.endOfTurn(callback) }
    return {
      clock: {
        ...shared,
        monotonicMs: () => machine.monotonicMs(),
        schedule: (delayMs, callback) => schedule(machine, delayMs, callback),
      },
      calendar: {
        ...shared,
        monotonicMs: () => calendar.monotonicMs(),
        schedule: (delayMs, callback) =>
          schedule(delayMs > PASSING_MS_MAX ? calendar : machine, delayMs, callback),
      },
      end: () => {
        this.#processes.delete(process)
        calendar.end()
      },
    }
  }

  /** The pending timers of all running processes. */
  get timerCount(): number {
    return [...this.#processes].reduce((sum, { timers }) => sum + timers.size, 0)
  }

  skip(ms: number) {
    this.#skippedMs += ms
    for (const { calendar } of [...this.#processes]) calendar.runDue()
  }
}
