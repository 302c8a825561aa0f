/**
 * Validates the headers and checksums of the batches in an append, without changing them.
 *
 * Client batches follow the rules of Kafka's LogValidator: magic 2, base offset 0, one offset per record, no
 * control batches, and a sequence number with every producer id. `append-validation.ts` checks the records.
 */

import { codecOfCode } from '../../../protocol/compression/compression.ts'
import { hasLinkedLz4Blocks } from '../../../protocol/compression/lz4.ts'
import { errorCode } from '../../../protocol/errors.ts'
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
} from '../../../protocol/records/batch.ts'
import { limits } from '../../../runtime/limits.ts'
import { type BatchInfo, nextOffsetOf, readBatchInfo } from '../../segment/batch-info.ts'
import type { LogConfig } from '../log-config.ts'
import type { InspectedBatches } from './append-outcome.ts'
import { type AppendFailure, type AppendOrigin, appendFailure } from './append-outcome.ts'

const COMPRESSION_CODE_MAX = 4

/** Returns why the bytes at `position` are not a complete batch, or null. */
function structureFault(records: Buffer, position: number): string | null {
  const remainingBytes = records.length - position
  if (remainingBytes < BATCH_HEADER_BYTES) return `${remainingBytes} bytes are too few for a record batch`
  const sizeBytes = batchSizeBytes(records, position)
  if (sizeBytes < BATCH_HEADER_BYTES) return `record batch size ${sizeBytes} is smaller than its header`
  if (sizeBytes > remainingBytes)
    return `record batch of ${sizeBytes} bytes is truncated after ${remainingBytes}`
  return null
}

/** Splits the records of a client or a coordinator into batches. */
export function validateHeaders(
  records: Buffer,
  origin: AppendOrigin,
  config: LogConfig,
): InspectedBatches | AppendFailure {
  if (records.length === 0)
    return appendFailure(errorCode.INVALID_RECORD, 'an append needs at least one record batch')

  const batches: BatchInfo[] = []
  let recordsBefore = 0
  for (let position = 0; position < records.length;) {
    const fault = structureFault(records, position)
    if (fault !== null) return appendFailure(errorCode.CORRUPT_MESSAGE, fault)
    if (magicOf(records, position) !== MAGIC) {
      return appendFailure(
        errorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT,
        `record batches of magic ${magicOf(records, position)} are not supported`,
      )
    }

    const info = readBatchInfo(records, position)
    const failure =
      validateHeader(records, info, config) ??
      (origin === 'client' ? validateClientBatch(records, info, recordsBefore) : null)
    if (failure !== null) return failure
    batches.push(info)
    recordsBefore += info.recordCount
    position += info.sizeBytes
  }
  return { ok: true, records, batches, sizeBytes: records.length }
}

function tooLarge(sizeBytes: number, config: LogConfig): AppendFailure {
  return appendFailure(
    errorCode.MESSAGE_TOO_LARGE,
    `The record batch size ${sizeBytes} exceeds the maximum configured value of ${config.maxMessageBytes}.`,
  )
}

function validateHeader(records: Buffer, info: BatchInfo, config: LogConfig): AppendFailure | null {
  if (info.sizeBytes > config.maxMessageBytes) {
    return tooLarge(info.sizeBytes, config)
  }
  if (!isCrcValid(records, info.position)) {
    return appendFailure(
      errorCode.CORRUPT_MESSAGE,
      'Record is corrupt (checksum of the record batch differs).',
    )
  }
  if (info.recordCount <= 0 || info.lastOffsetDelta !== info.recordCount - 1) {
    return appendFailure(
      errorCode.INVALID_RECORD,
      `Batch has an offset range of ${info.lastOffsetDelta + 1} and a record count of ${info.recordCount}.`,
    )
  }
  if (compressionCode(records, info.position) > COMPRESSION_CODE_MAX) {
    return appendFailure(
      errorCode.UNSUPPORTED_COMPRESSION_TYPE,
      'Unknown compression type in the record batch.',
    )
  }
  return null
}

function validateClientBatch(records: Buffer, info: BatchInfo, recordsBefore: number): AppendFailure | null {
  const { position } = info
  if (info.isControl) {
    return appendFailure(errorCode.INVALID_RECORD, 'Clients are not allowed to write control records.')
  }
  if (baseOffset(records, position) !== 0) {
    return appendFailure(
      errorCode.INVALID_RECORD,
      `The baseOffset of the record batch should be 0, but it is ${baseOffset(records, position)}.`,
    )
  }

  if (info.hasProducer && (info.baseSequence < 0 || info.producerEpoch < 0)) {
    return appendFailure(
      errorCode.INVALID_RECORD,
      `Invalid sequence number ${info.baseSequence} in a record batch with producerId ${info.producerId}.`,
    )
  }
  if (info.isTransactional && !info.hasProducer) {
    return appendFailure(errorCode.INVALID_RECORD, 'A transactional record batch must have a producerId.')
  }

  // Only the log cleaner may set the higher attribute bits. A client that set them could hide records from the cleaner.
  if ((attributes(records, position) & ~0x1f) !== 0) {
    return appendFailure(errorCode.INVALID_RECORD, 'Unknown attributes in the record batch.')
  }

  if (info.recordCount > limits.recordsPerBatchMax) {
    return appendFailure(
      errorCode.INVALID_RECORD,
      `The record count ${info.recordCount} exceeds the limit for one batch.`,
    )
  }
  if (
    codecOfCode(compressionCode(records, position)) === 'lz4' &&
    hasLinkedLz4Blocks(records.subarray(position + BATCH_HEADER_BYTES, position + info.sizeBytes))
  ) {
    return appendFailure(errorCode.INVALID_RECORD, 'The blocks of an LZ4 frame must be independent.')
  }

  if (hasLogAppendTime(records, info.position)) {
    return appendFailure(
      errorCode.INVALID_TIMESTAMP,
      'Producer should not set timestamp type to LogAppendTime.',
      [{ batchIndex: recordsBefore, message: 'Invalid timestamp type.' }],
    )
  }
  return null
}

/**
 * Splits records fetched from the leader into batches, whose offsets must increase from `logEndOffset`. Stops
 * at a partial batch, or at a batch with an epoch above `leaderEpochMax`.
 */
export function validateReplicaBatches(
  records: Buffer,
  logEndOffset: number,
  leaderEpochMax: number,
): InspectedBatches | AppendFailure {
  const batches: BatchInfo[] = []
  let expectedMin = logEndOffset
  let position = 0
  while (position < records.length) {
    const remainingBytes = records.length - position
    if (remainingBytes < BATCH_HEADER_BYTES || batchSizeBytes(records, position) > remainingBytes) break
    const fault = structureFault(records, position)
    if (fault !== null || magicOf(records, position) !== MAGIC || !isCrcValid(records, position)) {
      return appendFailure(errorCode.CORRUPT_MESSAGE, fault ?? 'a fetched record batch is corrupt')
    }

    const info = readBatchInfo(records, position)
    if (info.leaderEpoch > leaderEpochMax) break
    if (info.baseOffset < expectedMin || info.lastOffsetDelta < 0) {
      return appendFailure(
        errorCode.OFFSET_OUT_OF_RANGE,
        `a fetched record batch starts at offset ${info.baseOffset}, below the log end offset ${expectedMin}`,
      )
    }
    batches.push(info)
    expectedMin = nextOffsetOf(info)
    position += info.sizeBytes
  }
  return { ok: true, records, batches, sizeBytes: position }
}
