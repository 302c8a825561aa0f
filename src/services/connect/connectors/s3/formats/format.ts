/** A file format works in two steps, so that records can wait on disk: it encodes each on arrival, and frames them for the upload. */
import { messageOf } from '../../../../../common/errors.ts'
import { DataError, type Schema, type SinkRecord } from '../../../api/index.ts'

/** Encoded records, back to back. */
export interface Block {
  readonly bytes: Buffer
  readonly count: number
}

export interface Encoder {
  /** Equal if the records of two encoders can share a file. */
  readonly identity: string
  /** Throws a DataError for anything that `toFile` could not write. */
  encode(record: SinkRecord): Buffer
  toFile(blocks: AsyncIterable<Block>): AsyncIterable<Uint8Array>
}

export interface Format {
  readonly extension: string
  encoderFor(record: SinkRecord): Encoder
}

export function requireValue({ value }: SinkRecord): void {
  if (value === null) throw new DataError('The record is a tombstone; set behavior.on.null.values=ignore')
}

export function requireSchema(record: SinkRecord): Schema {
  requireValue(record)
  if (record.valueSchema !== null) return record.valueSchema
  throw new DataError('Avro and Parquet files need a schema; use a converter that has one, or JsonFormat')
}

/** The codecs throw errors of their own for a value that does not fit its schema. */
export function asDataError<T>(encode: () => T): T {
  try {
    return encode()
  } catch (error) {
    throw error instanceof DataError ? error : new DataError(messageOf(error), { cause: error })
  }
}
