/** The source task of both databases: it runs a reader, and restarts it after the last change that was polled. */

import type {
  VerificationRequest,
  VerificationResult,
} from '../../../../../admin-tools/connector-verification.ts'
import { pause } from '../../../../../runtime/scheduling/waiting.ts'
import {
  defineSource,
  type SourceConnector,
  type SourceOffset,
  type SourcePartition,
  type SourcePosition,
  type SourceRecord,
  type SourceTask,
  type SourceTaskContext,
} from '../../../api/index.ts'
import type { CodecContext, VerifiableConnector, VerifiableTask } from '../../../api/verification.ts'
import { verifyTables } from '../verify/verification.ts'
import type { CommonConfig } from './config.ts'
import { readKafkaSignals } from './kafka-signals.ts'
import { KeyWatch } from './key-watch.ts'
import { Ledger } from './ledger.ts'
import type { CaptureHost, LiveStream } from './live-stream.ts'
import { PollGate } from './poll-gate.ts'
import { type Batch, ChangeQueue } from './queue.ts'

/**
 * Connects, and pushes every change after `offset` until `context.signal` aborts. It closes its connections before it settles.
 * After a transient error it is called again, and `isRetry` says that `offset` is from this run of the task. It resolves if it
 * has nothing more to read, as with `snapshot.mode=initial_only`.
 */
export type Capture = (
  offset: SourceOffset | null,
  queue: ChangeQueue,
  isRetry: boolean,
  host: CaptureHost,
) => Promise<void>

export const partitionOf = (config: CommonConfig): SourcePartition => ({ server: config['topic.prefix'] })

class CaptureTask implements VerifiableTask, CaptureHost {
  readonly ledger: Ledger
  readonly #config: CommonConfig
  readonly #context: CodecContext
  readonly #capture: Capture
  /** One for each poll whose offset the worker has not yet requested. */
  readonly #pendingOffsets: (SourceOffset | null)[] = []
  #offset: SourceOffset | null
  #reader: { readonly queue: ChangeQueue; readonly done: Promise<void> } | null = null
  #hasPolled = false
  readonly #gate = new PollGate(() => this.#reader?.queue.push([], null))
  readonly #keys: KeyWatch | undefined
  #live: { readonly stream: LiveStream; readonly ending: AbortController } | null = null
  /** Taken from the queue by a poll that has not returned it. */
  #batch: Batch | null = null

  constructor(config: CommonConfig, context: CodecContext, capture: Capture, offset: SourceOffset | null) {
    this.#config = config
    this.#context = context
    this.#capture = capture
    this.#offset = offset
    this.ledger = new Ledger(context, offset)
    this.#keys = context.codec && new KeyWatch(context, context.codec, this.ledger)
    context.signal.addEventListener('abort', () => this.#reader?.queue.close())
  }

  async poll(): Promise<readonly SourceRecord[]> {
    const inserted = this.#batch === null ? await this.#gate.pass() : null
    this.#batch ??= inserted === null ? await this.#take() : { records: inserted, offset: null }
    const { records, offset } = this.#batch
    await this.#keys?.check(records)
    // The next poll stores what the check has noted.
    if (this.ledger.hasChanged && this.#offset !== null) this.#reader?.queue.push([], null)

    this.#batch = null
    this.#gate.onPolled()
    this.#pendingOffsets.push(offset)
    return records
  }

  onAcknowledged(): void {
    this.#gate.onAcknowledged()
  }

  attach<Raw>(attached: LiveStream<Raw>): void {
    this.#detach()
    const stream = attached as LiveStream
    this.#live = { stream, ending: new AbortController() }
    if (this.#config['signal.enabled.channels'].includes('kafka'))
      void readKafkaSignals(this.#config, this.#context, stream, this.#live.ending.signal)
  }

  async verify(
    request: VerificationRequest,
    result: VerificationResult,
    cancelled: AbortSignal,
  ): Promise<void> {
    const { codec } = this.#context
    if (this.#live === null || codec === undefined)
      throw new Error(
        'The connector is not following the log. Wait for the end of its snapshot, or look at its status',
      )
    const { stream, ending } = this.#live
    const signal = AbortSignal.any([cancelled, ending.signal])
    const task = { config: this.#config, context: this.#context, ledger: this.ledger, gate: this.#gate }
    await verifyTables({ ...task, codec, stream, request, result, signal })
  }

  offsetsOf(): SourcePosition[] {
    const offset = this.#pendingOffsets.shift()
    return offset ? [{ partition: partitionOf(this.#config), offset }] : []
  }

  async stop(): Promise<void> {
    // The stop itself makes the reader fail.
    await Promise.allSettled([this.#reader?.done])
  }

  async #take(): Promise<Batch> {
    const { clock, signal } = this.#context
    this.#reader ??= this.#startReader()
    const { queue, done } = this.#reader
    const batch = await queue.take(({ records, offset }) => {
      this.#gate.onQueueEmptied()
      this.#hasPolled ||= offset !== null
      this.#offset = offset ?? this.#offset
      // This copy of the ledger matches the records. A later one may have closed a gap with rows that are still queued.
      const isStored = offset !== null || this.ledger.hasChanged
      return { records, offset: isStored && this.#offset !== null ? this.ledger.addTo(this.#offset) : null }
    })
    if (batch === null && !signal.aborted) {
      this.#reader = null
      await done
      await pause(clock, Number.POSITIVE_INFINITY, signal)
    }
    return batch ?? { records: [], offset: null }
  }

  #detach(): void {
    this.#live?.ending.abort(new Error('The connector has stopped following the log'))
    this.#live = null
  }

  #startReader(): { queue: ChangeQueue; done: Promise<void> } {
    const queue = new ChangeQueue(this.#config['max.batch.size'])
    const done = this.#capture(this.#offset, queue, this.#hasPolled, this)
    // `poll` reports the failure after the changes that precede it.
    const close = (): void => {
      this.#detach()
      queue.close()
    }
    done.then(close, close)
    return { queue, done }
  }
}

/** Its `startTask` must call `startCapture`. */
export function defineCapture<Config>(
  source: Omit<SourceConnector<Config>, 'type'>,
): VerifiableConnector<Config> {
  return { ...defineSource(source), supportsExactlyOnce: () => true, isVerifiable: true }
}

export async function startCapture(
  config: CommonConfig,
  context: SourceTaskContext,
  capture: Capture,
): Promise<SourceTask> {
  return new CaptureTask(config, context, capture, await context.readOffset(partitionOf(config)))
}
