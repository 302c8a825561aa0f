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
/** Avro itself notices neither a flipped bit nor a missing block. */
const CHECKSUM_KEY = 'sluice.sha256'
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

function checksumOf(meta: object, blocks: readonly Buffer[]): string {
  return createHash('sha256').update(JSON.stringify(meta)).update(Buffer.concat(blocks)).digest('hex')
}

/** Without compression, so that a manifest's length says how much memory it needs. */
export function encodeContainer({ schema, header, items }: Container<object>): Buffer {
  const meta = { ...header, 'avro.schema': JSON.stringify(schema), 'avro.codec': 'null' }
  const type = typeOf(meta['avro.schema'])
  const data = Buffer.concat(items.map((item) => type.toBuffer(item)))
  const checksum = checksumOf(meta, [data])
  const sync = Buffer.from(checksum, 'hex').subarray(0, SYNC.type.size)
  const blocks = items.length === 0 ? [] : [BLOCK.toBuffer({ count: items.length, data, sync })]
  return Buffer.concat([
    MAGIC,
    HEADER.toBuffer({ meta: { ...meta, [CHECKSUM_KEY]: checksum }, sync }),
    ...blocks,
  ])
}

function decodeAt(type: avsc.Type, bytes: Buffer, at: number): ReturnType<avsc.Type['decode']> {
  const result = type.decode(bytes, at)
  if (result.offset < 0) throw new Error('it is truncated')
  return result
}

export function decodeContainer<Item>(bytes: Buffer): Container<Item> {
  if (!MAGIC.equals(bytes.subarray(0, MAGIC.length))) throw new Error('it is not an Avro file')
  const start = decodeAt(HEADER, bytes, MAGIC.length)
  const blocks: { count: number; data: Buffer; sync: Buffer }[] = []
  for (let block = start; block.offset < bytes.length;) {
    block = decodeAt(BLOCK, bytes, block.offset)
    blocks.push(block.value)
  }
  const { [CHECKSUM_KEY]: checksum, ...meta } = start.value.meta
  const contents = blocks.map(({ data }) => data)
  if (checksum !== undefined && checksum !== checksumOf(meta, contents)) throw new Error('it is corrupt')

  const { 'avro.schema': schemaText, 'avro.codec': codec = 'null', ...header } = meta
  const type = typeOf(schemaText)
  const items: Item[] = []
  for (const block of blocks) {
    const data = DECOMPRESSORS.get(codec)?.(block.data)
    if (!Buffer.isBuffer(data)) throw new Error(`it cannot be decompressed with ${codec}`)
    let at = 0
    for (let index = 0; index < block.count; index++) {
      const { value, offset } = decodeAt(type, data, at)
      items.push(value)
      at = offset
    }
    if (at !== data.length || !start.value.sync.equals(block.sync)) throw new Error('it is corrupt')
  }
  return { schema: JSON.parse(schemaText), header, items }
}
