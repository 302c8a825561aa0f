import { describe, expect, it } from 'vitest'
import { loadConfig } from '../../../src/broker/config/load-config.ts'
import { cutPhase, phaseOf } from '../../../src/coordination/backup/cut.ts'
import { retainedPoints } from '../../../src/coordination/backup/point-retention.ts'
import {
  extentsAfter,
  isComplete,
  mergeOffset,
  sizeOf,
  uploadOffset,
} from '../../../src/coordination/backup/upload-plan.ts'
import { SeededRandom } from '../../../src/runtime/seeded-random.ts'
import { ObjectCipher } from '../../../src/security/object-cipher.ts'
import { openBlocks, sealBlock, UnreadableObject } from '../../../src/storage/object-store/blocks.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR

describe('uploadOffset', () => {
  const copy = { endOffset: 100, leaderEpoch: 3, sizeBytes: 1_000, mergeOffset: 100, purgeStamp: 'a:0' }
  const log = {
    logStartOffset: 10,
    boundOffset: 200,
    sizeBytes: 2_000,
    compacts: false,
    purgedOffset: 0,
    purgeStamp: 'a:0',
    leaderEpochOf: () => 3,
  }

  it.each([
    ['continues a copy', {}, {}, 100],
    ['merges small extents', { mergeOffset: 50 }, {}, 50],
    ['merges no deleted records', { mergeOffset: 5 }, {}, 10],
    ['follows retention', {}, { logStartOffset: 150 }, 150],
    ['starts again if the log begins before the copy', { baseOffset: 20 }, {}, 10],
    ['starts again if the log is shorter', {}, { boundOffset: 90 }, 10],
    ['starts again if the log has another epoch', {}, { leaderEpochOf: () => 4 }, 10],
    ['starts again after a purge above the copy', {}, { purgedOffset: 120, purgeStamp: 'a:1' }, 10],
    ['continues a copy that began after the purge', {}, { purgedOffset: 120 }, 100],
    ['does not merge across a purge', { mergeOffset: 50 }, { purgedOffset: 70 }, 100],
    ['replaces a copy that compaction has halved', { sizeBytes: 1e6 }, { compacts: true }, 10],
    ['keeps a large copy of a log that is not compacted', { sizeBytes: 1e6 }, {}, 100],
  ])('%s', (_, ofCopy, ofLog, expected) =>
    expect(uploadOffset({ ...copy, ...ofCopy }, { ...log, ...ofLog })).toBe(expected),
  )
})

it.each([100, 10_000, 300_000])(
  'among 10,000 partitions, keeps few extents of a week at %i bytes a minute, and uploads each byte few times',
  (bytes) => {
    const rounds = 7 * 24 * 60
    let extents = []
    let uploadedBytes = 0
    for (let offset = 0; offset < rounds; offset++) {
      const fromOffset = mergeOffset(extents, new Set(), 10_000)
      const sizeBytes = (offset + 1 - fromOffset) * bytes
      const extent = { packId: String(offset), baseOffset: fromOffset, endOffset: offset + 1, sizeBytes }
      extents = extentsAfter(extents, { startOffset: 0, fromOffset, extents: [extent] })
      uploadedBytes += sizeBytes
    }
    expect(isComplete(extents, 0, rounds)).toBe(true)
    expect(extents.length).toBeLessThan(30 + sizeOf(extents) / 1.5e6)
    expect(uploadedBytes / sizeOf(extents)).toBeLessThan(7)
  },
)

it('notices a gap, an overlap and a wrong end among extents', () => {
  const of = (...ranges) => ranges.map(([baseOffset, endOffset]) => ({ baseOffset, endOffset }))
  expect([isComplete(of([0, 5], [5, 9]), 2, 9), isComplete([], 4, 4)]).toEqual([true, true])
  for (const extents of [of([0, 5], [6, 9]), of([0, 6], [5, 9]), of([3, 9]), of([0, 8]), of([0, 10]), []])
    expect(isComplete(extents, 2, 9)).toBe(false)
})

describe('retainedPoints', () => {
  it('keeps a point per minute for an hour, per hour for a day, and then per day', () => {
    let points = []
    const endMs = 10 * DAY
    for (let nowMs = 0; nowMs <= endMs; nowMs += MINUTE) {
      const point = { id: String(nowMs), timeMs: nowMs, isRequested: nowMs === 5 * DAY + 7 * MINUTE }
      points = retainedPoints([...points, point], {
        nowMs,
        retentionMs: 7 * DAY,
        pinnedIds: [String(MINUTE)],
      })
    }
    const steps = (count: number, stepMs: number, firstMs: number) =>
      Array.from({ length: count }, (_, index) => firstMs + index * stepMs)
    const expected = [
      MINUTE,
      5 * DAY + 7 * MINUTE,
      ...steps(6, DAY, 3 * DAY),
      ...steps(23, HOUR, 9 * DAY),
      ...steps(61, MINUTE, endMs - HOUR),
    ]
    expect(points.map(({ timeMs }) => timeMs)).toEqual(expected.sort((a, b) => a - b))
  })

  it('keeps the newest point, however old it is', () => {
    const points = [
      { id: 'a', timeMs: 0 },
      { id: 'b', timeMs: 1 },
    ]
    expect(retainedPoints(points, { nowMs: 100 * DAY, retentionMs: DAY, pinnedIds: [] })).toEqual([points[1]])
  })
})

it('cuts positions before records, and schemas after them', () => {
  const phases = [
    ['__consumer_offsets', true],
    ['connect-offsets', true],
    ['offsets', false],
    ['orders', true],
    ['_schemas', true],
  ]
  const configs = { holdsPositions: (topic) => topic.includes('offset'), schemasTopic: '_schemas' }
  expect(phases.map(([topic, compacts]) => phaseOf(topic, compacts, configs))).toEqual([0, 0, 1, 1, 2])
  expect(Object.keys(cutPhase)).toEqual(['positions', 'records', 'schemas'])
})

describe.each([
  ['without a key', null],
  ['with a key', new ObjectCipher(Buffer.alloc(32, 7), new SeededRandom(1))],
])('a block %s', (_, cipher) => {
  const block = sealBlock(cipher, 'k', 8, [Buffer.from('con'), Buffer.from('tent')])
  const open = (bytes, key = 'k', position = 8) =>
    Buffer.concat([...openBlocks(cipher, key, position, bytes)]).toString()

  it('is refused after each changed bit, each truncation, and at another place', () => {
    expect(open(block)).toBe('content')
    for (let bit = 0; bit < 8 * block.length; bit++) {
      const changed = Buffer.from(block)
      changed[bit >> 3] ^= 1 << (bit & 7)
      expect(() => open(changed)).toThrow(UnreadableObject)
    }
    for (let size = 0; size < block.length; size++)
      expect(() => open(block.subarray(0, size))).toThrow('truncated')
    expect(() => open(block, 'other')).toThrow('checksum')
    expect(() => open(block, 'k', 0)).toThrow('checksum')
  })
})

it.each([
  [{ 'backup.enable': 'true' }, 'backup.enable=true needs object.store.url'],
  [{ 'object.store.url': 's3://user:hunter2@bucket' }, 'object.store.url: expected s3://BUCKET'],
  [{ 'object.store.url': 's3://bucket/a/../b' }, 'object.store.url: expected s3://BUCKET'],
  [{ 'object.store.url': 's3://my.bucket/team a/prod+1/' }, 'The prefix has a character other than'],
  [{ 'object.store.url': 'file://relative' }, 'object.store.url: expected s3://BUCKET'],
  [{ 'object.store.endpoint': 'minio:9000' }, 'object.store.endpoint: expected an http or https URL'],
  [{ 'object.store.access.key.id': 'id' }, 'must be set together'],
  [{ 'backup.key.file': '/missing' }, 'backup.key.file: /missing does not exist'],
  [{ 'backup.key.file': '/short' }, 'backup.key.file: /short must hold 32 bytes in base64'],
  [{ 'backup.keyfile': '/key' }, 'backup.key.file'],
])('refuses to start with %j', (configs, message) => {
  const readFile = (path) => (path === '/short' ? Buffer.from('hunter2') : null)
  const { problems } = loadConfig({
    files: [],
    environment: {},
    overrides: Object.entries(configs),
    readFile,
  })
  expect(problems).toEqual([expect.stringContaining(message)])
  expect(problems[0]).not.toContain('hunter2')
})
