/** The S3 sink against a real store, and against the fake that the quick tests use. `test/interop/scenarios/sinks.ts` has other tools read its Avro and Parquet files. */

import { randomBytes } from 'node:crypto'
import { gunzipSync } from 'node:zlib'
import avsc from 'avsc'
import { parquetReadObjects } from 'hyparquet'
import { expect, it } from 'vitest'
import { nodeHttpClient } from '../../../src/runtime/node/http/client.ts'
import { schemas, testSink } from '../../../src/services/connect/api/index.ts'
import { s3Sink } from '../../../src/services/connect/connectors/s3/connector.ts'
import { withBytes } from '../../services/connect/connectors/fake-servers.ts'
import { TestClock } from '../../services/connect/test-clock.ts'
import { struct } from '../../services/connect/values.ts'

export const JSON_FORMAT = { 'format.class': 'io.confluent.connect.s3.format.json.JsonFormat' }
export const range = (start: number, end: number) =>
  Array.from({ length: end - start }, (_, index) => start + index)
const numbered = (topic: string, start: number, end: number) =>
  range(start, end).map((n) => ({ topic, offset: n, value: { n } }))

/** The field n of each object's records, by the key after the topic's directory. */
export async function readObjects(store, topic: string) {
  const prefix = `topics/${topic}/`
  const entries = (await store.list(prefix)).map(async (key) => {
    const bytes = await store.read(key)
    const lines = String(key.endsWith('.gz') ? gunzipSync(bytes) : bytes)
      .trimEnd()
      .split('\n')
    return [key.slice(prefix.length), lines.map((line) => JSON.parse(line).n)]
  })
  return Object.fromEntries(await Promise.all(entries))
}

export function s3Cases(server) {
  const sink = (configs, options = {}) =>
    testSink(s3Sink, { ...server().config, ...JSON_FORMAT, ...configs }, { http: server().http, ...options })
  const contents = (topic: string) => readObjects(server(), topic)

  it('names objects as Confluent does, and commits only what it has uploaded', async () => {
    await using writer = await sink(
      { 'flush.size': '2', 's3.compression.type': 'gzip' },
      { toleratesErrors: true },
    )
    await writer.put([{ topic: 'plain', offset: 0, value: null }, ...numbered('plain', 1, 6)])
    expect(await contents('plain')).toEqual({
      'partition=0/plain+0+0000000001.json.gz': [1, 2],
      'partition=0/plain+0+0000000003.json.gz': [3, 4],
    })
    expect(await writer.commit()).toEqual([{ topic: 'plain', partition: 0, offset: 5 }])
    expect(writer.errors.map(({ record }) => record.offset)).toEqual([0])
  })

  it('flushes a quiet topic, and after a crash rewrites the same object although the minute has changed', async () => {
    const configs = {
      'flush.size': '100',
      'partitioner.class': 'TimeBasedPartitioner',
      'partition.duration.ms': '60000',
      'path.format': 'mm',
    }
    // The store refuses a signature that is 15 minutes off.
    const clock = new TestClock()
    clock.epochMs = Math.ceil(Date.now() / 60_000) * 60_000 - 2_000
    const minute = () => new Date(clock.wallMs()).toISOString().slice(14, 16)
    const before = minute()
    await using crashed = await sink({ ...configs, 'rotate.schedule.interval.ms': '1000' }, { clock })
    await crashed.put(numbered('minutes', 0, 3))
    clock.nowMs = 1_000
    await crashed.put([])
    clock.nowMs = 3_000
    const after = minute()
    await using restarted = await sink(configs, { clock, committed: crashed.committed })
    await restarted.put(numbered('minutes', 0, 2))
    expect(await restarted.commit()).toEqual([])
    await restarted.put(numbered('minutes', 2, 5))
    clock.nowMs = 62_000
    await restarted.put([])
    expect(await contents('minutes')).toEqual({
      [`${before}/minutes+0+0000000000.json`]: [0, 1, 2],
      [`${after}/minutes+0+0000000003.json`]: [3, 4],
    })
  })

  it.each([
    ['readable', 10],
    ['write-only', 10],
    ['write-only', 3_000_000],
  ])(
    'keeps the archive of a recreated topic in a %s bucket, with records of %i bytes',
    async (rights, size) => {
      const topic = `${rights}-${size}`
      const direct = server().http ?? nodeHttpClient
      const request = (message) =>
        message.method === 'HEAD' && rights === 'write-only'
          ? Promise.resolve({ status: 403, headers: {}, body: '' })
          : direct.request(message)
      const records = (start, end) =>
        range(start, end).map((n) => ({ topic, offset: n - start, value: { n, pad: 'x'.repeat(size) } }))
      const archive = {
        [`partition=0/${topic}+0+0000000000.json`]: [0, 1],
        [`partition=0/${topic}+0+0000000002.json`]: [2],
      }

      await using writer = await sink({ 'flush.size': '2' }, { http: withBytes(request) })
      await writer.put(records(0, 3))
      await writer.deleteTopic(topic)
      await writer.put(records(10, 14))
      await using restarted = await sink(
        { 'flush.size': '2' },
        { http: withBytes(request), committed: writer.committed },
      )
      await restarted.put(records(10, 14))

      expect(await contents(topic)).toEqual(archive)
      for (const { halts, warnings } of [writer, restarted]) {
        expect(halts).toMatchObject([{ record: { original: { offset: 0 } } }])
        expect(halts[0].error.message).toContain(`${topic}+0+0000000000.json exists`)
        expect(warnings.size).toBe(rights === 'readable' ? 0 : 1)
      }
    },
  )

  it('spools 200 open objects to disk, and keeps a field from choosing its directory', async () => {
    const configs = {
      'flush.size': '4000',
      'partitioner.class': 'FieldPartitioner',
      'partition.field.name': 'f',
    }
    await using writer = await sink(configs)
    const pad = 'x'.repeat(5000)
    for (let start = 0; start < 4000; start += 500)
      await writer.put(
        range(start, start + 500).map((n) => ({
          topic: 'many',
          offset: n,
          value: { n, pad, f: `../é ${n % 200}` },
        })),
      )
    const objects = await contents('many')
    expect(Object.keys(objects)).toHaveLength(200)
    expect(objects['f=..%2Fé 7/many+0+0000000007.json']).toEqual(range(0, 20).map((round) => round * 200 + 7))
  })

  it('uploads a large object in parts', async () => {
    await using writer = await sink({ 'flush.size': '3', 'format.class': 'ByteArrayFormat' })
    const values = range(0, 3).map(() => randomBytes(4_000_000))
    await writer.put(values.map((value, offset) => ({ topic: 'large', offset, value })))
    const stored = await server().read('topics/large/partition=0/large+0+0000000000.bin')
    expect(stored.equals(Buffer.concat(values.flatMap((value) => [value, Buffer.from('\n')])))).toBe(true)
  })

  const readers = {
    avro: (bytes) => new avsc.streams.BlockDecoder().end(bytes).toArray(),
    'snappy.parquet': (bytes) => parquetReadObjects({ file: new Uint8Array(bytes).buffer }),
  }
  it.each([
    ['AvroFormat', 'avro'],
    ['ParquetFormat', 'snappy.parquet'],
  ])('starts a new %s file when the schema changes', async (format, extension) => {
    await using writer = await sink({ 'flush.size': '2', 'format.class': format }, { toleratesErrors: true })
    const narrow = { valueSchema: struct({ n: schemas.int32() }), value: { n: 1 } }
    const wide = () => ({
      valueSchema: struct({ n: schemas.int32(), s: schemas.string() }),
      value: { n: 2, s: '😀' },
    })
    const records = [narrow, { ...narrow, value: { n: 'text' } }, wide(), wide()]
    await writer.put(records.map((record, offset) => ({ ...record, topic: format, offset })))
    const read = async (offset: number) =>
      readers[extension](
        await server().read(`topics/${format}/partition=0/${format}+0+000000000${offset}.${extension}`),
      )
    expect([await read(0), await read(2)]).toEqual([[narrow.value], [wide().value, wide().value]])
    expect(writer.errors.map(({ record }) => record.offset)).toEqual([1])
  })

  it('halts on wrong keys', async () => {
    for (const [configs, code] of [
      [{ 'aws.secret.access.key': 'wrong' }, 'SignatureDoesNotMatch'],
      [{ 'aws.access.key.id': 'unknown' }, 'InvalidAccessKeyId'],
    ]) {
      await using writer = await sink({ 'flush.size': '1', ...configs })
      await writer.put(numbered('denied', 0, 1))
      expect(writer.halts).toMatchObject([{ error: { blame: 'setup', code } }])
      expect(await writer.commit()).toEqual([])
    }
  })
}
