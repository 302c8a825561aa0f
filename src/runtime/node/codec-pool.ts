/** Runs the native codecs in libuv's thread pool. Backpressure limits a stream to a few chunks and its window. */
import { pipeline } from 'node:stream'
import zlib from 'node:zlib'
import { optionalPackage, requirePackage } from '../../common/packages.ts'
import type { CodecPool, EncodeOptions } from '../codec-pool.ts'
import { limits } from '../limits.ts'

const SNAPPY_PACKAGE = 'snappy'
const chunkSize = limits.payloadChunkBytes
const ZSTD_DEFAULT_LEVEL = 3
/** 8 MiB, the window of level 19. With their own windows, higher levels need up to 700 MiB. */
const ZSTD_WINDOW_LOG_MAX = 23

export const nodeCodecPool: CodecPool = {
  get decodesSnappy() {
    return optionalPackage(SNAPPY_PACKAGE) !== null
  },

  async *decode(codec, bytes) {
    if (codec === 'snappy') yield (await snappy().uncompress(bytes)) as Buffer
    else if (codec === 'gzip') yield* zlib.createGunzip({ chunkSize }).end(bytes)
    else yield* zlib.createZstdDecompress({ chunkSize }).end(bytes)
  },

  async *encode(codec, chunks, options) {
    const encoder =
      codec === 'gzip'
        ? zlib.createGzip({ chunkSize, level: options.level ?? undefined })
        : zlib.createZstdCompress(zstdOptions(options))
    // The pipeline destroys the encoder with any error, so the iteration throws it.
    yield* pipeline(chunks, encoder, () => {})
  },
}

function zstdOptions({ level, sizeBytes }: EncodeOptions): zlib.ZstdOptions {
  const params = { [zlib.constants.ZSTD_c_compressionLevel]: level ?? ZSTD_DEFAULT_LEVEL }
  if (level !== null && level > 19) params[zlib.constants.ZSTD_c_windowLog] = ZSTD_WINDOW_LOG_MAX
  return { chunkSize, params, ...(sizeBytes === null ? {} : { pledgedSrcSize: sizeBytes }) }
}

function snappy(): typeof import('snappy') {
  return requirePackage(SNAPPY_PACKAGE)
}
