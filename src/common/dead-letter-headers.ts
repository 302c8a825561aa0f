/**
 * The one format of dead letters: the record's own key, value and headers, followed by headers that name its source and the cause.
 *
 * Share groups and Connect also write the headers that Kafka has for them. A letter from Kafka, or from an earlier release, has only those.
 */

export const FAILURE_HEADERS = {
  topic: 'sluice.source.topic',
  partition: 'sluice.source.partition',
  offset: 'sluice.source.offset',
  timestampMs: 'sluice.source.timestamp',
  groupId: 'sluice.group',
  attempts: 'sluice.attempts',
  errorName: 'sluice.error.name',
  errorMessage: 'sluice.error.message',
} as const

/** KIP-1191 */
export const SHARE_HEADER_PREFIX = '__dlq.errors.'
export const CONNECT_HEADER_PREFIX = '__connect.errors.'

export interface Failure {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestampMs: number
  readonly groupId: string
  readonly attempts: number
  readonly errorName: string
  readonly errorMessage: string
}

/** What a letter says of itself. Any producer can write that. */
export type StatedFailure = { readonly [Field in keyof Failure]: Failure[Field] | null } & {
  readonly topic: string
}

interface Header {
  readonly key: string
  readonly value: Buffer | null
}

type HeaderNames = { readonly [Field in keyof Failure]?: string }

const ERROR_LENGTH_MAX = 1_000
const NAMES: ReadonlySet<string> = new Set(Object.values(FAILURE_HEADERS))

function kafkaNames(prefix: string, own: HeaderNames): HeaderNames {
  const fields = { topic: 'topic', partition: 'partition', offset: 'offset', ...own }
  return Object.fromEntries(Object.entries(fields).map(([field, name]) => [field, prefix + name]))
}

const DIALECTS: readonly HeaderNames[] = [
  FAILURE_HEADERS,
  kafkaNames(SHARE_HEADER_PREFIX, { groupId: 'group', attempts: 'delivery.count', errorMessage: 'message' }),
  kafkaNames(CONNECT_HEADER_PREFIX, { errorName: 'exception.class.name', errorMessage: 'exception.message' }),
]

/** These go last, after Kafka's. */
export function failureHeaders(failure: Failure): { readonly key: string; readonly value: Buffer }[] {
  return Object.entries(FAILURE_HEADERS).map(([field, key]) => {
    const text = String(failure[field as keyof Failure])
    return { key, value: Buffer.from(field.startsWith('error') ? text.slice(0, ERROR_LENGTH_MAX) : text) }
  })
}

export function isFailureHeader(key: string): boolean {
  return NAMES.has(key) || key.startsWith(SHARE_HEADER_PREFIX) || key.startsWith(CONNECT_HEADER_PREFIX)
}

/** Null if the record is no dead letter. */
export function readFailure(headers: readonly Header[]): StatedFailure | null {
  const last = headers.findLast(({ key }) => DIALECTS.some(({ topic }) => topic === key))
  const topic = last?.value?.toString() ?? ''
  const names = DIALECTS.find((dialect) => dialect.topic === last?.key)
  if (names === undefined || !/^[\w.-]{1,249}$/.test(topic)) return null

  const text = (field: keyof Failure): string | null =>
    headers.findLast(({ key }) => key === names[field])?.value?.toString() ?? null
  const number = (field: keyof Failure): number | null =>
    /^-?\d{1,16}$/.test(text(field) ?? '') ? Number(text(field)) : null
  return {
    topic,
    partition: number('partition'),
    offset: number('offset'),
    timestampMs: number('timestampMs'),
    groupId: text('groupId'),
    attempts: number('attempts'),
    errorName: text('errorName'),
    errorMessage: text('errorMessage'),
  }
}

/** Removes the last header of each name, because the record may have been one of a retry topic, which needs its own. */
export function originalHeaders<Own extends Header>(headers: readonly Own[]): Own[] {
  const lastIndexes = new Map(headers.map(({ key }, index) => [key, index]))
  return headers.filter(({ key }, index) => !isFailureHeader(key) || lastIndexes.get(key) !== index)
}
