/** Keeps the global stores up to date. Their source topics are their changelogs, and marks hold the offsets. */

import type { ConsumerBatch, TopicPartition } from '../../client/index.ts'
import { type Cluster, Condition, Consumer, isRetriableError, listOffsets } from '../../client/internal.ts'
import { messageOf } from '../../common/errors.ts'
import { blameOf } from '../../common/failures.ts'
import type { Backend } from '../state/backend.ts'
import { BufferedStore } from '../state/buffered-store.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import { dropOf, type LossReason } from '../tasks/drops.ts'
import { handleFailure } from '../tasks/failures.ts'
import { type Input, inputDecoder } from '../tasks/input.ts'
import type { TopicCatalog } from '../topics/catalog.ts'
import { TOMBSTONE_RETENTION_MS } from '../topics/internal-topics.ts'
import type { GlobalSource } from '../topology/graph.ts'
import type { StreamsConfig } from './options.ts'
import type { Status } from './status.ts'

const POLL_MS = { loading: 5, following: 1_000 } as const

export class GlobalTable {
  readonly definition: StoreDefinition
  readonly topic: string
  readonly backend: Backend
  /** Tasks read through it. It never holds uncommitted writes while they run. */
  readonly bytes: BufferedStore
  isLoaded = false
  /** The batches that it has applied. */
  progress = 0
  /** What it waits for. Null while it is up to date. */
  waitsFor: string | null
  readonly #source: GlobalSource
  readonly #cluster: Cluster
  readonly #config: StreamsConfig
  readonly #status: Status
  readonly #topicId: string
  readonly #partitions: readonly TopicPartition[]
  readonly #consumer: Consumer
  readonly #lifetime: Condition

  constructor(
    cluster: Cluster,
    config: StreamsConfig,
    source: GlobalSource,
    catalog: TopicCatalog,
    backend: Backend,
    status: Status,
  ) {
    const { id = '', partitionCount = 0 } = catalog.get(source.name) ?? {}
    const { checkpoint } = backend
    const isOld =
      checkpoint !== null && cluster.world.clock.wallMs() - checkpoint.wallMs > TOMBSTONE_RETENTION_MS
    if (checkpoint !== null && (checkpoint.topicId !== id || isOld)) backend.clear()

    this.definition = source.store
    this.waitsFor = `it loads the global table of topic ${source.name}`
    this.topic = source.name
    this.backend = backend
    this.bytes = new BufferedStore(backend, config.cacheBytes / 4)
    this.#source = source
    this.#cluster = cluster
    this.#config = config
    this.#status = status
    this.#topicId = id
    this.#partitions = Array.from({ length: partitionCount }, (_, partition) => ({
      topic: source.name,
      partition,
    }))
    this.#lifetime = new Condition(cluster.world.clock)

    this.#consumer = new Consumer(cluster, {
      maxPollRecords: 2_000,
      retryTimeoutMs: Number.POSITIVE_INFINITY,
      onReset: (reset) => status.onInputReset(reset),
    })
    this.#consumer.assign(
      this.#partitions.map((partition) => {
        const offset = this.bytes.mark(`offset-${partition.partition}`).value
        return { ...partition, offset: offset < 0 ? 'earliest' : offset }
      }),
    )
  }

  /** Resolves when it has what the topic had at the call. */
  async load(): Promise<void> {
    const lookUp = () =>
      listOffsets(this.#cluster, this.#partitions, 'latest', { isolation: 'read_committed' })
    const ends = await this.#lifetime.race(this.#cluster.retrying(lookUp))
    const isBehind = (): boolean => ends.some((end) => (this.#consumer.position(end) ?? 0) < end.offset)
    while (!this.#lifetime.isClosed && isBehind()) await this.#step(POLL_MS.loading)
    this.isLoaded = true
    this.waitsFor = null
  }

  /** Resolves after `close`. */
  async run(): Promise<void> {
    while (!this.#lifetime.isClosed) await this.#step(POLL_MS.following)
  }

  async close(): Promise<void> {
    this.#lifetime.close()
    await this.#consumer.close()
    this.backend.close()
  }

  async #step(timeoutMs: number): Promise<void> {
    const batches = await this.#consumer.poll({ timeoutMs }).catch((error: unknown) => {
      if (!isRetriableError(error)) throw error
      return []
    })
    for (const batch of batches) await this.#apply(batch)
  }

  /** Repeats the batch for as long as one of its failures is transient. */
  async #decode(records: ConsumerBatch['records']): Promise<Input[]> {
    const { name } = this.#source
    const before = this.waitsFor
    this.waitsFor = `its global table waits for a deserializer of topic ${name}`
    for (;;) {
      const inputs = await Promise.all(records.map(inputDecoder(this.#source, name)))
      const errors = inputs.flatMap((input) => (input.record === null ? [input.error] : []))
      const error = errors.find((one) => blameOf(one) === 'transient')
      if (error === undefined || this.#lifetime.isClosed) {
        this.waitsFor = before
        return inputs
      }
      this.waitsFor = `its global table cannot decode topic ${name}: ${messageOf(error)}`
      await this.#lifetime.sleep(POLL_MS.following)
    }
  }

  /** Every instance reads these records, so one that fails is only skipped, and not sent to a dead letter topic. */
  async #apply({ records, partition, nextOffset }: ConsumerBatch): Promise<void> {
    const inputs = await this.#decode(records)
    if (this.#lifetime.isClosed) return

    const { store: definition } = this.#source
    const store = definition.open(this.bytes, definition.codecs, () => 0)
    const drop = (reason: LossReason, { raw }: Input): void =>
      this.#status.onDrop(dropOf(reason, raw, this.#cluster.world.clock.wallMs()))
    for (const input of inputs) {
      if (input.record === null) {
        handleFailure(this.#config, 'decode', input.raw, input.error)
        drop('undecodable', input)
      } else if (input.record.key === null) drop('null-key', input)
      else store.put(input.record.key, input.record.value, input.record.timestampMs)
    }

    this.bytes.mark(`offset-${partition}`).value = nextOffset
    this.progress++
    this.bytes.pendingWrites()
    this.bytes.commit({ topicId: this.#topicId, offset: 0, wallMs: this.#cluster.world.clock.wallMs() })
  }
}
