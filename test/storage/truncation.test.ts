import { describe, expect, it } from 'vitest'
import type { LogConfig } from '../../src/storage/log-config.ts'
import { sizedBatch, testBatch } from './support/batches.ts'
import { ManagedWorld } from './support/managed-world.ts'

const CHECKPOINT = '/data/recovery-point-offset-checkpoint.tmp'

/** A log of five records that its recovery point covers. */
async function provenLog(config: Partial<LogConfig> = {}): Promise<ManagedWorld> {
  const world = new ManagedWorld(config)
  await world.start()
  const log = world.create()
  for (let i = 0; i < 5; i++) log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  log.whenDurable(() => {})
  world.settle()
  await world.checkpoint()
  return world
}

describe('a cut below the recovery point', () => {
  it('does not happen when the disk fails to hear of it first', async () => {
    const world = await provenLog()
    world.disk.fault = (_operation, path) => (path === CHECKPOINT ? 'EIO' : null)
    let truncated: boolean | null = null
    world.log().truncateTo(1, (value) => {
      truncated = value
    })
    world.settle()
    world.disk.fault = () => null
    expect([truncated, world.log().isOffline]).toEqual([false, true])
    world.kill()
    await world.start()
    expect([world.log().damage, world.log().logEndOffset]).toEqual([null, 5])
  })

  it('is not outlived by a sync of what it takes', async () => {
    const world = await provenLog()
    const log = world.log()
    log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
    world.clock.turn()
    let isCut = false
    log.truncateTo(1, () => {
      isCut = true
    })
    // Another leader is known by now, and what is not on the disk yet is asked for.
    const { later } = world
    let finishSync = (): void => {}
    world.later = (callback, operation) => {
      if (operation !== 'sync') return later(callback, operation)
      finishSync = callback
      world.later = later
    }
    log.requestDurable()
    while (!isCut) world.clock.advance(1)
    log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
    world.clock.turn()
    finishSync()
    expect([log.logEndOffset, log.durableOffset]).toEqual([2, 1])
    log.requestDurable()
    world.settle()
    expect(log.durableOffset).toBe(2)
  })

  it.each([1, 7])(
    'waits for a file descriptor, and costs no other log of the directory: at %j',
    async (end) => {
      const world = await provenLog()
      await world.stop()
      await world.start()
      world.disk.fault = (operation, path) =>
        operation === 'open' && path.includes('/t-0/') ? 'EMFILE' : null
      let isDone = false
      const done = (): void => {
        isDone = true
      }
      if (end < 5) world.log().truncateTo(end, done)
      else world.log().truncateFullyAndStartAt(end, done)
      world.clock.advance(500)
      expect([isDone, world.log().isOffline]).toEqual([false, false])
      world.disk.fault = () => null
      world.clock.advance(500)
      expect([isDone, world.log().isOffline, world.log().logEndOffset]).toEqual([true, false, end])
      world.log().append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
      world.log().whenDurable(() => {})
      world.settle()
      world.kill(() => 0)
      await world.start()
      expect([world.log().damage, world.log().logEndOffset]).toEqual([null, end + 1])
    },
  )

  it('leaves no segment above when there was no room at first to rename it', async () => {
    const world = await provenLog({ segmentBytes: 100 })
    expect(world.log().segmentCount).toBe(5)
    world.disk.fault = (operation, path) => {
      if (operation !== 'rename' || !path.endsWith('.log')) return null
      world.disk.fault = () => null
      return 'ENOSPC'
    }
    let isDone = false
    world.log().truncateTo(2, () => {
      isDone = true
    })
    while (!isDone) world.clock.advance(1)
    world.kill(() => 0)
    const names = world.disk.list('/data/t-0').map(({ name }) => name)
    expect(names.filter((name) => name.endsWith('.log')).length).toBe(3)
  })

  it.each([
    ['dies', (world: ManagedWorld) => world.checkpoint().then(() => world.kill())],
    ['stops', (world: ManagedWorld) => world.stop()],
  ])('vouches for nothing that is gone where the broker %s amid one', async (_, end) => {
    const world = await provenLog({ segmentBytes: 100 })
    world.disk.fault = (operation, path) =>
      operation === 'truncate' && path.endsWith('2.log') ? 'EMFILE' : null
    world.log().truncateTo(2, () => {})
    while (world.log().segmentCount === 5) world.clock.advance(1)
    world.log().setHighWatermark(2)
    await end(world)
    world.disk.fault = () => null
    expect((await world.start()).wasClean).toBe(false)
    expect([world.log().damage, world.log().logEndOffset]).toEqual([null, 3])
  })

  it('writes nothing more when it waits for a file descriptor until the broker has stopped', async () => {
    const world = await provenLog()
    world.disk.fault = (operation, path) =>
      operation === 'truncate' && path.endsWith('.log') ? 'EMFILE' : null
    world.log().truncateTo(1, () => {})
    while (world.log().state.truncationCount === 0) world.clock.advance(1)
    world.disk.fault = () => null
    let hasStopped = false
    void world.manager.stop(5).then(() => {
      hasStopped = true
    })
    while (!hasStopped) {
      world.clock.advance(1)
      await Promise.resolve()
    }
    const written: string[] = []
    world.disk.fault = (operation, path) => {
      if (operation === 'write') written.push(path)
      return null
    }
    world.clock.advance(1_000)
    expect(written).toEqual([])
  })

  it('tells the disk first also where a segment that is not complete keeps the point down', async () => {
    const world = await provenLog()
    await world.stop()
    await world.start()
    const log = world.log()
    log.closeFiles()
    world.disk.fault = (operation, path) => (operation === 'open' && path.endsWith('index') ? 'EMFILE' : null)
    log.roll(world.clock.nowMs)
    world.disk.fault = () => null
    expect(log.checkpointing.recoveryPoint).toBe(0)
    log.truncateTo(2, () => {})
    while (log.logEndOffset > 2) world.clock.advance(1)
    world.kill()
    await world.start()
    expect([world.log().damage, world.log().logEndOffset]).toEqual([null, 2])
  })

  it('waits until there is room for that', async () => {
    const world = await provenLog()
    world.disk.fault = (_operation, path) => (path === CHECKPOINT ? 'ENOSPC' : null)
    let truncated: boolean | null = null
    world.log().truncateTo(1, (value) => {
      truncated = value
    })
    world.clock.advance(2_000)
    expect([truncated, world.log().logEndOffset]).toEqual([null, 5])
    world.disk.fault = () => null
    world.clock.advance(2_000)
    expect([truncated, world.log().logEndOffset]).toEqual([true, 1])
    world.kill(() => 0)
    await world.start()
    expect([world.log().damage, world.log().logEndOffset]).toEqual([null, 1])
  })

  it('begins the log anew where retention takes meanwhile what was to stay', async () => {
    const world = await provenLog({ segmentBytes: 100, retentionBytes: 100 })
    const log = world.log()
    log.setHighWatermark(4)
    world.disk.fault = (_operation, path) => (path === CHECKPOINT ? 'ENOSPC' : null)
    log.truncateTo(2, () => {})
    world.clock.advance(100)
    expect(log.upkeep.applyRetention(world.clock.nowMs)).toBeGreaterThan(0)
    expect(log.logStartOffset).toBeGreaterThan(2)
    world.disk.fault = () => null
    world.clock.advance(2_000)
    expect([log.logStartOffset, log.logEndOffset, log.highWatermark]).toEqual([2, 2, 2])
    log.append(testBatch(), { origin: 'client', leaderEpoch: 1, nowMs: 0 })
    log.whenDurable(() => {})
    world.settle()
    world.kill(() => 0)
    await world.start()
    expect([world.log().damage, world.log().logStartOffset, world.log().logEndOffset]).toEqual([null, 2, 3])
  })

  it('is not forgotten by a checkpoint that comes before it', async () => {
    const world = await provenLog()
    world.disk.fault = (_operation, path) => (path === CHECKPOINT ? 'ENOSPC' : null)
    world.log().truncateTo(1, () => {})
    world.clock.advance(2_000)
    world.log().setHighWatermark(3)
    world.clock.advance(2_000)
    world.disk.fault = () => null
    while (world.log().logEndOffset > 1) world.clock.advance(1)
    world.kill()
    await world.start()
    expect([world.log().damage, world.log().logEndOffset]).toEqual([null, 1])
  })
})

it('a cut that takes a batch and nothing else is over after one sync', async () => {
  const world = await provenLog()
  const log = world.log()
  log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  log.whenDurable(() => {})
  // Before the next checkpoint.
  world.clock.advance(5)
  expect(log.durableOffset).toBe(6)
  const synced: string[] = []
  world.disk.fault = (operation, path) => {
    if (operation.startsWith('sync')) synced.push(path)
    return null
  }
  log.truncateTo(5, () => {})
  world.clock.advance(5)
  expect([log.logEndOffset, log.isTruncating, synced]).toEqual([
    5,
    false,
    [log.state.segments.active.log.path],
  ])
})

it.each([
  ['where compaction left a gap', [{ baseOffset: 0 }, { baseOffset: 10 }, { baseOffset: 20 }], 15, 11],
  ['inside a batch', [{ baseOffset: 0 }, { baseOffset: 1, records: [{}, {}, {}] }], 3, 1],
])('a cut %s leaves a log that the next start finds whole', async (_, batches, offset, endOffset) => {
  const world = new ManagedWorld({ compacts: true })
  await world.start()
  const log = world.create()
  for (const batch of batches)
    log.append(testBatch({ ...batch, leaderEpoch: 0 }), { origin: 'replica', leaderEpoch: 0, nowMs: 0 })
  log.whenDurable(() => {})
  world.settle()
  await world.checkpoint()
  log.truncateTo(offset, () => {})
  world.settle()
  expect(log.logEndOffset).toBe(endOffset)
  world.kill()
  await world.start()
  expect([world.log().damage, world.log().logEndOffset]).toEqual([null, endOffset])
})

it('what follows a cut is proven by no checkpoint that was under way before it', async () => {
  const world = await provenLog()
  const log = world.log()
  // The next checkpoint that nobody asks for is far away.
  world.clock.advance(60)
  log.roll(world.clock.nowMs)
  const { later } = world
  const heldBack: Array<() => void> = []
  let isFirstFileWritten = false
  world.later = (callback, operation) => {
    isFirstFileWritten ||= operation === 'syncDirectory'
    // Of both indexes of the segment that is complete now.
    if (isFirstFileWritten && operation === 'sync' && heldBack.length < 2) heldBack.push(callback)
    else later(callback, operation)
  }
  void world.manager.checkpoint()
  while (heldBack.length < 2) world.clock.advance(1)
  let isCut = false
  log.truncateTo(2, () => {
    isCut = true
  })
  while (!isCut) world.clock.advance(1)
  for (let i = 0; i < 4; i++) log.append(testBatch(), { origin: 'client', leaderEpoch: 1, nowMs: 0 })
  log.whenDurable(() => {})
  world.clock.advance(5)
  for (const callback of heldBack) callback()
  world.clock.advance(20)
  world.kill()
  await world.start()
  expect([world.log().damage, world.log().logEndOffset]).toEqual([null, 6])
})

it('a cut to below the first segment costs no other log where the next one cannot be made at once', async () => {
  const world = new ManagedWorld()
  await world.start()
  const log = world.create()
  log.truncateFullyAndStartAt(5, () => {})
  world.settle()
  world.disk.fault = (operation, path) => (operation === 'open' && path.endsWith('3.log') ? 'ENOSPC' : null)
  log.truncateTo(3, () => {})
  world.settle()
  world.disk.fault = () => null
  world.clock.advance(500)
  expect([log.isOffline, log.logEndOffset]).toEqual([false, 3])
  const fromLeader = { origin: 'replica', leaderEpoch: 1, nowMs: 0 } as const
  log.append(testBatch({ baseOffset: 3, leaderEpoch: 1 }), fromLeader)
  log.whenDurable(() => {})
  world.settle()
  world.kill(() => 0)
  await world.start()
  expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([3, 4])
})

it('a cut above what a reader finds damaged meanwhile leaves it damaged', async () => {
  const world = await provenLog({ segmentBytes: 3 * 90 })
  const log = world.log()
  world.disk.corrupt('/data/t-0/00000000000000000000.log', testBatch().length + 8, Buffer.alloc(4))
  log.truncateTo(4, () => {})
  const options = {
    sizeBytesMax: 1_000,
    upperBoundOffset: 5,
    atLeastOneBatch: true,
    skipsEmptyBatches: false,
  }
  log.read(1, options, ({ ok }) => expect(ok).toBe(false))
  expect([log.damage?.offset, log.logEndOffset]).toEqual([1, 5])
  world.settle()
  expect([log.damage?.offset, log.logEndOffset]).toEqual([1, 4])
  log.truncateTo(1, () => {})
  world.settle()
  expect([log.damage, log.logEndOffset]).toEqual([null, 1])
})

it('a cut takes nothing where what would stay is bad: the log is damaged', async () => {
  const world = await provenLog()
  const log = world.log()
  log.setHighWatermark(4)
  // The length of the second batch.
  world.disk.corrupt('/data/t-0/00000000000000000000.log', testBatch().length + 8, Buffer.alloc(4))
  let isCut: boolean | null = null
  log.truncateTo(4, (cut) => {
    isCut = cut
  })
  world.settle()
  expect([isCut, log.damage?.offset, log.logEndOffset, log.highWatermark]).toEqual([false, 1, 5, 4])
  world.kill(() => 0)
  await world.start()
  expect(world.log().damage?.offset).toBe(1)
})

it.each([
  ['no batch', Buffer.alloc(4), 8],
  ['a stray one (seed 671585)', Buffer.from([9]), 7],
])('a cut to the log start ends there where %s is before it', async (_, bytes, at) => {
  const world = await provenLog()
  const log = world.log()
  log.setHighWatermark(3)
  log.deleteRecordsBefore(3)
  world.disk.corrupt('/data/t-0/00000000000000000000.log', testBatch().length + at, bytes)
  log.truncateTo(3, () => {})
  world.settle()
  expect([log.damage, log.logStartOffset, log.logEndOffset]).toEqual([null, 3, 3])
  const next = log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  expect(next).toMatchObject({ ok: true, baseOffset: 3 })
})

it('a cut to where a segment ends takes what is bad behind its last batch', async () => {
  const world = await provenLog({ segmentBytes: 3 * 90 })
  const [first, second] = world.log().state.segments.all
  if (first === undefined || second === undefined) return expect.unreachable()
  const file = world.disk.open(first.log.path, 'read-write')
  file.writeSync([Buffer.alloc(70, 'x')], first.writtenBytes)
  file.syncSync()
  for (const { name } of world.disk.list('/data/t-0'))
    if (name.endsWith('.snapshot')) world.disk.remove(`/data/t-0/${name}`)
  world.kill()
  await world.start()
  const log = world.log()
  expect(log.damage?.offset).toBe(second.baseOffset)
  log.truncateTo(second.baseOffset, () => {})
  world.settle()
  expect([log.damage, log.logEndOffset]).toEqual([null, second.baseOffset])
  log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  log.whenDurable(() => {})
  world.settle()
  world.kill(() => 0)
  await world.start()
  expect([world.log().damage, world.log().logEndOffset]).toEqual([null, second.baseOffset + 1])
  expect(world.read(world.log(), 0)).toHaveLength((second.baseOffset + 1) * testBatch().length)
})

it('a cut goes by no index entry that leads behind it', async () => {
  const world = new ManagedWorld({ indexIntervalBytes: 100 })
  await world.start()
  const batch = sizedBatch(300)
  const log = world.create()
  for (let i = 0; i < 10; i++) log.append(Buffer.from(batch), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  log.whenDurable(() => {})
  world.settle()
  await world.stop()
  await world.start()
  // Of the batch at 3 it says that it lies where the one at 7 does.
  const entry = Buffer.alloc(8)
  entry.writeInt32BE(3, 0)
  entry.writeInt32BE(7 * batch.length, 4)
  world.disk.corrupt('/data/t-0/00000000000000000000.index', 2 * 8, entry)
  world.log().truncateTo(4, () => {})
  world.settle()
  expect([world.log().logEndOffset, world.log().sizeBytes]).toEqual([4, 4 * batch.length])
  expect(world.read(world.log(), 3)).toHaveLength(batch.length)
})
