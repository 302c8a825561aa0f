/** Checks the arguments of a consumer's methods. */
import type { OffsetToCommit, TopicPartition } from '../../client/index.ts'
import type { SeekTarget } from '../../client/internal.ts'
import { KafkaJSNonRetriableError } from '../errors.ts'
import type { TopicOffsets } from '../types.ts'
import type { TopicPartitionOffsetAndMetadata, TopicSelection } from './types.ts'

export function check(isValid: unknown, problem: string): asserts isValid {
  if (!isValid) throw new KafkaJSNonRetriableError(problem)
}

/** Takes text, numbers, bigints and objects of the `long` package. */
export function parseInteger(value: unknown, name: string, min = 0): number {
  const text = String(value)
  const number = text === '' ? Number.NaN : Number(text)
  if (Number.isSafeInteger(number) && number >= min) return number
  throw new KafkaJSNonRetriableError(`${name} must be an integer from ${min} on, but is ${text}`)
}

export function parsePartition({ topic, partition }: TopicPartition): TopicPartition {
  check(topic, 'a topic is missing')
  return { topic, partition: parseInteger(partition, 'partition') }
}

export function parseSeekTarget(value: unknown): SeekTarget {
  const offset = parseInteger(value, 'offset', -2)
  if (offset >= 0) return offset
  return offset === -1 ? 'latest' : 'earliest'
}

export function parseCommit(commit: TopicPartitionOffsetAndMetadata): OffsetToCommit {
  const metadata = commit.metadata ?? ''
  check(typeof metadata === 'string', "an offset's metadata must be a string")
  return { ...parsePartition(commit), offset: parseInteger(commit.offset, 'offset'), metadata }
}

export function parseCommits(topics: readonly TopicOffsets[]): OffsetToCommit[] {
  return topics.flatMap(({ topic, partitions }) => partitions.map((one) => parseCommit({ ...one, topic })))
}

export function parseSelection(selection: TopicSelection): TopicSelection {
  check(selection?.topic, 'a topic is missing')
  const { topic, partitions } = selection
  if (partitions === undefined) return { topic }
  check(Array.isArray(partitions), 'partitions must be an array')
  return { topic, partitions: partitions.map((partition) => parseInteger(partition, 'partition')) }
}
