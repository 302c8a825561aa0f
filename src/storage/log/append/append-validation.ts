/**
 * Validates the records of an append whose batch headers are valid, and recompresses them if the topic requires it.
 *
 * `validateInline` is the hot path and needs no promise. What exceeds its budget goes to `validateStreaming`.
 */

import { type CompressionCodec, compress } from '../../../protocol/compression/compression.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { batchSizeBytes } from '../../../protocol/records/batch.ts'
import { limits } from '../../../runtime/limits.ts'
import { type BatchInfo, readBatchInfo } from '../../segment/batch-info.ts'
import { codecOf, payloadOf, scanInline, wholeBatch, withPayload } from '../../segment/batch-records.ts'
import type { PayloadStreams } from '../../segment/payload-streams.ts'
import type { LogConfig } from '../log-config.ts'
import type { InspectedBatches } from './append-outcome.ts'
import { type AppendFailure, type AppendOptions, appendFailure } from './append-outcome.ts'
import { validateHeaders } from './header-validation.ts'
import { type RecordCheck, RecordValidator } from './record-validator.ts'

export type Validation = InspectedBatches | AppendFailure

/** The work that a request may still do on the event loop, in decompressed bytes. */
export interface InlineBudget {
  bytes: number
}

/** Scanning an uncompressed byte costs this fraction of decompressing one. */
const UNCOMPRESSED_COST = 1 / 8
/** Setting up a decoder costs about as much as decompressing this many bytes. */
const DECODER_SETUP_BYTES = 4_096

/** Returns null if the batches exceed the budget or must be recompressed. */
export function validateInline(
  inspected: InspectedBatches,
  config: LogConfig,
  nowMs: number,
  budget: InlineBudget,
  check?: RecordCheck,
): Validation | null {
  return needsRecompression(inspected, config)
    ? null
    : validateRecordsInline(inspected, config, nowMs, budget, check)
}

/** Handles batches of any decompressed size. The caller must keep their memory until the promise settles. */
export async function validateStreaming(
  inspected: InspectedBatches,
  config: LogConfig,
  nowMs: number,
  streams: PayloadStreams,
  check?: RecordCheck,
): Promise<Validation> {
  const parts: Buffer[] = []
  let recordsBefore = 0
  let bytesLeft = limits.pendingAppendBytesPerLogMax
  for (const info of inspected.batches) {
    const batch = wholeBatch(inspected.records, info.position)
    const validator = new RecordValidator(config, nowMs, recordsBefore, check)
    await streams.yieldIfBusy()
    const decoderBytes = streams.decoderBytesOf(batch)
    if (decoderBytes > streams.decoderBytesMax) return decoderTooLarge(decoderBytes, streams.decoderBytesMax)
    const scan = await streams.scan(batch, validator)
    const failure = validator.finish(scan, batch, info)
    if (failure !== null) return failure

    const codec = targetCodec(batch, info, config)
    const batchBytesMax = Math.min(config.maxMessageBytes, bytesLeft)
    const options = {
      level: config.compressionLevel,
      sizeBytes: scan.ok ? scan.payloadBytes : null,
      batchBytesMax,
    }
    const part = codec === null ? batch : await streams.rewrite(batch, { codec, ...options })
    if (typeof part === 'string') return recompressedTooLarge(batchBytesMax)
    parts.push(part)
    bytesLeft -= part.length
    recordsBefore += info.recordCount
  }
  return needsRecompression(inspected, config) ? joinBatches(parts) : inspected
}

/** Does all checks at once, for callers that cannot wait, such as coordinators. */
export function validateBlocking(
  records: Buffer,
  { origin, nowMs }: AppendOptions,
  config: LogConfig,
): Validation {
  const headers = validateHeaders(records, origin, config)
  if (!headers.ok) return headers
  const budget = { bytes: limits.decompressedBatchBytesMax }
  const inspected = origin === 'client' ? validateRecordsInline(headers, config, nowMs, budget) : headers
  if (inspected === null)
    return appendFailure(errorCode.MESSAGE_TOO_LARGE, 'The decompressed records are too large.')
  if (!inspected.ok || !needsRecompression(inspected, config)) return inspected

  const parts: Buffer[] = []
  for (const info of inspected.batches) {
    let batch = wholeBatch(records, info.position)
    const codec = targetCodec(batch, info, config)
    if (codec !== null) {
      const payload = payloadOf(batch, 0)
      if (!payload.ok) return recompressedTooLarge(config.maxMessageBytes)
      batch = withPayload(batch, codec, compress(codec, payload.bytes, config.compressionLevel ?? undefined))
    }
    if (batch.length > config.maxMessageBytes) return recompressedTooLarge(config.maxMessageBytes)
    parts.push(batch)
  }
  return joinBatches(parts)
}

function validateRecordsInline(
  inspected: InspectedBatches,
  config: LogConfig,
  nowMs: number,
  budget: InlineBudget,
  check?: RecordCheck,
): Validation | null {
  let recordsBefore = 0
  for (const info of inspected.batches) {
    const batch = wholeBatch(inspected.records, info.position)
    const isCompressed = codecOf(batch) !== 'none'
    const validator = new RecordValidator(config, nowMs, recordsBefore, check)
    const scan = scanInline(batch, validator, isCompressed ? budget.bytes : budget.bytes / UNCOMPRESSED_COST)
    if (scan === null) return null
    // A failed decompression may have used all of the budget.
    if (!scan.ok) budget.bytes = 0
    else if (isCompressed) budget.bytes -= scan.payloadBytes + DECODER_SETUP_BYTES
    else budget.bytes -= Math.ceil(scan.payloadBytes * UNCOMPRESSED_COST)
    const failure = validator.finish(scan, batch, info)
    if (failure !== null) return failure
    recordsBefore += info.recordCount
  }
  return inspected
}

/** Null if the batch keeps its codec. */
function targetCodec(batch: Buffer, info: BatchInfo, { compression }: LogConfig): CompressionCodec | null {
  return compression === 'producer' || info.isControl || codecOf(batch) === compression ? null : compression
}

function needsRecompression({ records, batches }: InspectedBatches, config: LogConfig): boolean {
  if (config.compression === 'producer') return false
  return batches.some((info) => targetCodec(wholeBatch(records, info.position), info, config) !== null)
}

function joinBatches(parts: readonly Buffer[]): InspectedBatches {
  const records = Buffer.concat(parts)
  const batches: BatchInfo[] = []
  for (let at = 0; at < records.length; at += batchSizeBytes(records, at))
    batches.push(readBatchInfo(records, at))
  return { ok: true, records, batches, sizeBytes: records.length }
}

function decoderTooLarge(neededBytes: number, allowedBytes: number): AppendFailure {
  return appendFailure(
    errorCode.MESSAGE_TOO_LARGE,
    `Decompressing the batch needs ${neededBytes} bytes of memory, and the broker's memory limit allows ${allowedBytes}. Send smaller batches, or lower the compression level.`,
  )
}

function recompressedTooLarge(sizeBytesMax: number): AppendFailure {
  return appendFailure(
    errorCode.MESSAGE_TOO_LARGE,
    `With the topic's compression.type, the record batch exceeds the maximum of ${sizeBytesMax} bytes.`,
  )
}
