/** `client.work`: runs a handler on a share group's records, and acknowledges each by the handler's result. */

import { nameFrame } from '../../common/await-chain.ts'
import { messageOf } from '../../common/errors.ts'
import { rule } from '../../common/options.ts'
import type { Cluster } from '../cluster.ts'
import { invalidOption } from '../options.ts'
import { blameOfFailure } from '../processing/failed-records.ts'
import type { Lifetime } from '../processing/lifetime.ts'
import { ConsumerSpans } from '../tracing/consumer-spans.ts'
import type { RecordLock } from './record-lock.ts'
import { ShareFetcher } from './share-fetcher.ts'
import type { WorkHandler, WorkOptions } from './share-options.ts'
import { ShareRecord } from './share-record.ts'

const CONCURRENCY = 16
const RETRY_DELAY_MS = 1_000
const WARNING_INTERVAL_MS = 60_000

export class Worker<Key, Value> {
  readonly #options: WorkOptions<Key, Value>
  readonly #handler: WorkHandler<Key, Value>
  readonly #fetcher: ShareFetcher<Key, Value>
  readonly #concurrency: number
  readonly #spans: ConsumerSpans
  /** Failed records that wait for their release. */
  readonly #delayed = new Set<RecordLock>()
  #running = 0
  #isDraining = false
  #nextWarningMs = 0
  #failure: { readonly error: unknown } | null = null

  constructor(cluster: Cluster, options: WorkOptions<Key, Value>, handler: WorkHandler<Key, Value>) {
    this.#options = options
    this.#handler = handler
    this.#spans = new ConsumerSpans(cluster.world.tracer, options.groupId)
    this.#concurrency = options.concurrency ?? CONCURRENCY
    const capacity = this.#concurrency + (options.prefetch ?? 0)
    this.#fetcher = new ShareFetcher(cluster, options, () =>
      this.#isDraining ? 0 : capacity - this.#running,
    )
  }

  /** A drain also runs the records that are acquired but not started. A release would use up one of their deliveries. */
  async run({ stop, abandon, frameName }: Lifetime): Promise<void> {
    nameFrame(this.#runJob, frameName)
    const fetcher = this.#fetcher
    const drain = (): void => {
      this.#isDraining = true
      fetcher.changed.notify()
    }
    stop.addEventListener('abort', drain)
    abandon.addEventListener('abort', drain)
    while (!abandon.aborted) {
      try {
        fetcher.errors.throwPending()
      } catch (error) {
        this.#fail(error)
      }
      for (const lock of fetcher.take(this.#concurrency - this.#running)) void this.#runJob(lock)
      if (!this.#isDraining) fetcher.request()
      else if (this.#running === 0 && fetcher.isDrained) break
      await fetcher.changed.wait()
    }
    abandon.removeEventListener('abort', drain)
    for (const lock of this.#delayed) void lock.acknowledge('release')
    await fetcher.close(abandon)
    if (this.#failure !== null) throw this.#failure.error
  }

  readonly #runJob = async (lock: RecordLock): Promise<void> => {
    this.#running++
    for (let isDue = true; isDue;) {
      try {
        const job = await this.#fetcher.deserialize(lock)
        if (job !== null) await this.#spans.process(lock.record, () => this.#handler(job))
        void lock.acknowledge('accept')
        break
      } catch (error) {
        isDue = await this.#onJobFailed(lock, error).catch((fatal: unknown) => {
          void lock.acknowledge('release')
          this.#fail(fatal)
          return false
        })
      }
    }
    this.#running--
    this.#fetcher.changed.notify()
  }

  /** Resolves to true if the job is to run again in the same delivery. */
  async #onJobFailed(lock: RecordLock, error: unknown): Promise<boolean> {
    const { groupId, onError, retryDelayMs = RETRY_DELAY_MS } = this.#options
    const { deliveryCount, record } = lock
    const { topic, partition, offset } = record
    this.#fetcher.cluster.world.publish?.('work:failure', () => ({
      groupId,
      topic,
      partition,
      offset,
      deliveryCount,
      error,
    }))
    await onError?.(error, new ShareRecord(lock, record))
    if (!lock.isHeld) return false
    if (blameOfFailure(error) !== 'record') return await this.#hold(lock, error)

    const delayMs = typeof retryDelayMs === 'number' ? retryDelayMs : retryDelayMs(deliveryCount)
    if (!rule.duration.accepts(delayMs))
      throw invalidOption(`retryDelayMs of work must return ${rule.duration.expected}`)
    void this.#releaseAfter(lock, Math.min(delayMs, this.#fetcher.config.maxProcessingMs))
    return false
  }

  /** The broker archives a record after a few releases, so a job that is not at fault keeps its lock and its handler's slot. */
  async #hold(lock: RecordLock, error: unknown): Promise<boolean> {
    const { clock, warn } = this.#fetcher.cluster.world
    const { groupId, onError } = this.#options
    if (onError === undefined && clock.monotonicMs() >= this.#nextWarningMs) {
      this.#nextWarningMs = clock.monotonicMs() + WARNING_INTERVAL_MS
      warn?.(`Share group ${groupId} keeps retrying a job: ${messageOf(error)}`)
    }

    lock.releaseAtMs = Number.POSITIVE_INFINITY
    if (!this.#isDraining) await this.#fetcher.changed.sleep(RETRY_DELAY_MS)
    if (this.#isDraining) void lock.acknowledge('release')
    this.#fetcher.restartProcessing([lock])
    return lock.isHeld
  }

  async #releaseAfter(lock: RecordLock, delayMs: number): Promise<void> {
    this.#delayed.add(lock)
    if (delayMs > 0) await this.#fetcher.changed.sleep(delayMs)
    this.#delayed.delete(lock)
    void lock.acknowledge('release')
  }

  #fail(error: unknown): void {
    this.#failure ??= { error }
    this.#isDraining = true
  }
}
