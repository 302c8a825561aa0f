/** Finds and reads ranges of offsets in the partitions of one topic. */

import type { Admin, Client, Consumer, ConsumerOptions, ConsumerRecord } from '../../client/index.ts'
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
  /** `offset` and `time` start at `at`. Anything else starts at the beginning. */
  readonly from?: string
  readonly at?: number | undefined
  /** Each range ends before the first record of this time. */
  readonly until?: number | undefined
  readonly uncommitted?: boolean | undefined
}

const MiB = 1024 * 1024
/** The position also passes transaction markers, which end no poll. */
const POLL_TIMEOUT_MS = 50
const LEADER_WAIT_MS = 1_000

const isolationOf = (uncommitted?: boolean) => (uncommitted ? 'read_uncommitted' : 'read_committed')

/** The options bound a reader's memory. */
export function readerOptions(uncommitted?: boolean): ConsumerOptions {
  return {
    isolation: isolationOf(uncommitted),
    maxPollRecords: 2_000,
    fetchMaxBytes: 2 * MiB,
    prefetchBytes: 2 * MiB,
    fetchMaxWaitMs: 50,
  }
}

/** The offsets that a scan covers, as of now. */
export async function rangesOf(
  admin: Admin,
  { topic, partition, from, at = 0, until, uncommitted }: RangeSelection,
): Promise<{ ranges: OffsetRange[]; offlinePartitions: number[] }> {
  const [details] = await admin.describeTopics([topic])
  const selected = (details?.partitions ?? []).filter(
    (one) => partition === undefined || one.partition === partition,
  )
  if (selected.length === 0) throw new Refusal(`Topic ${topic} has no partition ${partition}.`, 'missing')
  const led = selected
    .filter(({ leader }) => leader !== null)
    .map((one) => ({ topic, partition: one.partition }))
  const options = { isolation: isolationOf(uncommitted), retryMs: LEADER_WAIT_MS } as const
  const [starts, ends] = await Promise.all([
    availableOffsets(admin, led, from === 'time' ? at : 'earliest', options),
    availableOffsets(admin, led, until ?? 'latest', options),
  ])
  const ranges = led.flatMap((id) => {
    const first = starts.get(partitionName(id))
    const end = ends.get(partitionName(id))
    if (first === undefined || end === undefined) return []
    return [
      { partition: id.partition, start: Math.min(end, Math.max(first, from === 'offset' ? at : 0)), end },
    ]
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
  readonly #consumer: Consumer
  readonly #topic: string
  /** The end offsets of the partitions that are being read. */
  readonly #ends = new Map<number, number>()

  constructor(client: Client, topic: string, uncommitted?: boolean) {
    this.#consumer = client.consumer({ ...readerOptions(uncommitted), retryTimeoutMs: 15_000 })
    this.#topic = topic
  }

  /** Yields consecutive records of one partition at a time. */
  async *read(
    ranges: readonly OffsetRange[],
    signal?: AbortSignal,
  ): AsyncGenerator<readonly ConsumerRecord[]> {
    const topic = this.#topic
    const wanted = ranges.filter(({ start, end }) => start < end)
    for (const { partition, end } of wanted) this.#ends.set(partition, end)
    this.#consumer.assign(wanted.map(({ partition, start }) => ({ topic, partition, offset: start })))
    this.#consumer.resume()
    while (this.#ends.size > 0) {
      for (const { partition, records } of await this.#consumer.poll({
        timeoutMs: POLL_TIMEOUT_MS,
        signal,
      })) {
        const end = this.#ends.get(partition) ?? 0
        const inside =
          (records.at(-1)?.offset ?? 0) < end ? records : records.filter(({ offset }) => offset < end)
        if (inside.length > 0) yield inside
      }
      for (const [partition, end] of this.#ends)
        if ((this.#consumer.position({ topic, partition }) ?? 0) >= end) this.finish(partition)
    }
  }

  /** Stops reading a partition before the end of its range. */
  finish(partition: number): void {
    this.#ends.delete(partition)
    this.#consumer.pause([{ topic: this.#topic, partition }])
  }

  close(): Promise<void> {
    return this.#consumer.close()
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
