/** Swapping in a cleaned segment when the disk is too full for renames. */
import { expect, it } from 'vitest'
import type { MemoryDisk } from '../../../src/runtime/memory/memory-disk.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { frozenCopy } from '../../simulation/crash-points/scene.ts'
import { markerBatch, testBatch } from '../support/batches.ts'
import { consume } from '../support/compacted-model.ts'
import { ManagedWorld } from '../support/managed-world.ts'

function append(world: ManagedWorld, log: Log, keys: readonly string[]): void {
  for (const key of keys) {
    log.append(testBatch({ records: [{ key }] }), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
    log.roll(world.clock.nowMs)
  }
  log.whenDurable(() => {})
  world.settle()
  log.setHighWatermark(log.durableOffset)
}

/** A transaction of producer 7 with one record, and its abort. */
function appendAborted(log: Log): void {
  const own = { origin: 'coordinator', leaderEpoch: 1, nowMs: 0 } as const
  const producer = { producerId: 7n, producerEpoch: 0 }
  log.append(testBatch({ ...producer, baseSequence: 0, attributes: 0x10 }), own)
  log.append(markerBatch({ ...producer, commits: false }), own)
}

/** Returns whether the compaction finished before `isEnough`. */
async function clean(world: ManagedWorld, log: Log, isEnough = (): boolean => false): Promise<boolean> {
  const plan = log.cleanup.planCleaning(null)
  if (plan === null) return expect.unreachable()
  let isDone = false
  void log.cleanup.clean(plan).finally(() => {
    isDone = true
  })
  while (!isDone && !isEnough()) {
    world.clock.advance(1)
    await Promise.resolve()
  }
  return isDone
}

/** Compacts while the final renames of the swap fail. */
async function cleanWithUnfinishedSwap(world: ManagedWorld, log: Log): Promise<void> {
  world.disk.fault = (operation, path) => (operation === 'rename' && path.endsWith('.swap') ? 'ENOSPC' : null)
  await clean(world, log)
  world.disk.fault = () => null
}

it.each(['.log', '.index', '.timeindex', '.log.swap', '.timeindex.swap'])(
  'keeps every key when renaming a %s fails once',
  async (ending) => {
    const world = await ManagedWorld.started({ compacts: true, deletes: false, fileDeleteDelayMs: 100 })
    const log = world.create()
    append(world, log, ['a', 'b', 'a', 'c'])
    world.disk.fault = (operation, path) =>
      operation === 'rename' && path.includes('/t-0/') && path.endsWith(ending) ? 'ENOSPC' : null
    await clean(world, log)
    world.disk.fault = () => null
    append(world, log, ['d', 'c'])
    await clean(world, log)
    world.clock.advance(1_000)
    const kept = ['b', 'a', 'd', 'c']
    expect(consume(world, log).map(({ key }) => key)).toEqual(kept)
    await world.checkpoint()
    world.kill()
    await world.start()
    world.log().setHighWatermark(log.logEndOffset)
    expect([world.log().corruption, consume(world, world.log()).map(({ key }) => key)]).toEqual([null, kept])
  },
)

it('keeps the aborts of a cleaned segment that a truncation makes active again', async () => {
  const world = await ManagedWorld.started({ compacts: true, deletes: false, verifiesTransactions: false })
  const log = world.create()
  append(world, log, ['a', 'b', 'c', 'd'])
  await clean(world, log)
  log.truncateTo(2, () => {})
  world.settle()
  appendAborted(log)
  world.settle()
  const aborted = [{ producerId: 7n, firstOffset: 2 }]
  expect(log.abortedTransactions(0, 4)).toEqual(aborted)
  await world.stop()
  await world.start()
  expect(world.log().abortedTransactions(0, 4)).toEqual(aborted)
})

it('loses nothing in a crash during the compaction after an unfinished swap', async () => {
  const world = await ManagedWorld.started({ compacts: true, deletes: false })
  const log = world.create()
  append(world, log, ['a', 'b', 'a', 'c'])
  await cleanWithUnfinishedSwap(world, log)
  const isBegun = (): boolean =>
    world.disk.list('/data/t-0').some(({ name }) => name.endsWith('.log.cleaned'))
  expect(await clean(world, log, isBegun)).toBe(false)
  world.kill()
  await world.start()
  world.log().setHighWatermark(4)
  expect([world.log().corruption, consume(world, world.log()).map(({ key }) => key)]).toEqual([
    null,
    ['b', 'a', 'c'],
  ])
})

it('appends to a segment with an unfinished swap, and finds it after a restart', async () => {
  const world = await ManagedWorld.started({ compacts: true, deletes: false, verifiesTransactions: false })
  const log = world.create()
  append(world, log, ['a', 'b', 'c', 'd'])
  await cleanWithUnfinishedSwap(world, log)
  log.truncateTo(2, () => {})
  world.settle()
  appendAborted(log)
  log.whenDurable(() => {})
  world.settle()
  world.kill()
  await world.start()
  expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 4])
  expect(world.log().abortedTransactions(0, 4)).toEqual([{ producerId: 7n, firstOffset: 2 }])
})

it('does not undo a truncation during any disk call of a compaction', async () => {
  let isOver = false
  for (let waitsAt = 0; !isOver; waitsAt++) {
    const world = await ManagedWorld.started({ compacts: true, deletes: false })
    const log = world.create()
    const own = { origin: 'client', leaderEpoch: 0, nowMs: 0 } as const
    for (const key of ['a', 'b', 'c', 'd']) log.append(testBatch({ records: [{ key }] }), own)
    append(world, log, ['e'])
    // No other replica has the remaining records.
    log.setHighWatermark(2)
    const { later } = world
    let calls = 0
    world.later = (callback, operation) => {
      if (calls++ !== waitsAt) later(callback, operation)
      // It outlasts the crash, unless the truncation waits for it.
      else world.clock.schedule(1_000, callback)
    }
    isOver = await clean(world, log, () => calls > waitsAt)
    world.later = later
    let isTruncated = false
    log.truncateTo(2, () => {
      isTruncated = true
    })
    while (!isTruncated) {
      world.clock.advance(1)
      await Promise.resolve()
    }
    log.append(testBatch({ records: [{ key: 'new' }] }), { ...own, leaderEpoch: 1 })
    log.whenDurable(() => {})
    world.settle()
    expect(log.durableOffset).toBe(3)
    world.kill()
    await world.start()
    world.log().setHighWatermark(3)
    const found = consume(world, world.log()).map(({ key }) => key)
    expect([waitsAt, world.log().logEndOffset, found]).toEqual([waitsAt, 3, ['a', 'b', 'new']])
  }
})

it('keeps aborted records hidden after a crash at any point of an aborted swap', async () => {
  const config = { compacts: true, deletes: false, verifiesTransactions: false }
  const world = await ManagedWorld.started(config)
  const log = world.create()
  const own = { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 } as const
  const producer = { producerId: 7n, producerEpoch: 0 }
  for (const key of ['a', 'b']) log.append(testBatch({ records: [{ key }] }), own)
  log.append(testBatch({ ...producer, baseSequence: 0, attributes: 0x10, records: [{ key: 'void' }] }), own)
  log.append(markerBatch({ ...producer, commits: false }), own)
  append(world, log, ['c'])
  log.setHighWatermark(2)
  await world.checkpoint()
  const left: MemoryDisk[] = []
  world.disk.fault = (operation, path) => {
    if (operation === 'syncDirectory' && path === '/data/t-0') return 'EMFILE'
    if (operation === 'remove') left.push(frozenCopy(world.disk))
    return null
  }
  await clean(world, log)
  expect(left.length).toBeGreaterThan(4)
  for (const disk of left) {
    const next = await ManagedWorld.started(config, ['/data'], 1, undefined, disk)
    next.log().setHighWatermark(5)
    expect(consume(next, next.log()).map(({ key }) => key)).toEqual(['a', 'b', 'c'])
  }
})

it('removes all files of a deleted segment with an unfinished swap', async () => {
  const world = await ManagedWorld.started({ compacts: true, deletes: false })
  append(world, world.create(), ['a', 'b', 'c'])
  await cleanWithUnfinishedSwap(world, world.log())
  world.log().truncateFullyAndStartAt(5, () => {})
  world.settle()
  world.kill()
  await world.start()
  const names = world.disk.list('/data/t-0').map(({ name }) => name)
  expect(names.filter((name) => /^\d.*\.deleted$/.test(name))).toEqual([])
})

it('removes no record that a pending truncation relies on', async () => {
  const world = await ManagedWorld.started({ compacts: true, deletes: false })
  const log = world.create()
  append(world, log, ['a', 'a', 'b'])
  await world.checkpoint()
  const isBegun = (): boolean =>
    world.disk.list('/data/t-0').some(({ name }) => name.endsWith('.log.cleaned'))
  expect(await clean(world, log, isBegun)).toBe(false)
  // The new leader has only the first record. The truncation waits for the recovery point to be lowered.
  world.disk.fault = (_operation, path) => (path.startsWith('/data/recovery-point') ? 'ENOSPC' : null)
  log.truncateTo(1, () => {})
  for (let ms = 0; ms < 100; ms++) {
    world.clock.advance(1)
    await Promise.resolve()
  }
  world.disk.fault = () => null
  while (log.logEndOffset === 3) world.clock.advance(1)
  world.kill()
  await world.start()
  expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 1])
})
