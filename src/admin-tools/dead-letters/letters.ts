/** Reads the letters of a dead letter topic, each with its cause and whether it has been sent again. */
import type { Admin, Client, ConsumerRecord } from '../../client/index.ts'
import { readFailure, type StatedFailure } from '../../common/dead-letter-headers.ts'
import { type OffsetRange, rangesOf, readRanges } from '../records/range-reader.ts'
import { Refusal } from '../refusal.ts'
import { resendGroupOf } from '../service-state.ts'
import { SentOffsets } from './sent-offsets.ts'

export interface Letter {
  readonly record: ConsumerRecord
  /** Null if the record has no headers that say so. */
  readonly failure: StatedFailure | null
  readonly isSent: boolean
}

export interface LetterTopic {
  readonly topic: string
  /** The committed records of each partition. */
  readonly ranges: readonly OffsetRange[]
  /** By partition. */
  readonly sent: ReadonlyMap<number, SentOffsets>
}

/** Null unless the letter was a record of that topic. A source connector's letter names the topic that it did not reach. */
export function sourceTopicOf(failure: StatedFailure | null): string | null {
  return failure?.offset == null ? null : failure.topic
}

export function causeOf({ errorName, errorMessage }: StatedFailure): string {
  return [errorName, errorMessage].filter(Boolean).join(': ')
}

/** By partition, for those with marks. `requireStable` waits for the marks of a transaction that is ending. */
export async function fetchSentOffsets(
  admin: Admin,
  topic: string,
  requireStable = false,
): Promise<Map<number, SentOffsets>> {
  const committed = await admin.listGroupOffsets(resendGroupOf(topic), { requireStable })
  return new Map(
    committed.filter((one) => one.topic === topic).map((one) => [one.partition, new SentOffsets(one)]),
  )
}

export async function describeLetterTopic(
  { admin }: Client,
  topic: string,
  requireStable = false,
): Promise<LetterTopic> {
  const { ranges, offlinePartitions } = await rangesOf(admin, { topic })
  if (offlinePartitions.length > 0)
    throw new Refusal(`partition ${topic}-${offlinePartitions[0]} is offline`, 'conflict')

  const marked = await fetchSentOffsets(admin, topic, requireStable)
  const sent = ranges.map(({ partition }) => [partition, marked.get(partition) ?? new SentOffsets()] as const)
  return { topic, ranges, sent: new Map(sent) }
}

/** Leaves out the offsets below which every letter has been sent. */
export function unsentRanges({ ranges, sent }: LetterTopic): OffsetRange[] {
  return ranges.map((range) => ({
    ...range,
    start: Math.max(range.start, sent.get(range.partition)?.firstUnsent ?? 0),
  }))
}

/** Yields consecutive letters of one partition at a time. */
export async function* readLetters(
  client: Client,
  { topic, sent }: LetterTopic,
  ranges: readonly OffsetRange[],
  signal?: AbortSignal,
): AsyncGenerator<Letter[]> {
  for await (const records of readRanges(client, topic, ranges, signal))
    yield records.map((record) => ({
      record,
      failure: readFailure(record.headers),
      isSent: sent.get(record.partition)?.has(record.offset) ?? false,
    }))
}
