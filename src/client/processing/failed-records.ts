/** The records of retry and dead letter topics: the original bytes, with headers that name the source and the error. */

import { FAILURE_HEADERS, failureHeaders } from '../../common/dead-letter-headers.ts'
import { DEAD_LETTER_RETENTION } from '../../common/dead-letter-topic.ts'
import { messageOf } from '../../common/errors.ts'
import { type Blame, blameOf, blameOfHandler } from '../../common/failures.ts'
import { Admin } from '../admin/admin.ts'
import { AdminError } from '../admin/batch.ts'
import type { Cluster } from '../cluster.ts'
import { type ConsumerRecord, DecodeError, PartitionError } from '../consumer/consumer-record.ts'
import type { ProducerRecord } from '../producer/records.ts'

const HEADER_NAMES = new Set<string>(Object.values(FAILURE_HEADERS))

/** What is at fault when a serializer or a handler fails on a record. */
export function blameOfFailure(error: unknown): Blame {
  return error instanceof DecodeError ? blameOf(error.cause, 'record') : blameOfHandler(error)
}

function problemOf(error: unknown): string {
  const failure =
    error instanceof DecodeError ? `cannot decode the record's ${error.field}` : 'the handler failed'
  return blameOfFailure(error) === 'record'
    ? `${failure}; fix the cause, or set deadLetter to continue past it`
    : `${failure}, and the record is not at fault: ${messageOf(originalError(error))}`
}

/** A record could not be decoded or handled, and did not go to a dead letter topic. `cause` is the original error. */
export class ProcessingError extends PartitionError {
  constructor(record: ConsumerRecord, cause: unknown, problem = problemOf(cause)) {
    super('PROCESSING_FAILED', record, record.offset, problem)
    this.name = 'ProcessingError'
    this.cause = originalError(cause)
  }
}

/** Names the record if the broker has refused its copy for a retry or dead letter topic. */
export function forwardingError(record: ConsumerRecord, topic: string, error: unknown): unknown {
  if (blameOf(error) !== 'record') return error
  const problem = `the record failed, and topic ${topic} refuses it; change that topic's configs: ${messageOf(error)}`
  return new ProcessingError(record, error, problem)
}

function originalError(error: unknown): unknown {
  return error instanceof DecodeError ? error.cause : error
}

/** The key must stay the same, so the record goes wherever the partitioner puts that key. */
export function failedRecord(
  source: ConsumerRecord,
  groupId: string,
  attempts: number,
  error: unknown,
): ProducerRecord {
  const textOf = (thrown: unknown, field: 'name' | 'message'): string => {
    const text =
      (thrown as Partial<Error> | null | undefined)?.[field] ?? (field === 'name' ? 'Error' : thrown)
    return typeof text === 'object' ? '' : String(text)
  }
  const added = failureHeaders({
    ...source,
    groupId,
    attempts,
    errorName: textOf(error, 'name'),
    errorMessage: textOf(originalError(error), 'message'),
  })
  return { key: source.key, value: source.value, headers: [...ownHeaders(source), ...added] }
}

function ownHeaders({ headers }: ConsumerRecord): ConsumerRecord['headers'] {
  return headers.filter(({ key }) => !HEADER_NAMES.has(key))
}

/** Restores the record that a record of a retry topic stands for. Throws if its headers do not name one. */
export function sourceRecord(record: ConsumerRecord): ConsumerRecord {
  const read = (key: string, pattern: RegExp): string => {
    const text = record.headers.findLast((header) => header.key === key)?.value?.toString()
    if (text !== undefined && pattern.test(text)) return text
    throw new DecodeError(record, 'value', new Error(`a record of a retry topic needs a valid ${key} header`))
  }
  const number = (key: string): number => Number(read(key, /^-?\d{1,16}$/))
  return {
    ...record,
    topic: read(FAILURE_HEADERS.topic, /^[\w.-]+$/),
    partition: number(FAILURE_HEADERS.partition),
    offset: number(FAILURE_HEADERS.offset),
    leaderEpoch: -1,
    timestampMs: number(FAILURE_HEADERS.timestampMs),
    headers: ownHeaders(record),
  }
}

/** Creates the missing topics. Existing ones need no permission to create. */
export async function ensureTopics(
  cluster: Cluster,
  retryTopics: readonly string[],
  deadLetter: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const names = deadLetter === undefined ? retryTopics : [...retryTopics, deadLetter]
  const admin = new Admin(cluster)
  try {
    await admin.describeTopics(names, { signal })
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    const other = error.failed.find((failure) => failure.error.code !== 'UNKNOWN_TOPIC_OR_PARTITION')
    if (other !== undefined) throw other.error
    await admin.createTopics(
      error.failed.map(({ item }) => ({
        name: item,
        configs: item === deadLetter ? DEAD_LETTER_RETENTION : {},
      })),
      { ifNotExists: true, signal },
    )
  }
}
