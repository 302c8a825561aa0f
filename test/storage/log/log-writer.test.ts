import { describe, expect, it, vi } from 'vitest'
import { limits } from '../../../src/runtime/limits.ts'
import { firstSteps } from '../../../src/runtime/memory/crash-survival.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { markerBatch, sizedBatch, testBatch } from '../support/batches.ts'
import { ManagedWorld } from '../support/managed-world.ts'
import { DIRECTORY, TestWorld, withoutTailMark } from '../support/world.ts'

function listen(log: Log): string[] {
  const events: string[] = []
  log.setListener({
    onWritten: (end) => events.push(`written ${end}`),
    onDurable: (end) => events.push(`durable ${end}`),
    onFailed: (from, code) => events.push(`failed ${from} ${code}`),
    onLogStartOffsetMoved: (start) => events.push(`start ${start}`),
    onOffline: (reason) => events.push(`offline ${reason}`),
  })
  return events
}

describe('writing to a log', () => {
  it('keeps writes off the event loop after one blocked it, until the disk is fast again', () => {
    const world = new TestWorld()
    const log = world.create()
    world.append(log, testBatch())
    world.settle()
    const file = log.state.segments.active.log.use()
    const writeSync = file.writeSync.bind(file)
    const isWrittenInTurn = (): boolean => {
      world.append(log, testBatch())
      world.clock.turn()
      const isWritten = log.writtenOffset === log.logEndOffset
      world.settle()
      expect(log.writtenOffset).toBe(log.logEndOffset)
      return isWritten
    }
    expect(isWrittenInTurn()).toBe(true)
    vi.spyOn(file, 'writeSync').mockImplementationOnce((buffers, position) => {
      world.clock.nowMs += 50
      writeSync(buffers, position)
    })
    expect([isWrittenInTurn(), isWrittenInTurn()]).toEqual([true, false])
    world.clock.nowMs += 50 * limits.slowDiskHoldFactor
    expect(isWrittenInTurn()).toBe(true)
  })

  it('rolls back an append on a full disk, and recovers by itself', () => {
    const world = new TestWorld()
    const log = world.create()
    const events = listen(log)
    world.append(log, sizedBatch(1_000, { producerId: 9n, producerEpoch: 0, baseSequence: 0 }))
    world.settle()
    world.disk.capacityBytes = world.disk.usedBytes() + 1_500
    let released = 0
    const releases = { released: () => released++ }
    world.append(log, sizedBatch(1_000, { producerId: 9n, producerEpoch: 0, baseSequence: 1 }), releases)
    world.append(log, sizedBatch(1_000, { producerId: 9n, producerEpoch: 0, baseSequence: 2 }), releases)
    expect(log.logEndOffset).toBe(3)
    world.clock.turn()
    expect([log.logEndOffset, log.writtenOffset, log.isOffline, released]).toEqual([1, 1, false, 2])
    expect(events).toEqual(['written 1', 'failed 1 56'])
    expect(world.content('00000000000000000000.log').length).toBe(998)
    expect(world.offsets(log, 0)).toEqual([0])
    // The producer state was rolled back too, so the same sequence is accepted.
    world.append(log, sizedBatch(1_000, { producerId: 9n, producerEpoch: 0, baseSequence: 1 }))
    world.settle()
    expect([log.logEndOffset, log.writtenOffset]).toEqual([2, 2])
    world.append(log, sizedBatch(1_000))
    world.settle()
    expect(log.logEndOffset).toBe(2)
    world.disk.capacityBytes = Number.POSITIVE_INFINITY
    expect(world.append(log, testBatch())).toMatchObject({ ok: true, baseOffset: 2 })
    log.requestDurable()
    world.settle()
    expect(log.durableOffset).toBe(3)
    world.die(() => 0)
    expect(world.open({ recoveryPoint: 0 }).logEndOffset).toBe(3)
  })

  it('rolls back a compaction gap on a full disk', () => {
    const world = new TestWorld()
    const log = world.create()
    world.append(log, testBatch())
    world.settle()
    world.disk.capacityBytes = world.disk.usedBytes()
    world.append(log, sizedBatch(1_000, { baseOffset: 5, leaderEpoch: 0 }), { origin: 'replica' })
    world.settle()
    expect([log.logEndOffset, log.writtenOffset]).toEqual([1, 1])
    let isClosed = false
    log.close(() => {
      isClosed = true
    })
    world.settle()
    expect(isClosed).toBe(true)
  })

  it('rolls back a roll on a full disk', () => {
    const world = new TestWorld()
    const log = world.create({ segmentBytes: 2_500 })
    world.append(log, sizedBatch(1_000))
    world.append(log, sizedBatch(1_000))
    world.settle()
    world.disk.capacityBytes = world.disk.usedBytes() + 1_100
    for (let i = 0; i < 6; i++) world.append(log, sizedBatch(1_000))
    expect(log.segmentCount).toBe(4)
    world.settle()
    expect([log.logEndOffset, log.writtenOffset]).toEqual([2, 2])
    world.disk.capacityBytes = Number.POSITIVE_INFINITY
    for (let i = 0; i < 6; i++) world.append(log, sizedBatch(1_000))
    log.requestDurable()
    world.settle()
    expect([log.logEndOffset, log.durableOffset]).toEqual([8, 8])
    expect(
      world.offsets(log, 0).concat(world.offsets(log, 2), world.offsets(log, 4), world.offsets(log, 6)),
    ).toEqual([0, 1, 2, 3, 4, 5, 6, 7])
    world.die(() => 0)
    expect(world.open({ recoveryPoint: 0 }, { segmentBytes: 2_500 }).logEndOffset).toBe(8)
  })

  it('a short write does not reappear at the end of a sealed segment', () => {
    const world = new TestWorld()
    const log = world.create({ segmentBytes: 2_500 })
    world.append(log, sizedBatch(1_000))
    log.requestDurable()
    world.settle()
    world.disk.capacityBytes = world.disk.usedBytes() + 100
    world.append(log, sizedBatch(1_000))
    world.settle()
    expect(log.writtenOffset).toBe(1)
    world.disk.capacityBytes = Number.POSITIVE_INFINITY
    world.append(log, sizedBatch(2_000))
    expect(log.segmentCount).toBe(2)
    log.requestDurable()
    world.settle()
    expect(log.durableOffset).toBe(2)
    // Keep the first unsynced change of each file, an intermediate state that the disk may have had.
    world.disk.crashLeaving({ keepsNames: () => true, content: () => firstSteps(1) })
    expect(world.content('00000000000000000000.log').length).toBe(998)
  })

  it('writes large appends asynchronously, one at a time, and batches those that arrive meanwhile', () => {
    const world = new TestWorld()
    const log = withoutTailMark(world.create())
    const events = listen(log)
    world.append(log, sizedBatch(limits.syncWriteBytesMax + 1))
    world.clock.turn()
    expect(log.writtenOffset).toBe(0)
    world.append(log, sizedBatch(10))
    world.append(log, sizedBatch(10))
    world.clock.turn()
    expect(log.writtenOffset).toBe(0)
    world.settle()
    expect(events).toEqual(['written 1', 'written 3'])
    expect(world.offsets(log, 0)).toEqual([0, 1, 2])
  })

  it('rolls back queued appends when an asynchronous write fails', () => {
    const world = new TestWorld()
    const log = world.create()
    const events = listen(log)
    world.disk.capacityBytes = 50_000
    world.append(log, sizedBatch(limits.syncWriteBytesMax + 1))
    world.clock.turn()
    world.append(log, sizedBatch(10))
    world.settle()
    expect(events).toEqual(['failed 0 56'])
    expect(log.logEndOffset).toBe(0)
    expect(world.append(log, sizedBatch(1_000))).toMatchObject({ ok: true, baseOffset: 0 })
    world.settle()
    expect(log.writtenOffset).toBe(1)
  })

  it('takes the directory offline after an I/O error', () => {
    const world = new TestWorld()
    const log = world.create()
    world.append(log, testBatch())
    world.settle()
    const events = listen(log)
    world.disk.fault = (operation) => (operation === 'write' ? 'EIO' : null)
    world.append(log, testBatch())
    world.settle()
    expect(events.map((event) => event.split(' ')[0])).toEqual(['failed', 'offline'])
    expect(world.failures.map((failure) => failure.code)).toEqual(['EIO'])
    world.disk.fault = () => null
    expect(world.append(log, testBatch())).toMatchObject({ ok: false, errorCode: 56 })
    expect(world.read(log, 0)).toMatchObject({ ok: false, errorCode: 56 })
  })

  it('rejects an append if no file can be opened, and does not treat the retry as a duplicate', async () => {
    const world = await ManagedWorld.started()
    const append = (baseSequence: number) =>
      world.append(testBatch({ producerId: 9n, producerEpoch: 0, baseSequence }))
    world.create()
    append(0)
    await world.stop()
    await world.start()
    world.log().closeFiles()
    world.disk.fault = (operation) => (operation === 'open' ? 'EMFILE' : null)
    expect(append(1)).toMatchObject({ ok: false, errorCode: 56 })
    world.disk.fault = () => null
    expect(append(1)).toMatchObject({ ok: true, duplicate: false, baseOffset: 1 })
  })

  it('keeps the directory online if an evicted file cannot be reopened', async () => {
    const world = await ManagedWorld.started()
    const log = world.create()
    const own = { origin: 'client', leaderEpoch: 0, nowMs: 0 } as const
    log.append(testBatch(), own)
    world.settle()
    // As if the pool had evicted the file.
    log.closeFiles()
    world.disk.fault = (operation) => (operation === 'open' ? 'EMFILE' : null)
    log.append(testBatch(), own)
    world.settle()
    world.disk.fault = () => null
    expect([log.isOffline, log.logEndOffset]).toEqual([false, 1])
    expect(log.append(testBatch(), own)).toMatchObject({ ok: true, baseOffset: 1 })
  })

  it.each([
    ['ENOSPC', false],
    ['EMFILE', true],
  ] as const)('reports an abort although its index cannot be written: %s', async (code, hasIndex) => {
    const world = await ManagedWorld.started({ verifiesTransactions: false })
    world.create()
    const abort = (producerId: bigint): void => {
      const options = { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 } as const
      const producer = { producerId, producerEpoch: 0 }
      world.log().append(testBatch({ ...producer, baseSequence: 0, attributes: 0x10 }), options)
      world.log().append(markerBatch({ ...producer, commits: false }), options)
      world.settle()
    }
    if (hasIndex) abort(1n)
    await world.stop()
    await world.start()
    world.disk.fault = (_operation, path) => (path.endsWith('.txnindex') ? code : null)
    abort(2n)
    world.disk.fault = () => null
    const firstOffset = world.log().logEndOffset - 2
    expect(world.log().abortedTransactions(firstOffset, 100)).toEqual([{ producerId: 2n, firstOffset }])
    await world.stop()
    await world.start()
    expect(world.log().abortedTransactions(firstOffset, 100)).toEqual([{ producerId: 2n, firstOffset }])
    world.log().truncateTo(firstOffset, () => {})
    world.settle()
    expect(world.log().abortedTransactions(firstOffset, 100)).toEqual([])
  })

  it('rejects appends while closed or truncating', () => {
    const world = new TestWorld()
    const log = world.create()
    world.append(log, testBatch())
    world.append(log, testBatch())
    world.settle()
    log.truncateTo(1, () => {})
    expect(() => world.append(log, testBatch())).toThrow(/during a truncation/)
    world.settle()
    expect(world.append(log, testBatch())).toMatchObject({ ok: true, baseOffset: 1 })
    log.close(() => {})
    expect(world.append(log, testBatch())).toMatchObject({ ok: false, errorCode: 56 })
    world.settle()
    world.die()
    expect(world.open({ wasClean: true, recoveryPoint: 2 }).logEndOffset).toBe(2)
  })

  it('holds the buffer until it is written', () => {
    const world = new TestWorld()
    const log = withoutTailMark(world.create())
    let released = 0
    world.append(log, testBatch(), { released: () => released++ })
    expect(released).toBe(0)
    world.clock.turn()
    expect(released).toBe(1)
    world.append(log, Buffer.alloc(3), { released: () => released++ })
    expect(released).toBe(2)
  })
})

describe('syncing a log', () => {
  it('a sync covers only earlier writes, and all waiters share one sync', () => {
    const world = new TestWorld()
    const log = withoutTailMark(world.create())
    const events = listen(log)
    world.append(log, testBatch())
    log.requestDurable()
    world.clock.turn()
    for (let i = 0; i < 5; i++) {
      world.append(log, testBatch())
      log.requestDurable()
    }
    world.clock.turn()
    world.settle()
    expect(events).toEqual(['written 1', 'written 6', 'durable 1', 'durable 6'])
    expect(world.disk.counts.get('sync')).toBe(2)
  })

  it('a durable append in a new segment survives a power loss', () => {
    const world = new TestWorld()
    const log = world.create({ segmentBytes: 1_000 })
    for (let i = 0; i < 10; i++) world.append(log, sizedBatch(400))
    log.requestDurable()
    world.settle()
    expect(log.durableOffset).toBe(10)
    world.die(() => 0)
    expect(world.open({ recoveryPoint: 0 }, { segmentBytes: 1_000 }).logEndOffset).toBe(10)
  })

  it('never retries a failed sync, and takes the directory offline', () => {
    const world = new TestWorld()
    const log = withoutTailMark(world.create())
    const events = listen(log)
    world.disk.fault = (operation) => (operation === 'sync' ? 'EIO' : null)
    world.append(log, testBatch())
    log.requestDurable()
    world.settle()
    world.disk.fault = () => null
    log.requestDurable()
    world.settle()
    expect(log.durableOffset).toBe(0)
    expect(events.map((event) => event.split(' ')[0])).toEqual(['written', 'offline'])
    expect(world.disk.counts.get('sync')).toBeUndefined()
  })

  it('waits for a file descriptor and then syncs', () => {
    const world = new TestWorld()
    const log = withoutTailMark(world.create())
    world.append(log, testBatch())
    world.clock.turn()
    log.closeFiles()
    world.disk.fault = (operation) => (operation === 'open' ? 'EMFILE' : null)
    log.requestDurable()
    world.settle()
    expect([log.durableOffset, log.isOffline]).toEqual([0, false])
    world.disk.fault = () => null
    world.clock.advance(300)
    expect(log.durableOffset).toBe(1)
  })

  it('retries a directory sync that had no file descriptor', () => {
    const world = new TestWorld()
    const log = world.create()
    world.disk.fault = (operation) => (operation === 'syncDirectory' ? 'EMFILE' : null)
    const answers: boolean[] = []
    log.whenDurable((durable) => answers.push(durable))
    world.settle()
    world.disk.fault = () => null
    world.clock.advance(300)
    expect(answers).toEqual([true])
  })

  it('notifies a waiter whose append can never be durable', () => {
    const world = new TestWorld()
    const log = world.create()
    const answers: boolean[] = []
    world.append(log, testBatch())
    world.disk.capacityBytes = 0
    log.whenDurable((durable) => answers.push(durable))
    world.settle()
    world.disk.capacityBytes = Number.POSITIVE_INFINITY
    world.append(log, testBatch())
    log.whenDurable((durable) => answers.push(durable))
    world.settle()
    expect(answers).toEqual([false, true])
  })

  it('with flush.messages, counts written offsets as persisted and syncs at the threshold', () => {
    const world = new TestWorld()
    const log = withoutTailMark(
      world.create({ durability: { kind: 'operating-system', flushMessages: 3, flushMs: 1_000 } }),
    )
    world.append(log, testBatch())
    world.clock.turn()
    expect([log.persistedOffset, log.durableOffset]).toEqual([1, 0])
    world.settle()
    expect(log.durableOffset).toBe(0)
    world.append(log, testBatch())
    world.append(log, testBatch())
    world.settle()
    expect(log.durableOffset).toBe(3)
    world.append(log, testBatch())
    world.clock.advance(2_000)
    expect(log.durableOffset).toBe(4)
  })

  it('syncs a rolled segment without a request', () => {
    const world = new TestWorld()
    const log = world.create({ segmentBytes: 1_000 })
    for (let i = 0; i < 3; i++) world.append(log, sizedBatch(400))
    world.settle()
    expect(log.durableOffset).toBeGreaterThanOrEqual(2)
    expect(world.files()).toContain('00000000000000000002.snapshot')
    expect(world.disk.status(`${DIRECTORY}/t-0/00000000000000000000.timeindex`)?.sizeBytes).toBe(12)
  })
})
