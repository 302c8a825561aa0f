/** What each of the operator's commands deletes, adopts or gives up, and when it refuses. */
import { beforeEach, describe, expect, it } from 'vitest'
import { BucketAdmin } from '../../../../src/broker/bucket/bucket-admin.ts'
import { findPrefixes } from '../../../../src/broker/bucket/prefixes.ts'
import { Verifier } from '../../../../src/broker/bucket/verifier.ts'
import { writeMark } from '../../../../src/broker/object-store/stored-marks.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { bucketAction } from '../../../../src/protocol/extensions/bucket.ts'
import { parseTierKeys } from '../../../../src/protocol/stored/tier.ts'
import { ZERO_UUID } from '../../../../src/protocol/uuid.ts'
import { Bucket, CONFLICT, idOf, OWNER, TOPIC, times } from './support.ts'

let bucket: Bucket
let admin: BucketAdmin
/** The verdicts of successive examinations. The last one repeats. */
let verdicts: object[]
beforeEach(() => {
  bucket = new Bucket()
  admin = new BucketAdmin(bucket.env, new Verifier(bucket.env))
  verdicts = [{}]
  bucket.env.tiering.accounts = {
    list: async () => parseTierKeys([...bucket.stored.keys()]),
    examine: async () => ({
      image: bucket.quorum.image,
      unknown: [],
      foreign: [],
      pending: [],
      held: [],
      expired: [],
      ...(verdicts.length > 1 ? verdicts.shift() : verdicts[0]),
    }),
  }
})

const serve = (action, fields = {}) =>
  admin.serve({ action: bucketAction[action], prefix: null, validateOnly: false, ...fields })
function upload(
  revision,
  { topicId = TOPIC, partition = 0, suffix = `${revision}-${revision + 1}.segment` } = {},
) {
  const key = `tiered/${OWNER}/${topicId}/${partition}/0/${revision}.${idOf('s')}.${suffix}`
  bucket.put(key)
  return parseTierKeys([key])[0]
}

it('serves one request at a time, and the next after a failure', async () => {
  expect(await Promise.all([serve('nonsense'), serve('status')])).toMatchObject([
    { errorCode: errorCode.INVALID_REQUEST },
    { errorCode: errorCode.CONCURRENT_TRANSACTIONS },
  ])
  bucket.env.tiering = null
  expect(await serve('status')).toMatchObject({
    verifiedMs: -1,
    conflict: null,
    unknown: [],
    expiredCount: 0,
  })
})

describe('unknown objects', () => {
  it.each([
    ['status', false],
    ['discard', true],
  ])('are only listed by %s with validateOnly=%s', async (action, validateOnly) => {
    verdicts = [{ unknown: [upload(5), upload(5, { suffix: 'manifest' })], foreign: [upload(3)] }]
    expect((await serve(action, { validateOnly })).unknown).toMatchObject([
      { fromOffset: 3, toOffset: 6, objectCount: 3 },
    ])
    expect(bucket.stored.size).toBe(3)
  })

  it.each([
    [null, false, 0],
    [CONFLICT, false, 1],
    [CONFLICT, true, 0],
  ])(
    'include uncommitted uploads only in a conflict, unless they await adoption (%#)',
    async (conflict, isUnsure, count) => {
      bucket.setEntry('conflict', conflict)
      bucket.setTier({ isUnsure })
      verdicts = [{ pending: [upload(1)] }]
      expect((await serve('status')).unknown).toHaveLength(count)
    },
  )

  it('are fenced, and deleted only if they were unknown both before and after that', async () => {
    bucket.setTier({})
    const [unknown, committed, unlisted] = [7, 2, 3].map((revision) => upload(revision))
    verdicts = [{ unknown: [unknown, committed] }, { foreign: [unknown, unlisted] }]
    expect((await serve('discard')).isComplete).toBe(true)
    expect([bucket.tier().revision, ...bucket.stored.keys()]).toEqual([7, committed.key, unlisted.key])
    expect(bucket.log.warn.mock.calls.join()).toContain(unknown.key)
  })

  it.each([
    [null, 0],
    [CONFLICT, 1],
  ])('need not exist for discard to end a conflict (%#)', async (conflict, count) => {
    bucket.setEntry('conflict', conflict)
    await serve('discard')
    expect(bucket.guard.resolve).toHaveBeenCalledTimes(count)
    expect(bucket.log.warn).not.toHaveBeenCalled()
  })

  it('stay while another writer may run', async () => {
    verdicts = [{ unknown: [upload(1)] }]
    bucket.guard.isAlone = false
    expect((await serve('discard')).errorMessage).toContain('alone for 5 s')
    expect([bucket.stored.size, bucket.requests]).toEqual([1, []])
  })

  it.each([
    ['another writer appears', () => Object.assign(bucket.guard, { isAlone: false })],
    ['a minute has passed', () => bucket.clock.advance(60_000)],
  ])('are no longer deleted when %s, and the conflict stays', async (_, interrupt) => {
    verdicts = [{ unknown: times(9, upload) }]
    bucket.objects.delete.mockImplementationOnce(interrupt)
    expect((await serve('discard')).isComplete).toBe(false)
    expect(bucket.objects.delete).toHaveBeenCalledTimes(8)
    expect(bucket.guard.resolve).not.toHaveBeenCalled()
  })
})

describe('a prefix', () => {
  const roles = async () => (await findPrefixes(bucket.env)).map(({ role }) => role).join(' ')

  it.each([
    ['earlier live unused', true, {}],
    ['needed live unused', true, { newestPointMs: null }],
    ['needed live unused', true, { partialPoint: {} }],
    ['earlier earlier unused', false, { newestPointMs: null }],
    ['needed live unused', true, { restores: [{ backupId: 'old' }] }],
  ])(
    "of the old, the current and a stranger's backup is: %s, with backup.enable=%s and %j",
    async (expected, isEnabled, state) => {
      for (const key of ['data/old/p', 'data/own/p', 'data/stranger/p', 'notes.txt'])
        bucket.put(`backups/${key}`)
      bucket.configs['backup.enable'] = isEnabled
      bucket.setBackup({ earlierIds: ['old'], ...state })
      expect(await roles()).toBe(expected)
    },
  )

  it.each([
    ['running', 'other', 5, 9_999],
    ['unused', 'other', 5, 10_000],
    ['unused', 'own', 5, 0],
    ['running', 'own', 6, 0],
  ])('is %s if the %s term named it in mark %i, %i ms ago', async (role, term, sequence, ageMs) => {
    for (const key of ['backups/data/b/p', 'tiered/o/owner']) bucket.put(key)
    bucket.setEntry('writers', { terms: [{ id: idOf('own'), sequence: 5 }] })
    await writeMark(bucket.store, `writers/${idOf('l')}/${idOf(term)}.${sequence}`, {
      timeMs: bucket.clock.wallMs() - ageMs,
      intervalMs: 1_000,
      ownerId: 'o',
      backupId: 'b',
    })
    expect(await roles()).toBe(`${role} ${role}`)
  })

  it.each([
    ['needed', 9, 10],
    ['needed', 10, 9],
    ['unused', 10, 10],
  ])(
    'with the offsets below 10 is %s if the partition starts at %i and a point at %i',
    async (role, startOffset, pinned) => {
      await bucket.addSegments([idOf('source'), OWNER])
      bucket.setTier({ startOffset })
      bucket.setTier({}, 1)
      bucket.pins.push({ state: { ...bucket.tier(), startOffset: pinned } })
      expect(await roles()).toBe(`live ${role}`)
    },
  )

  it('is needed while it holds the manifest of a point', async () => {
    bucket.put('tiered/other/t/m')
    bucket.pins.push({ state: { generation: 4, manifestKey: 'tiered/other/t/m' } })
    expect(await roles()).toBe('needed')
  })

  it.each([
    ['backups/data/b', false, { isComplete: true }, 2],
    ['backups/data/b/', false, { isComplete: true }, 2],
    ['backups/data/b/', true, { isComplete: true }, 0],
    ['backups/data/', false, { errorCode: errorCode.RESOURCE_NOT_FOUND }, 0],
    ['backups/data/own/', false, { errorCode: errorCode.INVALID_REQUEST }, 0],
  ])(
    'is discarded alone, catalogs first: %s with validateOnly=%s gives %j',
    async (prefix, validateOnly, result, count) => {
      const keys = ['catalogs/b/1', 'data/b/p', 'data/bb/p', 'data/own/p'].map((key) => `backups/${key}`)
      for (const key of keys.toReversed()) bucket.put(key)
      expect(await serve('discard', { prefix, validateOnly })).toMatchObject(result)
      expect(bucket.objects.delete.mock.calls.flat()).toEqual(keys.slice(0, count))
    },
  )
})

describe('adopt', () => {
  const adopt = (fields = {}) =>
    serve('adopt', { topicId: TOPIC, copyId: idOf('copy'), newName: 'saved', ...fields })

  it.each([
    ['RESOURCE_NOT_FOUND', { topicId: idOf('empty') }],
    ['TOPIC_ALREADY_EXISTS', { newName: 'orders' }],
    ['INVALID_REQUEST', { copyId: ZERO_UUID }],
    ['INVALID_REQUEST', { copyId: TOPIC }],
  ])('fails with %s for %j', async (code, fields) => {
    verdicts = [{ unknown: [upload(1), upload(1, { topicId: idOf('empty'), suffix: 'manifest' })] }]
    expect([(await adopt(fields)).errorCode, bucket.requests]).toEqual([errorCode[code], []])
  })

  it('gives a lost topic its id and all of its partitions, without a copy', async () => {
    const topicId = idOf('lost')
    upload(1, { topicId, partition: 10 })
    verdicts = [{ unknown: [upload(1, { topicId, partition: 2 })] }]
    await adopt({ topicId, copyId: ZERO_UUID })
    expect(bucket.requests).toMatchObject([
      {
        topics: [{ id: topicId, numPartitions: 11 }],
        tiers: [2, 10].map((partition) => ({ partition, generation: -1, fields: '{"isUnsure":true}' })),
      },
    ])
    expect(bucket.objects.put).not.toHaveBeenCalled()
  })

  it('continues a slow copy in the next request, and creates the topic only then', async () => {
    upload(0)
    verdicts = [{ unknown: [upload(1)], held: [upload(2)] }]
    bucket.objects.get.mockImplementationOnce((key) =>
      bucket.clock.advance(60_001).then(() => bucket.stored.get(key)),
    )
    expect([(await adopt()).isComplete, bucket.requests.length]).toEqual([false, 0])
    expect([(await adopt()).isComplete, bucket.requests.length]).toEqual([true, 1])
    expect(parseTierKeys(bucket.objects.put.mock.calls.map(([key]) => key))).toMatchObject(
      [1, 2].map((revision) => ({ topicId: idOf('copy'), revision })),
    )
  })
})

describe('accept-loss', () => {
  beforeEach(async () => {
    bucket.stored.delete((await bucket.addSegments())[0])
    bucket.addPoint(1)
    bucket.stored.delete(bucket.addPack('a'))
  })

  it('only lists the loss with validateOnly', async () => {
    expect(await serve('acceptLoss', { validateOnly: true })).toMatchObject({
      unreadable: [{ fromOffset: 0, toOffset: 10 }],
      damagedPointIds: ['p1'],
    })
    expect([bucket.tier().lostRanges, bucket.owner.restoreMarker.mock.calls]).toEqual([undefined, []])
  })

  it('clears the status and requests a new point, until it is revoked', async () => {
    await serve('acceptLoss')
    expect(bucket.tier().lostRanges).toEqual([[0, 10]])
    expect(bucket.entry('damage')).toMatchObject({ pointCount: 0, partitionCount: 0 })
    expect(bucket.leader.renewPoint).toHaveBeenCalledOnce()
    await serve('revokeLoss')
    expect(bucket.entry('damage')).toMatchObject({ pointCount: 1, partitionCount: 1 })
  })

  it.each([
    [499, undefined],
    [500, errorCode.INVALID_REQUEST],
  ])('keeps a partition with %i lost ranges within 500', async (count, code) => {
    bucket.setTier({ lostRanges: times(count, (index) => [20 + 2 * index, 21 + 2 * index]) })
    expect([(await serve('acceptLoss')).errorCode, bucket.tier().lostRanges.length]).toEqual([code, 500])
  })
})
