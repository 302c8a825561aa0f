/**
 * Decompresses the Snappy, LZ4 and zstd batches of a fetch. kafkajs has only gzip, and one such batch stops its consumer for good.
 *
 * The broker that responds does this, so batches cross the cluster as they are stored. The size limits count the decompressed bytes,
 * but must not starve a batch that fits them as stored. So a partition's first batch ignores the partition's limit. One such batch may
 * also exceed the response's limit, wherever it is in the response: KIP-74 allows that only for the very first.
 */
import { assert } from '../../../common/assert.ts'
import { codeOfCodec } from '../../../protocol/compression/compression.ts'
import { baseOffset, compressionCode, lastOffset } from '../../../protocol/records/batch.ts'
import { limits } from '../../../runtime/limits.ts'
import type { OversizedBatchGate } from '../../../storage/log/read/read-outcome.ts'
import { wholeBatch } from '../../../storage/segment/batch-records.ts'
import type { DecompressionLimits } from '../../../storage/segment/decompress-batch.ts'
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

/** Releases `stored`. The result lacks a batch for which `gate` refuses the memory. */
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
  let mayExceed = true

  for (const part of stored.parts) {
    const batches: Buffer[] = []
    let partBytes = 0
    let nextOffset = part.sizeBytes > 0 ? Number(part.target.fetchOffset) : part.nextOffset
    for (const batch of batchesOf(part)) {
      const { partitionMaxBytes } = part.target
      const isFirst = partBytes === 0
      const leftBytes = reservedBytes - sizeBytes
      const freeBytes = isFirst ? leftBytes : Math.min(leftBytes, partitionMaxBytes - partBytes)
      const isCandidate: boolean = isFirst && mayExceed
      if (connection.closed || wastedBytes > reservedBytes || (!isCandidate && batch.length > freeBytes))
        break

      let readable = await readableBatch(call, part, batch, {
        sizeBytesMax: freeBytes,
        measures: isCandidate,
      })
      // A batch of ordinary size fits into a later response, because the client varies the order of its partitions.
      if (typeof readable === 'number' && isCandidate && (sizeBytes === 0 || readable > partitionMaxBytes)) {
        mayExceed = false
        // A batch that is sent as stored has its memory already.
        if (needsCodec(batch) && !gate.admitsOversized(batch.length + readable)) break
        readable = await readableBatch(call, part, batch, { sizeBytesMax: readable, measures: true })
      }
      if (typeof readable === 'number') {
        wastedBytes += Math.min(readable, reservedBytes)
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
 * Returns a copy that the client can read, or its size if that exceeds the limit.
 *
 * A batch that cannot be decompressed is returned as stored. The consumer then reads it with a codec of its own or crashes, but skips nothing.
 */
async function readableBatch(
  { broker, clientId }: FetchCall,
  { target }: FetchedPartition,
  batch: Buffer,
  bounds: DecompressionLimits,
): Promise<Buffer | number> {
  if (!needsCodec(batch)) return batch.length > bounds.sizeBytesMax ? batch.length : Buffer.from(batch)
  const result = await broker.logs.decompressor.decompress(`${target.topic}-${target.index}`, batch, bounds)
  if (Buffer.isBuffer(result)) return result
  if (typeof result === 'number' && (!bounds.measures || result <= limits.decompressedBatchBytesMax))
    return result

  broker.world.log.warn('Sent a compressed batch to kafkajs, which needs a codec plug-in to read it', {
    topic: target.topic,
    partition: target.index,
    offset: baseOffset(batch, 0),
    clientId,
    reason:
      typeof result === 'number'
        ? `It decompresses to more than ${limits.decompressedBatchBytesMax} bytes`
        : result.message,
  })
  return Buffer.from(batch)
}
