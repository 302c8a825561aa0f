/** Counts the records that a task skips, with the cause of the last. The status topic keeps both across restarts. */
import { abortable } from '../../../client/internal.ts'
import { messageOf } from '../../../common/errors.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import { type SkipCount, type Skips, statusKeys } from '../storage/status-state.ts'
import { publicMessage } from './run-health.ts'
import type { Run } from './supervisor.ts'
import type { WorkerContext } from './worker-context.ts'

/** Each change is a record in the status topic. */
const STORE_INTERVAL_MS = 10_000
/** After this, an old loss no longer hides a new one. */
const WARNING_MS = 24 * 3_600_000
const SUBJECT = 'skipped records'

export class SkippedRecords {
  readonly #worker: WorkerContext
  readonly #connector: string
  readonly #key: string
  readonly #run: Run
  #skips: Skips | undefined
  #stored: Skips | undefined
  #isStoring = false
  #warningEnd: Timer | undefined

  constructor(worker: WorkerContext, connector: string, task: number, run: Run) {
    this.#worker = worker
    this.#connector = connector
    this.#key = statusKeys.skips(connector, task)
    this.#run = run
    this.#skips = worker.statuses.skipsOf(connector).get(task)
    this.#stored = this.#skips
    this.#warnOfLoss()
  }

  add(message: string, hasDeadLetter: boolean): void {
    const lastMs = Math.floor(this.#worker.world.clock.wallMs())
    const last = publicMessage(message, this.#run.secrets)
    const next = (before: SkipCount | undefined): SkipCount => ({
      count: (before?.count ?? 0) + 1,
      last_ms: lastMs,
      last,
    })
    const { lost } = this.#skips ?? {}
    this.#skips = { ...next(this.#skips), lost: hasDeadLetter ? lost : next(lost) }
    if (!this.#isStoring) void this.#storePeriodically()
  }

  async close(): Promise<void> {
    this.#warningEnd?.cancel()
    if (this.#stored !== this.#skips) await this.#store()
  }

  async #storePeriodically(): Promise<void> {
    const { signal } = this.#run
    this.#isStoring = true
    while (this.#stored !== this.#skips && !signal.aborted) {
      this.#warnOfLoss()
      await this.#store()
      await pause(this.#worker.world.clock, STORE_INTERVAL_MS, signal)
    }
    this.#isStoring = false
  }

  async #store(): Promise<void> {
    const { configs, statusLog, statuses } = this.#worker
    const skips = this.#skips
    const record = { key: this.#key, value: JSON.stringify(skips) }
    try {
      // The leader has removed the records of a deleted connector.
      if (configs.connectors.has(this.#connector)) {
        // The task's next run may start before this worker has read the record back.
        statuses.apply(record)
        await abortable(statusLog.append([record]), this.#run.abandon)
      }
      this.#stored = skips
    } catch (error) {
      this.#run.log.warn(`Could not store the count of skipped records: ${messageOf(error)}`)
    }
  }

  /** The same cause may well fail every record, and without dead letters nothing else would show the loss. */
  #warnOfLoss(): void {
    const { clock } = this.#worker.world
    const { health } = this.#run
    const lost = this.#skips?.lost
    const leftMs = lost === undefined ? 0 : lost.last_ms + WARNING_MS - clock.wallMs()
    if (lost === undefined || leftMs <= 0) return

    health.show(SUBJECT, `Records skipped without a dead letter: ${lost.count}. The last: ${lost.last}`)
    this.#warningEnd?.cancel()
    this.#warningEnd = clock.schedule(leftMs, () => health.note('warning', SUBJECT, null))
  }
}
