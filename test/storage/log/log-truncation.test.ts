import { describe, expect, it } from 'vitest'
import type { LogConfig } from '../../../src/storage/log/log-config.ts'
import { sizedBatch, testBatch } from '../support/batches.ts'
import { retain, settle } from '../support/cleaning.ts'
import { ManagedWorld } from '../support/managed-world.ts'
import { corruptOffsets } from '../support/world.ts'

const CHECKPOINT = '/data/recovery-point-offset-checkpoint.tmp'

/** A log of five records below its recovery point. */
async function checkpointedLog(config: Partial<LogConfig> = {}): Promise<ManagedWorld> {
  const world = await ManagedWorld.started(config)
  const log = world.create()
  for (let i = 0; i < 5; i++) log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  log.whenDurable(() => {})
  world.settle()
  await world.checkpoint()
  return world
}

describe('a truncation below the recovery point', () => {
  it('does not run if the recovery point cannot be lowered on disk', async () => {
    const world = await checkpointedLog()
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
    expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 5])
  })

  it('is not undone by a concurrent sync of the truncated records', async () => {
    const world = await checkpointedLog()
    const log = world.log()
    log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
    world.clock.turn()
    let isTruncated = false
    log.truncateTo(1, () => {
      isTruncated = true
    })
    // The leader has changed, and a sync of the unsynced records is requested.
    const { later } = world
    let finishSync = (): void => {}
    world.later = (callback, operation) => {
      if (operation !== 'sync') return later(callback, operation)
      finishSync = callback
      world.later = later
    }
    log.requestDurable()
    while (log.logEndOffset > 1) world.clock.advance(1)
    // The truncation's own sync of the segment waits for this one.
    finishSync()
    while (!isTruncated) world.clock.advance(1)
    log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
    world.clock.turn()
    expect([log.logEndOffset, log.durableOffset]).toEqual([2, 1])
    log.requestDurable()
    world.settle()
    expect(log.durableOffset).toBe(2)
  })

  it.each([1, 7])('waits for a file descriptor and keeps other logs online: at %j', async (end) => {
    const world = await checkpointedLog()
    await world.stop()
    await world.start()
    world.log().closeFiles()
    world.disk.fault = (operation, path) => (operation === 'open' && path.includes('/t-0/') ? 'EMFILE' : null)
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
    expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, end + 1])
  })

  it('leaves no later segment after its rename failed on a full disk', async () => {
    const world = await checkpointedLog({ segmentBytes: 100 })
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
  ])('checkpoints no removed data if the broker %s during it', async (_, end) => {
    const world = await checkpointedLog({ segmentBytes: 100 })
    world.disk.fault = (operation, path) =>
      operation === 'truncate' && path.endsWith('2.log') ? 'EMFILE' : null
    world.log().truncateTo(2, () => {})
    while (world.log().segmentCount === 5) world.clock.advance(1)
    world.log().setHighWatermark(2)
    await end(world)
    world.disk.fault = () => null
    expect((await world.start()).wasClean).toBe(false)
    expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 3])
  })

  it('writes nothing after a shutdown while it waits for a file descriptor', async () => {
    const world = await checkpointedLog()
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

  it('lowers the checkpoint first even if an unsealed segment holds the recovery point down', async () => {
    const world = await checkpointedLog()
    await world.stop()
    await world.start()
    const log = world.log()
    log.closeFiles()
    world.disk.fault = (operation, path) => (operation === 'open' && path.endsWith('index') ? 'EMFILE' : null)
    log.roll(world.clock.nowMs)
    world.disk.fault = () => null
    expect(log.recoveryTracker.recoveryPoint).toBe(0)
    log.truncateTo(2, () => {})
    while (log.logEndOffset > 2) world.clock.advance(1)
    world.kill()
    await world.start()
    expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 2])
  })

  it('waits for disk space to lower the checkpoint', async () => {
    const world = await checkpointedLog()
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
    expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 1])
  })

  it('restarts the log if retention deletes the retained segment meanwhile', async () => {
    const world = await checkpointedLog({ segmentBytes: 100, retentionBytes: 100 })
    const log = world.log()
    log.setHighWatermark(4)
    world.disk.fault = (_operation, path) => (path === CHECKPOINT ? 'ENOSPC' : null)
    log.truncateTo(2, () => {})
    world.clock.advance(100)
    expect(retain(world, log)).toBeGreaterThan(0)
    expect(log.logStartOffset).toBeGreaterThan(2)
    world.disk.fault = () => null
    world.clock.advance(2_000)
    expect([log.logStartOffset, log.logEndOffset, log.highWatermark]).toEqual([2, 2, 2])
    log.append(testBatch(), { origin: 'client', leaderEpoch: 1, nowMs: 0 })
    log.whenDurable(() => {})
    world.settle()
    world.kill(() => 0)
    await world.start()
    expect([world.log().corruption, world.log().logStartOffset, world.log().logEndOffset]).toEqual([
      null,
      2,
      3,
    ])
  })

  it('is respected by a checkpoint that runs before it', async () => {
    const world = await checkpointedLog()
    world.disk.fault = (_operation, path) => (path === CHECKPOINT ? 'ENOSPC' : null)
    world.log().truncateTo(1, () => {})
    world.clock.advance(2_000)
    world.log().setHighWatermark(3)
    world.clock.advance(2_000)
    world.disk.fault = () => null
    while (world.log().logEndOffset > 1) world.clock.advance(1)
    world.kill()
    await world.start()
    expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 1])
  })
})

it('truncating one batch needs only one sync', async () => {
  const world = await checkpointedLog()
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
])('a truncation %s leaves a valid log for the next startup', async (_, batches, offset, endOffset) => {
  const world = await ManagedWorld.started({ compacts: true })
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
  expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, endOffset])
})

it('a checkpoint in flight before a truncation does not cover later appends', async () => {
  const world = await checkpointedLog()
  const log = world.log()
  // The next periodic checkpoint is far away.
  world.clock.advance(60)
  log.roll(world.clock.nowMs)
  const { later } = world
  const heldBack: Array<() => void> = []
  let isFirstFileWritten = false
  world.later = (callback, operation) => {
    isFirstFileWritten ||= operation === 'syncDirectory'
    // Hold the syncs of both indexes of the sealed segment.
    if (isFirstFileWritten && operation === 'sync' && heldBack.length < 2) heldBack.push(callback)
    else later(callback, operation)
  }
  void world.manager.checkpoint()
  while (heldBack.length < 2) world.clock.advance(1)
  let isTruncated = false
  log.truncateTo(2, () => {
    isTruncated = true
  })
  while (!isTruncated) world.clock.advance(1)
  for (let i = 0; i < 4; i++) log.append(testBatch(), { origin: 'client', leaderEpoch: 1, nowMs: 0 })
  log.whenDurable(() => {})
  world.clock.advance(5)
  for (const callback of heldBack) callback()
  world.clock.advance(20)
  world.kill()
  await world.start()
  expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 6])
})

it('a truncation below the first segment keeps other logs online if the new segment cannot be created yet', async () => {
  const world = await ManagedWorld.started()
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

it('a truncation above corruption found by a concurrent read leaves the log corrupt', async () => {
  const world = await checkpointedLog({ segmentBytes: 3 * 90 })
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
  world.settle()
  expect([corruptOffsets(log), log.logEndOffset]).toEqual([[[1, 2]], 4])
  log.truncateTo(1, () => {})
  world.settle()
  expect([log.corruption, corruptOffsets(log), log.logEndOffset]).toEqual([null, [], 1])
})

it('a truncation removes nothing and reports corruption if the retained data is corrupt', async () => {
  const world = await checkpointedLog()
  const log = world.log()
  log.setHighWatermark(4)
  // The length of the second batch.
  world.disk.corrupt('/data/t-0/00000000000000000000.log', testBatch().length + 8, Buffer.alloc(4))
  let isTruncated: boolean | null = null
  log.truncateTo(4, (truncated) => {
    isTruncated = truncated
  })
  world.settle()
  expect([isTruncated, log.corruption?.offset, log.logEndOffset, log.highWatermark]).toEqual([false, 1, 5, 4])
  world.kill(() => 0)
  await world.start()
  expect([corruptOffsets(world.log()), world.log().logEndOffset]).toEqual([[[1, 2]], 5])
})

it.each([
  ['no batch', Buffer.alloc(4), 8],
  ['a stray one (seed 671585)', Buffer.from([9]), 7],
])('a truncation to the log start offset ends there when %s precedes it', async (_, bytes, at) => {
  const world = await checkpointedLog()
  const log = world.log()
  log.setHighWatermark(3)
  log.deleteRecordsBefore(3)
  world.disk.corrupt('/data/t-0/00000000000000000000.log', testBatch().length + at, bytes)
  log.truncateTo(3, () => {})
  world.settle()
  expect([log.corruption, log.logStartOffset, log.logEndOffset]).toEqual([null, 3, 3])
  const next = log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  expect(next).toMatchObject({ ok: true, baseOffset: 3 })
})

it('a truncation to the end of a segment removes garbage after its last batch', async () => {
  const world = await checkpointedLog({ segmentBytes: 3 * 90 })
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
  expect(log.corruption?.offset).toBe(second.baseOffset)
  log.truncateTo(second.baseOffset, () => {})
  world.settle()
  expect([log.corruption, log.logEndOffset]).toEqual([null, second.baseOffset])
  log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  log.whenDurable(() => {})
  world.settle()
  world.kill(() => 0)
  await world.start()
  expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, second.baseOffset + 1])
  expect(world.read(world.log(), 0)).toHaveLength((second.baseOffset + 1) * testBatch().length)
})

it('a truncation ignores an index entry that points past it', async () => {
  const world = await ManagedWorld.started({ indexIntervalBytes: 100 })
  const batch = sizedBatch(300)
  const log = world.create()
  for (let i = 0; i < 10; i++) log.append(Buffer.from(batch), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  log.whenDurable(() => {})
  world.settle()
  await world.stop()
  await world.start()
  // Point the entry for offset 3 at the batch at offset 7.
  const entry = Buffer.alloc(8)
  entry.writeInt32BE(3, 0)
  entry.writeInt32BE(7 * batch.length, 4)
  world.disk.corrupt('/data/t-0/00000000000000000000.index', 2 * 8, entry)
  world.log().truncateTo(4, () => {})
  world.settle()
  expect([world.log().logEndOffset, world.log().sizeBytes]).toEqual([4, 4 * batch.length])
  expect(world.read(world.log(), 3)).toHaveLength(batch.length)
})

it.each([0, 1, 2, 3, 4, 5])(
  'a restart leaves no mark of its old first segment if retention rolls the log %d ms into it',
  async (delayMs) => {
    const world = await ManagedWorld.started()
    const log = world.create()
    world.append(testBatch({ producerId: 7n, producerEpoch: 0, baseSequence: 0 }))
    settle(world, log)
    log.deleteRecordsBefore(1)
    world.settle()
    await world.checkpoint()

    log.truncateFullyAndStartAt(100, () => {}, [...log.state.producers.entries()])
    for (let ms = 0; ms < delayMs; ms++) world.clock.advance(1)
    retain(world, log, world.clock.nowMs, { isFollower: true, uploaded: null })
    world.settle()
    await world.stop()
    await world.start()
    expect({ start: world.log().logStartOffset, errors: world.errors }).toEqual({ start: 100, errors: [] })
  },
)
