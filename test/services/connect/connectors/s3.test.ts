/** The S3 sink on a store in memory. */

import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { parseConfig, schemas, Timestamp } from '../../../../src/services/connect/api/index.ts'
import { Spool } from '../../../../src/services/connect/connectors/common/spool.ts'
import { s3Sink } from '../../../../src/services/connect/connectors/s3/connector.ts'
import { Segment } from '../../../../src/services/connect/connectors/s3/segment.ts'
import { range, readObjects, s3Cases } from '../../../integration/connectors/s3-suite.ts'
import { TestClock } from '../test-clock.ts'
import { struct } from '../values.ts'
import { FakeS3, s3Error, withBytes } from './fake-servers.ts'
import { at, BASE, MIB, start } from './s3-support.ts'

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

  it("uploads the largest partitions when a task's spool is full", async () => {
    const sink = await start({ 'spool.size.bytes': '48' })
    await sink.put(...[0, 0, 1, 1, 1, 2].map((partition, offset) => at(offset, { partition })))
    expect(sink.segments()).toEqual([])
    await sink.put(at(6, { partition: 2 }))
    expect(sink.segments()).toEqual(['234'])
  })

  it('uploads early, and says so, if the disk is full', async () => {
    using _full = vi.spyOn(Spool.prototype, 'append').mockRejectedValue(new Error('ENOSPC'))
    const sink = await start({ 'format.class': 'ByteArrayFormat' })
    await sink.put(at(0, { value: Buffer.alloc(8 * MIB) }))
    expect([sink.store.objects.size, await sink.committable()]).toEqual([1, [1]])
    expect(sink.warnings.get('spool')).toContain('TMPDIR cannot hold them: ENOSPC')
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
    expect([...sink.paused]).toEqual(['t-0'])
    await sink.put()
    expect(decisions).toEqual([
      { topic: 't', partition: 0, offset: 4, metadata: `sluice-s3 end=7 clock=${sink.clock.wallMs()}` },
    ])
    expect([sink.segments(), await sink.committable(), requestCommit.mock.calls.length]).toEqual([
      ['46'],
      [7],
      1,
    ])
    expect([...sink.paused]).toEqual([])
  })

  it('ignores a batch that is delivered again, and uploads only the objects that are missing', async () => {
    const sink = await start({
      'flush.size': '2',
      'partitioner.class': 'FieldPartitioner',
      'partition.field.name': 'n',
    })
    sink.store.intercept = () => (sink.store.objects.size === 1 ? s3Error(503, 'SlowDown') : undefined)
    await expect(sink.putRetrying(at(0), at(1))).rejects.toMatchObject({ blame: 'transient' })
    sink.store.intercept = () => undefined
    sink.store.requests.length = 0
    await sink.put(at(0), at(1))
    expect([sink.segments(), sink.methods(), await sink.committable()]).toEqual([['0', '1'], 'PUT', [2]])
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

describe('existing objects', () => {
  it('stay on a store that ignores If-None-Match, and the other partitions continue', async () => {
    const sink = await start({ 'flush.size': '1' })
    sink.store.honorsConditions = false
    await sink.put(at(0))
    await sink.deleteTopic('t')
    await sink.put(at(0, { value: { n: 5 } }), at(1), at(7, { partition: 1 }))
    expect([sink.segments(), sink.halts.length]).toEqual([['0', '7'], 1])
    expect(await sink.commit()).toEqual([{ topic: 't', partition: 1, offset: 8 }])
  })

  it('stay when the log is truncated, and so do the buffered records', async () => {
    const sink = await start({ 'flush.size': '3' })
    await sink.put(...range(0, 5).map((offset) => at(offset)))
    await sink.put(...[4, 5, 6].map((offset) => at(offset, { value: { n: 9 } })))
    expect([sink.segments(), sink.halts]).toEqual([['012', '34', '999'], []])
    await sink.put(...[3, 4, 5].map((offset) => at(offset)))
    expect([sink.segments(), sink.halts.length]).toEqual([['012', '34', '999'], 1])
  })

  it('stay if the topic is deleted during their replay', async () => {
    const crashed = await start({ 'flush.size': '2' })
    await crashed.put(at(0), at(1))
    const sink = await start({}, { store: crashed.store, committed: crashed.committed })
    await sink.put(at(0))
    await sink.deleteTopic('t')
    expect(sink.segments()).toEqual(['01'])
  })

  it("halt nothing if they are a new owner's", async () => {
    const owner = await start({ 'flush.size': '1' })
    await owner.put(at(0))
    const former = await start({ 'flush.size': '1' }, { store: owner.store })
    vi.spyOn(former.context, 'commit').mockResolvedValue(false)
    await former.put(at(0))
    expect(former.halts).toEqual([])
  })

  it('include no upload whose response was lost', async () => {
    const sink = await start({ 'flush.size': '1' })
    sink.store.intercept = (request) => {
      if (sink.methods() !== 'HEAD PUT') return undefined
      return sink.store.respond(request).then(() => expect.unreachable('reset'))
    }
    await sink.putRetrying(at(0))
    expect([sink.methods(), sink.segments(), sink.halts]).toEqual(['HEAD PUT PUT', ['0'], []])
  })
})

it('halts a partition at a bad record, and uploads the records before it', async () => {
  const sink = await start()
  await sink.put(at(0), at(1, { value: null }), at(2), at(3, { partition: 1 }))
  expect([sink.segments(), await sink.committable()]).toEqual([['0'], [1, 3]])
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
    expect(await (await start(configs)).haltAt(at(0, record))).toMatchObject({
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
    expect(requests[1].headers).toMatchObject({
      'x-amz-server-side-encryption': 'aws:kms',
      'x-amz-server-side-encryption-aws-kms-key-id': 'k',
      'x-amz-acl': 'private',
    })
  })

  it('are aborted if their completion fails behind a status of 200', async () => {
    const sink = await start(bytes)
    sink.store.intercept = ({ method, body }) =>
      method === 'POST' && body ? s3Error(200, 'InternalError') : undefined
    await expect(sink.putRetrying(at(0, { value: Buffer.alloc(5 * MIB) }))).rejects.toMatchObject({
      blame: 'transient',
    })
    await vi.waitFor(() => expect([sink.store.uploads.size, sink.store.objects.size]).toEqual([0, 0]))
  })

  it('repeat only the part that failed, and give a larger one more time', async () => {
    const sink = await start(bytes)
    const failures = [s3Error(503, 'SlowDown'), s3Error(400, 'BadDigest')]
    sink.store.intercept = ({ url }) => (url.includes('partNumber=2') ? failures.pop() : undefined)
    await sink.putRetrying(at(0, { value: Buffer.alloc(5 * MIB) }))
    expect([sink.methods(), sink.clock.nowMs]).toEqual(['HEAD POST PUT PUT PUT PUT POST', 600])
    expect(sink.store.requests.slice(2, 4)).toMatchObject([
      { silenceMs: 30_000, timeoutMs: 223_840 },
      { silenceMs: 30_000, timeoutMs: 60_001 },
    ])
  })

  it.each([
    ['HTTP 500', 5, () => ({ status: 500 })],
    ['HTTP 429', 5, () => ({ status: 429 })],
    ['RequestTimeout No.', 5, () => s3Error(400, 'RequestTimeout')],
    ['reset', 5, () => expect.unreachable('reset')],
    ['NoSuchUpload', 1, () => s3Error(404, 'NoSuchUpload')],
  ])('are left to the worker after %s, in %i attempts', async (message, attempts, respond) => {
    const sink = await start({ 'flush.size': '1' }, { toleratesErrors: true })
    sink.store.intercept = ({ method }) => (method === 'PUT' ? respond() : undefined)
    await expect(sink.putRetrying(at(0))).rejects.toMatchObject({
      blame: 'transient',
      message: expect.stringContaining(message),
    })
    expect(sink.store.requests).toHaveLength(1 + attempts)
  })

  const PAGE = { body: '<html>Welcome</html>', headers: { etag: '"page"' } }
  it.each([
    ['HTTP 300', 1, () => ({ status: 300 })],
    ['NotImplemented', 1, () => s3Error(501, 'NotImplemented')],
    ['certificate', 1, () => expect.unreachable('self-signed certificate')],
    ['not from S3', 1, () => ({})],
    ...[1, 2, 3, 5].map((count) => ['not from S3', count, () => PAGE]),
  ])(
    'halt their partition, and blame no record, after %s for request %i',
    async (message, count, respond) => {
      const sink = await start(bytes, { toleratesErrors: true })
      sink.store.intercept = () => (sink.store.requests.length === count ? respond() : undefined)
      const error = await sink.haltAt(at(0, { value: Buffer.alloc(5 * MIB) }))
      expect(error).toMatchObject({ blame: 'setup', message: expect.stringContaining(message) })
      expect([sink.errors, await sink.committable()]).toEqual([[], []])
    },
  )

  const validate = (configs, request) =>
    s3Sink.validate(parseConfig(s3Sink.config, { ...new FakeS3().config, ...BASE, ...configs }), {
      clock: new TestClock(),
      http: withBytes(request),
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

  it('need a store that responds like S3', async () => {
    expect(await validate({}, new FakeS3().http.request)).toEqual({})
    expect(await validate({}, async () => ({ status: 200, ...PAGE }))).toEqual({
      's3.bucket.name': expect.stringContaining('not from S3'),
    })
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
