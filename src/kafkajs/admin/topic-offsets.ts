/** The admin's methods that look up a topic's offsets and delete its records. */
import type { ClientError, OffsetSpec } from '../../client/index.ts'
import { deleteRecords, isRetriableError, listOffsets } from '../../client/internal.ts'
import { rule } from '../../common/options.ts'
import { KafkaJSBrokerNotFound, KafkaJSDeleteTopicRecordsError, KafkaJSNonRetriableError } from '../errors.ts'
import type { PartitionOffset, TopicOffsets, TopicPartition } from '../types.ts'
import { type AdminCall, collectRefusals } from './admin-call.ts'
import { check, nonEmptyArray, parseInteger } from './arguments.ts'
import { fetchPartitions } from './metadata.ts'

export type SeekEntry = PartitionOffset
export type OffsetRange = SeekEntry & { low: string; high: string }
export type Position = TopicPartition & { offset: number }

/** As offsets and as timestamps, these stand for the two ends of a partition. */
export const LATEST = -1
export const EARLIEST = -2

export function parsePositions({ topic, partitions }: TopicOffsets, offsetMin?: number): Position[] {
  check('topic', topic, rule.text)
  check('partitions', partitions, nonEmptyArray)
  return partitions.map(({ partition, offset }) => ({
    topic,
    partition: parseInteger(`each partition of topic ${topic}`, partition),
    offset: parseInteger(`the offset of ${topic}-${partition}`, offset, offsetMin),
  }))
}

/** As in kafkajs, the end of a partition is its last stable offset. */
export function lookUpOffsets(
  call: AdminCall,
  partitions: readonly TopicPartition[],
  at: OffsetSpec,
): Promise<Position[]> {
  return listOffsets(call.cluster, partitions, at, { ...call.options, isolation: 'read_committed' })
}

/** Also retries while the topic does not exist. */
function awaitPartitions(call: AdminCall, topic: string): Promise<TopicPartition[]> {
  check('the topic', topic, rule.text)
  const isRetriable = (error: unknown): boolean =>
    isRetriableError(error) || (error as ClientError).code === 'UNKNOWN_TOPIC_OR_PARTITION'
  return fetchPartitions(call, [topic], isRetriable)
}

export async function fetchTopicOffsets(call: AdminCall, topic: string): Promise<OffsetRange[]> {
  const partitions = await awaitPartitions(call, topic)
  const starts = await lookUpOffsets(call, partitions, 'earliest')
  const ends = await lookUpOffsets(call, partitions, 'latest')
  return ends.map(({ partition, offset }) => ({
    partition,
    offset: String(offset),
    high: String(offset),
    low: String(starts[partition]?.offset),
  }))
}

export async function fetchTopicOffsetsByTimestamp(
  call: AdminCall,
  topic: string,
  timestamp?: number,
): Promise<SeekEntry[]> {
  const at = parseInteger('the timestamp', Number(timestamp ?? LATEST))
  const found = await lookUpOffsets(call, await awaitPartitions(call, topic), at)
  return found.map(({ partition, offset }) => ({ partition, offset: String(offset) }))
}

export async function deleteTopicRecords(call: AdminCall, options: TopicOffsets): Promise<void> {
  const { topic } = options
  const positions = parsePositions(options)
  const entryOf = ({ partition, offset }: Position): SeekEntry => ({ partition, offset: String(offset) })

  // Nothing is deleted unless all partitions exist.
  const existing = await awaitPartitions(call, topic)
  const missing = positions
    .filter(({ partition }) => existing[partition] === undefined)
    .map((position) => ({
      ...entryOf(position),
      error: new KafkaJSBrokerNotFound(`topic ${topic} has no partition ${position.partition}`, {
        retriable: false,
      }),
    }))
  if (missing.length > 0) throw new KafkaJSDeleteTopicRecordsError({ partitions: missing })

  const deletion = deleteRecords(call.cluster, positions, call.options)
  const refusals = await collectRefusals<Position>(deletion)
  if (refusals.length > 0) {
    const partitions = refusals.map(({ item, error }) => ({ ...entryOf(item), error }))
    const cause = new KafkaJSDeleteTopicRecordsError({ partitions })
    throw new KafkaJSNonRetriableError(cause, { cause })
  }

  for (const [index, { offset: start }] of (await deletion).entries()) {
    const position = positions[index] as Position
    if (position.offset !== LATEST && position.offset < start)
      call.connections.logger.warn(`Deleted no records: the partition already starts at offset ${start}`, {
        topic,
        ...entryOf(position),
      })
  }
}
