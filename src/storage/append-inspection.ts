/**
 * Validates the headers and checksums of the batches in an append, without changing them.
 *
 * Client batches follow the rules of Kafka's LogValidator: magic 2, base offset 0, one offset per record, no
 * control batches, and a sequence number with every producer id. `append-validation.ts` checks the records.
 */

import { errorCode } from '../protocol/errors.ts'
import {
  attributes,
  BATCH_HEADER_BYTES,
  baseOffset,
  batchSizeBytes,
  compressionCode,
  hasLogAppendTime,
  isCrcValid,
  MAGIC,
  magicOf,
} from '../protocol/records/batch.ts'
import { codecOfCode } from '../protocol/records/compression.ts'
import { hasLinkedLz4Blocks } from '../protocol/records/lz4.ts'
import { limits } from '../runtime/limits.ts'
import type { InspectedBatches } from './append-outcome.ts'
import { type AppendFailure, type AppendOrigin, refuse } from './append-outcome.ts'
import { type BatchFacts, nextOffsetOf, readBatchFacts } from './batch-facts.ts'
import type { LogConfig } from './log-config.ts'

const COMPRESSION_CODE_MAX = 4

/** Returns why the bytes at `position` are not a complete batch, or null. */
function structureFault(records: Buffer, position: number): string | null {
  const left = records.length - position
  if (left < BATCH_HEADER_BYTES) return `${left} bytes are too few for a record batch`
  const sizeBytes = batchSizeBytes(records, position)
  if (sizeBytes < BATCH_HEADER_BYTES) return `record batch size ${sizeBytes} is smaller than its header`
  if (sizeBytes > left) return `record batch of ${sizeBytes} bytes is truncated after ${left}`
  return null
}

/** Splits the records of a client or a coordinator into batches. */
export function inspectHeaders(
  records: Buffer,
  origin: AppendOrigin,
  config: LogConfig,
): InspectedBatches | AppendFailure {
  if (records.length === 0)
    return refuse(errorCode.INVALID_RECORD, 'an append needs at least one record batch')
  const batches: BatchFacts[] = []
  let recordsBefore = 0
  for (let position = 0; position < records.length; ) {
    const fault = structureFault(records, position)
    if (fault !== null) return refuse(errorCode.CORRUPT_MESSAGE, fault)
    if (magicOf(records, position) !== MAGIC) {
      return refuse(
        errorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT,
        `record batches of magic ${magicOf(records, position)} are not supported`,
      )
    }
    const facts = readBatchFacts(records, position)
    const refused =
      inspectHeader(records, facts, config) ??
      (origin === 'client' ? inspectClientBatch(records, facts, recordsBefore) : null)
    if (refused !== null) return refused
    batches.push(facts)
    recordsBefore += facts.recordCount
    position += facts.sizeBytes
  }
  return { ok: true, records, batches, sizeBytes: records.length }
}

function tooLarge(sizeBytes: number, config: LogConfig): AppendFailure {
  return refuse(
    errorCode.MESSAGE_TOO_LARGE,
    `The record batch size ${sizeBytes} exceeds the maximum configured value of ${config.maxMessageBytes}.`,
  )
}

function inspectHeader(records: Buffer, facts: BatchFacts, config: LogConfig): AppendFailure | null {
  if (facts.sizeBytes > config.maxMessageBytes) {
    return tooLarge(facts.sizeBytes, config)
  }
  if (!isCrcValid(records, facts.position)) {
    return refuse(errorCode.CORRUPT_MESSAGE, 'Record is corrupt (checksum of the record batch differs).')
  }
  if (facts.recordCount <= 0 || facts.lastOffsetDelta !== facts.recordCount - 1) {
    return refuse(
      errorCode.INVALID_RECORD,
      `Batch has an offset range of ${facts.lastOffsetDelta + 1} and a record count of ${facts.recordCount}.`,
    )
  }
  if (compressionCode(records, facts.position) > COMPRESSION_CODE_MAX) {
    return refuse(errorCode.UNSUPPORTED_COMPRESSION_TYPE, 'Unknown compression type in the record batch.')
  }
  return null
}

function inspectClientBatch(records: Buffer, facts: BatchFacts, recordsBefore: number): AppendFailure | null {
  const { position } = facts
  if (facts.isControl) {
    return refuse(errorCode.INVALID_RECORD, 'Clients are not allowed to write control records.')
  }
  if (baseOffset(records, position) !== 0) {
    return refuse(
      errorCode.INVALID_RECORD,
      `The baseOffset of the record batch should be 0, but it is ${baseOffset(records, position)}.`,
    )
  }
  if (facts.hasProducer && (facts.baseSequence < 0 || facts.producerEpoch < 0)) {
    return refuse(
      errorCode.INVALID_RECORD,
      `Invalid sequence number ${facts.baseSequence} in a record batch with producerId ${facts.producerId}.`,
    )
  }
  if (facts.isTransactional && !facts.hasProducer) {
    return refuse(errorCode.INVALID_RECORD, 'A transactional record batch must have a producerId.')
  }
  // Only the log cleaner may set the higher attribute bits. A client that set them could hide records from
  // it.
  if ((attributes(records, position) & ~0x1f) !== 0) {
    return refuse(errorCode.INVALID_RECORD, 'Unknown attributes in the record batch.')
  }
  if (facts.recordCount > limits.recordsPerBatchMax) {
    return refuse(
      errorCode.INVALID_RECORD,
      `The record count ${facts.recordCount} exceeds the limit for one batch.`,
    )
  }
  if (
    codecOfCode(compressionCode(records, position)) === 'lz4' &&
    hasLinkedLz4Blocks(records.subarray(position + BATCH_HEADER_BYTES, position + facts.sizeBytes))
  ) {
    return refuse(errorCode.INVALID_RECORD, 'The blocks of an LZ4 frame must be independent.')
  }
  if (hasLogAppendTime(records, facts.position)) {
    return refuse(errorCode.INVALID_TIMESTAMP, 'Producer should not set timestamp type to LogAppendTime.', [
      { batchIndex: recordsBefore, message: 'Invalid timestamp type.' },
    ])
  }
  return null
}

/**
 * Splits records fetched from the leader into batches, whose offsets must increase from `logEndOffset`. Stops
 * at a partial batch, or at a batch with an epoch above `leaderEpochMax`.
 */
export function inspectReplica(
  records: Buffer,
  logEndOffset: number,
  leaderEpochMax: number,
): InspectedBatches | AppendFailure {
  const batches: BatchFacts[] = []
  let expectedMin = logEndOffset
  let position = 0
  while (position < records.length) {
    const left = records.length - position
    if (left < BATCH_HEADER_BYTES || batchSizeBytes(records, position) > left) break
    const fault = structureFault(records, position)
    if (fault !== null || magicOf(records, position) !== MAGIC || !isCrcValid(records, position)) {
      return refuse(errorCode.CORRUPT_MESSAGE, fault ?? 'a fetched record batch is corrupt')
    }
    const facts = readBatchFacts(records, position)
    if (facts.leaderEpoch > leaderEpochMax) break
    if (facts.baseOffset < expectedMin || facts.lastOffsetDelta < 0) {
      return refuse(
        errorCode.OFFSET_OUT_OF_RANGE,
        `a fetched record batch starts at offset ${facts.baseOffset}, below the log end offset ${expectedMin}`,
      )
    }
    batches.push(facts)
    expectedMin = nextOffsetOf(facts)
    position += facts.sizeBytes
  }
  return { ok: true, records, batches, sizeBytes: position }
}
