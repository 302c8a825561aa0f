/** The fetched records of a task's partitions. The record with the lowest timestamp goes first. */
import type { ConsumerBatch, PartitionProgress, TopicPartition } from '../../client/index.ts'
import { type Input, inputDecoder } from '../tasks/input.ts'
import type { Source } from '../topology/graph.ts'

/** A partition is paused while this many of its records wait. */
const QUEUE_LENGTH_MAX = 2_000

export class InputQueue implements TopicPartition {
  readonly topic: string
  readonly partition: number
  readonly source: Source
  /** Null if the group has no offset. */
  committedOffset: number | null = null
  /** The records that the broker has beyond the queue. Null while that is unknown. */
  lag: number | null = null
  readonly #decode: ReturnType<typeof inputDecoder>
  #inputs: Input[] = []
  #index = 0
  #position: number | null = null

  constructor(source: Source, topic: string, partition: number) {
    this.topic = topic
    this.partition = partition
    this.source = source
    this.#decode = inputDecoder(source, topic)
  }

  get length(): number {
    return this.#inputs.length - this.#index
  }

  get isFull(): boolean {
    return this.length >= QUEUE_LENGTH_MAX
  }

  get head(): Input | undefined {
    return this.#inputs[this.#index]
  }

  /** The offset to commit. Null until the consumer has a position. */
  get nextOffset(): number | null {
    return this.head?.raw.offset ?? this.#position
  }

  async add({ records }: ConsumerBatch): Promise<void> {
    const inputs = records.map(this.#decode)
    const decoded = inputs.some((input) => input instanceof Promise)
      ? await Promise.all(inputs)
      : (inputs as Input[])
    this.#inputs = this.#inputs.slice(this.#index).concat(decoded)
    this.#index = 0
  }

  /** Call only when every record that the consumer has delivered is in the queue or processed. */
  onProgress({ position, lag }: PartitionProgress): void {
    this.#position = position
    this.lag = lag
  }

  shift(): Input {
    return this.#inputs[this.#index++] as Input
  }
}

/** Returns none while an empty queue has records on their way, because those may be earlier (KIP-695). */
export function nextQueue(queues: readonly InputQueue[]): InputQueue | null {
  let chosen: InputQueue | null = null
  let lowestMs = Number.POSITIVE_INFINITY
  for (const queue of queues) {
    const { head } = queue
    if (head === undefined && queue.lag !== 0) return null
    const timestampMs = head === undefined ? Number.POSITIVE_INFINITY : (head.record?.timestampMs ?? -1)
    if (timestampMs >= lowestMs) continue
    chosen = queue
    lowestMs = timestampMs
  }
  return chosen
}
