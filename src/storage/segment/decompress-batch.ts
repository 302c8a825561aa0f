/** Turns stored batches into uncompressed ones for readers, with bounded memory and without blocking the event loop. */
import { toError } from '../../common/errors.ts'
import { CodecError } from '../../protocol/compression/codec-failure.ts'
import { BATCH_HEADER_BYTES, BatchField, baseOffset, isCrcValid } from '../../protocol/records/batch.ts'
import { type ContainerLimits, limits, payloadStreamsMax, UNLIMITED } from '../../runtime/limits.ts'
import { Semaphore } from '../semaphore.ts'
import { decompressInline, decompressTransient, withPayload } from './batch-records.ts'
import type { PayloadStreams } from './payload-streams.ts'

const MEASURED_BATCHES_MAX = 1_024

/** The uncompressed batch, or its size if it is too large, or an error if it is corrupt. */
type Result = Buffer | number | Error

export interface DecompressionLimits {
  /** A larger batch gives only its size. */
  readonly sizeBytesMax: number
  /** Whether that size must be exact up to `limits.decompressedBatchBytesMax`. Otherwise the work stops at `sizeBytesMax`. */
  readonly measures: boolean
}

export class BatchDecompressor {
  readonly #streams: PayloadStreams
  /** Readers queue here, and leave one stream free. A produced batch would otherwise wait behind all of them for its validation. */
  readonly #slots: Semaphore
  /**
   * The sizes of the last large batches, also while they are being measured, and 0 for a corrupt one. Every fetch that waits for
   * memory would otherwise decompress its batch again, only to learn how much it needs.
   */
  readonly #sizes = new Map<string, Promise<number>>()

  constructor(streams: PayloadStreams, container: ContainerLimits = UNLIMITED) {
    this.#streams = streams
    this.#slots = new Semaphore(payloadStreamsMax(container) - 1)
  }

  /** `logName` tells the batch from those of other logs. Measuring holds no memory. */
  async decompress(
    logName: string,
    batch: Buffer,
    { sizeBytesMax, measures }: DecompressionLimits,
  ): Promise<Result> {
    await this.#streams.yieldIfBusy()
    // The new checksum would hide the corruption.
    if (!isCrcValid(batch, 0)) return new Error('Its checksum is wrong')

    const small = decompressSmall(batch, sizeBytesMax)
    if (small !== null) return small

    // Compaction and truncation can put another batch at the same offset.
    const key = `${logName} ${baseOffset(batch, 0)} ${batch.length} ${batch.readUInt32BE(BatchField.CRC)}`
    const measured = this.#sizes.get(key)
    const sizeBytes = measured === undefined ? 0 : await measured
    if (sizeBytes > sizeBytesMax) return sizeBytes

    const result = this.#stream(
      batch,
      sizeBytesMax,
      measures ? limits.decompressedBatchBytesMax : sizeBytesMax,
    )
    if (measures && measured === undefined) this.#remember(key, result)
    return await result
  }

  #remember(key: string, result: Promise<Result>): void {
    this.#sizes.set(key, result.then(sizeOf))
    const [oldest] = this.#sizes.keys()
    if (this.#sizes.size > MEASURED_BATCHES_MAX && oldest !== undefined) this.#sizes.delete(oldest)
  }

  async #stream(batch: Buffer, sizeBytesMax: number, measuredBytesMax: number): Promise<Result> {
    await new Promise<void>((resolve) => this.#slots.acquire(resolve))
    try {
      const chunks: Buffer[] = []
      let sizeBytes = BATCH_HEADER_BYTES
      const failure = await this.#streams.forEachChunk(batch, (chunk) => {
        sizeBytes += chunk.length
        if (sizeBytes <= sizeBytesMax) chunks.push(chunk)
        else if (sizeBytes > measuredBytesMax) throw new CodecError('too-large')
      })
      if (failure === 'corrupt') return new Error('Its records cannot be decompressed')
      if (sizeBytes > sizeBytesMax) return sizeBytes
      // A codec that cannot stream refuses a batch before it has produced a chunk.
      return failure === null ? withPayload(batch, 'none', chunks) : Number.POSITIVE_INFINITY
    } catch (error) {
      return toError(error)
    } finally {
      this.#slots.release()
    }
  }
}

/** Null if the batch must be streamed. */
function decompressSmall(batch: Buffer, sizeBytesMax: number): Result | null {
  try {
    const payload = decompressInline(batch, limits.inlinePayloadBytes, decompressTransient)
    if (typeof payload === 'string') return null
    const sizeBytes = BATCH_HEADER_BYTES + payload.length
    return sizeBytes > sizeBytesMax ? sizeBytes : withPayload(batch, 'none', payload)
  } catch (error) {
    return toError(error)
  }
}

function sizeOf(result: Result): number {
  if (Buffer.isBuffer(result)) return result.length
  return typeof result === 'number' ? result : 0
}
