/**
 * One leaf column of a row group, which becomes one Parquet page.
 *
 * Values wait in the PLAIN encoding. So a buffered row costs only its bytes, and a merge of files concatenates their columns
 * without converting a value.
 */
import { crc32 } from 'node:zlib'
import { parquetHeader } from 'hyparquet/src/column.js'
import { readRleBitPackedHybrid } from 'hyparquet/src/encoding.js'
import { ByteWriter } from 'hyparquet-writer'
import { writePageHeader } from 'hyparquet-writer/src/datapage.js'
import { writeRleBitPackedHybrid } from 'hyparquet-writer/src/encoding.js'
import { compressZstd, decompressZstd } from '../../../../../protocol/compression/zstd.ts'
import { Decimal } from '../../../api/index.ts'
import { type ParquetType, Range, type Scalar } from './values.ts'

export interface Leaf {
  readonly id: number
  readonly path: string[]
  readonly type: ParquetType
  readonly definitionMax: number
  readonly repetitionMax: number
}

export interface Page {
  /** With its header. */
  readonly bytes: Buffer
  readonly uncompressedBytes: number
  /** Including nulls. */
  readonly valueCount: number
  readonly nullCount: number
  readonly range: Range
}

const LENGTH_BYTES = 4
const LEVEL_BYTES = 2
const EMPTY = Buffer.alloc(0)

class Bytes {
  buffer = EMPTY
  view = new DataView(EMPTY.buffer)
  length = 0

  get content(): Buffer {
    return this.buffer.subarray(0, this.length)
  }

  /** Returns the position of the new bytes. It may replace `buffer` and `view`. */
  extend(count: number): number {
    if (this.length + count > this.buffer.length) {
      const larger = Buffer.allocUnsafeSlow(Math.ceil((this.length + count) * 1.5) + 32)
      larger.set(this.buffer)
      this.buffer = larger
      this.view = new DataView(larger.buffer)
    }
    this.length += count
    return this.length - count
  }

  repeat(byte: number, count: number): void {
    for (let at = this.extend(count); at < this.length; at++) this.buffer[at] = byte
  }

  append(bytes: Uint8Array): void {
    const at = this.extend(bytes.length)
    this.buffer.set(bytes, at)
  }
}

interface FixedCodec {
  readonly size: number
  write(to: DataView, at: number, value: Scalar): void
  read(from: DataView, at: number): Scalar
}

/** A boolean takes a byte until its page is written. */
const CODECS: Partial<Record<ParquetType['type'], FixedCodec>> = {
  BOOLEAN: {
    size: 1,
    write: (to, at, value) => to.setUint8(at, Number(value)),
    read: (from, at) => from.getUint8(at) === 1,
  },
  INT32: {
    size: 4,
    write: (to, at, value) => to.setInt32(at, Number(value), true),
    read: (from, at) => from.getInt32(at, true),
  },
  INT64: {
    size: 8,
    write: (to, at, value: bigint) => to.setBigInt64(at, value, true),
    read: (from, at) => from.getBigInt64(at, true),
  },
  FLOAT: {
    size: 4,
    write: (to, at, value: number) => to.setFloat32(at, value, true),
    read: (from, at) => from.getFloat32(at, true),
  },
  DOUBLE: {
    size: 8,
    write: (to, at, value: number) => to.setFloat64(at, value, true),
    read: (from, at) => from.getFloat64(at, true),
  },
}

/** Null for values that have their length before them. */
function codecOf({ type, converted_type, type_length: size }: ParquetType): FixedCodec | null {
  const isDecimal = converted_type === 'DECIMAL'
  const codec = CODECS[type]
  if (codec)
    return isDecimal
      ? { ...codec, read: (from, at) => BigInt(codec.read(from, at) as number | bigint) }
      : codec
  if (size === undefined) return null

  const slice = (view: DataView, at: number): Buffer => Buffer.from(view.buffer, at, size)
  if (!isDecimal) return { size, write: (to, at, value: Buffer) => slice(to, at).set(value), read: slice }
  return {
    size,
    write: (to, at, value: bigint) => slice(to, at).set(new Decimal(value).toBytes(size)),
    read: (from, at) => Decimal.fromBytes(slice(from, at), 0).unscaled,
  }
}

const bitWidth = (max: number): number => 32 - Math.clz32(max)
const readerOf = (bytes: Buffer): { view: DataView; offset: number } => ({
  view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length),
  offset: 0,
})

function encodeLevels(levels: Buffer, max: number): Uint8Array {
  if (max === 0) return EMPTY
  const writer = new ByteWriter()
  writer.appendUint32(0)
  writeRleBitPackedHybrid(writer, levels, bitWidth(max))
  writer.view.setUint32(0, writer.offset - LENGTH_BYTES, true)
  return writer.getBytes()
}

function packBits(bits: Buffer): Uint8Array {
  const byteAt = (index: number): number =>
    bits.subarray(index * 8, index * 8 + 8).reduce((byte, bit, place) => byte | (bit << place), 0)
  return new Uint8Array(Math.ceil(bits.length / 8)).map((_, index) => byteAt(index))
}

function unpackBits(bytes: Buffer, count: number): Uint8Array {
  return new Uint8Array(count).map((_, index) => (bytes.readUInt8(index >> 3) >> (index & 7)) & 1)
}

export class Column {
  readonly #leaf: Leaf
  readonly #codec: FixedCodec | null
  readonly #repetitions = new Bytes()
  readonly #definitions = new Bytes()
  readonly #values = new Bytes()
  /** Including nulls. */
  #count = 0
  /** The levels of the last values. A run of equal ones is stored when it ends, which saves cache misses with many open files. */
  #definition = 0
  #repetition = 0

  constructor(leaf: Leaf) {
    this.#leaf = leaf
    this.#codec = codecOf(leaf.type)
  }

  get sizeBytes(): number {
    return this.#count * LEVEL_BYTES + this.#values.length
  }

  add(value: Scalar | null, definition: number, repetition: number): void {
    if (definition !== this.#definition || repetition !== this.#repetition) this.#endRun()
    this.#definition = definition
    this.#repetition = repetition
    this.#count++
    if (value === null) return

    const values = this.#values
    if (this.#codec !== null) {
      const at = values.extend(this.#codec.size)
      this.#codec.write(values.view, at, value)
      return
    }
    const length = Buffer.byteLength(value as string | Buffer)
    const at = values.extend(LENGTH_BYTES + length)
    values.buffer.writeUInt32LE(length, at)
    if (typeof value === 'string') values.buffer.write(value, at + LENGTH_BYTES)
    else values.buffer.set(value as Buffer, at + LENGTH_BYTES)
  }

  /** `bytes` begin with a result of `toPage` for the same leaf. */
  addPage(bytes: Buffer, valueCount: number): void {
    const { type, path, definitionMax, repetitionMax } = this.#leaf
    const start = readerOf(bytes)
    const header = parquetHeader(start)
    const compressed = bytes.subarray(start.offset, start.offset + header.compressed_page_size)
    const isIntact =
      (crc32(compressed) | 0) === header.crc && header.data_page_header?.num_values === valueCount
    const body = isIntact && decompressZstd(compressed, header.uncompressed_page_size)
    if (!Buffer.isBuffer(body)) throw new Error(`column ${path.join('.')} is corrupt`)

    const reader = readerOf(body)
    const readLevels = (max: number): Uint8Array => {
      const levels = new Uint8Array(valueCount)
      if (max > 0) readRleBitPackedHybrid(reader, bitWidth(max), levels)
      return levels
    }
    this.#endRun()
    this.#count += valueCount
    this.#repetitions.append(readLevels(repetitionMax))
    const definitions = readLevels(definitionMax)
    this.#definitions.append(definitions)
    const values = body.subarray(reader.offset)
    this.#values.append(
      type.type === 'BOOLEAN' ? unpackBits(values, this.#countPresent(definitions)) : values,
    )
  }

  toPage(): Page {
    this.#endRun()
    const { type, definitionMax, repetitionMax } = this.#leaf
    const definitions = this.#definitions.content
    const body = Buffer.concat([
      encodeLevels(this.#repetitions.content, repetitionMax),
      encodeLevels(definitions, definitionMax),
      type.type === 'BOOLEAN' ? packBits(this.#values.content) : this.#values.content,
    ])
    const compressed = compressZstd(body)

    const header = new ByteWriter()
    writePageHeader(header, {
      type: 'DATA_PAGE',
      uncompressed_page_size: body.length,
      compressed_page_size: compressed.length,
      crc: crc32(compressed) | 0,
      data_page_header: {
        num_values: definitions.length,
        encoding: 'PLAIN',
        definition_level_encoding: 'RLE',
        repetition_level_encoding: 'RLE',
      },
    })
    return {
      bytes: Buffer.concat([header.getBytes(), compressed]),
      uncompressedBytes: header.offset + body.length,
      valueCount: definitions.length,
      nullCount: definitions.length - this.#countPresent(definitions),
      range: this.#range(),
    }
  }

  #endRun(): void {
    const length = this.#count - this.#definitions.length
    this.#definitions.repeat(this.#definition, length)
    this.#repetitions.repeat(this.#repetition, length)
  }

  #countPresent(definitions: Uint8Array): number {
    return definitions.reduce((count, level) => count + Number(level === this.#leaf.definitionMax), 0)
  }

  #range(): Range {
    const codec = this.#codec
    const values = this.#values.content
    const range = new Range()
    for (let at = 0; at < values.length;) {
      const end = at + (codec?.size ?? LENGTH_BYTES + values.readUInt32LE(at))
      range.add(codec ? codec.read(this.#values.view, at) : values.subarray(at + LENGTH_BYTES, end))
      at = end
    }
    return range
  }
}
