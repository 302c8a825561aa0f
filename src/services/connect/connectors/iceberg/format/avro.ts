/** Avro's container files. avsc's own writer would drop the `field-id` attributes by which Iceberg reads them. */
import { createHash } from 'node:crypto'
import { inflateRawSync } from 'node:zlib'
import avsc from 'avsc'
import { decompressSnappy } from '../../../../../protocol/compression/snappy.ts'
import { decompressZstd } from '../../../../../protocol/compression/zstd.ts'
import { bigIntLong } from '../../../../../serde/avro/binary.ts'
import { cached } from '../../../converters/values.ts'

export interface AvroField {
  readonly 'field-id': number
  readonly name: string
  readonly type: unknown
  readonly default?: null
}

export interface AvroRecord {
  readonly type: 'record'
  readonly name: string
  readonly fields: readonly AvroField[]
}

export interface Container<Item> {
  readonly schema: AvroRecord
  readonly header: Readonly<Record<string, string>>
  readonly items: readonly Item[]
}

const MAGIC = Buffer.from('Obj\x01')
const BLOCK_BYTES_MAX = 64 * 2 ** 20
const SYNC = { name: 'sync', type: { type: 'fixed', name: 'Sync', size: 16 } } as const
const HEADER = avsc.Type.forSchema({
  type: 'record',
  name: 'Header',
  fields: [{ name: 'meta', type: { type: 'map', values: 'string' } }, SYNC],
})
const BLOCK = avsc.Type.forSchema({
  type: 'record',
  name: 'Block',
  fields: [{ name: 'count', type: 'long' }, { name: 'data', type: 'bytes' }, SYNC],
})

const DECOMPRESSORS = new Map<string, (data: Buffer) => unknown>([
  ['null', (data) => data],
  ['deflate', (data) => inflateRawSync(data, { maxOutputLength: BLOCK_BYTES_MAX })],
  // A checksum follows the data.
  ['snappy', (data) => decompressSnappy(data.subarray(0, -4), BLOCK_BYTES_MAX)],
  ['zstandard', (data) => decompressZstd(data, BLOCK_BYTES_MAX)],
])

const types = new Map<string, avsc.Type>()

/** Every long is a bigint. */
function typeOf(schemaText: string): avsc.Type {
  const typeHook = (schema: unknown): avsc.Type | undefined =>
    schema === 'long' || (schema as { type?: unknown }).type === 'long' ? bigIntLong() : undefined
  return cached(types, schemaText, () =>
    avsc.Type.forSchema(JSON.parse(schemaText), { typeHook, wrapUnions: false }),
  )
}

/** Without compression, so that a manifest's length says how much memory it needs. */
export function encodeContainer({ schema, header, items }: Container<object>): Buffer {
  const meta = { ...header, 'avro.schema': JSON.stringify(schema), 'avro.codec': 'null' }
  const type = typeOf(meta['avro.schema'])
  const data = Buffer.concat(items.map((item) => type.toBuffer(item)))
  const sync = createHash('sha256').update(data).digest().subarray(0, SYNC.type.size)
  const blocks = items.length === 0 ? [] : [BLOCK.toBuffer({ count: items.length, data, sync })]
  return Buffer.concat([MAGIC, HEADER.toBuffer({ meta, sync }), ...blocks])
}

function decodeAt(type: avsc.Type, bytes: Buffer, at: number): ReturnType<avsc.Type['decode']> {
  const result = type.decode(bytes, at)
  if (result.offset < 0) throw new Error('it is truncated')
  return result
}

export function decodeContainer<Item>(bytes: Buffer): Container<Item> {
  if (!MAGIC.equals(bytes.subarray(0, MAGIC.length))) throw new Error('it is not an Avro file')
  const start = decodeAt(HEADER, bytes, MAGIC.length)
  const { 'avro.schema': schemaText, 'avro.codec': codec = 'null', ...header } = start.value.meta
  const type = typeOf(schemaText)

  const items: Item[] = []
  for (let block = start; block.offset < bytes.length; ) {
    block = decodeAt(BLOCK, bytes, block.offset)
    const data = DECOMPRESSORS.get(codec)?.(block.value.data)
    if (!Buffer.isBuffer(data)) throw new Error(`it cannot be decompressed with ${codec}`)
    let at = 0
    for (let index = 0; index < block.value.count; index++) {
      const { value, offset } = decodeAt(type, data, at)
      items.push(value)
      at = offset
    }
    if (at !== data.length || !start.value.sync.equals(block.value.sync)) throw new Error('it is corrupt')
  }
  return { schema: JSON.parse(schemaText), header, items }
}
