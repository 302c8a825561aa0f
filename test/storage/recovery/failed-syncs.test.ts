import { expect, it } from 'vitest'
import type { DiskErrorCode } from '../../../src/runtime/disk.ts'
import { SYNC_FAILED_FILE } from '../../../src/storage/recovery/tail-rewrite.ts'
import { markerBatch, testBatch } from '../support/batches.ts'
import { retain } from '../support/cleaning.ts'
import { ManagedWorld } from '../support/managed-world.ts'
import { withoutTailMark } from '../support/world.ts'

const OWN = { origin: 'client', leaderEpoch: 0, nowMs: 0 } as const

it('a failed sync is not retried when a concurrent call ran out of descriptors', async () => {
  const world = await ManagedWorld.started()
  const log = world.create()
  log.append(testBatch(), OWN)
  world.clock.turn()
  world.later = (callback, operation) => world.clock.schedule(operation === 'sync' ? 5 : 1, callback)
  const codes = new Map<string, DiskErrorCode>([
    ['syncDirectory', 'EMFILE'],
    ['sync', 'EIO'],
  ])
  world.disk.fault = (operation) => codes.get(operation) ?? null
  const answers: boolean[] = []
  log.whenDurable((durable) => answers.push(durable))
  world.clock.advance(10)
  world.disk.fault = () => null
  world.clock.advance(5_000)
  expect([answers, log.isOffline, log.durableOffset]).toEqual([[false], true, 0])
})

it('a log goes offline with its directory if the sync of a rebuilt index fails while it opens', async () => {
  const world = await ManagedWorld.started()
  world.create().append(testBatch(), OWN)
  world.settle()
  world.log().roll(0)
  world.log().append(testBatch(), OWN)
  world.settle()
  await world.stop()
  const index = `/data/t-0/${'0'.repeat(20)}.timeindex`
  world.disk.remove(index)

  world.disk.fault = (operation, path) => (operation === 'sync' && path === index ? 'EIO' : null)
  await world.start()
  world.settle()
  const [directory] = world.manager.directories
  expect([directory, ...directory.logs.values()].map(({ isOffline }) => isOffline)).toEqual([true, true])
})

it('ENOSPC from the sync of a truncation fails the directory, because the batches could reappear', async () => {
  const world = await ManagedWorld.started()
  const log = world.create()
  for (let i = 0; i < 3; i++) log.append(testBatch(), OWN)
  log.whenDurable(() => {})
  world.settle()
  world.disk.fault = (operation, path) => (operation === 'sync' && path.endsWith('.log') ? 'ENOSPC' : null)
  log.truncateTo(1, () => {})
  world.settle()
  expect(log.isOffline).toBe(true)
})

it('a topic id whose sync failed survives the next power loss', async () => {
  const world = await ManagedWorld.started()
  const log = withoutTailMark(world.create())
  log.append(testBatch(), OWN)
  world.disk.fault = (operation, path) =>
    operation === 'sync' && path.endsWith('partition.metadata') ? 'EIO' : null
  log.whenDurable(() => {})
  world.settle()
  expect(log.isOffline).toBe(true)
  // The next process reads it from the page cache and sees no error.
  world.disk.fault = () => null
  world.kill()
  await world.start()
  const durable: boolean[] = []
  world.log().append(testBatch(), OWN)
  world.log().whenDurable((isDurable) => durable.push(isDurable))
  world.settle()
  expect(durable).toEqual([true])
  world.kill(() => 0)
  await world.start()
  expect([world.log().topicId, world.log().logEndOffset]).toEqual([log.topicId, 2])
})

it.each<DiskErrorCode>(['EIO', 'ENOSPC'])(
  'a producer snapshot whose sync failed with %s survives the next power loss',
  async (code) => {
    const world = await ManagedWorld.started({ retentionBytes: 10 })
    const repeat = () =>
      world.log().append(testBatch({ producerId: 9n, producerEpoch: 0, baseSequence: 0 }), OWN)
    const persist = (): void => {
      world.log().whenDurable(() => {})
      world.settle()
      world.log().setHighWatermark(world.log().durableOffset)
    }
    world.create()
    repeat()
    world.log().roll(world.clock.nowMs)
    world.log().append(testBatch(), OWN)
    persist()
    await world.checkpoint()
    // Retention syncs the snapshot, which is the only record of the producers once the first segment is
    // deleted.
    world.disk.fault = (operation, path) => (operation === 'sync' && path.endsWith('.snapshot') ? code : null)
    retain(world, world.log(), 0)
    expect([world.log().isOffline, world.log().logStartOffset]).toEqual([true, 0])
    world.disk.fault = () => null
    world.kill()
    await world.start()
    persist()
    retain(world, world.log(), 0)
    world.log().append(testBatch(), OWN)
    persist()
    world.kill(() => 0)
    await world.start()
    expect(world.log().logStartOffset).toBe(1)
    expect(repeat()).toMatchObject({ ok: true, duplicate: true })
  },
)

it('a failed sync is recorded for the next process even without a free descriptor', async () => {
  const world = await ManagedWorld.started()
  const persist = (): void => {
    world.log().append(testBatch(), OWN)
    world.log().whenDurable(() => {})
    world.settle()
  }
  world.create()
  let refusals = 1
  world.disk.fault = (operation, path) => {
    if (operation === 'sync' && path.endsWith('.log')) return 'EIO'
    // Until a file is closed.
    return operation === 'open' && path.endsWith('.sync-failed') && refusals-- > 0 ? 'EMFILE' : null
  }
  persist()
  expect(world.log().isOffline).toBe(true)
  world.disk.fault = () => null
  world.kill()
  await world.start()
  persist()
  expect(world.log().durableOffset).toBe(2)
  world.kill(() => 0)
  await world.start()
  expect(world.log().logEndOffset).toBe(2)
})

it('a failed sync writes its marker while related syncs are in flight', async () => {
  const world = await ManagedWorld.started()
  const log = withoutTailMark(world.create())
  world.later = (callback, operation) =>
    world.clock.schedule(operation === 'syncDirectory' ? 50 : 1, callback)
  world.disk.fault = (operation, path) => (operation === 'sync' && path.endsWith('.log') ? 'EIO' : null)
  log.append(testBatch(), OWN)
  log.requestDurable()
  world.clock.advance(10)
  expect(world.disk.status(`/data/${SYNC_FAILED_FILE}`)).not.toBeNull()
})

it('a failed sync of a truncation writes its marker while the epochs are being saved', async () => {
  const world = await ManagedWorld.started()
  const log = world.create()
  for (let i = 0; i < 3; i++) log.append(testBatch(), { ...OWN, leaderEpoch: i })
  log.whenDurable(() => {})
  world.settle()
  world.disk.fault = (operation, path) => (operation === 'sync' && path.endsWith('.log') ? 'EIO' : null)
  world.later = (callback, operation) =>
    world.clock.schedule(operation === 'syncDirectory' ? 50 : 1, callback)
  log.truncateTo(1, () => {})
  world.clock.advance(20)
  expect([log.logEndOffset, log.isTruncating]).toEqual([1, true])
  expect(world.disk.status(`/data/${SYNC_FAILED_FILE}`)).not.toBeNull()
})

it('an abort survives a power loss when its index sync was retried after ENOSPC', async () => {
  const world = await ManagedWorld.started({ verifiesTransactions: false })
  const log = world.create()
  const producer = { producerId: 7n, producerEpoch: 0 }
  log.append(testBatch({ ...producer, baseSequence: 0, attributes: 0x10 }), OWN)
  log.append(markerBatch({ ...producer, commits: false }), { ...OWN, origin: 'coordinator' })
  log.whenDurable(() => {})
  world.clock.advance(10)
  world.disk.fault = (operation, path) =>
    operation === 'sync' && path.endsWith('.txnindex') ? 'ENOSPC' : null
  await world.checkpoint()
  world.disk.fault = () => null
  await world.checkpoint()
  world.kill(() => 0)
  await world.start()
  expect(world.log().abortedTransactions(0, 2)).toEqual([{ producerId: 7n, firstOffset: 0 }])
})

it('a failed sync writes its marker before a waiting log closes', async () => {
  const world = await ManagedWorld.started()
  const log = world.create()
  log.append(testBatch({ producerId: 7n, producerEpoch: 0, baseSequence: 0 }), OWN)
  log.close(() => {})
  const after: string[] = []
  world.disk.fault = (operation, path) => {
    if (after.length > 0) after.push(path)
    if (operation !== 'sync' || !path.endsWith('.log')) return null
    after.push(path)
    return 'EIO'
  }
  world.clock.advance(10)
  expect(after[1]).toBe(`/data/${SYNC_FAILED_FILE}`)
})
