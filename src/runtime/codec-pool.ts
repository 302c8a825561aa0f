/** The interface to compression on other threads, which keeps large batches from delaying heartbeats. */

export interface EncodeOptions {
  /** Null selects the codec's default. */
  readonly level: number | null
  /** The exact input size, if known. Without it, zstd's highest levels allocate hundreds of MiB for any input. */
  readonly sizeBytes: number | null
}

export interface CodecPool {
  /** False without Snappy's native package. `decode` must then not be called with it. */
  readonly decodesSnappy: boolean
  /** Decodes a gzip stream, one zstd frame or one raw snappy block. The iteration throws if the input is corrupt. */
  decode(codec: 'gzip' | 'zstd' | 'snappy', bytes: Buffer): AsyncIterable<Buffer>
  encode(codec: 'gzip' | 'zstd', chunks: AsyncIterable<Buffer>, options: EncodeOptions): AsyncIterable<Buffer>
}
