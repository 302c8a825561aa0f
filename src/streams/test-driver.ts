/** Runs a topology without a broker: one partition, state in memory, and every record processed before `pipe` returns. */

import type {
  ConsumerRecord,
  HeadersInput,
  ProducerRecord,
  RecordHeaders,
  Serializer,
  Topic,
} from '../client/index.ts'
import { reportedElsewhere } from '../common/errors.ts'
import { TopologyError } from './errors.ts'
import type { StreamRecord } from './record.ts'
import { MemoryBackend } from './state/backend.ts'
import { BufferedStore } from './state/buffered-store.ts'
import type { KeyValueStore } from './state/key-value-store.ts'
import type { StoreDefinition } from './state/store-definition.ts'
import type { FailurePolicy } from './tasks/failures.ts'
import { type Input, inputDecoder } from './tasks/input.ts'
import { InputTime, PartitionClock } from './tasks/input-time.ts'
import type { Output } from './tasks/outbox.ts'
import { emptyCounts, type RecordCounts, TaskProcessor } from './tasks/task-processor.ts'
import { type GraphNode, isInternal, type Source, topicOf } from './topology/graph.ts'
import { timePathsOf } from './topology/time-paths.ts'
import type { Topology } from './topology/topology.ts'

export interface TestDriverOptions {
  readonly applicationId?: string | undefined
  readonly onError?: FailurePolicy | undefined
  /** Counts from the driver's clock. */
  readonly maxFutureMs?: number | undefined
  /** The start of the driver's clock, which also stamps records without a timestamp. Default: 0. */
  readonly wallMs?: number | undefined
  /** Takes over this driver's stores by name, and its offsets, to test an upgrade of a topology. */
  readonly continues?: TestDriver | undefined
}

export interface TestRecord<Key, Value> {
  readonly key?: Key | null | undefined
  readonly value: Value | null
  readonly timestampMs?: number | undefined
  readonly headers?: HeadersInput | undefined
}

/** The engine's loop. It yields the promises of asynchronous serializers, so that it can run with or without `await`. */
type Steps<Result = void> = Generator<Promise<unknown>, Result, unknown>

function* ready<T>(result: T | Promise<T>): Steps<T> {
  return result instanceof Promise ? ((yield result) as T) : result
}

function runNow<T>(steps: Steps<T>): T {
  const step = steps.next()
  if (step.done) return step.value
  // The error below replaces its outcome.
  void reportedElsewhere(step.value)
  throw new TopologyError('A serializer or an operator is asynchronous. Use pipeAsync and readAsync.')
}

async function runLater<T>(steps: Steps<T>): Promise<T> {
  let step = steps.next()
  while (!step.done) step = steps.next(await step.value)
  return step.value
}

function bufferOf(bytes: ProducerRecord['key']): Buffer | null {
  return bytes === null || bytes === undefined ? null : Buffer.from(bytes)
}

function headersOf(headers: HeadersInput = []): RecordHeaders {
  const list = Array.isArray(headers)
    ? headers
    : Object.entries(headers).map(([key, value]) => ({ key, value }))
  return list.map(({ key, value }) => ({ key, value: bufferOf(value) }))
}

export class TestDriver {
  readonly counts: RecordCounts = emptyCounts()
  readonly #topology: Topology
  readonly #processor: TaskProcessor
  readonly #inputs: ReadonlyMap<string, { readonly source: Source; readonly queue: Input[] }>
  readonly #unread = new Map<string, ConsumerRecord[]>()
  readonly #endOffsets: Map<string, number>
  readonly #bytes: ReadonlyMap<string, BufferedStore>
  readonly #time: InputTime<GraphNode>
  /** By topic, the time that the input has brought there, with or without a record. */
  readonly #topicTimes = new Map<string, number>()
  #wallMs: number
  #onAsyncSettled = (): void => {}

  constructor(topology: Topology, options: TestDriverOptions = {}) {
    const { applicationId = 'test', onError, maxFutureMs, wallMs = 0, continues } = options
    const { nodes, sources, stores } = topology.graph
    const kept = continues === undefined ? null : continues.#bytes
    this.#bytes = new Map(
      [...stores.keys()].map((name) => [name, kept?.get(name) ?? new BufferedStore(new MemoryBackend())]),
    )
    this.#endOffsets = new Map(continues === undefined ? [] : continues.#endOffsets)
    this.#topology = topology
    this.#wallMs = wallMs
    this.#inputs = new Map(
      [...sources.values()].map((source) => [topicOf(applicationId, source.name), { source, queue: [] }]),
    )

    const clocks = new Map([...sources.values()].map(({ node }) => [node, new PartitionClock()]))
    // A test chooses its timestamps without regard to the clock.
    this.#time = new InputTime(clocks, () => Number.POSITIVE_INFINITY)
    const host = {
      applicationId,
      onError,
      maxFutureMs,
      partition: 0,
      counts: this.counts,
      time: this.#time,
      partitionCountOf: () => 1,
      bytesOf: (store: StoreDefinition) => this.#bytes.get(store.name) as BufferedStore,
      wallMs: () => this.#wallMs,
      onAsyncSettled: () => this.#onAsyncSettled(),
    }
    this.#processor = new TaskProcessor(nodes, host, -1)
  }

  /** Throws `RecordError` as the application would. */
  pipe<Key, Value>(topic: Topic<Key, Value>, ...records: NoInfer<TestRecord<Key, Value>>[]): void {
    runNow(this.#pipe(topic, records))
  }

  /** For a topology with asynchronous serializers or operators. */
  pipeAsync<Key, Value>(
    topic: Topic<Key, Value>,
    ...records: NoInfer<TestRecord<Key, Value>>[]
  ): Promise<void> {
    return runLater(this.#pipe(topic, records))
  }

  /** Removes and returns the records that the topology has written to the topic. */
  read<Key, Value>(topic: Topic<Key, Value>): StreamRecord<Key | null, Value | null>[] {
    return runNow(this.#read(topic))
  }

  /** Like `read`, for a topic whose serializers are asynchronous. */
  readAsync<Key, Value>(topic: Topic<Key, Value>): Promise<StreamRecord<Key | null, Value | null>[]> {
    return runLater(this.#read(topic))
  }

  /** Runs the wall-clock punctuations that become due. */
  advanceWallClock(ms: number): void {
    this.#wallMs += ms
    this.#processor.punctuateWallClock()
    runNow(this.#drain())
  }

  /** Closes windows as `idleTimeoutMs` does. */
  advanceStreamTime(ms: number): void {
    this.#processor.advanceStreamTime(this.#processor.streamTimeMs + ms)
    runNow(this.#drain())
  }

  /** @internal The time that has reached an output, or -1. */
  timeOf(topic: string): number {
    return this.#topicTimes.get(topic) ?? -1
  }

  /** @internal Brings a writer's time to an input. */
  async passTime(topic: string, timeMs: number): Promise<void> {
    const source = this.#topology.graph.sources.get(topic)
    if (source?.timestamp === undefined) await runLater(this.#passTime(topic, timeMs))
  }

  /** Returns a state store of the topology, by its definition or its name. */
  store<Store>(definition: StoreDefinition<Store>): Store
  store<Store = KeyValueStore<unknown, unknown>>(name: string): Store
  store(store: string | StoreDefinition): unknown {
    return this.#processor.store(this.#topology.requireStore(store))
  }

  /** Closes the topology's processors. */
  close(): void {
    this.#processor.close()
  }

  *#pipe<Key, Value>(
    { name: topic, ...format }: Topic<Key, Value>,
    records: readonly TestRecord<Key, Value>[],
  ): Steps {
    if (!this.#inputs.has(topic) && !this.#topology.graph.globals.some(({ name }) => name === topic))
      throw new TopologyError(`The topology does not read topic ${topic}`)
    for (const { key = null, value, timestampMs = this.#wallMs, headers } of records) {
      const keyBytes = key === null ? null : yield* ready(format.key.serialize(key, { topic, field: 'key' }))
      const valueBytes =
        value === null ? null : yield* ready(format.value.serialize(value, { topic, field: 'value' }))
      yield* this.#deliver(
        this.#append({ topic, record: { key: keyBytes, value: valueBytes, timestampMs, headers } }),
      )
      yield* this.#drain()
      const node = this.#inputs.get(topic)?.source.node
      if (node !== undefined) yield* this.#passTime(topic, this.#time.timeOf(node))
    }
  }

  /** Carries time across the repartition topics, as the watermarks of an application do. */
  *#passTime(topic: string, timeMs: number): Steps {
    const { nodes, sources, lookups } = this.#topology.graph
    const node = sources.get(topic)?.node
    if (timeMs <= this.timeOf(topic)) return
    this.#topicTimes.set(topic, timeMs)
    if (node === undefined || lookups.has(topic)) return

    this.#processor.passTime(node, timeMs)
    yield* this.#drain()
    for (const next of timePathsOf(nodes, node).topics)
      if (isInternal(next.topic) || !sources.has(next.topic))
        yield* this.#passTime(next.topic, timeMs - next.delayMs)
  }

  *#read<Key, Value>({
    name: topic,
    ...format
  }: Topic<Key, Value>): Steps<StreamRecord<Key | null, Value | null>[]> {
    const decode = <T>(
      serializer: Serializer<T>,
      bytes: Buffer | null,
      field: 'key' | 'value',
    ): Steps<T | null> => ready(bytes && serializer.deserialize(bytes, { topic, field }))
    const records: StreamRecord<Key | null, Value | null>[] = []
    for (const { key, value, timestampMs, headers } of this.#unread.get(topic)?.splice(0) ?? [])
      records.push({
        key: yield* decode(format.key, key, 'key'),
        value: yield* decode(format.value, value, 'value'),
        timestampMs,
        headers,
      })
    return records
  }

  #append({ topic, record: { key, value, timestampMs = this.#wallMs, headers } }: Output): ConsumerRecord {
    const offset = this.#endOffsets.get(topic) ?? 0
    this.#endOffsets.set(topic, offset + 1)
    return {
      topic,
      partition: 0,
      offset,
      leaderEpoch: -1,
      timestampMs,
      key: bufferOf(key),
      value: bufferOf(value),
      headers: headersOf(headers),
    }
  }

  *#deliver(raw: ConsumerRecord): Steps {
    const input = this.#inputs.get(raw.topic)
    input?.queue.push(yield* ready(inputDecoder(input.source, raw.topic)(raw)))
    for (const global of this.#topology.graph.globals.filter(({ name }) => name === raw.topic)) {
      const decoded = yield* ready(inputDecoder(global, raw.topic)(raw))
      if (decoded.record === null) throw decoded.error
      const { key, value, timestampMs } = decoded.record
      if (key !== null) this.#processor.store(global.store).put(key, value, timestampMs)
    }
  }

  /** Feeds outputs back into the topics that the topology reads, and always takes the record with the lowest timestamp. */
  *#drain(): Steps {
    const timeOf = ([head]: readonly Input[]): number => head?.record?.timestampMs ?? -1
    for (;;) {
      this.#processor.runContinuations()
      for (const output of yield* ready(this.#processor.outbox.take())) {
        const raw = this.#append(output)
        if (!this.#unread.has(raw.topic)) this.#unread.set(raw.topic, [])
        if (!isInternal(this.#inputs.get(raw.topic)?.source.name ?? ''))
          this.#unread.get(raw.topic)?.push(raw)
        yield* this.#deliver(raw)
      }

      const [next] = [...this.#inputs.values()]
        .filter(({ queue }) => queue.length > 0)
        .sort((a, b) => timeOf(a.queue) - timeOf(b.queue))
      if (next !== undefined) this.#processor.process(next.source.node, next.queue.shift() as Input)
      else if (this.#processor.runContinuations()) continue
      else if (!this.#processor.hasAsyncWork) return
      else
        yield new Promise<void>((resolve) => {
          this.#onAsyncSettled = resolve
        })
    }
  }
}
