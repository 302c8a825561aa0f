/**
 * Scans and rewrites batches of any decompressed size, with bounded memory and without blocking the event loop.
 *
 * One instance serves all logs of a broker, and limits how many streams run at once and how much memory their decoders hold.
 */

import { CodecError, type CompressionFailure } from '../../protocol/compression/codec-failure.ts'
import { type CompressionCodec, compress } from '../../protocol/compression/compression.ts'
import { BATCH_HEADER_BYTES } from '../../protocol/records/batch.ts'
import { RecordScanner, type RecordVisitor } from '../../protocol/records/record-scanner.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { CodecPool, EncodeOptions } from '../../runtime/codec-pool.ts'
import {
  type ContainerLimits,
  limits,
  memoryBudget,
  payloadStreamsMax,
  UNLIMITED,
} from '../../runtime/limits.ts'
import { Semaphore } from '../semaphore.ts'
import {
  codecOf,
  decompressInline,
  type RecordScanResult,
  scanFailure,
  scanInline,
  scanResult,
  withPayload,
} from './batch-records.ts'
import { collectChunks, decodeChunks, decoderBytes, encodeChunks } from './payload-codecs.ts'

export interface Rewrite extends EncodeOptions {
  readonly codec: CompressionCodec
  /** The limit for the new batch, including its header. */
  readonly batchBytesMax: number
  /** Maps each chunk of the decompressed payload, in order. */
  readonly transform?: (chunk: Buffer) => Buffer
}

export class PayloadStreams {
  /** The memory limit for decoding a produced batch. A stored batch that needs more is decoded alone. */
  readonly decoderBytesMax: number
  readonly #pool: CodecPool | undefined
  readonly #slots: Semaphore
  readonly #memory: Semaphore
  readonly #clock: Clock
  /** When the first stream ran in this turn of the event loop. */
  #sliceStartMs: number | null = null

  constructor(clock: Clock, pool: CodecPool | undefined, container: ContainerLimits = UNLIMITED) {
    this.#slots = new Semaphore(payloadStreamsMax(container))
    this.decoderBytesMax = memoryBudget(container, limits.memoryForDecodersShare, Number.POSITIVE_INFINITY)
    this.#memory = new Semaphore(Math.min(this.decoderBytesMax, limits.decodersBytesMax))
    this.#pool = pool
    this.#clock = clock
  }

  decoderBytesOf(batch: Buffer): number {
    return decoderBytes(codecOf(batch), batch.subarray(BATCH_HEADER_BYTES), this.#pool)
  }

  /** Visits the records of one batch. A small batch is scanned at once, so callers with many must yield. */
  async scan(batch: Buffer, visitor: RecordVisitor): Promise<RecordScanResult> {
    const inline = scanInline(batch, visitor, limits.inlinePayloadBytes)
    if (inline !== null) return inline
    const result = await this.#withSlot(batch, async () => {
      const scanner = new RecordScanner(batch, visitor)
      for await (const chunk of this.#read(batch)) if (!scanner.push(chunk)) break
      return scanResult(scanner)
    })
    return typeof result === 'string' ? scanFailure(result) : result
  }

  /** Passes the decompressed payload to `onChunk`, in order. */
  async forEachChunk(batch: Buffer, onChunk: (chunk: Buffer) => void): Promise<CompressionFailure | null> {
    return await this.#withSlot(batch, async () => {
      for await (const chunk of this.#read(batch)) onChunk(chunk)
      return null
    })
  }

  /** Returns a copy of the batch with a new payload. */
  async rewrite(batch: Buffer, rewrite: Rewrite): Promise<Buffer | CompressionFailure> {
    const { codec, level, transform = (chunk) => chunk } = rewrite
    const payloadBytesMax = rewrite.batchBytesMax - BATCH_HEADER_BYTES
    // Compress inline only at the default level. At a high level, even a small payload takes long.
    const small = level === null ? decompressInline(batch, limits.payloadChunkBytes) : null
    const payload = Buffer.isBuffer(small)
      ? compress(codec, transform(small))
      : await this.#withSlot(batch, () =>
          collectChunks(
            encodeChunks(codec, this.#read(batch, transform), rewrite, this.#pool),
            payloadBytesMax,
          ),
        )
    if (typeof payload === 'string') return payload
    return payload.length > payloadBytesMax ? 'too-large' : withPayload(batch, codec, payload)
  }

  async *#read(batch: Buffer, transform?: Rewrite['transform']): AsyncGenerator<Buffer> {
    const codec = codecOf(batch)
    if (codec === null) throw new CodecError('corrupt')
    for await (const piece of decodeChunks(codec, batch.subarray(BATCH_HEADER_BYTES), this.#pool)) {
      let at = 0
      do {
        await this.yieldIfBusy()
        const chunk = piece.subarray(at, at + limits.payloadChunkBytes)
        yield transform?.(chunk) ?? chunk
        at += chunk.length
      } while (at < piece.length)
    }
  }

  /** All streams share one time slice per turn of the event loop. */
  yieldIfBusy(): Promise<void> | null {
    const nowMs = this.#clock.monotonicMs()
    if (this.#sliceStartMs === null) {
      this.#sliceStartMs = nowMs
      this.#clock.endOfTurn(() => {
        this.#sliceStartMs = null
      })
    }
    if (nowMs - this.#sliceStartMs < limits.maintenanceSliceMs) return null
    return new Promise((resolve) => this.#clock.schedule(0, resolve))
  }

  async #withSlot<T>(batch: Buffer, work: () => Promise<T>): Promise<T | CompressionFailure> {
    const neededBytes = this.decoderBytesOf(batch)
    const isLarge = neededBytes > limits.smallDecoderBytesMax
    // Acquire memory before a slot, so that a batch that waits for memory does not block ordinary batches.
    if (isLarge) await new Promise<void>((resolve) => this.#memory.acquire(resolve, neededBytes))
    await new Promise<void>((resolve) => this.#slots.acquire(resolve))
    try {
      return await work()
    } catch (error) {
      if (error instanceof CodecError) return error.failure
      throw error
    } finally {
      this.#slots.release()
      if (isLarge) this.#memory.release(neededBytes)
    }
  }
}
