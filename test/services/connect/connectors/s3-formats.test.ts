/** The S3 sink's file formats. */

import { randomBytes } from 'node:crypto'
import avsc from 'avsc'
import { parquetMetadata, parquetReadObjects } from 'hyparquet'
import { uncompressSync } from 'snappy'
import { describe, expect, it } from 'vitest'
import { Decimal, schemas, Timestamp } from '../../../../src/services/connect/api/index.ts'
import { range } from '../../../integration/connectors/s3-suite.ts'
import { struct } from '../values.ts'
import { at, MIB, start } from './s3-support.ts'

describe('formats', () => {
  async function write(configs, valueSchema, ...values) {
    const sink = await start({ 'flush.size': `${values.length}`, ...configs })
    await sink.put(...values.map((value, offset) => at(offset, { value, valueSchema })))
    return [...sink.store.objects][0]
  }
  const PARQUET = { 'format.class': 'ParquetFormat' }
  const fileOf = (bytes) => new Uint8Array(bytes).buffer

  it.each([
    ['BASE64', '{"d":"Dw==","s":null}\n'],
    ['NUMERIC', '{"d":1.5,"s":null}\n'],
  ])('write JSON with %s decimals, and nulls in place of defaults', async (format, line) => {
    const schema = struct({ d: schemas.decimal(1), s: schemas.string({ optional: true, defaultValue: 'x' }) })
    expect(
      String(
        (await write({ 'json.decimal.format': format }, schema, { d: Decimal.from('1.5'), s: null }))[1],
      ),
    ).toBe(line)
  })

  it.each(['deflate', 'snappy'])('write Avro blocks with %s', async (codec) => {
    const values = range(0, 64).map((n) => ({ n }))
    const [, bytes] = await write(
      { 'format.class': 'AvroFormat', 'avro.codec': codec },
      struct({ n: schemas.int32() }),
      ...values,
    )
    const codecs = {
      ...avsc.streams.BlockDecoder.defaultCodecs(),
      snappy: (block, done) => done(null, uncompressSync(block.subarray(0, -4))),
    }
    expect(await new avsc.streams.BlockDecoder({ codecs }).end(bytes).toArray()).toEqual(values)
  })

  it.each([
    [schemas.int8(), -128, 'INT32 INT_8', -128],
    [schemas.int64(), 2n ** 63n - 1n, 'INT64', 2n ** 63n - 1n],
    [schemas.float32(), 0.5, 'FLOAT', 0.5],
    [schemas.boolean(), true, 'BOOLEAN', true],
    [schemas.bytes(), Buffer.from('a'), 'BYTE_ARRAY', 'a'],
    [schemas.string({ optional: true }), null, 'BYTE_ARRAY UTF8', null],
    [schemas.decimal(1, { precision: 2 }), Decimal.from('1.5'), 'FIXED_LEN_BYTE_ARRAY DECIMAL 2 1', 1.5],
    [schemas.decimal(-2, { precision: 1 }), Decimal.from('5e2'), 'FIXED_LEN_BYTE_ARRAY DECIMAL 3 0', 500],
    [schemas.decimal(1), Decimal.from('1.5'), 'FIXED_LEN_BYTE_ARRAY DECIMAL 38 1', 1.5],
    [schemas.decimal(2, { precision: 9 }), Decimal.from('0.00'), 'FIXED_LEN_BYTE_ARRAY DECIMAL 9 2', 0],
    [schemas.decimal(2, { precision: 18 }), Decimal.from('0.00'), 'FIXED_LEN_BYTE_ARRAY DECIMAL 18 2', 0],
    [schemas.decimal(2, { precision: 76 }), Decimal.from('0.00'), 'FIXED_LEN_BYTE_ARRAY DECIMAL 76 2', 0],
    [schemas.decimal(2, { precision: 77 }), Decimal.from('-1.5'), 'BYTE_ARRAY UTF8', '-1.50'],
    [schemas.date(), new Timestamp(86_400_000_000_000n), 'INT32 DATE', new Date(86_400_000)],
    [schemas.time(), new Timestamp(5_000_000n), 'INT32 TIME_MILLIS', 5],
    [schemas.time('micros'), new Timestamp(5_000n), 'INT64 TIME_MICROS', 5n],
    [schemas.timestamp(), new Timestamp(5_000_000n), 'INT64 TIMESTAMP_MILLIS', new Date(5)],
    [schemas.timestamp('nanos'), new Timestamp(5_000_000n), 'INT64', new Date(5)],
    [schemas.array(struct({ a: schemas.int16() })), [{ a: 1 }], 'LIST', [{ a: 1 }]],
    [schemas.map(schemas.string({ optional: true }), schemas.int32()), new Map([['a', 1]]), 'MAP', { a: 1 }],
  ])('write a Parquet column of $2', async (schema, c, type, read) => {
    const [key, bytes] = await write({ ...PARQUET, 'parquet.codec': 'none' }, struct({ c: schema }), { c })
    const column = parquetMetadata(fileOf(bytes)).schema[1]
    expect(
      [column.type, column.converted_type, column.precision, column.scale]
        .filter((one) => one !== undefined)
        .join(' '),
    ).toBe(type)
    expect([key.split('+').at(-1), await parquetReadObjects({ file: fileOf(bytes) })]).toEqual([
      '0.parquet',
      [{ c: read }],
    ])
  })

  it.each([
    [schemas.decimal(1, { precision: 2 }), Decimal.from('10.5'), 'more than 2 digits'],
    [schemas.time(), new Timestamp(86_400_000_000_000n), 'before 24:00'],
    [schemas.time(), new Timestamp(-1_000_000n), 'at least 00:00'],
    [schemas.int8(), 128, 'does not fit in int8'],
    [schemas.string(), null, 'is null'],
    [schemas.float64(), '1', 'Expected float64'],
    [schemas.bytes(), 'a', 'Expected bytes'],
    [schemas.array(schemas.int8()), 1, 'Expected array'],
    [struct({ a: schemas.int8() }), [], 'Expected struct'],
  ])('refuse a Parquet value on arrival, and name its field: $2', async (schema, c, message) => {
    const error = await (await start(PARQUET)).haltAt(
      at(0, { valueSchema: struct({ c: schema }), value: { c } }),
    )
    expect(error).toMatchObject({
      name: 'DataError',
      message: expect.stringMatching(`^Field "c": .*${message}`),
    })
  })

  it.each([
    [schemas.decimal(-2, { precision: 1 }), '500', [0x01, 0xf4], { precision: 3, scale: 0 }],
    [schemas.decimal(3, { precision: 1 }), '0.005', [5], { precision: 3, scale: 3 }],
  ])(
    'give an Avro decimal such as $1 a scale between 0 and its precision',
    async (schema, text, unscaled, type) => {
      const [, bytes] = await write({ 'format.class': 'AvroFormat' }, struct({ c: schema }), {
        c: Decimal.from(text),
      })
      expect(await new avsc.streams.BlockDecoder().end(bytes).toArray()).toEqual([
        { c: Buffer.from(unscaled) },
      ])
      expect(String(bytes)).toContain(`"scale":${type.scale},"precision":${type.precision},`)
    },
  )

  it('keep the sign of a zero among repeated floats in Parquet', async () => {
    const values = range(0, 100).map((n) => ({ c: n % 2 ? -0 : 0 }))
    const [, bytes] = await write(PARQUET, struct({ c: schemas.float64() }), ...values)
    expect(await parquetReadObjects({ file: fileOf(bytes) })).toEqual(values)
  })

  it('write Parquet in row groups of 2 MiB', async () => {
    const values = range(0, 4).map(() => ({ c: randomBytes(MIB / 2).toString('hex') }))
    const [, bytes] = await write(PARQUET, struct({ c: schemas.string() }), ...values)
    expect(parquetMetadata(fileOf(bytes)).row_groups.map(({ num_rows }) => num_rows)).toEqual([2n, 2n])
    expect(await parquetReadObjects({ file: fileOf(bytes) })).toEqual(values)
  })
})
