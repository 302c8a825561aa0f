/** Recognizes the dead letters of `client.process` and of Kafka Connect by their headers. */
import type { ConsumerRecord, ProducerRecord } from '../../../client/index.ts'
import { FAILURE_HEADERS } from '../../../client/internal.ts'

const CONNECT_PREFIX = '__connect.errors.'
const SLUICE_HEADERS = new Set<string>(Object.values(FAILURE_HEADERS))

function sourceField(
  { headers }: ConsumerRecord,
  field: 'topic' | 'partition',
  pattern: RegExp,
): string | null {
  const header = headers.findLast(
    ({ key }) => key === FAILURE_HEADERS[field] || key === CONNECT_PREFIX + field,
  )
  const text = header?.value?.toString() ?? ''
  return pattern.test(text) ? text : null
}

/** Such a header has an error's message or trace, which can quote the record. */
export function quotesFailure(header: string): boolean {
  const isFailureHeader = SLUICE_HEADERS.has(header) || header.startsWith(CONNECT_PREFIX)
  return isFailureHeader && /message|stack/.test(header)
}

/** Null if the record is no dead letter. */
export function sourceTopicOf(record: ConsumerRecord): string | null {
  return sourceField(record, 'topic', /^[\w.-]{1,249}$/)
}

/** The original bytes and headers, for the original partition if it still exists. */
export function originalOf(record: ConsumerRecord, partitionCount: number): ProducerRecord {
  const partition = Number(sourceField(record, 'partition', /^\d{1,9}$/) ?? partitionCount)
  return {
    key: record.key,
    value: record.value,
    headers: record.headers.filter(({ key }) => !SLUICE_HEADERS.has(key) && !key.startsWith(CONNECT_PREFIX)),
    partition: partition < partitionCount ? partition : undefined,
  }
}
