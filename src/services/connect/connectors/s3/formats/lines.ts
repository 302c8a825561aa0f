/** The formats with one record per line. */
import { pipeline } from 'node:stream'
import { createGzip } from 'node:zlib'
import { DataError, type SinkRecord } from '../../../api/index.ts'
import { printExactJson } from '../../../converters/exact-json.ts'
import { writeValue } from '../../../converters/json-data.ts'
import type { S3Config } from '../config.ts'
import { asDataError, type Block, type Encoder, type Format, requireValue } from './format.ts'

const LINE_FEED = Buffer.from('\n')

async function* bytesOf(blocks: AsyncIterable<Block>): AsyncIterable<Buffer> {
  for await (const { bytes } of blocks) yield bytes
}

function lineFormat(extension: string, config: S3Config, encode: (record: SinkRecord) => Buffer): Format {
  const isCompressed = config['s3.compression.type'] === 'gzip'
  const encoder: Encoder = {
    identity: '',
    encode(record) {
      requireValue(record)
      return asDataError(() => encode(record))
    },
    // The reader of the last stream receives any error.
    toFile: (blocks) =>
      isCompressed
        ? pipeline(bytesOf(blocks), createGzip({ level: config['s3.compression.level'] }), () => {})
        : bytesOf(blocks),
  }
  return { extension: isCompressed ? `${extension}.gz` : extension, encoderFor: () => encoder }
}

export function jsonFormat(config: S3Config): Format {
  const options = { isDecimalNumeric: config['json.decimal.format'] === 'NUMERIC', replacesNull: false }
  return lineFormat('.json', config, ({ valueSchema, value }) =>
    Buffer.from(
      `${valueSchema === null ? printExactJson(value) : writeValue(valueSchema, value, options)}\n`,
    ),
  )
}

export function bytesFormat(config: S3Config): Format {
  return lineFormat(config['format.bytearray.extension'], config, ({ value }) => {
    if (!Buffer.isBuffer(value))
      throw new DataError('ByteArrayFormat needs ByteArrayConverter as value.converter')
    return Buffer.concat([value, LINE_FEED])
  })
}
