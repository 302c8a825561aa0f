/** The Iceberg sink's files. The integration tests have other implementations read the same values. */

import { buffer } from 'node:stream/consumers'
import { deflateRawSync, zstdCompressSync } from 'node:zlib'
import avsc from 'avsc'
import { parquetMetadata } from 'hyparquet'
import { compressSync } from 'snappy'
import { describe, expect, it } from 'vitest'
import { decodeContainer } from '../../../../../src/services/connect/connectors/iceberg/format/avro.ts'
import {
  decodeManifest,
  decodeManifestList,
} from '../../../../../src/services/connect/connectors/iceberg/format/manifests.ts'
import { ParquetFile } from '../../../../../src/services/connect/connectors/iceberg/format/parquet.ts'
import {
  newSpec,
  partitionFieldsOf,
  partitionOf,
} from '../../../../../src/services/connect/connectors/iceberg/format/partitions.ts'
import { rowConverter } from '../../../../../src/services/connect/connectors/iceberg/rows/conversion.ts'
import {
  declaredType,
  firstSchema,
} from '../../../../../src/services/connect/connectors/iceberg/rows/evolution.ts'
import { generations } from './extremes.ts'
import { FakeLake, readParquet, upTo } from './fake-lake.ts'

const schemaOf = (...types) => ({
  type: 'struct',
  fields: types.map((type, id) => ({ id, name: `c${id}`, required: false, type })),
})
function write(schema, rows, files = []) {
  const file = new ParquetFile(schema)
  for (const row of rows) file.addRow(row)
  for (const { bytes, record_count } of files) Array.from(file.addFile(bytes, record_count))
  const { chunks, metrics } = file.finish(() => true)
  return { ...metrics, bytes: Buffer.concat(chunks) }
}
const footerOf = ({ bytes }) => parquetMetadata(new Uint8Array(bytes).buffer)
const boundsOf = (file) =>
  [...file.lower_bounds, ...file.upper_bounds].map(({ value }) => value.toString('hex')).join(' ')
const hex = (text) => Buffer.from(text).toString('hex')

describe('a data file', () => {
  const [{ schema: declared, values }] = generations()
  const { schema } = firstSchema(declaredType(declared, false))
  const rows = values.map(rowConverter(schema, declared))

  it('holds flat and nested values', async () => {
    const read = await readParquet(write(schema, rows).bytes)
    for (const name of ['id', 'flag', 'count', 'big', 'ratio', 'real', 'text'])
      expect(
        read.map((row) => row[name] ?? null),
        name,
      ).toEqual(values.map((value) => value[name]))
    expect(read.slice(0, 3).map(({ point }) => point)).toEqual([
      { x: null, tags: null },
      values[1].point,
      null,
    ])
    expect(JSON.stringify(read.slice(0, 5).map(({ grid, lookup }) => [grid, lookup]))).toBe(
      '[[[],{}],[[[]],{"0":null,"-1":["a","b"]}],[[null],null],[[[1,null],[],[2,3]],null],[null,null]]',
    )
  })

  it('is the same whether it is written at once or merged', () => {
    const many = upTo(5).flatMap(() => rows)
    const parts = [many.slice(0, 1), many.slice(1, 40), many.slice(40)].map((part) => write(schema, part))
    expect(write(schema, many.slice(0, 1), parts.slice(1))).toEqual(write(schema, many))
    expect(write(schema, [], parts)).toEqual(write(schema, many))
  })

  it('is merged unchanged or not at all after any flipped bit', () => {
    const own = schemaOf('int', 'int')
    const file = write(own, [
      [1, 2],
      [null, 3],
    ])
    let refused = 0
    for (const bit of upTo(file.bytes.length * 8)) {
      const bytes = Buffer.from(file.bytes)
      bytes[bit >> 3] ^= 1 << (bit & 7)
      let merged = file
      try {
        merged = write(own, [], [{ ...file, bytes }])
      } catch {
        refused++
      }
      if (!merged.bytes.equals(file.bytes)) expect.fail(`Bit ${bit} has changed the rows`)
    }
    expect(refused).toBeGreaterThan(file.bytes.length)
  })

  it.each([
    ['boolean', 'BOOLEAN', '00 01', [true, false]],
    ['int', 'INT32', 'ffffffff 02000000', [0, 2, -1]],
    ['date', 'INT32 DATE', '00000000 00000000', [0]],
    ['long', 'INT64', 'feffffffffffffff 0100000000000000', [1n, -2n]],
    ['float', 'FLOAT', '00000080 00000000', [0]],
    ['double', 'DOUBLE', '000000000000f0ff 0000000000000000', [-0, -Infinity]],
    ['double', 'DOUBLE', '', [1, Number.NaN]],
    ['time', 'INT64 TIME_MICROS TIME false MICROS', '', []],
    ['timestamp', 'INT64 TIMESTAMP_MICROS TIMESTAMP false MICROS', '', []],
    ['timestamptz', 'INT64 TIMESTAMP_MICROS TIMESTAMP true MICROS', '', []],
    ['decimal(9,2)', 'INT32 DECIMAL 2 9', 'ff 0080', [128n, -1n]],
    ['decimal(18, 0)', 'INT64 DECIMAL 0 18', '00 00', [0n]],
    ['decimal(19, 1)', 'FIXED_LEN_BYTE_ARRAY 9 DECIMAL 1 19', 'ff 01', [1n, -1n]],
    ['string', 'BYTE_ARRAY UTF8', `${hex('\uffff')} ${hex('😀')}`, ['😀', '\uffff']],
    ['string', 'BYTE_ARRAY UTF8', `${hex('€'.repeat(10))} ${hex(`${'€'.repeat(9)}₭`)}`, ['€'.repeat(11)]],
    ['binary', 'BYTE_ARRAY', ' 02', [Buffer.alloc(40, 255).fill(1, 0, 1), Buffer.of()]],
    ['fixed[2]', 'FIXED_LEN_BYTE_ARRAY 2', '0102 ff00', [Buffer.of(255, 0), Buffer.of(1, 2)]],
    ['uuid', 'FIXED_LEN_BYTE_ARRAY 16 UUID', '', []],
  ])('stores %s as %s, with the bounds "%s"', (type, stored, bounds, cells) => {
    const file = write(
      schemaOf(type),
      [null, ...cells].map((cell) => [cell]),
    )
    const { name, field_id, repetition_type, logical_type, ...element } = footerOf(file).schema[1]
    expect([name, field_id, repetition_type]).toEqual(['c0', 0, 'OPTIONAL'])
    expect(
      [element, logical_type ?? {}]
        .flatMap(Object.values)
        .filter((one) => one !== undefined)
        .join(' '),
    ).toBe(stored)
    expect([boundsOf(file), file.nan_value_counts.length]).toEqual([
      bounds,
      Number(/float|double/.test(type)),
    ])
  })

  it('sums its metrics over its row groups', () => {
    const pad = Buffer.alloc(4 * 2 ** 20)
    const file = write(schemaOf('int', 'float', 'binary'), [
      [5, Number.NaN, pad],
      [null, 1, pad],
      [3, 2, null],
      [null, 2, null],
      [4, 2, null],
    ])
    const groups = footerOf(file).row_groups
    expect(groups.map(({ num_rows, columns }) => [num_rows, columns[0].meta_data.statistics])).toMatchObject([
      [2n, { min_value: 5 }],
      [3n, { min_value: 3, max_value: 4, null_count: 1n }],
    ])
    expect(groups[0].columns[2].meta_data.statistics).toMatchObject({
      is_min_value_exact: false,
      is_max_value_exact: false,
    })
    expect(Math.floor(Number(groups[0].total_byte_size) / 2 ** 20)).toBe(8)
    expect(boundsOf(file)).toMatch(/^03000000 0{64} 05000000 0{63}1$/)
    expect([file.value_counts[0].value, file.null_value_counts[0].value, file.nan_value_counts]).toEqual([
      5n,
      2n,
      [{ key: 1, value: 1n }],
    ])
  })

  it('has metrics for 100 columns outside of lists, and counts the memory of each column', () => {
    const wide = schemaOf({ type: 'list', 'element-id': 999, element: 'int' }, ...Array(101).fill('int'))
    expect(write(wide, [[]]).value_counts.map(({ key }) => key)).toEqual(upTo(101).slice(1))
    expect(new ParquetFile(wide).memoryBytes).toBeGreaterThan(100_000)
    expect(() => new ParquetFile(schemaOf('variant'))).toThrow('type variant')
  })
})

describe('a partition', () => {
  const nested = (type) => schemaOf('int', { type: 'struct', fields: [{ id: 2, name: 'c0', type }] })
  const layoutOf = (type, terms) => ({
    schema: nested(type),
    spec: newSpec(
      nested(type),
      terms.map((term) => `${term}(c1.c0)`),
    ),
  })

  it.each([
    ['timestamptz', 0n, [0, 0, 0, 0]],
    ['timestamptz', -1n, [-1, -1, -1, -1]],
    ['timestamp', -86_400_000_000n, [-1, -1, -1, -24]],
    ['timestamp', 1_709_251_199_999_999n, [54, 649, 19_782, 474_791]],
    ['timestamp', null, [null, null, null, null]],
    ['date', 2 ** 31 - 1, [5_879_610, 70_555_326, 2 ** 31 - 1]],
    ['date', -(2 ** 31), [-5_879_611, -70_555_327, -(2 ** 31)]],
  ])('of the %s %s is %j', (type, value, expected) => {
    const layout = layoutOf(type, ['year', 'months', 'day', 'hour'].slice(0, expected.length))
    expect(Object.values(partitionOf(layout, [7, value === null ? null : [value]]))).toEqual(expected)
  })

  it('is refused where it has no exact value, and null for a dropped field', () => {
    expect(() => partitionOf(layoutOf('timestamp', ['hour']), [0, [2n ** 63n - 1n]])).toThrow('too far')
    expect(() => partitionFieldsOf(layoutOf('date', ['hour']))).toThrow('cannot partition')
    expect(() =>
      partitionFieldsOf({ schema: schemaOf('double'), spec: newSpec(schemaOf('double'), ['c0']) }),
    ).toThrow('cannot partition')
    expect(
      partitionOf(
        { schema: schemaOf('int'), spec: { fields: [{ 'source-id': 0, name: '1.a', transform: 'void' }] } },
        [1],
      ),
    ).toEqual({ _1_x2Ea: null })
  })
})

describe('a manifest', async () => {
  const lake = new FakeLake()
  const sink = await lake.start({
    'iceberg.tables.kafka-column': 'k',
    'iceberg.tables.default-partition-by': 'p,day(k.timestamp)',
  })
  await sink.commit(['😀', '\uffff', null, '😀'].map((p) => ({ p })))
  const [manifest] = lake.manifests()
  const bytes = lake.objects.get(manifest.manifest_path)
  const idsIn = ({ schema }) =>
    JSON.stringify(schema)
      .match(/(?<=-id":)\d+/g)
      .join(' ')

  it('has the ids and the header of the specification', () => {
    const container = decodeContainer(bytes)
    expect(idsIn(container)).toBe(
      '0 1 3 4 2 134 100 101 102 1000 1001 103 104 109 119 120 110 121 122 137 138 139 125 126 127 128 129 130',
    )
    expect(container.header).toMatchObject({
      'format-version': '2',
      content: 'data',
      'schema-id': '0',
      'partition-spec-id': '0',
    })
    expect(container.items.find((entry) => entry.data_file.record_count > 1n)).toMatchObject({
      status: 1,
      sequence_number: null,
      data_file: {
        content: 0,
        file_format: 'PARQUET',
        partition: { p: '😀', k_x2Etimestamp_day: 0 },
        record_count: 2n,
      },
    })
    expect(idsIn(lake.read(lake.head['manifest-list']))).toBe(
      '500 501 502 517 515 516 503 504 505 506 512 513 514 507 508 509 518 510 511 519',
    )
  })

  it('is listed with its counts and the range of its partitions', () => {
    expect(manifest).toMatchObject({
      manifest_length: BigInt(bytes.length),
      added_snapshot_id: BigInt(lake.head['snapshot-id']),
      added_files_count: 3,
      added_rows_count: 4n,
      existing_files_count: 0,
      partitions: [
        {
          contains_null: true,
          contains_nan: false,
          lower_bound: Buffer.from('\uffff'),
          upper_bound: Buffer.from('😀'),
        },
        { contains_null: false, lower_bound: Buffer.alloc(4) },
      ],
    })
  })

  it('is refused if it is damaged', () => {
    expect(() => decodeContainer(Buffer.from('<html>'))).toThrow('not an Avro file')
    expect(() => decodeContainer(bytes.subarray(0, -1))).toThrow('truncated')
    expect(() => decodeContainer(Buffer.from(bytes).fill(0, bytes.length - 16))).toThrow('corrupt')
    expect(() => decodeManifest(bytes, { ...manifest, existing_files_count: 1 })).toThrow('as many files')
  })

  it.each([
    ['deflate', deflateRawSync],
    ['zstandard', zstdCompressSync],
    ['snappy', (data) => Buffer.concat([compressSync(data), Buffer.alloc(4)])],
  ])('list of version 1 is read in %s, with other names and several blocks', async (codec, compress) => {
    const schema = {
      type: 'record',
      name: 'm',
      fields: [{ 'field-id': 504, name: 'added_data_files_count', type: 'int' }],
    }
    const encoder = new avsc.streams.BlockEncoder(schema, {
      codec,
      blockSize: 2,
      codecs: { [codec]: (data, done) => done(null, compress(data)) },
    })
    for (const count of upTo(5)) encoder.write({ added_data_files_count: count })
    expect(decodeManifestList(await buffer(encoder.end()))).toEqual({
      manifests: upTo(5).map((count) => ({
        added_files_count: count,
        content: 0,
        sequence_number: 0n,
        min_sequence_number: 0n,
      })),
      unknownFields: [],
    })
  })
})
