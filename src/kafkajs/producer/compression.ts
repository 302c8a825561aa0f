/** kafkajs's compression types and its table of codecs. All four codecs are built in. */
import { codecOfCode, compress, decompress, type SendSettings } from '../../client/internal.ts'
import { KafkaJSNonRetriableError } from '../errors.ts'
import { INT32_MAX } from '../options.ts'

export const CompressionTypes = { None: 0, GZIP: 1, Snappy: 2, LZ4: 3, ZSTD: 4 } as const
export type CompressionTypes = (typeof CompressionTypes)[keyof typeof CompressionTypes]

type CodecName = SendSettings['compression']

interface Codec {
  compress(encoder: { buffer: Buffer }): Promise<Buffer> | Buffer
  decompress(bytes: Buffer): Promise<Buffer> | Buffer
}

function builtIn(name: CodecName): () => Codec {
  return () => ({
    compress: async ({ buffer }) => compress(name, buffer),
    decompress: async (bytes) => {
      const result = decompress(name, bytes, INT32_MAX)
      if (result.ok) return result.bytes
      throw new KafkaJSNonRetriableError(`cannot decompress ${name}: ${result.error}`)
    },
  })
}

/**
 * Programs may register codecs here, but one is used only where the built-in one cannot write. A registered codec
 * cannot have a format of its own, because the broker decompresses every batch to validate it.
 */
export const CompressionCodecs: Record<Exclude<CompressionTypes, 0>, () => Codec> = {
  [CompressionTypes.GZIP]: builtIn('gzip'),
  [CompressionTypes.Snappy]: builtIn('snappy'),
  [CompressionTypes.LZ4]: builtIn('lz4'),
  [CompressionTypes.ZSTD]: builtIn('zstd'),
}

export function codecOf(type: unknown): CodecName {
  const name = codecOfCode(Number(type ?? CompressionTypes.None))
  if (name === null) throw new TypeError(`compression must be one of CompressionTypes, not ${String(type)}`)
  return name
}
