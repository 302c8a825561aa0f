/** When the backup leader may delete, and which marks it leaves for other writers. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { listMarks, readNewestMark } from '../../../../src/broker/object-store/stored-marks.ts'
import { deleteWhile, WriterGuard } from '../../../../src/broker/object-store/writer-guard.ts'
import { Bucket, CONFLICT, INTERVAL_MS, idOf, OWNER, times } from './support.ts'

let bucket: Bucket
let guard: WriterGuard
beforeEach(() => {
  bucket = new Bucket()
  guard = new WriterGuard(bucket.services, bucket.store, { id: idOf('lineage') })
})
afterEach(() => guard.close())

const foreignKey = (sequence) => `writers/${idOf('lineage')}/${idOf('other')}.${sequence}`
const pass = (intervals) => bucket.clock.advance(intervals * INTERVAL_MS)
function start(intervals) {
  void guard.run()
  return pass(intervals)
}
async function expectAloneAfter(intervals) {
  await pass(intervals - 0.25)
  expect(guard.isAlone).toBe(false)
  await pass(0.25)
  expect(guard.isAlone).toBe(true)
}

it('allows deletions after three quiet intervals, until it is closed', async () => {
  await start(0)
  expect(guard.mayDelete).toBe(false)
  await expectAloneAfter(3)
  expect(guard.mayDelete).toBe(true)
  guard.close()
  expect(guard.mayDelete).toBe(false)
})

it('watches for three more intervals after a failed listing', async () => {
  await start(3)
  bucket.objects.list.mockRejectedValueOnce(new Error('down'))
  await expectAloneAfter(5)
})

it('watches for three more intervals after it was not the leader', async () => {
  await start(3)
  bucket.broker.fenced = true
  expect(guard.mayDelete).toBe(false)
  await pass(0.5)
  bucket.broker.fenced = false
  await expectAloneAfter(3.5)
})

it('stops deletions when a listing has hung for a minute', async () => {
  await start(3)
  bucket.objects.list.mockReturnValue(Promise.withResolvers().promise)
  await pass(61)
  expect(guard.mayDelete).toBe(true)
  await bucket.clock.advance(1)
  expect(guard.mayDelete).toBe(false)
})

it.each([
  ['a backup', 1, { isEnabled: true, backupId: 'own' }],
  ['a backup that has not begun', 0, { isEnabled: true }],
  ['a backup that was turned off', 0, { backupId: 'own' }],
  ['tiered storage', 1, { ownerId: OWNER }],
  ['a conflict', 1, { conflict: CONFLICT }],
])(
  'with only %s, stores %i marks',
  async (_, count, { isEnabled = false, backupId = null, ownerId = null, conflict = null }) => {
    bucket.configs['backup.enable'] = isEnabled
    bucket.setBackup({ backupId })
    bucket.setOwner(ownerId)
    bucket.setEntry('conflict', conflict)
    await start(0)
    expect(bucket.stored.size).toBe(count)
  },
)

it('stores a mark in each interval, and keeps the last two', async () => {
  await start(4)
  expect((await listMarks(bucket.store)).map(({ sequence }) => sequence)).toEqual([5, 4])
})

it('announces a new prefix before the interval ends', async () => {
  await start(0)
  bucket.setOwner('new')
  await pass(0.25)
  expect(await readNewestMark(bucket.store, await listMarks(bucket.store))).toMatchObject({ ownerId: 'new' })
})

it('reads the previous mark if the newest is corrupt, but not if the store fails', async () => {
  await start(1)
  const marks = await listMarks(bucket.store)
  bucket.corrupt(marks[0].key)
  expect(await readNewestMark(bucket.store, marks)).toMatchObject({ terms: [{ sequence: 1 }] })
  bucket.objects.get.mockRejectedValueOnce(new Error('down'))
  await expect(readNewestMark(bucket.store, marks)).rejects.toThrow('down')
})

it('stores at most 16 marks if the store refuses deletions', async () => {
  bucket.objects.delete.mockRejectedValue(new Error('denied'))
  await start(20)
  expect([bucket.stored.size, bucket.entry('markFailure')]).toEqual([
    16,
    'The store does not delete the old ones',
  ])
})

it('reports the third failed mark in a row once, and still lets a full bucket be emptied', async () => {
  await start(0)
  const failures = []
  for (const isFull of [true, true, true, true, false, true]) {
    if (isFull) bucket.objects.put.mockRejectedValueOnce(new Error(`full: key/${failures.length}`))
    await pass(1)
    failures.push(bucket.entry('markFailure'))
  }
  expect(failures).toEqual([null, null, 'full: key/2', 'full: key/2', null, null])
  expect(guard.mayDelete).toBe(true)
})

it('takes an old foreign mark for a lost history, and a new one for a live writer', async () => {
  bucket.put(foreignKey(1))
  await start(3)
  expect(bucket.entry('conflict')).toEqual({ kind: 'unknown-history', key: foreignKey(1) })
  expect([guard.isAlone, guard.mayDelete]).toEqual([true, false])

  bucket.put(foreignKey(2))
  await expectAloneAfter(4)
  expect(bucket.entry('conflict')).toEqual({ kind: 'other-writer', key: foreignKey(2) })
})

it('raises a cleared conflict again while the foreign mark is stored', async () => {
  bucket.put(foreignKey(1))
  await start(0)
  bucket.setEntry('conflict', null)
  await pass(1)
  expect(bucket.entry('conflict').kind).toBe('unknown-history')
})

it('does not revive a conflict that an operator resolves during a listing', async () => {
  bucket.put(foreignKey(1))
  await start(3)
  bucket.objects.list.mockImplementationOnce(async () => {
    await guard.resolve()
    return [foreignKey(1)]
  })
  await pass(2)
  expect([guard.mayDelete, bucket.stored.has(foreignKey(1))]).toEqual([true, false])
})

it.each([
  [8, true],
  [9, false],
])('a deletion of %i objects that must stop after eight is complete: %s', async (count, isComplete) => {
  const removed = []
  expect(
    await deleteWhile(
      times(count, String),
      async (key) => removed.push(key),
      () => removed.length === 0,
    ),
  ).toBe(isComplete)
  expect(removed).toEqual(times(8, String))
})
