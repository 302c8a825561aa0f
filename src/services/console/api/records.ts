/** Records in the console's API. Contents travel as text, so that the browser rounds no number. */

import * as s from '../../common/http/api/schema.ts'
import { consoleLimits } from '../limits.ts'
import { DECODERS } from './constants.ts'
import { at, integerOrNull, integers, name, nameOfAtMost, partition, stringOrNull, text } from './fields.ts'

const HEADERS_MAX = 1_000
const PARTITIONS_MAX = 100_000
const IMPORT_LINES_MAX = 10_000

const format = s.choice(['text', 'json', 'binary', 'number', 'avro', 'protobuf', 'json-schema'])

/** A key, a value or a header's value. */
const payload = s.named(
  'Payload',
  s.object({
    format,
    /** Hexadecimal for `binary`, and JSON for the registry's formats. */
    text: s.string,
    schemaId: s.optional(s.integer),
    /** The full name of a Protobuf message. */
    message: s.optional(s.string),
    /** Why the bytes are shown as binary, although they seem to name a schema or a decoder was chosen. */
    problem: s.optional(s.string),
    /** For a key that seems to end with a window: the key before it, and the window. Only a session has its end. */
    window: s.optional(
      s.object({
        key: s.object({ format, text: s.string }),
        startMs: s.integer,
        endMs: s.optional(s.integer),
      }),
    ),
  }),
)
export type Payload = s.Infer<typeof payload>
export type PayloadFormat = Payload['format']

/**
 * `readable` and `schema` encode JSON text with `schemaId`, or else with the latest version of `subject`. `schema` takes the
 * format's own JSON encoding.
 */
const payloadInput = s.named(
  'PayloadInput',
  s.object({
    encoding: s.choice(['text', 'json', 'binary', 'schema', 'readable']),
    text,
    schemaId: s.optional(s.natural),
    subject: s.optional(s.string),
    message: s.optional(name),
  }),
)
export type PayloadInput = s.Infer<typeof payloadInput>

export const recordPosition = s.named('RecordPosition', s.object({ partition, offset: s.natural }))
export type RecordPosition = s.Infer<typeof recordPosition>

/** A reader's place. A null offset stands for the end of a partition that was offline when the reader started. */
const cursor = s.named(
  'Cursor',
  s.object({
    topicId: s.string,
    positions: s.array(s.object({ partition, offset: s.nullable(s.natural) }), PARTITIONS_MAX),
  }),
)
export type Cursor = s.Infer<typeof cursor>

/** The counts are distances of offsets, which include compacted records and transaction markers. */
export const recordAccount = s.named(
  'RecordAccount',
  s.object({
    readableCount: s.integer,
    /** In or behind an open transaction. */
    heldCount: s.integer,
    /** Not due yet, under `delivery.delay.ms`. */
    delayedCount: s.integer,
    nextDueMs: integerOrNull,
  }),
)
export type RecordAccount = s.Infer<typeof recordAccount>

export const producedRecord = s.object({
  ...recordPosition.fields,
  /** Likely mistakes in the text, which was encoded nevertheless. */
  warnings: s.optional(s.array(s.string)),
})
export type ProducedRecord = s.Infer<typeof producedRecord>

const readable = s.described(
  "Contents with a schema are in the readable form, also for a filter, instead of in their format's JSON encoding.",
  s.optional(s.flag),
)

export type Decoder = (typeof DECODERS)[number]
const decoder = s.described('The default recognizes schemas, JSON and text.', s.optional(s.choice(DECODERS)))

/** How contents are shown, also to a search or a filter. */
export const decodingInput = { readable, keyDecoder: decoder, valueDecoder: decoder }
export type DecodingInput = s.InferFields<typeof decodingInput>

/** A row of a list, with only the start of the key and the value. */
const recordPreview = s.object({
  ...recordPosition.fields,
  timestampMs: s.integer,
  key: s.nullable(payload),
  value: s.nullable(payload),
  sizeBytes: s.integer,
  /** Set if the record is a dead letter. */
  sourceTopic: stringOrNull,
  /** Why a dead letter has failed. */
  cause: s.optional(s.string),
  /** With `withFields`: the starts of the value's fields, by their paths. Strings have no quotes. */
  fields: s.optional(s.array(s.object({ path: s.string, text: s.string }))),
})
export type RecordPreview = s.Infer<typeof recordPreview>

export const recordView = s.object({
  ...recordPreview.fields,
  headers: s.array(
    s.object({
      key: s.string,
      value: s.nullable(payload),
      /** Set if the writer of a dead letter has added it. */
      isFailure: s.optional(s.boolean),
    }),
  ),
  isMasked: s.boolean,
})
export type RecordView = s.Infer<typeof recordView>

const contentsInput = {
  key: s.nullable(payloadInput),
  value: s.nullable(payloadInput),
  headers: s.array(s.object({ key: text, value: s.nullable(payloadInput) }), HEADERS_MAX),
}
export type ContentsInput = s.InferFields<typeof contentsInput>

export const recordInput = { topic: name, partition: s.optional(partition), ...contentsInput }
export type RecordInput = s.InferFields<typeof recordInput>

const topicId = s.described('If the topic has another, the response is 409.', s.optional(s.string))

export const importInput = {
  topic: name,
  topicId,
  keepPartition: s.flag,
  lines: s.array(s.object({ number: s.natural, text }), IMPORT_LINES_MAX),
}

/** Every line in neither list was written. */
export const importResult = s.object({ unsent: integers, unconfirmed: integers, error: stringOrNull })
export type ImportResult = s.Infer<typeof importResult>

export const editedLetterInput = { topic: name, topicId, letter: recordPosition, ...contentsInput }

/** By partition, the ranges of offsets whose letters have been sent. `to` is exclusive. */
export const sentLetters = s.array(s.object({ partition, from: s.natural, to: s.natural }))

export const resendInput = {
  topic: name,
  topicId,
  to: s.described("The default is each letter's source.", s.optional(name)),
  letters: s.described(
    'The default is every letter that has not been sent.',
    s.optional(
      s.custom(s.string.json, 'positions such as 0-17,2-5', (value) =>
        typeof value === 'string' && /^\d{1,9}-\d{1,15}(,\d{1,9}-\d{1,15})*$/.test(value) ? value : undefined,
      ),
    ),
  ),
}
export type ResendInput = s.InferFields<typeof resendInput>

export const selectionInput = {
  topic: name,
  from: s.choice(['newest', 'oldest', 'offset', 'time', 'live']),
  at: s.described('The offset, or the time in milliseconds.', at),
  until: s.described('Only records with an earlier timestamp match. In milliseconds.', s.optional(s.integer)),
  partition: s.optional(s.natural),
  search: s.described(
    'A text in the key, the value or a header, ignoring case.',
    s.optional(nameOfAtMost(consoleLimits.filterLengthMax)),
  ),
  filter: s.described('In CEL.', s.optional(nameOfAtMost(consoleLimits.filterLengthMax))),
  uncommitted: s.described('Includes the records of open and aborted transactions.', s.optional(s.flag)),
  ...decodingInput,
}

export const scanInput = {
  ...selectionInput,
  withFields: s.optional(s.flag),
  limit: s.optional(s.between(1, consoleLimits.pageRecordsMax)),
  cursor: s.described(
    'That of the previous page or of a live tail that has stopped, or the origin of an earlier scan.',
    s.optional(cursor),
  ),
}
export type ScanInput = s.InferFields<typeof scanInput>

const scanProgress = s.object({
  scannedCount: s.integer,
  /** The offsets that a scan has passed, of `offsetCount`. Both are 0 in a live tail. */
  passedCount: s.integer,
  offsetCount: s.integer,
  /** The records that a live tail has left out, to keep up. */
  skippedCount: s.integer,
  /** The records on which the filter failed, for example for a missing field. They do not match. */
  failedCount: s.integer,
  firstFailure: stringOrNull,
  /** The records that could not be decoded with their schema, so that a search may have missed them. */
  undecodedCount: s.integer,
  firstUndecoded: stringOrNull,
  /** Of the selected partitions that are online. */
  account: recordAccount,
  /** The offsets that were deleted before the scan reached them. */
  deletedCount: s.integer,
  offlinePartitions: integers,
})
export type ScanProgress = s.Infer<typeof scanProgress>

export const exportStatus = s.object({
  state: s.choice(['unknown', 'running', 'done', 'failed']),
  count: s.integer,
  /** Set when it is done. */
  progress: s.nullable(scanProgress),
  error: stringOrNull,
})
export type ExportStatus = s.Infer<typeof exportStatus>

/** One line of a scan's response. `page` replaces the earlier records of this scan, and `live` adds newer ones. */
export const scanEvent = s.union(
  s.object({
    type: s.choice(['page', 'live']),
    records: s.array(recordPreview),
    progress: scanProgress,
    origin: s.described(
      'Where the scan has started. The first line has it, and so has the first of a topic that was created again.',
      s.optional(cursor),
    ),
    cursor: s.described('Where a live tail resumes.', s.optional(cursor)),
  }),
  s.object({ type: s.choice(['end']), cursor: s.nullable(cursor) }),
  s.object({ type: s.choice(['error']), message: s.string }),
)
export type ScanEvent = s.Infer<typeof scanEvent>
