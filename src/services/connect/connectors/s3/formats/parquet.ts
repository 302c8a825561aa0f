/** Parquet files. Rows wait in V8's serialization, and become columns one row group at a time. */
import { deserialize, serialize } from 'node:v8'
import { gzipSync } from 'node:zlib'
import { ByteWriter, ParquetWriter } from 'hyparquet-writer'
import { DataError, type Field, type Schema } from '../../../api/index.ts'
import { perSchema } from '../../../converters/values.ts'
import type { S3Config } from '../config.ts'
import { asDataError, type Block, type Encoder, type Format, requireSchema } from './format.ts'
import { elementsOf, toRow } from './parquet-schema.ts'

const LENGTH_BYTES = 4
/** A row group is encoded in one step, which blocks the worker's event loop. */
const ROW_GROUP_BYTES = 2 * 1024 * 1024
const CODECS = { snappy: 'SNAPPY', gzip: 'GZIP', none: 'UNCOMPRESSED', uncompressed: 'UNCOMPRESSED' } as const

async function* rowGroupsOf(blocks: AsyncIterable<Block>): AsyncIterable<unknown[][]> {
  let rows: unknown[][] = []
  let size = 0
  for await (const { bytes } of blocks)
    for (let start = 0; start < bytes.length;) {
      const end = start + LENGTH_BYTES + bytes.readUInt32BE(start)
      rows.push(deserialize(bytes.subarray(start + LENGTH_BYTES, end)))
      size += end - start
      start = end
      if (size < ROW_GROUP_BYTES) continue
      yield rows
      rows = []
      size = 0
    }
  if (rows.length > 0) yield rows
}

/** The writer's dictionaries take -0 and 0 for one value, so floats do without them. */
function columnOf({ name, schema }: Field): { name: string; encoding?: 'PLAIN' } {
  const hasFloats = elementsOf(name, schema).some(({ type }) => type === 'FLOAT' || type === 'DOUBLE')
  return hasFloats ? { name, encoding: 'PLAIN' } : { name }
}

function parquetEncoder(schema: Schema, config: S3Config): Encoder {
  if (schema.type !== 'struct')
    throw new DataError('A Parquet file needs structs; use the HoistField transform')
  const elements = elementsOf('root', { ...schema, optional: false })
  const columns = schema.fields.map(columnOf)
  return {
    identity: JSON.stringify(elements),
    encode({ value }) {
      const row = serialize(asDataError(() => toRow(schema, value)))
      const framed = Buffer.allocUnsafe(LENGTH_BYTES + row.length)
      row.copy(framed, framed.writeUInt32BE(row.length))
      return framed
    },
    async *toFile(blocks) {
      const output = new ByteWriter()
      // `offset` keeps counting, so the footer's positions stay right.
      const drain = (): Buffer => {
        const bytes = Buffer.from(output.getBytes())
        output.index = 0
        return bytes
      }
      const codec = CODECS[config['parquet.codec']]
      const writer = new ParquetWriter({
        writer: output,
        schema: elements,
        codec,
        compressors: { GZIP: (bytes) => gzipSync(bytes) },
      })
      for await (const rows of rowGroupsOf(blocks)) {
        const columnData = columns.map((column, index) => ({
          ...column,
          data: rows.map((row) => row[index]),
        }))
        await writer.write({ columnData, rowGroupSize: rows.length })
        yield drain()
      }
      await writer.finish()
      yield drain()
    },
  }
}

export function parquetFormat(config: S3Config): Format {
  const encoderOf = perSchema((schema: Schema) => parquetEncoder(schema, config))
  const infix = { SNAPPY: '.snappy', GZIP: '.gz', UNCOMPRESSED: '' }[CODECS[config['parquet.codec']]]
  return { extension: `${infix}.parquet`, encoderFor: (record) => encoderOf(requireSchema(record)) }
}
