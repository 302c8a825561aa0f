/**
 * What keeps one run of a task from making progress. The status, the log and the metrics all take it from here.
 *
 * A task with a halted partition is FAILED although its other partitions continue, so that alerts on that state and a restart of
 * the failed tasks cover it.
 */
import type { Clock, Timer } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { scrub } from '../config/secrets.ts'
import type { HaltedRecord } from '../storage/config-state.ts'
import { PROBLEM_KINDS, type Problem, type ProblemKind, type State } from '../storage/status-state.ts'

export type Report = (
  state: State,
  trace: string | null,
  problems?: readonly Problem[],
  lastCommitMs?: number,
) => void

/** Longer than a failover of the cluster, and short enough to show within half a minute. */
export const STALL_MS = 20_000
const TRACE_LENGTH_MAX = 8_000
const MESSAGE_LENGTH_MAX = 1_000
const CAUSES_MAX = 5

export function traceOf(error: unknown, depth = 0): string {
  if (!(error instanceof Error)) return String(error)
  const cause =
    error.cause === undefined || depth >= CAUSES_MAX ? '' : `\nCaused by: ${traceOf(error.cause, depth + 1)}`
  return `${error.name}: ${error.message}${(error.stack ?? '').match(/\n {4}at .*/g)?.join('') ?? ''}${cause}`
}

export function publicTrace(text: string, secrets: readonly string[]): string {
  return scrub(text, secrets).slice(0, TRACE_LENGTH_MAX)
}

export function publicMessage(text: string, secrets: readonly string[]): string {
  return scrub(text, secrets).slice(0, MESSAGE_LENGTH_MAX)
}

interface Entry {
  readonly problem: Problem
  readonly trace: string
}

export class RunHealth {
  readonly #clock: Clock
  readonly #log: Log
  readonly #secrets: readonly string[]
  readonly #report: Report
  /** By kind and subject. */
  readonly #entries = new Map<string, Entry>()
  #lastCommitMs: number | undefined

  constructor(clock: Clock, log: Log, secrets: readonly string[], report: Report) {
    this.#clock = clock
    this.#log = log
    this.#secrets = secrets
    this.#report = report
  }

  /** `error` is being retried without a restart. */
  onRunning(error?: Error): void {
    const trace = error && `Retrying after ${traceOf(error)}`
    if (!this.#set('retrying', 'task', error?.message ?? null, trace)) this.#publish()
  }

  /** `subject` stays stopped until `onResumed`, or the end of the run. */
  onHalted(subject: string, error: Error, record?: HaltedRecord): void {
    if (this.#set('halted', subject, error.message, traceOf(error), record))
      this.#log.error(`Halted ${subject}: ${error.message}`)
  }

  onResumed(subject: string): void {
    this.#set('halted', subject, null)
  }

  onCommitted(timestampMs: number): void {
    if (timestampMs === this.#lastCommitMs) return
    this.#lastCommitMs = timestampMs
    this.#publish()
  }

  /** Null withdraws the problem. */
  note(kind: Exclude<ProblemKind, 'halted'>, subject: string, message: string | null): void {
    if (this.#set(kind, subject, message) && message !== null) this.#log.warn(message)
  }

  /** Like `note`, for a warning that changes often. The caller logs it. */
  show(subject: string, message: string): void {
    this.#set('warning', subject, message)
  }

  /** Reports a stall for as long as `work` takes beyond `STALL_MS`. */
  async watch<Result>(what: string, work: Promise<Result>): Promise<Result> {
    let isStalled = false
    const timer: Timer = this.#clock.schedule(STALL_MS, () => {
      isStalled = true
      this.note('stalled', what, `Stalled: waiting for ${what} for more than ${STALL_MS / 1_000} s`)
    })
    try {
      return await work
    } finally {
      timer.cancel()
      if (isStalled) this.note('stalled', what, null)
    }
  }

  /** Returns whether anything has changed. */
  #set(
    kind: ProblemKind,
    subject: string,
    message: string | null,
    trace = message,
    record?: HaltedRecord,
  ): boolean {
    const key = `${kind} ${subject}`
    const clean = (text: string): string => publicMessage(text, this.#secrets)
    const problem =
      message === null
        ? null
        : { kind, subject: clean(subject), message: clean(message), ...(record && { record }) }
    if (problem?.message === this.#entries.get(key)?.problem.message) return false

    if (problem === null) this.#entries.delete(key)
    else this.#entries.set(key, { problem, trace: publicTrace(trace ?? '', this.#secrets) })
    this.#publish()
    return true
  }

  /** The trace is for clients that know only Kafka's fields: one line per problem, and then the worst one's stack. */
  #publish(): void {
    const rank = ({ problem }: Entry): number => PROBLEM_KINDS.indexOf(problem.kind)
    const entries = [...this.#entries.values()].sort((a, b) => rank(a) - rank(b))
    const [worst, ...others] = entries.map(({ trace }) => trace.split('\n'))
    const lines = worst && [worst[0], ...others.map(([summary]) => summary), ...worst.slice(1)]
    this.#report(
      entries[0]?.problem.kind === 'halted' ? 'FAILED' : 'RUNNING',
      lines?.join('\n').slice(0, TRACE_LENGTH_MAX) ?? null,
      entries.map(({ problem }) => problem),
      this.#lastCommitMs,
    )
  }
}
