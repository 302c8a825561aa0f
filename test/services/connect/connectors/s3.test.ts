/** The S3 sink on a store in memory. */

import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import avsc from 'avsc'
import { parquetMetadata, parquetReadObjects } from 'hyparquet'
import { uncompressSync } from 'snappy'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import {
  Decimal,
  parseConfig,
  schemas,
  Timestamp,
  testSink,
} from '../../../../src/services/connect/api/index.ts'
import { s3Sink } from '../../../../src/services/connect/connectors/s3/connector.ts'
import { Segment } from '../../../../src/services/connect/connectors/s3/segment.ts'
import { Spool } from '../../../../src/services/connect/connectors/s3/spool.ts'
import { range, readObjects, s3Cases } from '../../../integration/connectors/s3-suite.ts'
import { TestClock } from '../test-clock.ts'
import { struct } from '../values.ts'
import { FakeS3, s3Error } from './fake-servers.ts'

const MIB = 2 ** 20
const at = (offset, more = {}) => ({ topic: 't', offset, value: { n: offset }, ...more })
const BASE = { 'format.class': 'JsonFormat', 'flush.size': '100', 'filename.offset.zero.pad.width': '0' }

async function start(configs = {}, { store = new FakeS3(), clock = new TestClock(), ...options } = {}) {
  // The harness passes the task's context to the connector, where a test can make its commits fail.
  let context = null
  const connector = { ...s3Sink, startTask: (config, own) => s3Sink.startTask(config, (context = own)) }
  const sink = await testSink(
    connector,
    { ...store.config, ...BASE, ...configs },
    { http: store.http, clock, ...options },
  )
  onTestFinished(sink.stop)
  return {
    ...sink,
    store,
    clock,
    context,
    put: (...records) => sink.put(records),
    /** The records of each object, in the order of the uploads. */
    segments: () =>
      [...store.objects.values()].map((bytes) =>
        String(bytes)
          .match(/(?<="n":)\d+/g)
          .join(''),
      ),
    committable: async () => (await sink.commit()).map(({ offset }) => offset),
  }
}

describe('as against a real store', () => {
  const store = new FakeS3()
  s3Cases(() => store)
})

describe('rotation', () => {
  it.each([
    [{}, 600_000],
    [{ 'rotate.max.age.ms': '5000' }, 5_000],
    [{ 'rotate.interval.ms': '700000' }, 700_000],
    [{ 'rotate.interval.ms': '0', 'rotate.schedule.interval.ms': '0' }, 600_000],
    [{ 'rotate.schedule.interval.ms': '3600000', timezone: 'Asia/Kolkata' }, 1_800_000],
    [{ 'rotate.schedule.interval.ms': '50400000', timezone: 'America/Lima' }, 5 * 3_600_000],
    [
      { 'rotate.max.age.ms': '-1', 'partitioner.class': 'DailyPartitioner', timezone: 'Europe/Berlin' },
      23 * 3_600_000,
    ],
    [
      { 'rotate.max.age.ms': '0', 'partitioner.class': 'HourlyPartitioner', 'timestamp.extractor': 'Record' },
      Infinity,
    ],
  ])('with %j uploads a quiet partition after %d ms', async (configs, dueMs) => {
    const sink = await start(configs)
    await sink.put(at(0))
    sink.clock.nowMs = Math.min(dueMs, 1e9) - 1
    await sink.put(at(1))
    expect([sink.segments(), await sink.committable()]).toEqual([[], [0]])
    sink.clock.nowMs++
    await sink.put()
    expect([sink.segments(), await sink.committable()]).toEqual(
      dueMs === Infinity ? [[], [0]] : [['01'], [2]],
    )
  })

  it.each([
    [{ 'flush.size': '2' }, ['01', '23']],
    [{ 'rotate.size.bytes': '24' }, ['012']],
    [{ 'timestamp.extractor': 'Record', 'rotate.interval.ms': '2000' }, ['01', '23']],
    [{ 'timestamp.extractor': 'Record', 'rotate.interval.ms': '0' }, []],
    [{ 'rotate.interval.ms': '2000' }, []],
  ])('with %j divides five records, a second apart, into %j', async (configs, segments) => {
    const sink = await start(configs)
    await sink.put(...range(0, 5).map((offset) => at(offset, { timestampMs: offset * 1_000 })))
    expect(sink.segments()).toEqual(segments)
  })

  it('uploads when a partition has 1,000 open objects', async () => {
    const sink = await start({
      'flush.size': '5000',
      'partitioner.class': 'FieldPartitioner',
      'partition.field.name': 'n',
    })
    const commit = vi.spyOn(sink.context, 'commit').mockResolvedValue(false)
    await sink.put(...range(0, 1_001).map((offset) => at(offset)))
    expect(commit.mock.calls[0][0][0].metadata).toContain('end=1000 ')
  })

  it('moves the buffers to disk only above 8 MiB, and frees them when their partition is closed or uploaded', async () => {
    const spill = vi.spyOn(Segment.prototype, 'spill')
    const discard = vi.spyOn(Segment.prototype, 'discard')
    onTestFinished(() => vi.restoreAllMocks())
    const sink = await start({ 'format.class': 'ByteArrayFormat', 'flush.size': '3' })
    const half = Buffer.alloc(4 * MIB - 129)
    await sink.put(at(0, { value: half }), at(0, { value: half, partition: 1 }))
    expect(spill).toHaveBeenCalledTimes(0)
    await sink.put(at(1, { value: Buffer.from('b') }))
    await sink.put(at(2, { value: Buffer.from('c') }))
    expect([
      spill.mock.calls.length,
      discard.mock.calls.length,
      String([...sink.store.objects.values()][0].subarray(-5)),
    ]).toEqual([2, 1, '\nb\nc\n'])
    await sink.close([{ topic: 't', partition: 1 }])
    await sink.put(at(3, { value: half }))
    expect(discard).toHaveBeenCalledTimes(2)
    await sink.stop()
    expect(discard).toHaveBeenCalledTimes(3)
  })
})

it('spools to a file without a name, so that a crash leaves nothing behind', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'spool-'))
  vi.stubEnv('TMPDIR', directory)
  onTestFinished(() => {
    vi.unstubAllEnvs()
    rmSync(directory, { recursive: true })
  })
  const spool = new Spool()
  const extents = [await spool.append(Buffer.from('ab')), await spool.append(Buffer.from('c'))]
  expect([readdirSync(directory), String(await spool.read(extents[1]))]).toEqual([[], 'c'])
  await expect(spool.read({ position: 2, length: 2 })).rejects.toThrow('was truncated')
  await spool.close()
  await expect(spool.read(extents[0])).rejects.toThrow('closed')
})

describe('exactly once', () => {
  it('commits its decision before it uploads, and uploads nothing while that commit fails', async () => {
    const sink = await start({ 'flush.size': '2' })
    vi.spyOn(sink.context, 'commit').mockResolvedValueOnce(false)
    const requestCommit = vi.spyOn(sink.context, 'requestCommit')
    await sink.put(at(4), at(6), at(7))
    expect([sink.segments(), await sink.committable()]).toEqual([[], []])

    const decisions = []
    sink.store.intercept = () => void decisions.push(...sink.committed.values())
    await sink.put()
    expect(decisions).toEqual([
      { topic: 't', partition: 0, offset: 4, metadata: `sluice-s3 end=7 clock=${sink.clock.wallMs()}` },
    ])
    expect([sink.segments(), await sink.committable(), requestCommit.mock.calls.length]).toEqual([
      ['46'],
      [7],
      1,
    ])
  })

  it('ignores a batch that is delivered again, and uploads only the objects that are missing', async () => {
    const sink = await start({
      'flush.size': '2',
      'partitioner.class': 'FieldPartitioner',
      'partition.field.name': 'n',
    })
    sink.store.intercept = () => (sink.store.requests.length === 2 ? s3Error(503, 'SlowDown') : undefined)
    await expect(sink.put(at(0), at(1))).rejects.toMatchObject({ name: 'RetriableError' })
    await sink.put(at(0), at(1))
    expect([sink.segments(), sink.store.requests.length, await sink.committable()]).toEqual([
      ['0', '1'],
      3,
      [2],
    ])
  })

  const decided = (end) =>
    new Map([['t-0', { topic: 't', partition: 0, offset: 0, metadata: `sluice-s3 end=${end} clock=0` }]])

  it('replays a decided segment, whatever the limits and the clock say now', async () => {
    const sink = await start(
      { 'flush.size': '2', 'rotate.interval.ms': '1', 'timestamp.extractor': 'Record' },
      { committed: decided(4) },
    )
    for (const offset of range(0, 4)) {
      expect([sink.segments(), await sink.committable()]).toEqual([[], []])
      sink.clock.nowMs += 1_000
      await sink.put(at(offset))
    }
    expect([sink.segments(), await sink.committable()]).toEqual([['0123'], [4]])
  })

  it('ends a replayed segment whose last records are gone or skipped', async () => {
    const compacted = await start({}, { committed: decided(3) })
    await compacted.put(at(0), at(3))
    expect([compacted.segments(), await compacted.committable()]).toEqual([['0'], [3]])

    const skipping = await start({ 'behavior.on.null.values': 'ignore' }, { committed: decided(2) })
    await skipping.put(at(0), at(1, { value: null }))
    expect(await skipping.committable()).toEqual([])
    await skipping.put()
    expect([skipping.segments(), await skipping.committable()]).toEqual([['0'], [2]])
  })
})

describe('names', () => {
  const byField = { 'partitioner.class': 'FieldPartitioner', 'partition.field.name': 'f' }
  const byTime = {
    'partitioner.class': 'HourlyPartitioner',
    'timestamp.extractor': 'RecordField',
    'timestamp.field': 'a.at',
  }
  const timed = (time) => ({ value: { a: new Map([['at', time]]) } })
  const EPOCH_DAY = 'topics/t/year=1970/month=01/day=01'

  it.each([
    [
      { 'topics.dir': '', 'directory.delim': '_', 'file.delim': '-', 'filename.offset.zero.pad.width': '3' },
      { partition: 2 },
      't_partition=2_t-2-007.json',
    ],
    [
      { ...byField, 'partition.field.name': 'f,g' },
      { value: { f: 'a/%\\\n?', g: true } },
      'topics/t/f=a%2F%25%5C%0A?/g=true/t+0+7.json',
    ],
    [byTime, timed(3_600_000), `${EPOCH_DAY}/hour=01/t+0+7.json`],
    [byTime, timed(7_199_999n), `${EPOCH_DAY}/hour=01/t+0+7.json`],
    [byTime, timed(new Timestamp(0n)), `${EPOCH_DAY}/hour=00/t+0+7.json`],
    [byTime, timed('1970-01-01T05:00:00+02:00'), `${EPOCH_DAY}/hour=03/t+0+7.json`],
    [
      {
        ...byTime,
        'partitioner.class': 'TimeBasedPartitioner',
        'partition.duration.ms': '900000',
        'path.format': "HH'h'/mm",
        timezone: 'Asia/Kolkata',
      },
      timed(1_000_000),
      'topics/t/05h/45/t+0+7.json',
    ],
  ])('with %j are like $2', async (configs, record, key) => {
    const sink = await start({ 'flush.size': '1', ...configs })
    await sink.put(at(7, record))
    expect([...sink.store.objects.keys()]).toEqual([key])
  })

  it('follow the time of each record', async () => {
    const sink = await start({ ...byTime, 'timestamp.extractor': 'Record', 'flush.size': '3' })
    await sink.put(...[0, 3_600_000, 1].map((timestampMs, offset) => at(offset, { timestampMs })))
    expect(Object.values(await readObjects(sink.store, 't'))).toEqual([[0, 2], [1]])
  })

  it.each([
    [byField, { value: { f: null } }, 'must be a string, an integer or a boolean'],
    [byField, { value: { f: `${'é'.repeat(492)}x` } }, 'longer than 1000 bytes'],
    [{}, { topic: '..' }, '. or .. as a directory'],
    [byTime, timed('1970-01-01T05:00:00'), 'Field a.at must be a timestamp'],
    [byTime, timed(253_402_300_800_000), 'Field a.at must be a timestamp'],
    [{ 'timestamp.extractor': 'Record' }, { timestampMs: Number.NaN }, 'no valid timestamp'],
    [{ 'format.class': 'ByteArrayFormat' }, {}, 'needs ByteArrayConverter'],
    [{ 'format.class': 'AvroFormat' }, {}, 'need a schema'],
    [{ 'format.class': 'AvroFormat' }, { value: null }, 'is a tombstone'],
    [{ 'format.class': 'ParquetFormat' }, { valueSchema: schemas.int8() }, 'needs structs'],
    [
      { 'format.class': 'ParquetFormat' },
      { valueSchema: struct({ n: struct({}) }) },
      'a struct without fields',
    ],
  ])('with %j cannot be given to a record: $2', async (configs, record, message) => {
    await expect((await start(configs)).put(at(0, record))).rejects.toMatchObject({
      name: 'DataError',
      message: expect.stringContaining(message),
    })
  })
})

describe('uploads', () => {
  const bytes = { 'format.class': 'ByteArrayFormat', 'flush.size': '1' }

  it.each([
    [5 * MIB, [5 * MIB]],
    [10 * MIB, [5 * MIB, 5 * MIB]],
    [5 * MIB + 1, [5 * MIB, 1]],
  ])('send %i bytes in parts of %j, and the headers of the object first', async (size, parts) => {
    const sink = await start({
      ...bytes,
      's3.ssea.name': 'aws:kms',
      's3.sse.kms.key.id': 'k',
      's3.acl.canned': 'private',
    })
    await sink.put(at(0, { value: Buffer.alloc(size - 1) }))
    const { requests, objects } = sink.store
    expect([
      requests.filter(({ method }) => method === 'PUT').map(({ body }) => body.length),
      objects.size,
    ]).toEqual([parts, 1])
    expect(requests[0].headers).toMatchObject({
      'x-amz-server-side-encryption': 'aws:kms',
      'x-amz-server-side-encryption-aws-kms-key-id': 'k',
      'x-amz-acl': 'private',
    })
  })

  it('are aborted if their completion fails behind a status of 200', async () => {
    const sink = await start(bytes)
    sink.store.intercept = ({ method, body }) =>
      method === 'POST' && body ? s3Error(200, 'InternalError') : undefined
    await expect(sink.put(at(0, { value: Buffer.alloc(5 * MIB) }))).rejects.toMatchObject({
      name: 'RetriableError',
    })
    await vi.waitFor(() => expect([sink.store.uploads.size, sink.store.objects.size]).toEqual([0, 0]))
  })

  it.each([
    [() => ({ status: 500 }), 'RetriableError', 'HTTP 500'],
    [() => ({ status: 429 }), 'RetriableError', 'HTTP 429'],
    [() => s3Error(400, 'RequestTimeout'), 'RetriableError', 'RequestTimeout No.'],
    [() => ({ status: 300 }), 'Error', 'HTTP 300'],
    [() => expect.unreachable('reset'), 'RetriableError', 'reset'],
    [() => expect.unreachable('self-signed certificate'), 'Error', 'certificate'],
  ])('fail with a $1 after $2', async (intercept, name, message) => {
    const sink = await start({ 'flush.size': '1' }, { toleratesErrors: true })
    sink.store.intercept = intercept
    await expect(sink.put(at(0))).rejects.toMatchObject({ name, message: expect.stringContaining(message) })
  })

  const validate = (configs, request) =>
    s3Sink.validate(parseConfig(s3Sink.config, { ...new FakeS3().config, ...BASE, ...configs }), {
      http: { request },
    })

  it.each([
    [{ 'store.url': '' }, 'https://lake.s3.us-east-1.amazonaws.com/'],
    [
      { 'store.url': '', 's3.bucket.name': 'a.b', 's3.region': 'cn-north-1' },
      'https://s3.cn-north-1.amazonaws.com.cn/a.b/',
    ],
    [{ 'store.url': 'http://store/base/' }, 'http://store/base/lake/'],
    [{ 's3.path.style.access.enabled': 'false' }, 'http://lake.store:8333/'],
  ])('with %j go to %s, whose list need not be readable', async (configs, url) => {
    const request = vi.fn(async () => s3Error(403, 'AccessDenied'))
    expect([await validate(configs, request), request.mock.calls[0][0].url.split('?')[0]]).toEqual([{}, url])
  })

  it("are signed with the worker's variables if the config has no keys, and need a bucket that exists", async () => {
    onTestFinished(() => vi.unstubAllEnvs())
    for (const [name, value] of Object.entries({
      ACCESS_KEY_ID: 'env',
      SECRET_ACCESS_KEY: 's',
      SESSION_TOKEN: 'token',
    }))
      vi.stubEnv(`AWS_${name}`, value)
    const request = vi.fn(async () => s3Error(404, 'NoSuchBucket'))
    expect(await validate({ 'aws.access.key.id': '', 'aws.secret.access.key': '' }, request)).toEqual({
      's3.bucket.name': expect.stringContaining('NoSuchBucket'),
    })
    expect(request.mock.calls[0][0].headers).toMatchObject({
      authorization: expect.stringContaining('Credential=env/'),
      'x-amz-security-token': 'token',
    })
  })
})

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
    [schemas.decimal(1, { precision: 2 }), Decimal.from('1.5'), 'INT32 DECIMAL 2 1', 1.5],
    [schemas.decimal(-2, { precision: 1 }), Decimal.from('5e2'), 'INT32 DECIMAL 3 0', 500],
    [schemas.decimal(1), Decimal.from('1.5'), 'FIXED_LEN_BYTE_ARRAY DECIMAL 38 1', 1.5],
    [schemas.decimal(2, { precision: 9 }), Decimal.from('0.00'), 'INT32 DECIMAL 9 2', 0],
    [schemas.decimal(2, { precision: 18 }), Decimal.from('0.00'), 'INT64 DECIMAL 18 2', 0],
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
    [schemas.int8(), 128, 'does not fit in int8'],
    [schemas.string(), null, 'is null'],
    [schemas.float64(), '1', 'Expected float64'],
    [schemas.bytes(), 'a', 'Expected bytes'],
    [schemas.array(schemas.int8()), 1, 'Expected array'],
    [struct({ a: schemas.int8() }), [], 'Expected struct'],
  ])('refuse a Parquet value on arrival, and name its field: $2', async (schema, c, message) => {
    await expect(write(PARQUET, struct({ c: schema }), { c })).rejects.toThrow(
      new RegExp(`^Field "c": .*${message}`),
    )
  })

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
