/** Runs one connector or task, and restarts it with back-off after a failure that may pass. */

import { ClientError, type ClientErrorCode } from '../../../client/index.ts'
import { abortable } from '../../../client/internal.ts'
import { backoffMs } from '../../../common/backoff.ts'
import type { Clock, Timer } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import { WriteError } from '../../common/fenced-writer.ts'
import { isRetriable } from '../api/index.ts'
import { scrub } from '../config/secrets.ts'
import type { WorkerConfig } from '../config/worker-config.ts'
import { publicTrace, type Report, RunHealth, traceOf } from './run-health.ts'

/** One attempt to run. */
export interface Run {
  /** Aborts on a stop or a failure. */
  readonly signal: AbortSignal
  /** Aborts when the time for a graceful stop is over. */
  readonly abandon: AbortSignal
  /** The texts that traces and logs must not contain. The run adds to it. */
  readonly secrets: string[]
  readonly log: Log
  readonly health: RunHealth
  fail(error: unknown): void
}

export interface Supervised {
  readonly log: Log
  run(run: Run): Promise<void>
  readonly report: Report
}

/** After `abandon`, a run only closes its connections. */
const CLEANUP_MS = 1_000

/** The producer was fenced, or its transaction timed out. It is replaced, if this worker still owns the task by then. */
const LOST_SESSION: ReadonlySet<ClientErrorCode> = new Set([
  'INVALID_PRODUCER_EPOCH',
  'INVALID_PRODUCER_ID_MAPPING',
  'INVALID_TXN_STATE',
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'PRODUCER_FENCED',
  'TRANSACTION_ABORTABLE',
  'UNKNOWN_PRODUCER_ID',
])

/** A failed write or an aborted transaction is judged by its cause, because a restart would meet a refusal again. */
function isRestartable(error: unknown): boolean {
  if (isRetriable(error)) return true
  if (error instanceof WriteError) return !(error.cause instanceof ClientError) || isRestartable(error.cause)
  return error instanceof ClientError && LOST_SESSION.has(error.code)
}

function scrubbedLog(log: Log, secrets: readonly string[]): Log {
  const at =
    (level: 'debug' | 'info' | 'warn' | 'error'): Log['info'] =>
    (event, fields = {}) =>
      log[level](
        scrub(event, secrets),
        Object.fromEntries(
          Object.entries(fields).map(([name, value]) => [
            name,
            typeof value === 'string' ? scrub(value, secrets) : value,
          ]),
        ),
      )
  const child: Log['child'] = (fields) => scrubbedLog(log.child(fields), secrets)
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error'), child }
}

export class Supervisor {
  readonly #unit: Supervised
  readonly #config: WorkerConfig
  readonly #clock: Clock
  readonly #stop = new AbortController()
  readonly #done: Promise<void>

  /** Starts when `predecessor` has stopped. */
  constructor(unit: Supervised, config: WorkerConfig, clock: Clock, predecessor: Promise<void> | undefined) {
    this.#unit = unit
    this.#config = config
    this.#clock = clock
    this.#done = Promise.resolve(predecessor).then(() => this.#supervise())
  }

  stop(): Promise<void> {
    this.#stop.abort()
    return this.#done
  }

  async #supervise(): Promise<void> {
    const backoff = { initialMs: this.#config.restartBackoffMs, maxMs: this.#config.restartBackoffMaxMs }
    const { signal } = this.#stop
    const { log, report } = this.#unit
    for (let failures = 0; !signal.aborted; failures++) {
      const startedMs = this.#clock.monotonicMs()
      const secrets: string[] = []
      const failure = await this.#attempt(secrets)
      if (failure === null) return

      const trace = publicTrace(traceOf(failure.error), secrets)
      const [summary] = trace.split('\n')
      if (signal.aborted) return log.warn(`Did not stop cleanly: ${summary}`)
      if (!isRestartable(failure.error)) {
        log.error(`Failed, and stays down until it is restarted: ${summary}`)
        return report('FAILED', trace)
      }

      if (this.#clock.monotonicMs() - startedMs > backoff.maxMs) failures = 0
      const delayMs = backoffMs(backoff, failures)
      log.warn(`Restarting in ${delayMs} ms: ${summary}`)
      report('RESTARTING', `Restart ${failures + 1} follows ${delayMs} ms after ${trace}`)
      await pause(this.#clock, delayMs, signal)
    }
  }

  async #attempt(secrets: string[]): Promise<{ error: unknown } | null> {
    const ending = new AbortController()
    const abandon = new AbortController()
    const cutOff = new AbortController()
    const timers: Timer[] = []
    const { shutdownTimeoutMs } = this.#config
    const end = (): void => {
      if (ending.signal.aborted) return
      const late = new Error(`it took more than task.shutdown.graceful.timeout.ms (${shutdownTimeoutMs})`)
      timers.push(this.#clock.schedule(shutdownTimeoutMs, () => abandon.abort(late)))
      timers.push(this.#clock.schedule(shutdownTimeoutMs + CLEANUP_MS, () => cutOff.abort(late)))
      ending.abort()
    }

    let failure: { error: unknown } | null = null
    const fail = (error: unknown): void => {
      if (!ending.signal.aborted || error !== ending.signal.reason) failure ??= { error }
      end()
    }

    this.#stop.signal.addEventListener('abort', end)
    const log = scrubbedLog(this.#unit.log, secrets)
    const health = new RunHealth(this.#clock, log, secrets, (...status) => {
      if (!ending.signal.aborted) this.#unit.report(...status)
    })
    const run = { signal: ending.signal, abandon: abandon.signal, secrets, log, health, fail }
    await abortable(this.#unit.run(run), cutOff.signal).catch(fail)

    end()
    this.#stop.signal.removeEventListener('abort', end)
    for (const timer of timers) timer.cancel()
    return failure
  }
}
