/** A batch from its first record until it is acknowledged or has failed. */

import { type CompressionCodec, codeOfCodec, compress } from '../../protocol/compression/compression.ts'
import { TRANSACTIONAL_BIT } from '../../protocol/records/batch.ts'
import type { CodecPool } from '../../runtime/codec-pool.ts'
import type { ClientError } from '../client-error.ts'
import type { ClientWorld } from '../cluster.ts'
import type { BatchEncoder, ProducerEpoch } from './batch-encoder.ts'
import { DeliveryError } from './delivery-error.ts'
import type { ProducerConfig, SendSettings } from './producer-options.ts'
import type { Receipt } from './receipt.ts'

export const NO_SEQUENCE = -1
/** What a record's promise and result cost beside its bytes. It counts towards `bufferBytes`. */
export const RECORD_OVERHEAD_BYTES = 64
/** Below this size, the trip to the thread pool costs more than it saves. */
const POOLED_COMPRESSION_BYTES_MIN = 32 * 1_024

async function compressInPool(
  pool: CodecPool,
  codec: 'gzip' | 'zstd',
  payload: Buffer,
  level: number | null,
): Promise<Buffer> {
  const input = async function* (): AsyncIterable<Buffer> {
    yield payload
  }
  const chunks: Buffer[] = []
  for await (const chunk of pool.encode(codec, input(), { level, sizeBytes: payload.length }))
    chunks.push(chunk)
  return Buffer.concat(chunks)
}

function compressPayload(
  { codecPool }: ClientWorld,
  codec: CompressionCodec,
  payload: Buffer,
  level: number | null,
): Buffer | Promise<Buffer> {
  const isSlow = (codec === 'gzip' || codec === 'zstd') && payload.length >= POOLED_COMPRESSION_BYTES_MIN
  if (isSlow && codecPool !== undefined) return compressInPool(codecPool, codec, payload, level)
  return compress(codec, payload, level ?? undefined)
}

/** Null stands for the producer's own settings. */
export function canShareRequest(a: SendSettings | null, b: SendSettings | null): boolean {
  return a?.acks === b?.acks && a?.timeoutMs === b?.timeoutMs
}

export class ProducerBatch {
  readonly encoder: BatchEncoder
  readonly receipt: Receipt
  /** When its first record was passed to `send`, on the monotonic clock. */
  readonly createdMs: number
  readonly compression: CompressionCodec
  /** Set if the batch consists of the runs of atomic sends. */
  settings: SendSettings | null = null
  /** The index of each run's first record. */
  runStarts: number[] = []
  /** Only an open batch accepts records. */
  state: 'open' | 'closed' | 'compressing' | 'ready' | 'in-flight' | 'settled' = 'open'
  baseSequence = NO_SEQUENCE
  failedAttempts = 0
  /** True once an attempt has ended without proof that the broker appended nothing. */
  mayHaveBeenWritten = false
  /** The index of its first record in the receipt, which the parts of a split batch share. */
  readonly #first: number
  #compressed: Buffer | null = null

  constructor(
    encoder: BatchEncoder,
    receipt: Receipt,
    createdMs: number,
    compression: CompressionCodec,
    first = 0,
  ) {
    this.encoder = encoder
    this.receipt = receipt
    this.createdMs = createdMs
    this.compression = compression
    this.#first = first
  }

  get bufferedBytes(): number {
    return this.encoder.sizeBytes + this.encoder.count * RECORD_OVERHEAD_BYTES
  }

  get canSplit(): boolean {
    return (this.settings === null ? this.encoder.count : this.runStarts.length) > 1
  }

  /** Makes an open or closed batch ready. Returns a promise if that happens later. */
  compress({ compressionLevel }: ProducerConfig, world: ClientWorld): Promise<void> | null {
    const { compression } = this
    this.state = 'ready'
    if (compression === 'none') return null
    const result = compressPayload(world, compression, this.encoder.payload, compressionLevel)
    if (Buffer.isBuffer(result)) {
      this.#compressed = result
      return null
    }
    this.state = 'compressing'
    return result.then((compressed) => {
      this.#compressed = compressed
      if (this.state === 'compressing') this.state = 'ready'
    })
  }

  toWire({ transactionalId }: ProducerConfig, producer: ProducerEpoch | null): Buffer {
    const attributes = codeOfCodec(this.compression) | (transactionalId === null ? 0 : TRANSACTIONAL_BIT)
    return this.encoder.finish(this.#compressed, attributes, producer, this.baseSequence)
  }

  /** The halves take over this batch's sequence numbers, so the batches behind it keep theirs. */
  split(): ProducerBatch[] {
    let before = 0
    return this.encoder.split(this.runStarts[this.runStarts.length >> 1]).map((encoder) => {
      const half = new ProducerBatch(
        encoder,
        this.receipt,
        this.createdMs,
        this.compression,
        this.#first + before,
      )
      half.state = 'closed'
      half.settings = this.settings
      half.runStarts = this.runStarts
        .map((start) => start - before)
        .filter((start) => start >= 0 && start < encoder.count)
      half.mayHaveBeenWritten = this.mayHaveBeenWritten
      if (this.baseSequence !== NO_SEQUENCE) half.baseSequence = (this.baseSequence + before) % 2 ** 31
      before += encoder.count
      return half
    })
  }

  complete(baseOffset: number, logAppendTimeMs: number, logStartOffset: number): void {
    this.state = 'settled'
    this.receipt.settle({
      first: this.#first,
      count: this.encoder.count,
      baseOffset,
      logAppendTimeMs,
      logStartOffset,
      error: null,
    })
    // The socket of a failed attempt may still refer to the buffer.
    if (this.failedAttempts === 0) this.encoder.release()
  }

  fail(cause: ClientError): DeliveryError {
    const mayHaveBeenWritten = this.mayHaveBeenWritten || this.state === 'in-flight'
    const error = new DeliveryError(cause, mayHaveBeenWritten, undefined, this.encoder.count)
    this.state = 'settled'
    this.receipt.settle({
      first: this.#first,
      count: this.encoder.count,
      baseOffset: -1,
      logAppendTimeMs: -1,
      error,
    })
    return error
  }
}
