/**
 * Sends dead letters again, each once, for `sluice dlq resend` and the console.
 *
 * A transaction writes the records and marks their letters as sent. All runs for a topic have the same transactional id, so a second
 * one fences the first before it reads those marks.
 */
import { type Client, ClientError, type ProducerRecord } from '../../client/index.ts'
import { type Cluster, surveyGroups } from '../../client/internal.ts'
import { originalHeaders } from '../../common/dead-letter-headers.ts'
import { closeQuietly } from '../../common/resources.ts'
import { countOf } from '../../formats/amounts.ts'
import { orUnknown } from '../impact/record-counter.ts'
import type { OffsetRange } from '../records/range-reader.ts'
import { Refusal } from '../refusal.ts'
import { resendGroupOf, serviceOfTopic } from '../service-state.ts'
import {
  describeLetterTopic,
  type Letter,
  type LetterTopic,
  readLetters,
  sourceTopicOf,
  unsentRanges,
} from './letters.ts'
import type { SentOffsets } from './sent-offsets.ts'

interface Position {
  readonly partition: number
  readonly offset: number
}

export interface ResendRequest {
  readonly topic: string
  /** The default is each letter's source. */
  readonly to?: string | undefined
  /** The default is every letter that has not been sent. */
  readonly positions?: readonly Position[] | undefined
  /** The end offsets of a plan. Later letters stay, because the preview has not shown them. */
  readonly ends?: readonly Position[] | undefined
  readonly signal?: AbortSignal | undefined
  /** Throws if the caller may not copy letters to that topic. */
  checkTarget?(target: string, letter: Letter): void
}

export interface ResendPlan {
  /** `groups` will get the records. It is null if the groups could not be listed. */
  readonly targets: readonly {
    readonly topic: string
    readonly count: number
    readonly groups: readonly string[] | null
  }[]
  /** The selected letters that were sent before. */
  readonly sentCount: number
  /** The selected letters that name no source, and so need another topic. */
  readonly unaddressedCount: number
  readonly ends: readonly Position[]
}

const LISTED_GROUPS_MAX = 20

function nameOf({ partition, offset }: Position): string {
  return `${partition} ${offset}`
}

/** Returns the ranges to read, and a test for the selected letters in them. */
function select(
  letters: LetterTopic,
  { positions, ends }: ResendRequest,
): { ranges: OffsetRange[]; isSelected: (letter: Letter) => boolean } {
  const endsOf = ends && new Map(ends.map(({ partition, offset }) => [partition, offset]))
  const selected = positions && Map.groupBy(positions, ({ partition }) => partition)
  const ranges = unsentRanges(letters).map((range) => {
    const planned = endsOf ? (endsOf.get(range.partition) ?? 0) : range.end
    const last = selected
      ? (selected.get(range.partition) ?? []).reduce((max, { offset }) => Math.max(max, offset), -1)
      : range.end
    return { ...range, end: Math.min(range.end, planned, last + 1) }
  })
  const names = positions && new Set(positions.map(nameOf))
  return { ranges, isSelected: ({ record }) => names?.has(nameOf(record)) ?? true }
}

/** Any producer can write a letter's headers, so they must not lead into the state of the cluster or of a service. */
function targetOf(letter: Letter, { to, checkTarget }: ResendRequest): string | null {
  const { key, value, headers } = letter.record
  // A letter may have only the position of its record.
  const hasContents = key !== null || value !== null || originalHeaders(headers).length > 0
  const source = hasContents ? sourceTopicOf(letter.failure) : null
  const target =
    to ?? (source === null || source.startsWith('__') || serviceOfTopic(source) !== null ? null : source)
  if (target !== null) checkTarget?.(target, letter)
  return target
}

/** It also keeps a producer from creating the topic. */
async function fetchPartitionCount({ admin }: Client, topic: string): Promise<number> {
  const [details] = await admin.describeTopics([topic]).catch((error: unknown) => {
    if (!(error instanceof ClientError) || error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
    throw new Refusal(
      `topic ${topic} does not exist. Create it, or choose another topic for the letters`,
      'missing',
    )
  })
  return details?.partitions.length ?? 0
}

export async function planResend(
  client: Client,
  cluster: Cluster,
  request: ResendRequest,
): Promise<ResendPlan> {
  const { topic, positions } = request
  if (request.to === topic) throw new Refusal(`the letters are in ${topic} already`)
  const letters = await describeLetterTopic(client, topic)
  const { ranges, isSelected } = select(letters, request)
  const isSent = ({ partition, offset }: Position): boolean =>
    letters.sent.get(partition)?.has(offset) ?? false
  const missing = new Map(positions?.filter((one) => !isSent(one)).map((one) => [nameOf(one), one]))
  const counts = new Map<string | null, number>()
  for await (const batch of readLetters(client, letters, ranges, request.signal))
    for (const letter of batch.filter((one) => !one.isSent && isSelected(one))) {
      const target = targetOf(letter, request)
      counts.set(target, (counts.get(target) ?? 0) + 1)
      missing.delete(nameOf(letter.record))
    }
  for (const { partition, offset } of missing.values())
    throw new Refusal(`${topic}-${partition} has no letter at offset ${offset}`, 'missing')

  const names = [...counts.keys()].filter((name) => name !== null).sort()
  for (const name of names) await fetchPartitionCount(client, name)
  const groups = names.length === 0 ? [] : await orUnknown(cluster, surveyGroups(cluster))
  const readersOf = (name: string): string[] | null => {
    if (groups === null || groups.some(({ partitions }) => partitions === 'unavailable')) return null
    const readers = groups.filter(
      ({ partitions }) => typeof partitions !== 'string' && partitions.some((one) => one.topic === name),
    )
    return readers.map(({ groupId }) => groupId).filter((groupId) => groupId !== resendGroupOf(name))
  }
  return {
    targets: names.map((name) => ({ topic: name, count: counts.get(name) ?? 0, groups: readersOf(name) })),
    sentCount: positions?.filter(isSent).length ?? 0,
    unaddressedCount: counts.get(null) ?? 0,
    ends: letters.ranges.map(({ partition, end }) => ({ partition, offset: end })),
  }
}

/** The preview, in the words that the CLI and the console share. */
export function describeResend({ targets, sentCount, unaddressedCount }: ResendPlan): string[] {
  const readersText = (groups: readonly string[] | null): string => {
    if (groups === null) return 'its groups could not be listed'
    if (groups.length === 0) return 'no group that you can see reads it'
    const others = groups.length > LISTED_GROUPS_MAX ? ` and ${groups.length - LISTED_GROUPS_MAX} more` : ''
    return `these groups will get them: ${groups.slice(0, LISTED_GROUPS_MAX).join(', ')}${others}`
  }
  return [
    ...targets.map(
      ({ topic, count, groups }) =>
        `${countOf(count, 'dead letter')} to topic ${topic}; ${readersText(groups)}`,
    ),
    ...(sentCount > 0 ? [`${countOf(sentCount, 'dead letter')} left out: sent before`] : []),
    ...(unaddressedCount > 0
      ? [
          `${countOf(unaddressedCount, 'dead letter')} left out: no contents, or no source topic that may be written. Choose a topic for them`,
        ]
      : []),
  ]
}

/** In its source, a record has its own headers and partition. In any other topic it must still name that source, as a retry topic needs. */
function originalOf({ record, failure }: Letter, target: string, partitionCount: number): ProducerRecord {
  const isSource = failure?.topic === target
  const partition = isSource ? (failure.partition ?? -1) : -1
  return {
    key: record.key,
    value: record.value,
    headers: isSource ? originalHeaders(record.headers) : record.headers,
    partition: partition >= 0 && partition < partitionCount ? partition : undefined,
  }
}

/** Calls `onSent` with the size of each transaction that has committed. After a failure or an abort, another call continues. */
export async function resend(
  client: Client,
  request: ResendRequest,
  onSent: (count: number) => void,
): Promise<void> {
  const { topic } = request
  const groupId = resendGroupOf(topic)
  // A record may fit into its topic only if it is compressed.
  const producer = client.producer({ transactionalId: groupId, compression: 'gzip' })
  try {
    await producer.initTransactions()
    const letters = await describeLetterTopic(client, topic, true)
    const { ranges, isSelected } = select(letters, request)
    const partitionCounts = new Map<string, number>()
    /** By partition: the offset after the last letter that was read. No letter lies between it and the next one. */
    const readOffsets = new Map<number, number>()

    for await (const batch of readLetters(client, letters, ranges, request.signal)) {
      const { partition } = (batch[0] as Letter).record
      const sent = letters.sent.get(partition) as SentOffsets
      const records: [string, ProducerRecord][] = []
      for (const letter of batch) {
        const target = !letter.isSent && isSelected(letter) ? targetOf(letter, request) : null
        const nextOffset = letter.record.offset + 1
        if (target !== null || letter.isSent) sent.add(readOffsets.get(partition) ?? 0, nextOffset)
        readOffsets.set(partition, nextOffset)
        if (target === null) continue

        const partitionCount = partitionCounts.get(target) ?? (await fetchPartitionCount(client, target))
        partitionCounts.set(target, partitionCount)
        records.push([target, originalOf(letter, target, partitionCount)])
      }
      if (records.length === 0) continue

      const offsets = [{ topic, partition, ...sent.toCommit() }]
      await producer.transaction(async (transaction) => {
        await Promise.all(records.map(([target, record]) => transaction.send(target, record)))
        await transaction.sendOffsets(offsets, { groupId })
      })
      onSent(records.length)
    }
  } finally {
    await closeQuietly(producer)
  }
}
