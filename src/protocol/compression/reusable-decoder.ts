/**
 * A `node:zlib` decoder that is kept between inputs and writes into the caller's buffer.
 *
 * `gunzipSync` and `zstdDecompressSync` allocate a decoder and an output buffer per call. V8 counts that memory, and
 * collects the whole heap every few hundred batches, which costs more than the decoding. Node.js has no documented
 * way to avoid it, so this drives the stream's native handle as those functions do. It accepts only a clean result,
 * and leaves every other verdict to them.
 */
import type { Gunzip, ZstdDecompress } from 'node:zlib'

type Decoder = Gunzip | ZstdDecompress

/** Undocumented fields of a zlib stream, checked before use. */
interface ZlibInternals {
  readonly _handle: {
    writeSync(
      flush: number,
      input: Buffer,
      inputStart: number,
      inputBytes: number,
      output: Buffer,
      outputStart: number,
      outputBytes: number,
    ): void
  }
  /** The unused bytes of the output and of the input, after a write. */
  readonly _writeState: Uint32Array
}

function hasInternals(stream: Decoder): stream is Decoder & ZlibInternals {
  const { _handle: handle, _writeState: state } = stream as Partial<ZlibInternals>
  return typeof handle?.writeSync === 'function' && state?.length === 2
}

export interface DecoderFormat<Stream> {
  create(): Stream
  /** The flush mode that marks the end of the input. */
  readonly finalFlush: number
  /** Prepares a stream that has decoded one input for the next. */
  reset?(stream: Stream): void
}

export class ReusableDecoder<Stream extends Decoder> {
  readonly #format: DecoderFormat<Stream>
  #stream: Stream | null = null

  constructor(format: DecoderFormat<Stream>) {
    this.#format = format
  }

  /** Returns a view of `target`. Returns null unless `bytes` was valid, was used up, and left space in `target`. */
  decodeInto(bytes: Buffer, target: Buffer): Buffer | null {
    if (this.#stream === null) {
      this.#stream = this.#format.create()
      // An error destroys the stream at once, and is emitted later.
      this.#stream.on('error', () => {})
    }
    const stream = this.#stream
    if (!hasInternals(stream)) return null
    stream._handle.writeSync(this.#format.finalFlush, bytes, 0, bytes.length, target, 0, target.length)
    const freeBytes = stream._writeState[0] as number
    if (stream.destroyed || freeBytes === 0 || stream._writeState[1] !== 0) {
      stream.destroy()
      this.#stream = null
      return null
    }
    this.#format.reset?.(stream)
    return target.subarray(0, target.length - freeBytes)
  }
}
