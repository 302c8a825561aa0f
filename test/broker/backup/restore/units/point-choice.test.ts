/** Which point a restore uses. The point `a2` is the second of the backup `a`, and was taken at time 2. */
import { describe, expect, it, vi } from 'vitest'
import { choosePoint, choosePointWith } from '../../../../../src/broker/backup/restore/point-choice.ts'
import { PointRequests } from '../../../../../src/broker/backup/restore/point-requests.ts'
import { candidatePoints, listPoints, readNewest } from '../../../../../src/broker/backup/restore/points.ts'
import { backupStateRecord } from '../../../../../src/coordination/backup/backup-state.ts'
import { apply } from '../../../../../src/coordination/metadata/image/apply.ts'
import { emptyImage } from '../../../../../src/coordination/metadata/image/image.ts'
import { encodeAtLevel } from '../../../../../src/coordination/metadata/record-versions.ts'
import { UnreadableObject } from '../../../../../src/storage/object-store/blocks.ts'

const STATE = backupStateRecord(JSON.stringify({ backupId: 'a', earlierIds: ['old'] }))
const TOPIC = { type: 'TopicRecord', value: { name: 'orders', topicId: 't'.padEnd(22, 'A') } }
const errorOf = (key, fault) =>
  fault === 'down' ? new Error(fault) : new UnreadableObject(key, `is ${fault}`, fault)

function bucketOf({
  ids = ['a1', 'a2', 'b3'],
  roles = {},
  manifests = {},
  catalogs = {},
  withTopic = ids,
} = {}) {
  const points = ids.map((id) => ({
    id,
    manifestId: id,
    backupId: id[0],
    backupRole: roles[id[0]],
    sequence: Number(id[1]),
    timeMs: Number(id[1]),
    startedMs: id[0] === 'a' ? 0 : 3,
  }))
  const faults = new Map(Object.entries(catalogs).map(([id, fault]) => [id, errorOf(id, fault)]))
  const readManifest = vi.fn(async (_, id) => {
    if (id in manifests) throw errorOf(id, manifests[id])
    const records = withTopic.includes(id) ? [STATE, TOPIC] : [STATE]
    return { metadata: records.map((record) => encodeAtLevel(record, emptyImage.features)), partitions: [] }
  })
  return [
    { readManifest },
    { points, faults, warnings: Array.from(faults.values(), ({ message }) => message) },
  ]
}

const textOf = (choice) =>
  choice.then(
    ({ opened, warnings }) => [opened.point.id, ...warnings].join(': '),
    ({ message }) => `Refused: ${message}`,
  )
const acceptsLoss = true
const rivals = { roles: { a: 'concurrent', b: 'concurrent' } }

it.each([
  ['takes the newest point', {}, {}, /^b3$/],
  ['takes a point of exactly the given time', {}, { atMs: 2 }, /^a2$/],
  ['refuses to pass over a lost point', { manifests: { b3: 'missing' } }, {}, /^Refused.*--accept-loss/],
  [
    'passes over it on request',
    { manifests: { b3: 'corrupt' } },
    { acceptsLoss },
    /^a2: The point b3 cannot/,
  ],
  [
    'never passes over an archived point',
    { manifests: { b3: 'archived' } },
    { acceptsLoss },
    /^Refused.*archived$/,
  ],
  [
    'falls back within the backup of a named point',
    { manifests: { a2: 'missing' } },
    { pointId: 'a2', acceptsLoss },
    /^a1: /,
  ],
  [
    'never leaves that backup',
    { manifests: { b3: 'missing' } },
    { pointId: 'b3', acceptsLoss },
    /^Refused: No restore point/,
  ],
  ['ignores a rehearsal', { roles: { b: 'side' } }, {}, /^a2: The backup b is ignored/],
  ["takes a rehearsal's named point", { roles: { b: 'side' } }, { pointId: 'b3' }, /^b3$/],
  ['does not choose between two writers', rivals, { atMs: 3 }, /^Refused: Two clusters/],
  ['takes a point from before the second writer', rivals, { atMs: 2 }, /^a2$/],
  ['takes a named point of either writer', rivals, { pointId: 'a1' }, /^a1$/],
  ['ignores a conflict that has ended', { roles: { a: 'concurrent' } }, {}, /^b3$/],
  [
    'ignores an earlier backup with another key',
    { catalogs: { old: 'incompatible' } },
    {},
    /^b3: The backup old precedes/,
  ],
  [
    'refuses beside an unknown backup with another key',
    { catalogs: { x: 'incompatible' } },
    { acceptsLoss },
    /^Refused.*shows them$/,
  ],
  ['refuses beside a lost catalog', { catalogs: { old: 'corrupt' } }, {}, /^Refused.*--accept-loss/],
  [
    'accepts a lost catalog on request',
    { catalogs: { x: 'missing' } },
    { acceptsLoss },
    /^b3: .*older point is used$/,
  ],
  ['needs no other catalog for a named point', { catalogs: { x: 'corrupt' } }, { pointId: 'a2' }, /^a2$/],
])("a cluster's restore %s", async (_, bucket, choice, expected) => {
  expect(await textOf(choosePoint(...bucketOf(bucket), choice))).toMatch(expected)
})

it.each([
  ['takes the newest point with the topic', { withTopic: ['a1', 'a2'] }, {}, /^a2$/],
  ['keeps to a named point', { withTopic: ['a1'] }, { pointId: 'a2' }, /No such restore point has/],
  ['keeps to the given time', { withTopic: ['b3'] }, { atMs: 2 }, /No such restore point has/],
  ['says that no point has it', { withTopic: [] }, {}, /No restore point has/],
  [
    'says that a lost point may have had it',
    { withTopic: [], manifests: { a2: 'missing' } },
    { acceptsLoss },
    /No restore point that can be read has/,
  ],
  ['ignores the catalog of an earlier backup', { catalogs: { old: 'corrupt' } }, {}, /^b3$/],
  ['refuses if a later catalog is lost', { catalogs: { x: 'corrupt' } }, {}, /^Refused.*newer point/],
])("a topic's restore %s", async (_, bucket, choice, expected) => {
  expect(await textOf(choosePointWith('orders', ...bucketOf(bucket), choice))).toMatch(expected)
})

it.each([
  ['The object x is corrupt', { ids: [], catalogs: { x: 'corrupt' } }, {}],
  ['The bucket has no restore point', { ids: [] }, {}],
  ['There is no restore point z9', {}, { pointId: 'z9' }],
  ['The oldest is from 1970-01-01T00:00:00.001Z', {}, { atMs: 0 }],
])('a choice without a point explains: %s', (message, bucket, choice) => {
  expect(() => candidatePoints(bucketOf(bucket)[1], choice)).toThrow(message)
})

it.each([
  [['corrupt', 'missing', 'valid'], 'valid', ['corrupt']],
  [['incompatible', 'valid'], null, ['incompatible']],
  [['down', 'valid'], 'rejected', []],
])('reading the catalogs %j gives %s, and reports %j', async (keys, result, reported) => {
  const faults = []
  const readCatalog = async (key) => (key === 'valid' ? key : Promise.reject(errorOf(key, key)))
  expect(
    await readNewest({ readCatalog }, keys, ({ fault }) => faults.push(fault)).catch(() => 'rejected'),
  ).toBe(result)
  expect(faults).toEqual(reported)
})

it('lists only the wanted backups, by their start and then by sequence, whatever the clock did', async () => {
  const store = {
    findCatalogs: async () =>
      new Map([
        ['b', [20]],
        ['a', [10]],
        ['other', [5]],
      ]),
    readCatalog: async (startedMs) => ({
      startedMs,
      points: [2, 1].map((sequence) => ({ sequence, timeMs: startedMs + 5 - sequence })),
    }),
  }
  const { points } = await listPoints(store, ['a', 'b'])
  expect(points.map(({ backupId, sequence }) => backupId + sequence)).toEqual(['a1', 'a2', 'b1', 'b2'])
  expect(points.some(({ isDamaged }) => isDamaged)).toBe(false)
})

describe('a request to a running cluster', () => {
  const request = { cursor: 0, pointId: null, atMs: -1, topic: 'orders', acceptsLoss, skipsOffsets: true }
  function serverOf(bucket, backupIds = []) {
    const [store, listing] = bucketOf(bucket)
    store.findCatalogs = async () => new Map(backupIds.map((id) => [id, []]))
    return {
      store,
      server: new PointRequests({ quorum: apply(emptyImage, [STATE]) }, store, async () => listing),
    }
  }

  it.each([
    ['searches past a lost point', { manifests: { b3: 'missing' } }, {}, [], /^a2: /],
    ['is bound to a named point', { manifests: { a2: 'missing' } }, { pointId: 'a2' }, [], /^Refused/],
    ['takes 0 for a time', {}, { atMs: 0 }, [], /that old/],
    ['must name a topic', {}, { topic: '' }, [], /names no topic/],
    ["is served beside another cluster's backup", {}, { pointId: 'a1' }, ['x'], /^a1$/],
    [
      'does not read that backup',
      {},
      { pointId: 'x1' },
      ['a', 'x'],
      /no restore point x1\. .*another cluster/,
    ],
    [
      'does not take its own backups for foreign',
      {},
      { pointId: 'x1' },
      ['a', 'old'],
      /There is no restore point/,
    ],
    [
      'reports its own corrupt catalog first',
      { catalogs: { a: 'corrupt' } },
      { pointId: 'a9' },
      ['x'],
      /is corrupt$/,
    ],
  ])('%s', async (_, bucket, fields, backupIds, expected) => {
    expect(await textOf(serverOf(bucket, backupIds).server.openTopic({ ...request, ...fields }))).toMatch(
      expected,
    )
  })

  it('falls back on an older point only in the first step of a verification, and only on request', async () => {
    const { server } = serverOf({ manifests: { b3: 'missing' } })
    expect(await server.verify(request)).toMatchObject({
      points: [{ id: 'a2' }],
      warnings: [expect.stringContaining('b3')],
    })
    for (const fields of [{ cursor: 1 }, { acceptsLoss: false }])
      await expect(server.verify({ ...request, ...fields })).rejects.toThrow('b3 cannot be read')
  })

  it('keeps a point open only between the steps of one verification', async () => {
    const { store, server } = serverOf({})
    const extents = [1, 2].map((endOffset) => ({ endOffset, sizeBytes: 2 ** 26 }))
    store.readManifest.mockResolvedValue({
      metadata: [],
      partitions: [{ startOffset: 0, extents, tier: null }],
    })
    store.readExtent = async () => []
    const openCounts = []
    for (const cursor of [0, 0, 1, 1]) {
      await server.verify({ ...request, topic: '', pointId: 'a1', cursor })
      openCounts.push(store.readManifest.mock.calls.length)
    }
    expect(openCounts).toEqual([1, 2, 2, 3])
  })
})
