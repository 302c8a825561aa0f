/** Keeps one broker of a host running in a child process. */
import { backoffMs } from '../common/backoff.ts'
import type { Clock, Timer } from '../runtime/clock.ts'
import { limits } from '../runtime/limits.ts'
import type { ProcessListener, StartedProcess } from '../runtime/processes.ts'
import type { Terminal } from '../runtime/terminal.ts'
import { WARNING_PREFIX } from './greeting.ts'

/** The back-off starts again after the broker has run for `BROKER_STABLE_MS`. */
const BROKER_RESTART_BACKOFF = { initialMs: 500, maxMs: 30_000 }
const BROKER_STABLE_MS = 60_000

export interface SupervisedBrokerOptions {
  readonly id: number
  readonly clock: Pick<Clock, 'schedule' | 'monotonicMs'>
  readonly terminal: Pick<Terminal, 'write' | 'writeError'>
  readonly spawn: (listener: ProcessListener) => StartedProcess
  /** The broker cannot start, and is not tried again. Without this, it is tried for ever. */
  readonly onGivenUp: ((problem: string) => void) | null
}

export class SupervisedBroker {
  readonly #options: SupervisedBrokerOptions
  readonly #ready = Promise.withResolvers<boolean>()
  #child: StartedProcess | null = null
  #exit = Promise.resolve(true)
  #timer: Timer | null = null
  #isWanted = false
  #hasRun = false
  #readySinceMs: number | null = null
  /** Since the broker last ran for a while. */
  #restarts = 0
  /** Since the broker was last ready. */
  #failedStarts = 0

  constructor(options: SupervisedBrokerOptions) {
    this.#options = options
  }

  /** Resolves to true once the broker has been ready, and to false if it fails or is stopped before that. */
  start(): Promise<boolean> {
    this.#isWanted = true
    this.#spawn()
    return this.#ready.promise
  }

  /** Resolves when the process has exited, to false unless that was graceful. A second call ends it at once. */
  stop(): Promise<boolean> {
    this.expectExit()
    this.#child?.signal('SIGTERM')
    return this.#child === null ? Promise.resolve(true) : this.#exit
  }

  /** Ends the restarts, and leaves the process running. */
  expectExit(): void {
    this.#isWanted = false
    this.#timer?.cancel()
    this.#ready.resolve(false)
  }

  #spawn(): void {
    const exit = Promise.withResolvers<boolean>()
    this.#exit = exit.promise
    this.#readySinceMs = null
    this.#child = this.#options.spawn({
      onLine: (text) => this.#onLine(text),
      onExit: (isClean, cause) => {
        this.#child = null
        exit.resolve(isClean)
        if (this.#isWanted) this.#onUnexpectedExit(cause)
      },
    })
  }

  #onLine(text: string): void {
    const { id, terminal, clock } = this.#options
    if (text.startsWith(WARNING_PREFIX)) void terminal.write(`${text}\n`)
    if (!text.startsWith('listening on ')) return
    void terminal.write(`broker ${id} ${text}\n`)
    this.#readySinceMs ??= clock.monotonicMs()
    this.#hasRun = true
    this.#failedStarts = 0
    this.#ready.resolve(true)
  }

  #onUnexpectedExit(cause: string): void {
    const { id, terminal, clock, onGivenUp } = this.#options
    if (this.#readySinceMs === null) this.#failedStarts++
    else if (clock.monotonicMs() - this.#readySinceMs >= BROKER_STABLE_MS) this.#restarts = 0

    // A first start fails for a reason that the operator must fix, such as a port in use.
    if (onGivenUp !== null && (!this.#hasRun || this.#failedStarts >= limits.brokerFailedStartsMax)) {
      const times = this.#hasRun ? ` ${this.#failedStarts} times in a row` : ''
      onGivenUp(`broker ${id} failed to start${times} (${cause})`)
      this.expectExit()
      return
    }

    const delayMs = backoffMs(BROKER_RESTART_BACKOFF, this.#restarts++)
    terminal.writeError(`sluice: broker ${id} exited (${cause}); restarting it in ${delayMs} ms\n`)
    this.#timer = clock.schedule(delayMs, () => this.#spawn())
  }
}
