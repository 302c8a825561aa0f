/**
 * Decompresses the Snappy, LZ4 and zstd batches of a fetch. kafkajs has only gzip, and one such batch stops its consumer for good.
 *
 * The broker that responds does this, so batches cross the cluster as they are stored. The result follows the rules of an
 * uncompressed log: each partition ends before the first batch that exceeds a limit, except for the response's first batch (KIP-74).
 */
import { assert } from '../../../common/assert.ts'
import { codeOfCodec } from '../../../protocol/compression/compression.ts'
import { baseOffset, compressionCode, lastOffset } from '../../../protocol/records/batch.ts'
import { limits } from '../../../runtime/limits.ts'
import type { OversizedBatchGate } from '../../../storage/log/read/read-outcome.ts'
import { wholeBatch } from '../../../storage/segment/batch-records.ts'
import { decompressBatch } from '../../../storage/segment/decompress-batch.ts'
import type { FetchedPartition, FetchOutcome } from '../../fetch/partition-fetch.ts'
import type { Call } from '../common/handler.ts'

type FetchCall = Pick<Call<never>, 'broker' | 'connection' | 'clientId'>

function* batchesOf({ records }: FetchedPartition): Generator<Buffer> {
  for (const buffer of records) {
    assert(Buffer.isBuffer(buffer), 'a fetch of kafkajs accepts no file regions')
    for (let at = 0; at < buffer.length;) {
      const batch = wholeBatch(buffer, at)
      at += batch.length
      yield batch
    }
  }
}

function needsCodec(batch: Buffer): boolean {
  return compressionCode(batch, 0) > codeOfCodec('gzip')
}

export function needsDecompression({ parts }: FetchOutcome): boolean {
  // kafkajs sends no leader epoch. A client that does has its own codecs.
  if (parts.some(({ target }) => target.currentLeaderEpoch >= 0)) return false
  for (const part of parts) for (const batch of batchesOf(part)) if (needsCodec(batch)) return true
  return false
}

/** Releases `stored`. The result is empty if `gate` refuses the memory for the first batch. */
export async function decompressFetch(
  call: FetchCall,
  stored: FetchOutcome,
  maxBytes: number,
  gate: OversizedBatchGate,
): Promise<FetchOutcome> {
  const { connection } = call
  const reservedBytes = connection.reserveMemory(maxBytes)
  const parts: FetchedPartition[] = []
  let sizeBytes = 0
  // The size of a batch shows only as it is decompressed, so the work for batches that do not fit needs its own bound.
  let wastedBytes = 0

  for (const part of stored.parts) {
    const batches: Buffer[] = []
    let partBytes = 0
    let nextOffset = part.sizeBytes > 0 ? Number(part.target.fetchOffset) : part.nextOffset
    for (const batch of batchesOf(part)) {
      const isFirst = sizeBytes === 0
      const freeBytes = isFirst
        ? reservedBytes
        : Math.min(reservedBytes - sizeBytes, part.target.partitionMaxBytes - partBytes)
      if (connection.closed || wastedBytes > reservedBytes || (!isFirst && batch.length > freeBytes)) break

      const readable = await readableBatch(call, part, batch, freeBytes, isFirst ? gate : null)
      if (typeof readable === 'number') {
        wastedBytes += readable
        break
      }
      batches.push(readable)
      partBytes += readable.length
      sizeBytes += readable.length
      nextOffset = lastOffset(batch, 0) + 1
    }

    parts.push({
      ...part,
      records: batches,
      sizeBytes: partBytes,
      nextOffset,
      abortedTransactions: part.abortedTransactions?.filter((one) => one.firstOffset < nextOffset) ?? null,
    })
  }

  stored.release()
  connection.releaseMemory(reservedBytes)
  return { parts, sizeBytes, mustRespondNow: stored.mustRespondNow, release: () => {} }
}

/**
 * Returns a copy that kafkajs can read, or the number of bytes decompressed and then discarded. Only the response's first batch has a
 * `gate`, and may exceed `freeBytes`.
 *
 * A batch that cannot be decompressed is returned as stored. The consumer then reads it with a codec of its own or crashes, but skips nothing.
 */
async function readableBatch(
  { broker, clientId }: FetchCall,
  { target }: FetchedPartition,
  batch: Buffer,
  freeBytes: number,
  gate: OversizedBatchGate | null,
): Promise<Buffer | number> {
  if (!needsCodec(batch)) return Buffer.from(batch)
  const { payloads } = broker.logs
  const measuredBytesMax = gate === null ? freeBytes : limits.decompressedBatchBytesMax
  let result = await decompressBatch(payloads, batch, freeBytes, measuredBytesMax)
  if (
    typeof result === 'number' &&
    result <= measuredBytesMax &&
    gate?.admitsOversized(batch.length + result)
  )
    result = await decompressBatch(payloads, batch, result, result)
  if (Buffer.isBuffer(result)) return result
  if (typeof result === 'number' && (gate === null || result <= measuredBytesMax)) return result

  broker.world.log.warn('Sent a compressed batch to kafkajs, which needs a codec plug-in to read it', {
    topic: target.topic,
    partition: target.index,
    offset: baseOffset(batch, 0),
    clientId,
    reason:
      typeof result === 'number' ? `It decompresses to more than ${measuredBytesMax} bytes` : result.message,
  })
  return Buffer.from(batch)
}
