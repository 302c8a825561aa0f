/** Applies `errors.*`: which failures are retried, which records are skipped, and what is logged. */

import { abortable } from '../../../client/internal.ts'
import { backoffMs } from '../../../common/backoff.ts'
import { toError } from '../../../common/errors.ts'
import { blameOf } from '../../../common/failures.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import { type Awaitable, DataError, isRetriable } from '../api/index.ts'
import type { CommonConfig } from '../config/common-configs.ts'
import type { ConnectorConfig } from '../config/connector-config.ts'
import type { TaskMetrics } from './metrics.ts'
import type { Step } from './pipeline.ts'
import type { SkippedRecords } from './skipped-records.ts'
import type { Run } from './supervisor.ts'

const FIRST_RETRY_MS = 300
const LOG_INTERVAL_MS = 10_000

export class ErrorPolicy {
  readonly #config: CommonConfig
  readonly #hasDeadLetters: boolean
  readonly #run: Run
  readonly #metrics: TaskMetrics
  readonly #skipped: SkippedRecords
  readonly #clock: Clock
  #nextLogMs = 0
  #skippedCount = 0

  constructor(
    config: ConnectorConfig,
    run: Run,
    metrics: TaskMetrics,
    skipped: SkippedRecords,
    clock: Clock,
  ) {
    this.#config = config.common
    this.#hasDeadLetters = config.sink['errors.deadletterqueue.topic.name'] !== ''
    this.#run = run
    this.#metrics = metrics
    this.#skipped = skipped
    this.#clock = clock
  }

  get toleratesErrors(): boolean {
    return this.#config['errors.tolerance'] === 'all'
  }

  /** Repeats `work` after retriable errors. A stop ends it with the signal's reason. -1 is no timeout. */
  async retrying<Result>(work: () => Awaitable<Result>, timeoutMs = -1): Promise<Result> {
    const run = this.#run
    const endMs = timeoutMs < 0 ? Number.POSITIVE_INFINITY : this.#clock.monotonicMs() + timeoutMs
    const backoff = { initialMs: FIRST_RETRY_MS, maxMs: this.#config['errors.retry.delay.max.ms'] }
    for (let failures = 0; ; failures++)
      try {
        const result = await abortable(Promise.resolve(work()), run.abandon)
        if (failures > 0) run.health.onRunning()
        return result
      } catch (thrown) {
        const error = toError(thrown)
        if (run.signal.aborted && error.name === 'AbortError') throw run.signal.reason
        if (!isRetriable(error) || this.#clock.monotonicMs() >= endMs) throw thrown

        const delayMs = backoffMs(backoff, failures)
        run.log.warn(`Retrying in ${delayMs} ms: ${error.message}`)
        run.health.onRunning(error)
        await pause(this.#clock, delayMs, run.signal)
        run.signal.throwIfAborted()
      }
  }

  /** An outage, such as a registry's, says nothing about a record. It restarts the task and never reaches `onBadRecord`. */
  async convertAll<Input, Output>(
    inputs: readonly Input[],
    convert: (input: Input, index: number) => Awaitable<Output | null>,
    onBadRecord: (input: Input, error: Error, index: number) => void,
  ): Promise<(Output | null)[]> {
    const outputs: (Output | null)[] = []
    for (let index = 0; index < inputs.length; index++) {
      const input = inputs[index] as Input
      try {
        const output = convert(input, index)
        outputs.push(output instanceof Promise ? await output : output)
      } catch (first) {
        const retried = isRetriable(first)
          ? this.retrying(() => convert(input, index), this.#config['errors.retry.timeout'])
          : Promise.reject(first)
        outputs.push(
          await retried.catch((error: unknown) => {
            if (isRetriable(error) || error === this.#run.signal.reason) throw error
            onBadRecord(input, toError(error), index)
            return null
          }),
        )
      }
    }
    return outputs
  }

  /**
   * Returns null if the record is skipped, and otherwise the error that stops its partition or task. Throws a transient error.
   * `record` says which record it is, without its content.
   */
  judge(record: string, { stage, className, unclaimed }: Step, error: Error): Error | null {
    const blame = blameOf(error, unclaimed)
    if (blame === 'transient') throw error
    const message = `${record} failed in ${stage} (${className}): ${error.message}`
    if (blame === 'setup') return new Error(message, { cause: error })
    if (!this.toleratesErrors) return new DataError(message, { cause: error })

    this.onSkipped(message, this.#hasDeadLetters)
    return null
  }

  /** `message` says which record, and why. */
  onSkipped(message: string, hasDeadLetter: boolean): void {
    this.#metrics.count('records_skipped_total')
    this.#skipped.add(message, hasDeadLetter)
    this.#skippedCount++
    if (this.#config['errors.log.enable'] || this.#clock.monotonicMs() >= this.#nextLogMs) {
      this.#nextLogMs = this.#clock.monotonicMs() + LOG_INTERVAL_MS
      this.#run.log.warn(`${message}. Skipped so far: ${this.#skippedCount}`)
    }
  }
}
