/** The entry point for users: one object that holds the connections and creates everything else. */

import { newFrameName, waitUnlessBlocked } from '../common/await-chain.ts'
import { reportedElsewhere } from '../common/errors.ts'
import { rule } from '../common/options.ts'
import type { Tracer } from '../runtime/tracing/tracer.ts'
import { abortable, type CallOptions } from './abort.ts'
import { Admin } from './admin/admin.ts'
import { ClientError } from './client-error.ts'
import type { ClientOptions } from './client-options.ts'
import { Cluster } from './cluster.ts'
import { Consumer } from './consumer/consumer.ts'
import type { ConsumerOptions } from './consumer/consumer-options.ts'
import { createApplicationCluster } from './node-world.ts'
import { checkOptions } from './options.ts'
import type { Lifetime } from './processing/lifetime.ts'
import {
  type ProcessHandler,
  type ProcessOptions,
  type TransformOptions,
  takeProcessOptions,
  takeTransformOptions,
} from './processing/processing-options.ts'
import { Processor } from './processing/processor.ts'
import { Transformer, type TransformHandler } from './processing/transformer.ts'
import { Producer, type ProducerOptions } from './producer/producer.ts'
import { watchForSilence } from './producer/stall-watch.ts'
import { ShareConsumer } from './share/share-consumer.ts'
import {
  type ShareConsumerOptions,
  takeWorkOptions,
  type WorkHandler,
  type WorkOptions,
} from './share/share-options.ts'
import { Worker } from './share/worker.ts'

interface Closable {
  close(options?: CallOptions): Promise<void>
}

export class Client implements AsyncDisposable {
  readonly admin: Admin
  readonly #cluster: Cluster
  readonly #ownsCluster: boolean
  readonly #processing = new Set<Closable>()
  readonly #consumers = new Set<Closable>()
  readonly #producers = new Set<Closable>()
  /** Aborts when a caller of `close` stops waiting. */
  readonly #abandon = new AbortController()
  readonly #frameName = newFrameName()
  #tracer: Tracer | undefined
  #closing: Promise<void> | null = null

  /**
   * Connects on first use. To run in virtual time, pass the result of `client()` of a cluster from `startSimulation`
   * instead of options.
   */
  constructor(options: ClientOptions | Cluster) {
    this.#ownsCluster = !(options instanceof Cluster)
    this.#cluster = options instanceof Cluster ? options : createApplicationCluster(options)
    this.#tracer = this.#cluster.world.tracer
    this.admin = new Admin(this.#cluster)
  }

  /** @internal Its producers and consumers create no spans: a library's own records belong to no trace. */
  static untraced(cluster: Cluster): Client {
    const client = new Client(cluster)
    client.#tracer = undefined
    return client
  }

  /** Creates a producer, which `close` of this client also closes. */
  producer(options: ProducerOptions = {}): Producer {
    this.#requireOpen()
    return own(this.#producers, new Producer(this.#cluster, options, this.#tracer))
  }

  /** Creates a consumer, which `close` of this client also closes. */
  consumer<Key = Buffer, Value = Buffer>(options: ConsumerOptions<Key, Value> = {}): Consumer<Key, Value> {
    this.#requireOpen()
    return own(this.#consumers, new Consumer(this.#cluster, options, this.#tracer))
  }

  /** Creates a member of a share group, for your own loop. You must accept, release or reject every record. */
  shareConsumer<Key = Buffer, Value = Buffer>(
    options: ShareConsumerOptions<Key, Value>,
  ): ShareConsumer<Key, Value> {
    this.#requireOpen()
    return own(this.#consumers, new ShareConsumer(this.#cluster, options))
  }

  /**
   * Works on a queue: runs `handler` on a share group's records, concurrently and in no order. Any number of workers
   * can share a partition. Resolves after `signal` aborts or the client closes, when the acquired jobs are done.
   */
  async work<Key = Buffer, Value = Buffer>(
    options: WorkOptions<Key, Value>,
    handler: WorkHandler<Key, Value>,
  ): Promise<void> {
    const copy = takeWorkOptions(options, handler)
    await this.#runUntilStopped(copy.signal, (lifetime) =>
      new Worker(this.#cluster, copy, handler).run(lifetime),
    )
  }

  /**
   * Runs `handler` on a group's records, concurrently and in key order, and commits only what has finished. Resolves
   * after `signal` aborts or the client closes. Rejects if a record fails and has no topic left to go to.
   */
  async process<Key = Buffer, Value = Buffer>(
    options: ProcessOptions<Key, Value>,
    handler: ProcessHandler<Key, Value>,
  ): Promise<void> {
    const copy = takeProcessOptions(options, handler)
    await this.#runUntilStopped(copy.signal, (lifetime) =>
      new Processor(this.#cluster, copy, handler).run(lifetime),
    )
  }

  /**
   * Runs `handler` on a group's records, one at a time. Its writes and the consumed offsets commit in one transaction,
   * so each record's output appears exactly once. Resolves after `signal` aborts or the client closes.
   */
  async transform<Key = Buffer, Value = Buffer>(
    options: TransformOptions<Key, Value>,
    handler: TransformHandler<Key, Value>,
  ): Promise<void> {
    const copy = takeTransformOptions(options, handler)
    await this.#runUntilStopped(copy.signal, (lifetime) =>
      new Transformer(this.#cluster, copy, handler, lifetime).run(),
    )
  }

  /**
   * Stops the processing, closes the consumers, flushes and closes the producers, and disconnects. When `signal`
   * aborts, it stops waiting for handlers and deliveries. If a handler awaits it, it resolves at once, and
   * the client closes when the handler has returned.
   */
  async close(options: CallOptions = {}): Promise<void> {
    checkOptions('close', options, { signal: rule.signal })
    const { signal } = options
    this.#closing ??= this.#close(signal !== undefined)
    const closing = this.#closing
    const closed = abortable(closing, signal).catch(() => {
      if (signal?.aborted) this.#abandon.abort()
      return closing
    })
    if (this.#processing.size === 0) await closed
    else
      await waitUnlessBlocked(closed, this.#cluster.world.clock, (frames) => frames.includes(this.#frameName))
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(hasOwnLimit: boolean): Promise<void> {
    const { signal } = this.#abandon
    const failures: unknown[] = []
    const closeAll = (owned: ReadonlySet<Closable>, options?: CallOptions): Promise<unknown> =>
      Promise.all([...owned].map((one) => one.close(options).catch((error: unknown) => failures.push(error))))

    // Without a broker, handlers wait for their sends, and nothing that they finish can be committed.
    const mayGiveUp = !hasOwnLimit && this.#processing.size > 0
    const giveUp = (): void => {
      this.#cluster.world.warn?.(
        'No broker responds, so close stops waiting for the running handlers. Their records will be delivered again',
      )
      this.#abandon.abort()
    }
    const watch = mayGiveUp ? watchForSilence(this.#cluster, giveUp) : null
    await closeAll(this.#processing, { signal })
    watch?.cancel()
    await closeAll(this.#consumers, { signal })
    // Handlers and rebalance callbacks may still send, so the producers close last. Only a close without a signal gives up by itself.
    const closings = [closeAll(this.#producers, { signal })]
    if (!hasOwnLimit) closings.push(closeAll(this.#producers))
    await Promise.race(closings)
    if (this.#ownsCluster) await this.#cluster.close()
    if (failures.length > 0) throw failures[0]
  }

  async #runUntilStopped(
    signal: AbortSignal | undefined,
    run: (lifetime: Lifetime) => Promise<void>,
  ): Promise<void> {
    this.#requireOpen()
    if (signal?.aborted) return
    const stop = new AbortController()
    const running = run({ stop: stop.signal, abandon: this.#abandon.signal, frameName: this.#frameName })
    const processing = {
      close: () => {
        stop.abort()
        // The caller of `process`, `transform` or `work` receives the error.
        return reportedElsewhere(running)
      },
    }
    this.#processing.add(processing)
    signal?.addEventListener('abort', processing.close)
    try {
      await running
    } finally {
      signal?.removeEventListener('abort', processing.close)
      this.#processing.delete(processing)
    }
  }

  #requireOpen(): void {
    if (this.#closing !== null) throw new ClientError('CLOSED', 'the client is closed', false)
  }
}

/** Keeps `child` in `owned` until it closes, so that a long-lived client does not accumulate closed children. */
function own<Child extends Closable>(owned: Set<Closable>, child: Child): Child {
  const close = child.close.bind(child)
  child.close = (options) => close(options).finally(() => owned.delete(child))
  owned.add(child)
  return child
}
