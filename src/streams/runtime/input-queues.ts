/** The fetched records of a task's partitions. The record with the lowest timestamp goes first. */
import type { ConsumerBatch, ConsumerRecord, PartitionProgress, TopicPartition } from '../../client/index.ts'
import { type Input, inputDecoder } from '../tasks/input.ts'
import { PartitionClock } from '../tasks/input-time.ts'
import type { Source } from '../topology/graph.ts'

/** A partition is paused while this many of its records wait. */
const QUEUE_LENGTH_MAX = 2_000

/** A batch whose deserializer is asynchronous, or that waits behind one. */
interface Decoding {
  readonly firstOffset: number
  readonly count: number
  inputs: readonly Input[] | null
}

export type IsFuture = (timestampMs: number) => boolean

export class InputQueue implements TopicPartition {
  readonly topic: string
  readonly partition: number
  readonly source: Source
  /** It feeds a table that keeps its history for a stream's join. */
  readonly isLookup: boolean
  /** Undefined if the broker has no topic ids. */
  readonly topicId: string | undefined
  /** Whether the consumer has delivered a record. */
  hasFetched = false
  /** The position is not where the task left off. The queue takes nothing more, and the task fails. */
  failure: Error | null = null
  /** Null if the group has no offset. */
  committedOffset: number | null = null
  /** How far its records have advanced event time. */
  clock = new PartitionClock()
  /** The records that the broker has beyond the queue. Null while that is unknown. */
  lag: number | null = null
  readonly #decode: ReturnType<typeof inputDecoder>
  #inputs: Input[] = []
  #index = 0
  /** The records from the head up to here are ahead of the clock. */
  #presentIndex = 0
  readonly #decoding: Decoding[] = []
  #firstOffset: number | null = null
  #position: number | null = null

  constructor(
    source: Source,
    topic: string,
    partition: number,
    topicId: string | undefined,
    isLookup = false,
  ) {
    this.isLookup = isLookup
    this.topicId = topicId
    this.topic = topic
    this.partition = partition
    this.source = source
    this.#decode = inputDecoder(source, topic)
  }

  get length(): number {
    return this.#decoding.reduce((sum, { count }) => sum + count, this.#inputs.length - this.#index)
  }

  get isDecoding(): boolean {
    return this.#decoding.length > 0
  }

  /** Also true while that is unknown. */
  get hasUnread(): boolean {
    return this.head !== undefined || this.lag !== 0 || this.isDecoding
  }

  get isFull(): boolean {
    return this.length >= QUEUE_LENGTH_MAX
  }

  get head(): Input | undefined {
    return this.#inputs[this.#index]
  }

  /** The offset to commit. Null until the consumer has a position. */
  get nextOffset(): number | null {
    return this.head?.raw.offset ?? this.#decoding[0]?.firstOffset ?? this.#position
  }

  /** The offsets from the committed one to the end. `listedEnd` may be later than the last fetch. Null while that is unknown. */
  uncommittedCount(listedEnd = -1): number | null {
    const start = this.committedOffset ?? this.#firstOffset
    const end = Math.max(listedEnd, this.lag === null ? -1 : (this.#position ?? 0) + this.lag)
    return start === null || end < 0 ? null : Math.max(0, end - start)
  }

  /** It does not wait for a deserializer, so that a silent registry holds up no other task. */
  add({ records, topicId = this.topicId }: ConsumerBatch): void {
    // The records of a topic that was created again wait until the instance has checked it.
    if (this.failure !== null || topicId !== this.topicId) return
    this.hasFetched = true
    const inputs = records.map(this.#decode)
    const batch: Decoding = { firstOffset: records[0]?.offset ?? 0, count: records.length, inputs: null }
    this.#decoding.push(batch)
    if (inputs.some((input) => input instanceof Promise))
      void Promise.all(inputs).then((decoded) => this.#onDecoded(batch, decoded))
    else this.#onDecoded(batch, inputs as Input[])
  }

  /** Call only when every record that the consumer has delivered is in the queue or processed. */
  onProgress({ position, lag }: PartitionProgress): void {
    if (this.failure !== null) return
    this.#position = position
    this.lag = lag
    this.#firstOffset ??= this.nextOffset
  }

  /** An empty record at the queue's position, to blame for what happens between two records. */
  placeholderAt(timestampMs: number): ConsumerRecord {
    const { topic, partition } = this
    const offset = this.nextOffset ?? 0
    return { topic, partition, offset, leaderEpoch: -1, timestampMs, key: null, value: null, headers: [] }
  }

  /** The time that orders its head among the task's. A record from the future must not hold up those of the present behind it. */
  orderMs(isFuture: IsFuture): number {
    const timeAt = (index: number): number => this.#inputs[index]?.record?.timestampMs ?? -1
    const headMs = timeAt(this.#index)
    if (!isFuture(headMs)) return headMs
    this.#presentIndex = Math.max(this.#presentIndex, this.#index)
    while (isFuture(timeAt(this.#presentIndex))) this.#presentIndex++
    return this.#presentIndex < this.#inputs.length ? timeAt(this.#presentIndex) : headMs
  }

  shift(): Input {
    return this.#inputs[this.#index++] as Input
  }

  #onDecoded(batch: Decoding, inputs: readonly Input[]): void {
    batch.inputs = inputs
    for (let [first] = this.#decoding; first?.inputs; [first] = this.#decoding) {
      this.#inputs = this.#inputs.slice(this.#index).concat(first.inputs)
      this.#index = 0
      this.#presentIndex = 0
      this.#decoding.shift()
    }
  }
}

/** Returns none while an empty queue has records on their way, because those may be earlier (KIP-695). */
export function nextQueue(
  queues: readonly InputQueue[],
  isFuture: IsFuture = () => false,
): InputQueue | null {
  let chosen: InputQueue | null = null
  let lowestMs = Number.POSITIVE_INFINITY
  for (const queue of queues) {
    const { head } = queue
    if (head === undefined && queue.hasUnread) return null
    const timestampMs = head === undefined ? Number.POSITIVE_INFINITY : queue.orderMs(isFuture)
    // A row goes before a stream's record of the same time.
    if (timestampMs > lowestMs || (timestampMs === lowestMs && !(queue.isLookup && head))) continue
    chosen = queue
    lowestMs = timestampMs
  }
  return chosen
}
