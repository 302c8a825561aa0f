/** Finds and reads ranges of offsets in the partitions of one topic. */

import type {
  Admin,
  Client,
  Consumer,
  ConsumerOptions,
  ConsumerRecord,
  PositionReset,
  TopicDetails,
} from '../../client/index.ts'
import { partitionName } from '../../client/internal.ts'
import { availableOffsets } from '../partial-results.ts'
import { Refusal } from '../refusal.ts'

/** `end` is exclusive. */
export interface OffsetRange {
  readonly partition: number
  readonly start: number
  readonly end: number
}

export interface RangeSelection {
  readonly topic: string
  readonly partition?: number | undefined
  readonly uncommitted?: boolean | undefined
}

const MiB = 1024 * 1024
/** The position also passes transaction markers, which end no poll. */
const POLL_TIMEOUT_MS = 50
export const LEADER_WAIT_MS = 1_000

const isolationOf = (uncommitted?: boolean) => (uncommitted ? 'read_uncommitted' : 'read_committed')

/** They bound a reader's memory. */
const READER_OPTIONS: ConsumerOptions = {
  maxPollRecords: 2_000,
  fetchMaxBytes: 2 * MiB,
  prefetchBytes: 2 * MiB,
  fetchMaxWaitMs: 50,
  retryTimeoutMs: 15_000,
}

export function replacedTopic(topic: string): Refusal {
  return new Refusal(`Topic ${topic} was deleted and created again while it was being read.`, 'conflict')
}

/** The topic with all its partitions, or with only one. */
export async function selectPartitions(
  admin: Admin,
  topic: string,
  partition?: number,
): Promise<TopicDetails> {
  const [details] = (await admin.describeTopics([topic])) as [TopicDetails]
  const partitions = details.partitions.filter(
    (one) => partition === undefined || one.partition === partition,
  )
  if (partitions.length === 0) throw new Refusal(`Topic ${topic} has no partition ${partition}.`, 'missing')
  return { ...details, partitions }
}

/** The offsets that a consumer can read, as of now. */
export async function rangesOf(
  admin: Admin,
  { topic, partition, uncommitted }: RangeSelection,
): Promise<{ ranges: OffsetRange[]; offlinePartitions: number[] }> {
  const { partitions: selected } = await selectPartitions(admin, topic, partition)
  const led = selected
    .filter(({ leader }) => leader !== null)
    .map((one) => ({ topic, partition: one.partition }))
  const options = { isolation: isolationOf(uncommitted), retryMs: LEADER_WAIT_MS } as const
  const [starts, ends] = await Promise.all([
    availableOffsets(admin, led, 'earliest', options),
    availableOffsets(admin, led, 'latest', options),
  ])
  const ranges = led.flatMap((id) => {
    const first = starts.get(partitionName(id))
    const end = ends.get(partitionName(id))
    if (first === undefined || end === undefined) return []
    return [{ partition: id.partition, start: Math.min(end, first), end }]
  })
  const online = new Set(ranges.map((range) => range.partition))
  return {
    ranges,
    offlinePartitions: selected.map((one) => one.partition).filter((index) => !online.has(index)),
  }
}

/** The consumer's Buffers are views of a whole fetch response. */
export function detached(record: ConsumerRecord): ConsumerRecord {
  const copy = (bytes: Buffer | null): Buffer | null => bytes && Buffer.from(bytes)
  const headers = record.headers.map(({ key, value }) => ({ key, value: copy(value) }))
  return { ...record, key: copy(record.key), value: copy(record.value), headers }
}

export class RangeReader {
  /** The offsets of the ranges that were deleted before they were read. */
  deletedCount = 0
  readonly #consumer: Consumer
  readonly #topic: string
  /** The end offsets of the partitions that are being read. */
  readonly #ends = new Map<number, number>()
  /** The consumer has found another topic under the name, to which the ranges do not apply. */
  #isReplaced = false

  constructor(client: Client, topic: string, uncommitted?: boolean, options: ConsumerOptions = {}) {
    this.#consumer = client.consumer({
      ...READER_OPTIONS,
      ...options,
      isolation: isolationOf(uncommitted),
      onReset: (reset) => this.#onReset(reset),
    })
    this.#topic = topic
  }

  /** The offset of each partition's next record. */
  get positions(): { partition: number; offset: number }[] {
    return this.#consumer
      .progress()
      .flatMap(({ partition, position }) => (position === null ? [] : { partition, offset: position }))
  }

  get isReplaced(): boolean {
    return this.#isReplaced
  }

  isReading(partition: number): boolean {
    return this.#ends.has(partition)
  }

  /** Yields consecutive records of one partition at a time. */
  async *read(
    ranges: readonly OffsetRange[],
    signal?: AbortSignal,
  ): AsyncGenerator<readonly ConsumerRecord[]> {
    const topic = this.#topic
    this.add(ranges)
    while (this.#ends.size > 0) {
      for (const records of await this.poll(POLL_TIMEOUT_MS, signal)) yield records
      if (this.#isReplaced) throw replacedTopic(topic)
      for (const [partition, end] of this.#ends)
        if ((this.#consumer.position({ topic, partition }) ?? 0) >= end) this.finish(partition)
    }
  }

  /** Starts to read further partitions. Those that are being read keep their positions. */
  add(ranges: readonly OffsetRange[]): void {
    const topic = this.#topic
    const wanted = ranges.filter(({ start, end }) => start < end)
    const starts = new Map(wanted.map(({ partition, start }) => [partition, start]))
    for (const { partition, end } of wanted) this.#ends.set(partition, end)
    this.#consumer.assign(
      Array.from(this.#ends.keys(), (partition) => ({ topic, partition, offset: starts.get(partition) })),
    )
    this.#consumer.resume()
  }

  /** Returns at most one run of records for each partition, and none of a later topic with the same name. */
  async poll(timeoutMs: number, signal?: AbortSignal): Promise<(readonly ConsumerRecord[])[]> {
    const batches = await this.#consumer.poll({ timeoutMs, signal })
    if (this.#isReplaced) return []
    return batches
      .map(({ partition, records }) => {
        const end = this.#ends.get(partition) ?? 0
        return (records.at(-1)?.offset ?? 0) < end ? records : records.filter(({ offset }) => offset < end)
      })
      .filter((records) => records.length > 0)
  }

  /** Leaves each partition at most `count` offsets behind its end. Returns the number of offsets that it has passed. */
  skipToLast(count: number): number {
    let skippedCount = 0
    for (const { topic, partition, position, lag } of this.#consumer.progress()) {
      if (position === null || lag === null || lag <= count) continue
      this.#consumer.seek({ topic, partition, offset: position + lag - count })
      skippedCount += lag - count
    }
    return skippedCount
  }

  /** Stops reading a partition before the end of its range. */
  finish(partition: number): void {
    this.#ends.delete(partition)
    this.#consumer.pause([{ topic: this.#topic, partition }])
  }

  close(): Promise<void> {
    return this.#consumer.close()
  }

  #onReset({ partition, cause, offset, nextOffset }: PositionReset): void {
    this.#isReplaced ||= cause === 'recreated'
    if (cause === 'deleted')
      this.deletedCount += Math.max(0, Math.min(nextOffset, this.#ends.get(partition) ?? 0) - offset)
  }
}

/** Like `RangeReader.read`, for a single use. */
export async function* readRanges(
  client: Client,
  topic: string,
  ranges: readonly OffsetRange[],
  signal?: AbortSignal,
): AsyncGenerator<readonly ConsumerRecord[]> {
  const reader = new RangeReader(client, topic)
  try {
    yield* reader.read(ranges, signal)
  } finally {
    await reader.close()
  }
}
