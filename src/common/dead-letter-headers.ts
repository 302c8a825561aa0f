/**
 * The one format of dead letters: the record's own key, value and headers, followed by headers that name its source and the cause.
 *
 * Share groups and Connect also write the headers that Kafka has for them. A letter from Kafka, or from an earlier release, has only those.
 * Spring's letters are only read.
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

interface Dialect {
  /** For each field, the first of its headers that a letter has counts. */
  readonly names: { readonly [Field in keyof Failure]?: readonly string[] }
  /** Numbers are big-endian integers of 4 or 8 bytes, instead of text. */
  readonly isBinary?: true
}

const ERROR_LENGTH_MAX = 1_000
const NAMES: ReadonlySet<string> = new Set(Object.values(FAILURE_HEADERS))

/** Those of `DeadLetterPublishingRecoverer`, and of `@RetryableTopic`. */
const SPRING_HEADER = /^(kafka_(dlt-|original-|(key-)?exception-)|retry_topic-)/

function textDialect(prefix: string, own: { readonly [Field in keyof Failure]?: string }): Dialect {
  const fields = { topic: 'topic', partition: 'partition', offset: 'offset', ...own }
  return {
    names: Object.fromEntries(Object.entries(fields).map(([field, name]) => [field, [prefix + name]])),
  }
}

function springDialect(prefix: string): Dialect {
  const prefixed = (...names: string[]): string[] => names.map((name) => prefix + name)
  return {
    isBinary: true,
    names: {
      topic: prefixed('original-topic'),
      partition: prefixed('original-partition'),
      offset: prefixed('original-offset'),
      timestampMs: prefixed('original-timestamp'),
      groupId: ['kafka_dlt-original-consumer-group'],
      // The exception itself is usually Spring's wrapper of what the listener threw.
      errorName: prefixed('exception-cause-fqcn', 'exception-fqcn', 'key-exception-fqcn'),
      errorMessage: prefixed('exception-message', 'key-exception-message'),
    },
  }
}

const DIALECTS: readonly Dialect[] = [
  textDialect('', FAILURE_HEADERS),
  textDialect(SHARE_HEADER_PREFIX, { groupId: 'group', attempts: 'delivery.count', errorMessage: 'message' }),
  textDialect(CONNECT_HEADER_PREFIX, {
    errorName: 'exception.class.name',
    errorMessage: 'exception.message',
  }),
  springDialect('kafka_dlt-'),
  springDialect('kafka_'),
]
const DIALECT_BY_TOPIC_HEADER = new Map(DIALECTS.map((dialect) => [dialect.names.topic?.[0], dialect]))

/** These go last, after Kafka's. */
export function failureHeaders(failure: Failure): { readonly key: string; readonly value: Buffer }[] {
  return Object.entries(FAILURE_HEADERS).map(([field, key]) => {
    const text = String(failure[field as keyof Failure])
    return { key, value: Buffer.from(field.startsWith('error') ? text.slice(0, ERROR_LENGTH_MAX) : text) }
  })
}

export function isFailureHeader(key: string): boolean {
  return (
    NAMES.has(key) ||
    key.startsWith(SHARE_HEADER_PREFIX) ||
    key.startsWith(CONNECT_HEADER_PREFIX) ||
    SPRING_HEADER.test(key)
  )
}

/** A record can fail in several places, and the last one wrote the letter. */
function dialectOf(headers: readonly Header[]): Dialect | undefined {
  return DIALECT_BY_TOPIC_HEADER.get(headers.findLast(({ key }) => DIALECT_BY_TOPIC_HEADER.has(key))?.key)
}

function parseNumber(bytes: Buffer | null, { isBinary }: Dialect): number | null {
  if (bytes === null) return null
  if (!isBinary) return /^-?\d{1,16}$/.test(bytes.toString()) ? Number(bytes.toString()) : null
  if (bytes.length === 4) return bytes.readInt32BE()
  return bytes.length === 8 ? Number(bytes.readBigInt64BE()) : null
}

/** Null if the record is no dead letter. */
export function readFailure(headers: readonly Header[]): StatedFailure | null {
  const dialect = dialectOf(headers)
  if (dialect === undefined) return null
  const bytes = (field: keyof Failure): Buffer | null =>
    dialect.names[field]?.map((name) => headers.findLast(({ key }) => key === name)?.value).find(Boolean) ??
    null
  const text = (field: keyof Failure): string | null => bytes(field)?.toString() ?? null
  const number = (field: keyof Failure): number | null => parseNumber(bytes(field), dialect)

  const topic = text('topic') ?? ''
  if (!/^[\w.-]{1,249}$/.test(topic)) return null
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

/**
 * Removes only what the letter's writer has added, because the record may have been one of a retry topic, which needs its own headers.
 * Spring's count of attempts must go too, or the record would have no retries left.
 */
export function originalHeaders<Own extends Header>(headers: readonly Own[]): Own[] {
  if (dialectOf(headers)?.isBinary) return headers.filter(({ key }) => !SPRING_HEADER.test(key))
  const lastIndexes = new Map(headers.map(({ key }, index) => [key, index]))
  return headers.filter(
    ({ key }, index) => !isFailureHeader(key) || SPRING_HEADER.test(key) || lastIndexes.get(key) !== index,
  )
}
