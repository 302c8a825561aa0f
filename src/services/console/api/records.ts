/** Records in the console's API. Contents travel as text, so that the browser rounds no number. */

export type PayloadFormat = 'text' | 'json' | 'binary' | 'avro' | 'protobuf' | 'json-schema'

/** A key, a value or a header's value. */
export interface Payload {
  readonly format: PayloadFormat
  /** Hexadecimal for `binary`, and JSON for the registry's formats. */
  readonly text: string
  readonly schemaId?: number
  /** The full name of a Protobuf message. */
  readonly message?: string
  /** Why bytes that seem to name a schema are shown as binary. */
  readonly problem?: string
}

/** `schema` encodes JSON text with `schemaId`, or else with the latest version of `subject`. */
export interface PayloadInput {
  readonly encoding: 'text' | 'json' | 'binary' | 'schema'
  readonly text: string
  readonly schemaId?: number | undefined
  readonly subject?: string | undefined
  readonly message?: string | undefined
}

export interface RecordPosition {
  readonly partition: number
  readonly offset: number
}

/** A row of a list, with only the start of the key and the value. */
export interface RecordPreview extends RecordPosition {
  readonly timestampMs: number
  readonly key: Payload | null
  readonly value: Payload | null
  readonly sizeBytes: number
  /** Set if the record is a dead letter. */
  readonly sourceTopic: string | null
}

export interface RecordView extends RecordPreview {
  readonly headers: readonly { readonly key: string; readonly value: Payload | null }[]
}

export interface RecordInput {
  readonly topic: string
  readonly partition?: number | undefined
  readonly key: PayloadInput | null
  readonly value: PayloadInput | null
  readonly headers: readonly { readonly key: string; readonly value: PayloadInput | null }[]
}

export interface ScanInput {
  readonly topic: string
  readonly from: 'newest' | 'oldest' | 'offset' | 'time' | 'live'
  /** The offset or the time in milliseconds. */
  readonly at?: number | undefined
  readonly partition?: number | undefined
  /** In CEL. */
  readonly filter?: string | undefined
  /** Includes the records of open and aborted transactions. */
  readonly uncommitted?: boolean | undefined
  readonly limit?: number | undefined
  /** The `cursor` of the previous page. */
  readonly cursor?: readonly RecordPosition[] | undefined
}

export interface ScanProgress {
  readonly scannedCount: number
  /** The offsets that a scan has passed, of `offsetCount`. Both are 0 in a live tail. */
  readonly passedCount: number
  readonly offsetCount: number
  /** The records that a live tail has left out, to keep up. */
  readonly skippedCount: number
  /** The records on which the filter failed, for example for a missing field. They do not match. */
  readonly failedCount: number
  readonly firstFailure: string | null
  readonly offlinePartitions: readonly number[]
}

/** One line of a scan's response. */
export type ScanEvent =
  | {
      /** `page` replaces the earlier records of this scan. `live` adds newer ones. */
      readonly type: 'page' | 'live'
      readonly records: readonly RecordPreview[]
      readonly progress: ScanProgress
    }
  | { readonly type: 'end'; readonly cursor: readonly RecordPosition[] | null }
  | { readonly type: 'error'; readonly message: string }
