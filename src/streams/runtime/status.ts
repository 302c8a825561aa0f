/** What an instance says about itself: problems, which last until their unit advances again, and warnings. */
import type { PositionReset } from '../../client/index.ts'
import { type ClientWorld, describeReset, partitionName } from '../../client/internal.ts'
import { type Backoff, backoffMs } from '../../common/backoff.ts'
import type { Timer } from '../../runtime/clock.ts'
import { repeat } from '../../runtime/scheduling/waiting.ts'
import { DropLedger, type Drops, describeDrops, type LossReason } from '../tasks/drops.ts'
import type { Problem, StreamsEvent, Warning, WarningKind } from './events.ts'
import type { StreamsConfig } from './options.ts'

/** A task, or the instance as a whole. */
export interface UnitReport {
  readonly task: string | null
  /** It has failed, and waits for another attempt. */
  readonly problem?: Problem | undefined
  /** Any change of it counts as progress. */
  readonly progress: number
  /** What it waits for. Null if it has no work. */
  readonly waitsFor: string | null
}

/** A unit's time with work and without progress. */
interface Wait {
  readonly progress: number
  reportAtMs: number
  stall: Problem | null
}

const CHECK_INTERVAL_MS = 1_000
/** Work may take 10 s to be noticed, and a stall must show within 30 s. A normal rebalance takes a session timeout. */
export const STALL_MS = 18_000
/** Work that is repeated waits for something else at every check, which would flood the log. */
const REASON_INTERVAL_MS = 30_000
/** Between the warnings of one reason for dropping records, whose cause may well last. */
const DROPS_BACKOFF: Backoff = { initialMs: 10_000, maxMs: 3_600_000 }

export class Status {
  readonly warnings: Record<WarningKind, number> = {
    'input-lost': 0,
    'offsets-lost': 0,
    'topic-changed': 0,
    'future-timestamp': 0,
    durability: 0,
    'records-dropped': 0,
    'misplaced-key': 0,
  }
  /** The input offsets that were deleted before they were read. */
  lost = 0
  readonly #config: StreamsConfig
  readonly #world: ClientWorld
  readonly #inspect: () => readonly UnitReport[]
  readonly #warned = new Set<string>()
  /** By partition. Work that is repeated meets the same gap again. */
  readonly #lastResets = new Map<string, string>()
  /** By task. Each starts from its commit, so the counts survive a restart, and repeated work counts once. */
  readonly #ledgers = new Map<string, DropLedger>()
  readonly #globalDrops = new DropLedger()
  readonly #dropWarnings = new Map<LossReason, { count: number; warnings: number; nextMs: number }>()
  #waiting = new Map<string | null, Wait>()
  #problems = new Map<string | null, Problem>()
  #checks: Timer | null = null

  constructor(config: StreamsConfig, world: ClientWorld, inspect: () => readonly UnitReport[]) {
    this.#config = config
    this.#world = world
    this.#inspect = inspect
  }

  get problems(): Problem[] {
    return [...this.#problems.values()]
  }

  /** What the tasks that have run here have dropped since the application first started. */
  get drops(): Drops[] {
    return new DropLedger([this.#globalDrops, ...this.#ledgers.values()].flatMap(({ all }) => all)).all
  }

  /** It has its own timer, because the processing loop may be what is stuck. */
  start(): void {
    this.#checks = repeat(this.#world.clock, CHECK_INTERVAL_MS, () => this.check())
  }

  stop(): void {
    this.#checks?.cancel()
    this.#problems.clear()
    this.#warnOfDrops(Number.POSITIVE_INFINITY)
  }

  check(): void {
    const nowMs = this.#world.clock.monotonicMs()
    const previous = { waiting: this.#waiting, problems: this.#problems }
    this.#waiting = new Map()
    this.#problems = new Map()

    for (const { task, problem, progress, waitsFor } of this.#inspect()) {
      if (problem !== undefined) this.#problems.set(task, problem)
      if (problem !== undefined || waitsFor === null) continue

      // A task's progress shows only when it commits.
      const limitMs = STALL_MS + (task === null ? 0 : this.#config.commitIntervalMs)
      const last = previous.waiting.get(task)
      const wait: Wait =
        last?.progress === progress ? last : { progress, reportAtMs: nowMs + limitMs, stall: null }
      if (nowMs >= wait.reportAtMs) {
        const subject = task === null ? 'The instance' : `Task ${task}`
        wait.stall = { kind: 'stalled', task, message: `${subject} makes no progress: ${waitsFor}` }
        wait.reportAtMs = nowMs + REASON_INTERVAL_MS
      }
      this.#waiting.set(task, wait)
      if (wait.stall !== null) this.#problems.set(task, wait.stall)
    }

    for (const [task, problem] of this.#problems)
      if (previous.problems.get(task)?.message !== problem.message)
        this.#emit({ type: 'problem', ...problem })
    for (const task of previous.problems.keys())
      if (!this.#problems.has(task)) this.#config.onEvent({ type: 'recovered', task })
    this.#warnOfDrops(nowMs)
  }

  warn(warning: Warning): void {
    this.warnings[warning.kind]++
    this.#emit({ type: 'warning', ...warning })
  }

  /** For a condition that lasts. */
  warnOnce(warning: Warning): void {
    if (this.#warned.has(warning.message)) return
    this.#warned.add(warning.message)
    this.warn(warning)
  }

  onInputReset(reset: PositionReset): void {
    const { topic, partition, cause, offset, nextOffset } = reset
    const message = describeReset(reset)
    if (this.#lastResets.get(partitionName(reset)) === message) return
    this.#lastResets.set(partitionName(reset), message)
    if (cause === 'deleted') this.lost += nextOffset - offset
    const kind = cause === 'deleted' ? 'input-lost' : 'topic-changed'
    this.warn({ kind, message, topic, partition, offset, nextOffset })
  }

  /** For a global table, which commits nothing. */
  onDrop(drop: Drops): void {
    this.#globalDrops.add(drop)
  }

  followDrops(task: string, ledger: DropLedger): void {
    this.#ledgers.set(task, ledger)
  }

  #warnOfDrops(nowMs: number): void {
    for (const drops of this.drops) {
      const { reason, count, topic, partition, offset } = drops
      const last = this.#dropWarnings.get(reason) ?? { count: 0, warnings: 0, nextMs: nowMs }
      if (count <= last.count || nowMs < last.nextMs) continue
      const nextMs = nowMs + backoffMs(DROPS_BACKOFF, last.warnings)
      this.#dropWarnings.set(reason, { count, warnings: last.warnings + 1, nextMs })
      this.warn({
        kind: 'records-dropped',
        message: describeDrops(drops),
        reason,
        count,
        topic,
        partition,
        offset,
      })
    }
  }

  #emit(event: StreamsEvent & { readonly message: string }): void {
    const { applicationId, onEvent, hasEventHandler } = this.#config
    if (hasEventHandler) onEvent(event)
    else this.#world.warn?.(`Application ${applicationId}: ${event.message}`)
  }
}
