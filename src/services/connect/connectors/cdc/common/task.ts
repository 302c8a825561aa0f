/** The source task of both databases: it runs a reader, and restarts it after the last change that was polled. */

import { pause } from '../../../../../runtime/waiting.ts'
import type {
  SourceOffset,
  SourcePartition,
  SourcePosition,
  SourceRecord,
  SourceTask,
  SourceTaskContext,
} from '../../../api/index.ts'
import type { CommonConfig } from './config.ts'
import { ChangeQueue } from './queue.ts'

/**
 * Connects, and pushes every change after `offset` until `context.signal` aborts. It closes its connections before it settles.
 * After a transient error it is called again, and `isRetry` says that `offset` is from this run of the task. It resolves if it
 * has nothing more to read, as with `snapshot.mode=initial_only`.
 */
export type Capture = (offset: SourceOffset | null, queue: ChangeQueue, isRetry: boolean) => Promise<void>

export const partitionOf = (config: CommonConfig): SourcePartition => ({ server: config['topic.prefix'] })

class CaptureTask implements SourceTask {
  readonly #config: CommonConfig
  readonly #context: SourceTaskContext
  readonly #capture: Capture
  /** One for each poll whose offset the worker has not yet requested. */
  readonly #pendingOffsets: (SourceOffset | null)[] = []
  #offset: SourceOffset | null
  #reader: { readonly queue: ChangeQueue; readonly done: Promise<void> } | null = null
  #hasPolled = false

  constructor(
    config: CommonConfig,
    context: SourceTaskContext,
    capture: Capture,
    offset: SourceOffset | null,
  ) {
    this.#config = config
    this.#context = context
    this.#capture = capture
    this.#offset = offset
    context.signal.addEventListener('abort', () => this.#reader?.queue.close())
  }

  async poll(): Promise<readonly SourceRecord[]> {
    const { clock, signal } = this.#context
    this.#reader ??= this.#startReader()
    const { queue, done } = this.#reader
    const batch = await queue.take()
    if (batch === null && !signal.aborted) {
      this.#reader = null
      await done
      await pause(clock, Number.POSITIVE_INFINITY, signal)
    }

    this.#hasPolled ||= batch?.offset != null
    this.#offset = batch?.offset ?? this.#offset
    this.#pendingOffsets.push(batch?.offset ?? null)
    return batch?.records ?? []
  }

  offsetsOf(): SourcePosition[] {
    const offset = this.#pendingOffsets.shift()
    return offset ? [{ partition: partitionOf(this.#config), offset }] : []
  }

  async stop(): Promise<void> {
    // The stop itself makes the reader fail.
    await Promise.allSettled([this.#reader?.done])
  }

  #startReader(): { queue: ChangeQueue; done: Promise<void> } {
    const queue = new ChangeQueue(this.#config['max.batch.size'])
    const done = this.#capture(this.#offset, queue, this.#hasPolled)
    // `poll` reports the failure after the changes that precede it.
    const close = (): void => queue.close()
    done.then(close, close)
    return { queue, done }
  }
}

export async function startCapture(
  config: CommonConfig,
  context: SourceTaskContext,
  capture: Capture,
): Promise<SourceTask> {
  return new CaptureTask(config, context, capture, await context.readOffset(partitionOf(config)))
}
