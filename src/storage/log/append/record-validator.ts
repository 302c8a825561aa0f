/**
 * The rules for each record of a client's batch: sequential offsets, a key on compacted topics, a timestamp in range.
 *
 * Rejected records are reported by index (KIP-467).
 */

import { errorCode } from '../../../protocol/errors.ts'
import { BatchField, NO_TIMESTAMP, refreshCrc } from '../../../protocol/records/batch.ts'
import type { RecordFilter } from '../../../protocol/records/plain-records.ts'
import type { RecordVisitor, ScannedRecord } from '../../../protocol/records/record-scanner.ts'
import { limits } from '../../../runtime/limits.ts'
import type { BatchInfo } from '../../segment/batch-info.ts'
import type { RecordScanResult } from '../../segment/batch-records.ts'
import { writeTimestamp } from '../../segment/time-index.ts'
import type { LogConfig } from '../log-config.ts'
import { type AppendFailure, appendFailure, type RecordError } from './append-outcome.ts'

const SCAN_ERROR_CODES = {
  corrupt: errorCode.CORRUPT_MESSAGE,
  malformed: errorCode.INVALID_RECORD,
  'too-large': errorCode.MESSAGE_TOO_LARGE,
} as const

/** An additional rule for each record that the caller supplies, such as schema validation. */
export interface RecordCheck extends Required<Pick<RecordVisitor, 'onRecordStart' | 'onFieldBytes'>> {
  problemOf(record: Readonly<ScannedRecord>): string | null
}

/** Inspects one batch, whose base offset is 0. */
export class RecordValidator implements RecordVisitor {
  /**
   * Lets the scanner skip `onRecord` for records that it would accept. Undefined with a `RecordCheck`, which must see
   * every record.
   */
  readonly skips: RecordFilter | undefined
  readonly #config: LogConfig
  readonly #earliestMs: number
  readonly #latestMs: number
  readonly #recordsBefore: number
  readonly #check: RecordCheck | undefined
  readonly #errors: RecordError[] = []
  #hasInvalidTimestamp = false
  #maxTimestampMs = Number.NEGATIVE_INFINITY

  /** `recordsBefore` counts the records in earlier batches of the same append. */
  constructor(config: LogConfig, nowMs: number, recordsBefore: number, check?: RecordCheck) {
    const isCreateTime = config.timestampType === 'CreateTime'
    this.#config = config
    this.#earliestMs = isCreateTime ? nowMs - config.timestampBeforeMaxMs : Number.NEGATIVE_INFINITY
    this.#latestMs = isCreateTime ? nowMs + config.timestampAfterMaxMs : Number.POSITIVE_INFINITY
    this.#recordsBefore = recordsBefore
    this.#check = check
    const filter = { requiresKey: config.compacts, earliestMs: this.#earliestMs, latestMs: this.#latestMs }
    this.skips = check === undefined ? filter : undefined
  }

  onSkipped(maxTimestampMs: number): void {
    if (maxTimestampMs > this.#maxTimestampMs) this.#maxTimestampMs = maxTimestampMs
  }

  onRecordStart(record: Readonly<ScannedRecord>): void {
    this.#check?.onRecordStart(record)
  }

  onFieldBytes(isKey: boolean, chunk: Buffer, start: number, end: number): void {
    this.#check?.onFieldBytes(isKey, chunk, start, end)
  }

  onRecord(record: Readonly<ScannedRecord>): boolean {
    const { index, offset, hasKey, timestampMs } = record
    if (timestampMs > this.#maxTimestampMs) this.#maxTimestampMs = timestampMs
    if (offset !== index) return this.#reject(index, `Inner record offset ${offset} is not sequential.`)
    if (!hasKey && this.#config.compacts)
      return this.#reject(index, 'Compacted topic cannot accept message without key.')
    const problem = this.#check?.problemOf(record) ?? null
    if (problem !== null) return this.#reject(index, problem)
    if ((timestampMs >= this.#earliestMs && timestampMs <= this.#latestMs) || timestampMs === NO_TIMESTAMP)
      return true
    this.#hasInvalidTimestamp = true
    return this.#reject(
      index,
      `Timestamp ${timestampMs} of message is out of range. The timestamp should be within [${this.#earliestMs}, ${this.#latestMs}].`,
    )
  }

  /**
   * Returns why the scanned batch is rejected, or null. An accepted batch gets the max timestamp of its records:
   * retention and time lookups rely on that header field, and some clients leave it at -1.
   */
  finish(scan: RecordScanResult, batch: Buffer, info: BatchInfo): AppendFailure | null {
    if (!scan.ok) return appendFailure(SCAN_ERROR_CODES[scan.failure], scan.reason)
    const [first] = this.#errors
    if (first !== undefined) {
      const code = this.#hasInvalidTimestamp ? errorCode.INVALID_TIMESTAMP : errorCode.INVALID_RECORD
      return appendFailure(code, `One or more records have been rejected. ${first.message}`, this.#errors)
    }

    if (info.maxTimestampMs !== this.#maxTimestampMs) {
      writeTimestamp(batch, this.#maxTimestampMs, BatchField.MAX_TIMESTAMP)
      refreshCrc(batch, 0)
      info.maxTimestampMs = this.#maxTimestampMs
    }
    return null
  }

  #reject(index: number, message: string): boolean {
    return this.#errors.push({ batchIndex: this.#recordsBefore + index, message }) < limits.recordErrorsMax
  }
}
